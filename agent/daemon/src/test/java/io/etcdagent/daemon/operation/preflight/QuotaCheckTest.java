package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.testing.ClusterFixture;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class QuotaCheckTest {

    private final QuotaCheck check = new QuotaCheck();
    private long fileMib = 56;

    /** Returns three members whose databases have 40 MiB. */
    private static ClusterFixture cluster(boolean full) {
        ClusterFixture cluster = ClusterFixture.of(3);
        for (int member = 1; member <= 3; member++) {
            cluster.dbSize(member, 40 << 20, 30 << 20);
        }
        return full ? cluster.alarm(2, "NOSPACE") : cluster;
    }

    private List<Kind> check(long nextMib, @Nullable Long runningMib, ClusterView view) {
        return check
                .check(
                        new Quota(nextMib << 20),
                        Optional.ofNullable(runningMib).map(mib -> new Quota(mib << 20)),
                        fileMib << 20,
                        view)
                .stream()
                .map(PreflightFinding::kind)
                .toList();
    }

    @ParameterizedTest
    @CsvSource({
        "16, 256, false, true",
        "40, 256, false, true",
        "16, -1, false, true",
        "16, , false, true",
        "8, 16, true, true",
        // Lowered, but with room; disabled; unknown.
        "41, 256, false, false",
        "-1, 256, false, false",
        "0, 256, false, false",
        // The member has the problem already, or its quota is raised by too little.
        "16, 16, true, false",
        "16, 16, false, false",
        "32, 16, true, false",
        "16, , true, false"
    })
    void check_runningMember_findsOnlyQuotaThatIsNewlyTooSmall(
            long next, @Nullable Long running, boolean full, boolean found) {
        assertEquals(
                found ? List.of(Kind.QUOTA_BELOW_DATABASE) : List.of(),
                check(next, running, cluster(full).cluster()));
    }

    @Test
    void check_quotaIsLoweredWhileEtcdIsStopped_comparesWithLastRun() {
        assertEquals(List.of(), check(256, 256L, cluster(false).cluster()));

        assertEquals(
                List.of(Kind.QUOTA_BELOW_DATABASE, Kind.QUOTA_BELOW_CLUSTER),
                check(16, null, cluster(false).unreachable(1).cluster()));
    }

    @Test
    void check_fileIsShrunkWhileEtcdIsStopped_allowsLowerQuota() {
        assertEquals(List.of(), check(256, 256L, cluster(false).cluster()));
        fileMib = 8;
        assertFalse(check(16, null, cluster(false).unreachable(1).cluster()).contains(Kind.QUOTA_BELOW_DATABASE));
    }

    @ParameterizedTest
    @CsvSource({"16, false, true", "41, false, false", "-1, false, false", "16, true, false"})
    void check_newMember_comparesWithTheOthers(long next, boolean full, boolean found) {
        assertEquals(
                found ? List.of(Kind.QUOTA_BELOW_CLUSTER) : List.of(),
                check(next, null, cluster(full).unreachable(1).cluster()));
    }
}
