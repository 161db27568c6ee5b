package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.ctl.restore.RebuildResult;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.ServingCluster;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics;
import io.etcdagent.simulation.operator.Shell;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks what a restore with a list of hosts keeps as it is now, and what it does not bring back. */
@Tag("ci")
class RestoredStateSimulationTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(5);
    private static final String FILE = "/srv/etcd.db";

    /** Backs up the first host, and restores that backup as a file. Returns the new cluster's data. */
    private static EtcdData backUpAndRestore(RepairFixture fixture, List<SimulatedHost> listed, Executable inBetween)
            throws Exception {
        SimulatedHost host = fixture.hosts.get(0);
        Shell shell = new Shell(fixture.scheduler, fixture.etcd, (ignored, command) -> outcome -> {});
        assertEquals(
                Statistics.Outcome.SUCCEEDED,
                shell.run(host, "etcd-agentctl backup now").outcome());
        assertDoesNotThrow(inBetween);
        SimulatedHost.DataCopy backup = host.restorableCopies().stream()
                .filter(copy -> copy.path().startsWith(SimulatedDisk.BACKUP_DIRECTORY))
                .findFirst()
                .orElseThrow();
        SimulatedWorkstation workstation = new SimulatedWorkstation(fixture.scheduler, listed, plan -> {});
        workstation.writeFile(
                FILE, host.disk().find(backup.path()).orElseThrow().content().bytes());

        Optional<RebuildResult> result = workstation.run(OperationRequest.newCluster(FILE));

        assertEquals(Optional.of(RebuildResult.Status.COMPLETE), result.map(RebuildResult::status), result::toString);
        return fixture.etcd.servingClusters().get(0).data();
    }

    @Test
    void restore_learnerIsListedAnywhere_staysLearner() {
        Scheduler.runMany(Scheduler.longRuns(4), scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            List<SimulatedHost> listed = new ArrayList<>(fixture.hosts);
            SimulatedHost learner = UnusualMemberSimulationTest.addLearner(scheduler, fixture);
            listed.add(scheduler.random().nextInt(listed.size()), learner);

            EtcdData data = backUpAndRestore(fixture, listed, () -> {});

            assertEquals(3, data.members().voters().size());
            assertEquals(
                    List.of(learner.name()),
                    data.members().members().stream()
                            .filter(Member::learner)
                            .map(Member::name)
                            .toList());
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void restore_lockHasChangedHands_staysWithItsHolderOrIsFree(boolean hasQuorum) {
        Scheduler.runMany(Scheduler.longRuns(2), scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            ClusterId oldCluster = fixture.etcd.servingClusters().get(0).data().clusterId();
            EtcdConnection client = fixture.etcd
                    .connections("host1", scheduler.newProcess("client"))
                    .get(fixture.etcd.endpoint("host1"));
            client.commit(
                    Transaction.begin()
                            .put("/lock", "pg1", client.grantLease(Duration.ofMinutes(5), TIMEOUT))
                            .put("/event", "x", client.grantLease(Duration.ofHours(1), TIMEOUT)),
                    TIMEOUT);
            List<String> holders = hasQuorum ? List.of("pg2") : List.of();
            scheduler.addInvariant(
                    "the lock is never with another client, nor free while its holder is known",
                    () -> fixture.etcd.servingClusters().stream()
                            .map(ServingCluster::data)
                            .allMatch(data -> data.clusterId().equals(oldCluster)
                                    || data.keys("/lock").stream()
                                            .map(KeyValue::value)
                                            .toList()
                                            .equals(holders)));

            EtcdData restored = backUpAndRestore(fixture, fixture.hosts, () -> {
                client.commit(
                        Transaction.begin().put("/lock", "pg2", client.grantLease(Duration.ofMinutes(5), TIMEOUT)),
                        TIMEOUT);
                if (!hasQuorum) {
                    fixture.hosts.subList(1, 3).forEach(host -> host.unit().stopManually());
                    scheduler.sleep(Duration.ofSeconds(30), "the quorum is lost");
                }
            });

            assertEquals(1, restored.keys("/event").size());
        });
    }
}
