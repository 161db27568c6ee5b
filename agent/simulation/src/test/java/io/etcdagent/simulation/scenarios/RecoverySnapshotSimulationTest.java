package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.Objects;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests when a scheduled backup takes the place of the snapshot before a recovery. */
class RecoverySnapshotSimulationTest {

    /** The agent restarts midway, so that the result cannot come from its memory. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void recover_recentBackup_skipsSnapshotUnlessBackupIsOnFailedHost(boolean onFailedHost) {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            fixture.hosts.forEach(host -> host.setBackupInterval(Duration.ofHours(6)));
            scheduler.sleep(Duration.ofMinutes(1), "let an agent take the backup");
            String backupHost = fixture.hosts
                    .get(0)
                    .call(api -> Objects.requireNonNull(api.backups().get().latest()))
                    .orElseThrow()
                    .host();
            SimulatedHost victim = fixture.hosts.stream()
                    .filter(host -> host.name().equals(backupHost) == onFailedHost)
                    .findFirst()
                    .orElseThrow();
            victim.unit().stopManually();
            victim.wipeData();
            fixture.settle();

            fixture.submit(victim, OperationRequest.of(OperationKind.RECOVER));
            assertTrue(fixture.awaitPhase(victim, Phase.ADD));
            victim.restartAgent();
            scheduler.sleep(Duration.ofMinutes(3), "let the recovery end");

            OperationView result = fixture.lastOperation(victim);
            assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
            assertTrue(
                    result.message().contains(onFailedHost ? "A snapshot was saved" : "This host has no snapshot"),
                    result.message());
        });
    }
}
