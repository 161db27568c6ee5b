package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.simulation.etcd.AcknowledgedWrite;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import io.etcdagent.simulation.operator.Shell;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks that health, the metric, the preflight and the advice agree about a rolled-back member, which is host1. */
@Tag("ci")
class RollbackSimulationTest {

    private static final int MANY_WRITES = 200;

    private static final class Cluster {
        private final RepairFixture fixture;
        private final Shell shell;
        private final SimulatedHost host1;
        private final SimulatedHost host2;

        /** The same as host2 in a cluster of two. */
        private final SimulatedHost host3;

        private Cluster(Scheduler scheduler, int size) {
            fixture = new RepairFixture(scheduler, size);
            fixture.clients.stop();
            shell = new Shell(scheduler, fixture.etcd, (host, command) -> outcome -> {});
            host1 = fixture.hosts.get(0);
            host2 = fixture.hosts.get(1);
            host3 = fixture.hosts.get(Math.min(2, size - 1));
        }

        private Shell.Output run(SimulatedHost host, String command, Outcome expected) {
            Shell.Output output = shell.run(host, "etcd-agentctl " + command);
            assertEquals(expected, output.outcome(), output.summary());
            return output;
        }

        private void write(SimulatedHost host, int count) {
            for (int i = 0; i < count; i++) {
                assertTrue(fixture.clients.write(host.name()).isPresent());
            }
        }

        private void waitForAgents() {
            fixture.scheduler.sleep(Duration.ofMinutes(2), "let the agents catch up");
        }

        private void stop(SimulatedHost host) {
            host.unit().stopManually();
            fixture.await("etcd has stopped", host.unit()::isStopped);
            fixture.settle();
        }

        /** Stops host1 after some writes, and returns an image from before them. */
        private SimulatedHost.DiskImage writeAndStop() {
            SimulatedHost.DiskImage image = host1.saveDiskImage();
            write(host2, MANY_WRITES);
            waitForAgents();
            stop(host1);
            return image;
        }

        private List<NextStep> advice(SimulatedHost host) {
            return run(host, "diagnose", Outcome.SUCCEEDED).steps();
        }

        /** Runs the step on each host that it names. */
        private void runOnTargets(NextStep step) {
            List<String> names = Objects.requireNonNull(step.target()).names();
            fixture.hosts.stream().filter(host -> names.contains(host.name())).forEach(host -> shell.run(host, step));
            fixture.settle();
        }

        /**
         * Lets the smallest quorum acknowledge writes and go down. host1 is among it, and is then restored with the
         * agent's files. The members that have missed the writes are running again.
         */
        private void restoreHostWhileOthersAreDown() {
            int quorum = fixture.hosts.size() / 2 + 1;
            List<SimulatedHost> lagging = fixture.hosts.subList(quorum, fixture.hosts.size());
            SimulatedHost.DiskImage image = host1.saveDiskImage();
            lagging.forEach(this::stop);
            write(host2, MANY_WRITES);
            waitForAgents();
            fixture.hosts.subList(0, quorum).forEach(this::stop);
            host1.unit().setEnabled(false);
            host1.restoreDiskImage(image);
            fixture.await("the host is up", host1::isAgentResponsive);
            lagging.forEach(host -> host.unit().startManually());
            fixture.settle();
        }

        private void assertAllWritesAreServed(SimulatedHost host) {
            assertTrue(fixture.node(host).hasQuorum());
            assertEquals(List.of(), fixture.clients.missingFrom(host.data().orElseThrow()));
        }

        /** The agent does not trust a WAL unless the lock table shows that no process is using it. */
        private void makeWalUnreadable() {
            host1.disk().delete("/proc", "locks");
        }

        private void assertStartIsRefused() {
            int starts = fixture.node(host1).startCount();
            Shell.Output output = run(host1, "start", Outcome.REFUSED);
            assertTrue(output.summary().contains("was rolled back"), output.summary());
            assertEquals(starts, fixture.node(host1).startCount());
        }

        /** Lets etcd start with older data, so that the agent reports it, and then stops it and ends the quorum. */
        private void reportRollbackAndLoseQuorum(SimulatedHost.DiskImage image) {
            stop(host2);
            stop(host3);
            host1.restoreDataVolume(image);
            host1.unit().startManually();
            fixture.settle();
            stop(host1);
        }

        private void assertReported(boolean expected, List<SimulatedHost> hosts) throws Exception {
            for (SimulatedHost host : hosts) {
                HealthReport report = shell.health(host).orElseThrow();
                assertEquals(expected, report.cluster().reasons().toString().contains("rolled back"), report::toString);
                assertEquals(
                        expected ? List.of("host1") : List.of(),
                        report.members().stream()
                                .filter(member -> member.verdict() == MemberVerdict.ROLLED_BACK)
                                .map(MemberHealth::name)
                                .toList());
                assertEquals(
                        List.of(expected ? "1" : "0"),
                        host.call(api -> api.metrics().get())
                                .orElseThrow()
                                .lines()
                                .filter(line -> line.startsWith("etcd_agent_member_rolled_back{member=\"host1\""))
                                .map(line -> line.substring(line.lastIndexOf(' ') + 1))
                                .toList(),
                        host.name());
            }
        }

        private void assertReportedUntilRecovery() throws Exception {
            waitForAgents();
            assertReported(true, fixture.hosts);
            run(host1, "recover", Outcome.SUCCEEDED);
            fixture.settle();
            assertReported(false, fixture.hosts);
        }
    }

    private interface Script {
        void run(Cluster cluster) throws Exception;
    }

    private static void simulate(int size, Script script) {
        Scheduler.runMany(2, scheduler -> script.run(new Cluster(scheduler, size)));
    }

    @Test
    @Tag("sample")
    void gauge_memberWasNotStartedSinceRestore_isSetUntilRecovery() {
        simulate(3, cluster -> {
            cluster.host1.restoreDataVolume(cluster.writeAndStop());

            cluster.assertReportedUntilRecovery();
        });
    }

    /** The writes are too few for the mark in etcd, and the one on disk is restored with the host. */
    @Test
    void gauge_onlyPanicShowsRestoreOfWholeHost_isSetUntilRecovery() {
        simulate(3, cluster -> {
            // A new leader would not remember how far the member was.
            cluster.run(cluster.host1, "restart", Outcome.SUCCEEDED);
            cluster.waitForAgents();
            SimulatedHost.DiskImage image = cluster.host1.saveDiskImage();
            cluster.write(cluster.host2, 5);
            cluster.fixture.settle();
            cluster.host1.restoreDiskImage(image);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);

            cluster.assertReportedUntilRecovery();
        });
    }

    @Test
    void gauge_onlyPreflightFindsRollbackWithoutQuorum_isSet() {
        simulate(3, cluster -> {
            SimulatedHost.DiskImage image = cluster.writeAndStop();
            cluster.stop(cluster.host2);
            cluster.host1.restoreDataVolume(image);
            cluster.shell.health(cluster.host1);
            cluster.fixture.settle();

            cluster.assertReported(true, List.of(cluster.host1));
        });
    }

    @Test
    void start_rollbackIsReportedButMarkIsNotOnDisk_isRefused() {
        simulate(3, cluster -> {
            cluster.reportRollbackAndLoseQuorum(cluster.writeAndStop());
            // The agent writes the file only when its state changes.
            cluster.host1.disk().delete(SimulatedDisk.STATE_DIRECTORY, "high-water.json");

            cluster.assertStartIsRefused();
        });
    }

    @Test
    void start_rollbackIsReportedAndWalCannotBeRead_isRefused() {
        simulate(3, cluster -> {
            cluster.reportRollbackAndLoseQuorum(cluster.writeAndStop());
            cluster.makeWalUnreadable();

            cluster.assertStartIsRefused();
        });
    }

    @Test
    void start_noRollbackIsReportedAndWalCannotBeRead_restoresQuorum() {
        simulate(3, cluster -> {
            cluster.writeAndStop();
            cluster.stop(cluster.host2);
            cluster.makeWalUnreadable();

            cluster.run(cluster.host1, "start", Outcome.SUCCEEDED);
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {3, 5})
    void advice_wholeHostWasRestoredWithoutQuorum_startsOthersFirst(int size) {
        simulate(size, cluster -> {
            cluster.restoreHostWhileOthersAreDown();

            List<NextStep> steps = cluster.advice(cluster.host1);

            assertTrue(
                    steps.get(0).purpose().contains("unless this host was restored from a snapshot"), steps::toString);
            assertEquals(
                    size == 3 ? List.of("host2") : List.of("host2", "host3"),
                    Objects.requireNonNull(steps.get(1).target()).names());
            cluster.runOnTargets(steps.get(1));
            cluster.assertAllWritesAreServed(cluster.host2);
        });
    }

    @Test
    void advice_voteCannotEraseWrites_isPlainStart() {
        simulate(3, cluster -> {
            cluster.stop(cluster.host1);
            assertEquals(List.of(cluster.host1.unit().spelling().spell(Steps.START)), cluster.advice(cluster.host1));
        });
        simulate(2, cluster -> {
            cluster.fixture.hosts.forEach(cluster::stop);
            assertEquals(List.of(cluster.host1.unit().spelling().spell(Steps.START)), cluster.advice(cluster.host1));
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 2 * MANY_WRITES})
    void advice_hostHasOnlyCopyOfLostWrites_keepsThemFirst(int laterWrites) {
        simulate(3, cluster -> {
            cluster.restoreHostWhileOthersAreDown();
            List<AcknowledgedWrite> lost = List.copyOf(cluster.fixture.clients.acknowledged());
            cluster.host1.unit().startManually();
            cluster.waitForAgents();
            cluster.write(cluster.host3, laterWrites);

            List<NextStep> steps = cluster.advice(cluster.host2);

            assertEquals(
                    List.of(
                            "systemctl stop etcd.service --job-mode=ignore-requirements",
                            "etcd-agentctl rebuild --dry-run",
                            "etcd-agentctl accept-rollback"),
                    steps.stream().map(NextStep::command).toList());
            cluster.runOnTargets(steps.get(0));
            cluster.run(cluster.host2, "rebuild --accept-loss host1,host2,host3", Outcome.SUCCEEDED);
            assertTrue(Collections.disjoint(
                    lost,
                    cluster.fixture.clients.missingFrom(cluster.host2.data().orElseThrow())));
        });
    }

    @Test
    void advice_stoppedMemberHasMissedLostWrites_doesNotRebuildFromItFirst() {
        simulate(3, cluster -> {
            cluster.stop(cluster.host3);
            cluster.write(cluster.host2, 5);
            cluster.fixture.settle();
            SimulatedHost.DiskImage image1 = cluster.host1.saveDiskImage();
            SimulatedHost.DiskImage image2 = cluster.host2.saveDiskImage();
            cluster.writeAndStop();
            cluster.stop(cluster.host2);
            cluster.host1.restoreDataVolume(image1);
            cluster.host2.restoreDataVolume(image2);
            cluster.host1.unit().startManually();
            cluster.host2.unit().startManually();
            cluster.waitForAgents();

            assertEquals(
                    "etcd-agentctl accept-rollback",
                    cluster.advice(cluster.host3).get(0).command());
        });
    }

    /** The elections between the snapshot and the restore make the restored cluster reuse their terms. */
    @Test
    void advice_stoppedMemberHasFollowedRestoredCluster_doesNotRebuildFromItFirst() {
        simulate(3, cluster -> {
            List<SimulatedHost> hosts = cluster.fixture.hosts;
            SimulatedHost.DiskImage image1 = cluster.host1.saveDiskImage();
            SimulatedHost.DiskImage image2 = cluster.host2.saveDiskImage();
            cluster.stop(cluster.host3);
            for (int i = 0; i < 5; i++) {
                hosts.subList(0, 2).forEach(cluster::stop);
                hosts.subList(0, 2).forEach(host -> host.unit().startManually());
                cluster.fixture.settle();
            }
            cluster.writeAndStop();
            cluster.stop(cluster.host2);
            cluster.host1.restoreDataVolume(image1);
            cluster.host2.restoreDataVolume(image2);
            hosts.forEach(host -> host.unit().startManually());
            cluster.waitForAgents();
            cluster.write(cluster.host2, 50);
            cluster.stop(cluster.host3);

            assertEquals(
                    "etcd-agentctl accept-rollback",
                    cluster.advice(cluster.host3).get(0).command());
        });
    }
}
