package io.etcdagent.daemon.cluster.view;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static io.etcdagent.daemon.testing.ClusterFixture.member;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.monitor.TestObserver;
import io.etcdagent.daemon.cluster.view.ClusterView.OtherCluster;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.Observations;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Verifies that the most severe finding is reported first. */
class HeadlineTest {

    private static final ClusterId OTHER_CLUSTER_ID = new ClusterId(0xbad);
    private static final List<OtherCluster> STRAY_CLUSTERS = List.of(new OtherCluster(
            Observations.endpoint(3), new MemberList(OTHER_CLUSTER_ID, List.of(member(9, "default", false)))));

    static Stream<ClusterFixture> lowerPriorityFindings() {
        return Stream.of(
                ClusterFixture.of(3),
                ClusterFixture.of(3).unreachable(2).alarm(1, "NOSPACE"),
                ClusterFixture.of(3).learner(4).version(2, "3.5.0"),
                ClusterFixture.withFailedLocalMember(3),
                ClusterFixture.withLeader(3, 2).removed(1),
                ClusterFixture.withLeader(3, 2).servedBy(id(9), OTHER_CLUSTER_ID));
    }

    @ParameterizedTest
    @MethodSource("lowerPriorityFindings")
    void headline_splitBrain_ranksFirst(ClusterFixture fixture) {
        ClusterView view = fixture.lostWrites("Writes were lost.").cluster().withOtherClusters(STRAY_CLUSTERS);

        assertTrue(view.isSplit());
        assertHeadline(ClusterSentences.describeOtherClusters(view).orElseThrow(), view);
    }

    @ParameterizedTest
    @MethodSource("lowerPriorityFindings")
    void headline_lostWrites_ranksSecond(ClusterFixture fixture) {
        assertHeadline(
                "Writes were lost.", fixture.lostWrites("Writes were lost.").cluster());
    }

    @Test
    void headline_peerTlsFailure_precedesMixedVersions() {
        ClusterView view = ClusterFixture.of(3)
                .learner(4)
                .version(2, "3.5.0")
                .peerFails(Symptom.CA_NOT_RELOADED, 3)
                .cluster();

        assertHeadline(view.ownFindings().get(0).describeWithSource(view), view);
    }

    @Test
    void verdict_localMemberRemoved_isUnavailable() {
        HealthReport report =
                TestObserver.report(ClusterFixture.withLeader(3, 2).removed(1).cluster());

        assertEquals(Verdict.UNAVAILABLE, report.verdict());
        assertEquals(Verdict.HEALTHY, report.cluster().verdict());
    }

    @Test
    void report_lostQuorum_isNotStale() {
        HealthReport report = TestObserver.report(ClusterFixture.of(3)
                .readFails(1)
                .unreachable(2)
                .unreachable(3)
                .listAge(Duration.ofMinutes(5))
                .cluster());

        assertFalse(report.node().stale());
        assertTrue(report.reasons().get(0).is(DiagnosisId.NO_QUORUM));
    }

    @Test
    void findings_mixedCas_doesNotAdviseRestart() {
        ClusterView view = ClusterFixture.of(3)
                .tlsFails(1, TlsFailure.STALE_CA)
                .tlsFails(2, TlsFailure.SERVER_UNTRUSTED)
                .cluster();

        assertEquals(Symptom.CERTIFICATE_AUTHORITY, view.ownFindings().get(0).symptom());
    }

    private static void assertHeadline(String expected, ClusterView view) {
        HealthReport report = TestObserver.report(view);
        assertEquals(expected, report.reasons().get(0).message());
        assertNotEquals(Verdict.HEALTHY, report.cluster().verdict());
        assertNotEquals(Verdict.HEALTHY, report.node().verdict());
    }
}
