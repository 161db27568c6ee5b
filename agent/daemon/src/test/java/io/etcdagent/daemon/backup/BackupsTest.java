package io.etcdagent.daemon.backup;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.coordination.AgentRegistry;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.coordination.SharedState;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeHooks;
import io.etcdagent.daemon.time.SystemTime;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.ProcessLauncher;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/**
 * Tests backup ranking and requests. m1 is the leader in all clusters. {@code BackupSimulationTest} verifies that the
 * agents follow the ranking.
 */
class BackupsTest {

    private static final OptionalInt INELIGIBLE = OptionalInt.empty();

    /** Returns the ranks of m1, m2 and m3, given the member that created the last backup (0 for none). */
    private static List<OptionalInt> ranks(ClusterFixture cluster, int lastMember) {
        Optional<String> lastMemberId =
                lastMember > 0 ? Optional.of(id(lastMember).hex()) : Optional.empty();
        return IntStream.rangeClosed(1, 3)
                .mapToObj(local ->
                        Backups.rank(cluster.local(Optional.of(id(local))).cluster(), lastMemberId))
                .toList();
    }

    private static List<OptionalInt> expectedRanks(int first, int second, int third) {
        return List.of(OptionalInt.of(first), OptionalInt.of(second), OptionalInt.of(third));
    }

    @Test
    void rank_followersAlternateBeforeLeader() {
        ClusterFixture cluster = ClusterFixture.of(3);
        assertEquals(expectedRanks(2, 0, 1), ranks(cluster, 0));
        assertEquals(expectedRanks(2, 1, 0), ranks(cluster, 2));
        assertEquals(expectedRanks(2, 0, 1), ranks(cluster, 3));
        assertEquals(expectedRanks(2, 0, 1), ranks(cluster, 1));
    }

    @Test
    void rank_rolledBackMember_isIneligible() {
        assertEquals(
                List.of(OptionalInt.of(1), INELIGIBLE, OptionalInt.of(0)),
                ranks(ClusterFixture.of(3).rolledBack(2), 0));
    }

    @Test
    void rank_claimedRollback_comesLast() {
        assertEquals(expectedRanks(1, 2, 0), ranks(ClusterFixture.of(3).rollbackClaimed(2, 100), 0));
    }

    @Test
    void rank_memberNotServing_isIneligible() {
        List<ClusterFixture> clusters = List.of(
                ClusterFixture.of(3).unreachable(2),
                ClusterFixture.of(3).readFails(2),
                ClusterFixture.of(3).learner(2));
        for (ClusterFixture cluster : clusters) {
            assertEquals(INELIGIBLE, ranks(cluster, 0).get(1));
        }
    }

    /** If the two requests were merged, a client would receive the result of the wrong type of request. */
    @Test
    void submit_otherRequestTypeRunning_isRefused() throws Exception {
        for (boolean verify : new boolean[] {true, false}) {
            Backups backups = newBackups();
            BackupsView view = backups.submit(new BackupRequest(verify));
            assertEquals(view, backups.submit(new BackupRequest(verify)));

            RequestRefusedException exception =
                    assertThrows(RequestRefusedException.class, () -> backups.submit(new BackupRequest(!verify)));

            assertEquals(RequestRefusedException.Reason.CONFLICT, exception.reason());
            assertEquals(
                    (verify ? "The backups are being verified." : "A backup is being created.") + " Try again later.",
                    exception.getMessage());
        }
    }

    private static Backups newBackups() {
        Time time = new SystemTime();
        Duration callTimeout = Duration.ofSeconds(1);
        Keys keys = new Keys("/backups");
        Path directory = Path.of("/nowhere");
        BackupFiles.Retention retention = new BackupFiles.Retention(1, Duration.ZERO);
        EtcdFailover etcd = new EtcdFailover(List::of, callTimeout, time::nanos);
        SharedState cache = new SharedState(etcd, keys, callTimeout, callTimeout, time);
        return new Backups(
                new Backups.BackupConfig(Optional.empty(), directory, retention),
                new BackupFiles(directory, "host1", retention, new ProcessLauncher(), time),
                new BackupHooks(directory, new FakeHooks(), time),
                member -> {
                    throw new AssertionError("Unexpected member lookup");
                },
                () -> ClusterFixture.of(1).cluster(),
                Optional::empty,
                etcd,
                cache,
                new AgentRegistry(cache, keys, callTimeout, Optional::empty, time),
                keys,
                time);
    }

    @Test
    void rank_singleMember_isAlwaysFirst() {
        assertEquals(OptionalInt.of(0), Backups.rank(ClusterFixture.of(1).cluster(), Optional.of(id(1).hex())));
    }
}
