package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.simulation.SimulatedOperator.DeadEndException;
import io.etcdagent.daemon.simulation.Statistics.Outcome;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Phase;
import java.net.URI;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Situations in which a {@link BadDay} once found that the advice was a dead end. They are scripted, because the
 * schedule of a seed changes with the code.
 */
@Tag("long")
class AdviceSimulationTest {

    private static final String JOIN_OTHER_CLUSTER = "recover --yes --override data-unusable --reason test";

    private static final class Cluster {
        private final RepairFixture fixture;
        private final Inventory inventory;
        private final Shell shell;
        private final SimulatedHost host1;
        private final SimulatedHost host2;
        private final SimulatedHost host3;

        private Cluster(Scheduler scheduler, int size) {
            fixture = new RepairFixture(scheduler, size);
            inventory = new Inventory(
                    fixture.hosts,
                    name -> SimulatedHost.createSpare(scheduler, fixture.etcd, NodeSettings.of(name, List.of(name))));
            shell = new Shell(scheduler, fixture.etcd, (host, command) -> outcome -> {});
            host1 = fixture.hosts.get(0);
            host2 = fixture.hosts.get(1);
            host3 = fixture.hosts.get(2);
        }

        private List<NextStep> run(SimulatedHost host, String command, Outcome expected) {
            Shell.Output output = shell.run(host, "etcd-agentctl " + command);
            assertEquals(expected, output.outcome(), output.summary());
            return output.steps();
        }

        private void lose(SimulatedHost... hosts) {
            for (SimulatedHost host : hosts) {
                inventory.setLost(host, true);
                host.powerOff();
            }
        }

        /** Loses host2 and host3, rebuilds the cluster on host1, and lets the old cluster return. */
        private void split() throws DeadEndException {
            lose(host2, host3);
            repair();
            Stream.of(host2, host3).forEach(host -> {
                inventory.setLost(host, false);
                host.powerOn();
            });
            fixture.settle();
            fixture.settle();
            assertEquals(2, fixture.etcd.servingClusters().size());
        }

        /** Stops the rebuilt cluster, so that host1 has to join the old one. */
        private void discardRebuiltCluster() {
            host1.unit().stopByHand();
            fixture.settle();
        }

        private void repair() throws DeadEndException {
            new SimulatedOperator(fixture.scheduler, inventory, shell).repair();
            assertEquals(1, fixture.etcd.servingClusters().size());
        }
    }

    private interface Situation {
        void create(Cluster cluster) throws Exception;
    }

    private static void assertRepaired(int size, Situation situation) {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, size);
            situation.create(cluster);
            cluster.repair();
        });
    }

    @Test
    void lastBackupIsOnHostThatHasLeft() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "backup now", Outcome.SUCCEEDED);
            cluster.run(cluster.host1, "leave", Outcome.SUCCEEDED);
            cluster.lose(cluster.host2, cluster.host3);
        });
    }

    @Test
    void hostIsLostDuringMaintenance() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.lose(cluster.host1);
        });
    }

    @Test
    void quorumIsLostDuringMaintenance() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.lose(cluster.host2, cluster.host3);
        });
    }

    @Test
    void joinWasRefusedDuringMaintenance() {
        assertRepaired(3, cluster -> {
            SimulatedHost spare = cluster.inventory.provision().orElseThrow();
            cluster.fixture.settle();
            // The join sees the record only if it gets past its first check.
            cluster.fixture.submit(cluster.host1, OperationRequest.of(OperationKind.STOP));
            cluster.fixture.awaitPhase(cluster.host1, Phase.CHECK);
            cluster.run(spare, "join " + cluster.host2.agentEndpoint() + " --yes", Outcome.REFUSED);
        });
    }

    @Test
    void peerUrlWasUpdatedWithoutRestart() {
        assertRepaired(3, cluster -> {
            URI peerUrl = URI.create("http://host1:2381");
            cluster.host1.changeSettings(settings -> settings.withPeerUrl(peerUrl));
            String id = cluster.host1.data().orElseThrow().memberId().hex();
            cluster.shell.run(cluster.host2, "etcdctl member update " + id + " --peer-urls=" + peerUrl);
        });
    }

    @Test
    void agentKeepsStartingRolledBackMember() {
        assertRepaired(3, cluster -> {
            SimulatedHost.DiskImage image = cluster.host1.saveDiskImage();
            Stream.generate(() -> "host2").limit(100).forEach(cluster.fixture.clients::write);
            cluster.fixture.settle();
            cluster.fixture.settle();
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.lose(cluster.host2, cluster.host3);
            cluster.fixture.submit(cluster.host1, OperationRequest.of(OperationKind.START));
            cluster.fixture.settle();
            cluster.host1.restoreDataImage(image);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
        });
    }

    @Test
    void memberIsRolledBackDuringMaintenance() {
        assertRepaired(3, cluster -> {
            SimulatedHost.DiskImage image = cluster.host1.saveDiskImage();
            Stream.generate(() -> "host2").limit(100).forEach(cluster.fixture.clients::write);
            cluster.fixture.settle();
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.host1.restoreDiskImage(image);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
        });
    }

    @Test
    void oldClusterReturnsWithRecordOfRebuiltHost() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.split();
        });
    }

    @Test
    void clusterToJoinHasRecordOfThisHost() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.split();
            cluster.discardRebuiltCluster();
            cluster.run(cluster.host1, JOIN_OTHER_CLUSTER, Outcome.SUCCEEDED);
        });
    }

    @Test
    void clusterToJoinHasNoSpace() {
        assertRepaired(3, cluster -> {
            cluster.split();
            cluster.discardRebuiltCluster();
            assertTrue(cluster.fixture.clients.exceedQuota().isPresent());
            cluster.fixture.settle();
            for (NextStep step : cluster.run(cluster.host1, JOIN_OTHER_CLUSTER, Outcome.REFUSED)) {
                if (step.command() != null && step.condition() == null) {
                    cluster.shell.run(cluster.host2, step.command());
                }
            }
            cluster.run(cluster.host1, JOIN_OTHER_CLUSTER, Outcome.SUCCEEDED);
        });
    }
}
