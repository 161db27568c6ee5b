package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import io.etcdagent.simulation.operator.Shell;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Tests what the advice and the dry run of a recovery say about backups. */
class RecoveryBackupSimulationTest {

    @Test
    void dryRun_noBackup_namesCommandThatWorksWithoutLocalMember() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost victim = fixture.hosts.get(2);
            wipe(fixture, victim);
            assertDryRunSays(fixture, victim, "knows of no backup");
            assertDryRunSays(fixture, victim, "etcd-agentctl backup now");

            Shell shell = new Shell(scheduler, fixture.etcd, (host, command) -> outcome -> {});
            assertEquals(
                    Outcome.SUCCEEDED,
                    shell.run(victim, "etcd-agentctl backup now").outcome());

            assertDryRunSays(fixture, victim, " s old, on " + victim.name());
        });
    }

    @Test
    void dryRun_scheduledBackupOnAnotherHost_showsItsAge() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            fixture.hosts.forEach(host -> host.setBackupInterval(Duration.ofHours(6)));
            scheduler.sleep(Duration.ofMinutes(5), "let a follower take the backup");
            SimulatedHost victim = fixture.hosts.stream()
                    .filter(host -> host.allCopies().stream()
                            .noneMatch(copy -> copy.path().endsWith(".db")))
                    .findFirst()
                    .orElseThrow();
            wipe(fixture, victim);

            assertDryRunSays(fixture, victim, " min old, on ");
        });
    }

    @Test
    void diagnose_onlyMemberHasStartedWithoutData_offersItsBackupFirst() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 1);
            SimulatedHost host = fixture.hosts.get(0);
            for (int write = 0; write < 200; write++) {
                assertTrue(fixture.clients.write(host.name()).isPresent());
            }
            Shell shell = new Shell(scheduler, fixture.etcd, (ignored, command) -> outcome -> {});
            assertEquals(
                    Outcome.SUCCEEDED,
                    shell.run(host, "etcd-agentctl backup now").outcome());
            fixture.settle();
            fixture.clients.stop();
            wipe(fixture, host);
            host.unit().startManually();
            fixture.settle();

            List<String> commands = shell.run(host, "etcd-agentctl diagnose").steps().stream()
                    .map(step -> String.valueOf(step.command()))
                    .toList();
            assertTrue(commands.get(0).matches("etcd-agentctl restore etcd-.*[.]db --dry-run"), commands::toString);
            assertEquals("etcd-agentctl accept-rollback", commands.get(1));
        });
    }

    private static void wipe(RepairFixture fixture, SimulatedHost host) {
        host.unit().stopManually();
        host.wipeData();
        fixture.settle();
    }

    private static void assertDryRunSays(RepairFixture fixture, SimulatedHost host, String expected) throws Exception {
        fixture.submit(host, OperationRequest.of(OperationKind.RECOVER).withDryRun(true));
        fixture.awaitIdle(host);
        String message = fixture.lastOperation(host).message();
        assertTrue(message.contains(expected), message);
    }
}
