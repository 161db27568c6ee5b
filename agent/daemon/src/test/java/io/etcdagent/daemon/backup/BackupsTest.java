package io.etcdagent.daemon.backup;

import static io.etcdagent.daemon.testing.SampleCluster.id;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.coordination.AgentRegistry;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.coordination.SharedState;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.testing.SampleCluster;
import io.etcdagent.daemon.testing.TestSteps;
import io.etcdagent.daemon.time.SystemTime;
import io.etcdagent.daemon.time.Time;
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
 * Tests the order of the members, of which m1 is the leader, and what is refused while a request is running. {@code
 * BackupsSimulationTest} shows that the agents keep to that order.
 */
class BackupsTest {

    private static final OptionalInt NEVER = OptionalInt.empty();

    /** The places of m1, m2 and m3 after a backup that one of them made; 0 if none did. */
    private static List<OptionalInt> places(SampleCluster cluster, int last) {
        Optional<String> maker = Optional.of(id(last).hex()).filter(any -> last > 0);
        return IntStream.rangeClosed(1, 3)
                .mapToObj(local ->
                        Backups.place(cluster.local(Optional.of(id(local))).cluster(), maker))
                .toList();
    }

    private static List<OptionalInt> order(int first, int second, int third) {
        return List.of(OptionalInt.of(first), OptionalInt.of(second), OptionalInt.of(third));
    }

    @Test
    void followersComeBeforeTheLeaderAndTakeTurns() {
        SampleCluster cluster = SampleCluster.of(3);
        assertEquals(order(2, 0, 1), places(cluster, 0));
        assertEquals(order(2, 1, 0), places(cluster, 2));
        assertEquals(order(2, 0, 1), places(cluster, 3));
        assertEquals(order(2, 0, 1), places(cluster, 1));
    }

    @Test
    void aMemberThatWasRolledBackMakesNone() {
        assertEquals(
                List.of(OptionalInt.of(1), NEVER, OptionalInt.of(0)),
                places(SampleCluster.of(3).rolledBack(2), 0));
    }

    @Test
    void neitherDoesOneThatDoesNotServe() {
        List<SampleCluster> clusters = List.of(
                SampleCluster.of(3).silent(2),
                SampleCluster.of(3).readFails(2),
                SampleCluster.of(3).learner(2));
        for (SampleCluster cluster : clusters) {
            assertEquals(NEVER, places(cluster, 0).get(1));
        }
    }

    /** Whoever asks for a backup would take the end of the verification for it. */
    @Test
    void whileBackupsAreVerifiedNoneIsMadeOnRequestAndTheOtherWayRound() throws Exception {
        for (boolean verify : new boolean[] {true, false}) {
            Backups backups = notStarted();
            BackupsView begun = backups.begin(new BackupRequest(verify));
            assertEquals(begun, backups.begin(new BackupRequest(verify)));

            RequestRefusedException refused =
                    assertThrows(RequestRefusedException.class, () -> backups.begin(new BackupRequest(!verify)));

            assertEquals(RequestRefusedException.Reason.CONFLICT, refused.reason());
            assertEquals(
                    "the agent is " + (verify ? "verifying the backups" : "making a backup") + "; try again after that",
                    refused.words());
        }
    }

    private static Backups notStarted() {
        Time time = new SystemTime();
        Duration call = Duration.ofSeconds(1);
        Keys keys = new Keys("/backups");
        Path directory = Path.of("/nowhere");
        BackupFiles.Keep keep = new BackupFiles.Keep(1, Duration.ZERO);
        EtcdFailover etcd = new EtcdFailover(List::of, call, time::nanos);
        SharedState shared = new SharedState(etcd, keys, call, call, time);
        return new Backups(
                new Backups.Settings(Optional.empty(), directory, keep),
                new BackupFiles(directory, "host1", keep, time),
                new BackupSteps(directory, new TestSteps(), time),
                member -> {
                    throw new AssertionError("no member is asked");
                },
                () -> SampleCluster.of(1).cluster(),
                Optional::empty,
                etcd,
                shared,
                new AgentRegistry(shared, keys, call, Optional::empty, time),
                keys,
                time);
    }

    @Test
    void theOnlyMemberMakesThemAll() {
        assertEquals(OptionalInt.of(0), Backups.place(SampleCluster.of(1).cluster(), Optional.of(id(1).hex())));
    }
}
