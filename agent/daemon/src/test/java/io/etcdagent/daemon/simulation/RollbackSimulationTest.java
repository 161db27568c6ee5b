package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.simulation.Statistics.Outcome;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Checks that health, the metric, the preflight and the advice agree about a rolled-back member, which is host1. */
class RollbackSimulationTest {

    private static final int MANY_WRITES = 200;

    private static final class Cluster {
        private final RepairFixture fixture;
        private final Shell shell;
        private final SimulatedHost host1;
        private final SimulatedHost host2;

        private Cluster(Scheduler scheduler, int size) {
            fixture = new RepairFixture(scheduler, size);
            fixture.clients.stop();
            shell = new Shell(scheduler, fixture.etcd, (host, command) -> outcome -> {});
            host1 = fixture.hosts.get(0);
            host2 = fixture.hosts.get(1);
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
}
