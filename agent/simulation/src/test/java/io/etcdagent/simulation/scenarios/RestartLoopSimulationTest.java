package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.Reason;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.filesystem.Content;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.invariants.Headlines;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import io.etcdagent.simulation.operator.Shell;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests the restart loop of a unit with Type=simple, which systemd calls active during each attempt. */
@Tag("ci")
class RestartLoopSimulationTest {
    private static final Duration SHORT_ATTEMPT = Duration.ofSeconds(6);

    /** A cluster in which a follower was rolled back by so few writes that only etcd's panic shows it. */
    private static final class Cluster {
        private final RepairFixture fixture;
        private final Shell shell;
        private final SimulatedHost leader;
        private final SimulatedHost victim;

        private Cluster(Scheduler scheduler, Duration attempt) {
            fixture = new RepairFixture(scheduler, 3);
            shell = new Shell(scheduler, fixture.etcd, (host, command) -> outcome -> {});
            leader = find(true);
            victim = find(false);
            fixture.clients.stop();
            scheduler.sleep(Duration.ofMinutes(2), "let the agents record the end of the log");
            SimulatedHost.DiskImage image = victim.saveDiskImage();
            assertTrue(fixture.clients.write(victim.name()).isPresent());
            victim.unit().useWrapper(attempt);
            victim.restoreDiskImage(image);
            scheduler.sleep(Duration.ofMinutes(2), "let etcd fail repeatedly");
        }

        private SimulatedHost find(boolean leading) {
            String name = fixture.etcd.leader().orElseThrow();
            return fixture.hosts.stream()
                    .filter(host -> host.name().equals(name) == leading)
                    .findFirst()
                    .orElseThrow();
        }

        private void awaitAttempt() {
            fixture.await("an attempt has ended", () -> victim.unit().activeState() == ActiveState.ACTIVATING);
            fixture.await(
                    "only the wrapper of the next is left",
                    () -> victim.unit().activeState() == ActiveState.ACTIVE
                            && fixture.node(victim).phase() == EtcdNode.Phase.DOWN);
        }

        private Shell.Output recover() {
            return shell.run(victim, "etcd-agentctl recover --yes");
        }
    }

    @Test
    void recover_duringAttempt_waitsForItsEnd() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, SHORT_ATTEMPT);
            cluster.awaitAttempt();

            Shell.Output output = cluster.recover();

            assertEquals(Outcome.SUCCEEDED, output.outcome(), output.summary());
        });
    }

    /** While the container engine restarts etcd by itself, the agent cannot rule out that the WAL is in use. */
    @Test
    void recover_walIsInUseBetweenAttempts_waitsUntilItCanBeRead() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, Duration.ofSeconds(1));
            cluster.awaitAttempt();
            SimulatedDisk disk = cluster.victim.disk();
            disk.delete("/proc", "locks");
            scheduler.schedule(Duration.ofSeconds(18), () -> disk.write("/proc/locks", Content.EMPTY));

            Shell.Output output = cluster.recover();

            assertEquals(Outcome.SUCCEEDED, output.outcome(), output.summary());
        });
    }

    @Test
    void recover_attemptOutlastsTheWait_doesNotStateTheCauseAsFact() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, Duration.ofSeconds(50));
            cluster.awaitAttempt();

            Shell.Output output = cluster.recover();

            assertEquals(Outcome.REFUSED, output.outcome(), output.summary());
            assertTrue(output.summary().contains("Possible cause: The data of"), output.summary());
        });
    }

    @Test
    void health_onAnotherHost_keepsTheCauseThroughoutTheLoop() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, SHORT_ATTEMPT);

            for (int i = 0; i < 30; i++) {
                assertEquals(
                        Optional.of(DiagnosisId.ROLLED_BACK.wireName()),
                        Headlines.of(cluster.shell
                                        .health(cluster.leader)
                                        .orElseThrow()
                                        .reasons())
                                .map(Reason::id));
                scheduler.sleep(Duration.ofSeconds(2), "let the loop go on");
            }
        });
    }
}
