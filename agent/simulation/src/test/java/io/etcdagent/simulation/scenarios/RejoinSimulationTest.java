package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.operator.Shell;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests when a recovery or a join needs consent, and the way back into a rebuilt or forked cluster. */
@Tag("long")
class RejoinSimulationTest {

    private static final OperationRequest RECOVER = OperationRequest.of(OperationKind.RECOVER);

    private static final class Cluster {
        private final RepairFixture fixture;
        private final SimulatedHost kept;
        private final SimulatedHost host;
        private final SimulatedHost third;
        private final OperationRequest join;

        private Cluster(Scheduler scheduler) {
            fixture = new RepairFixture(scheduler, 3);
            kept = fixture.hosts.get(0);
            host = fixture.hosts.get(1);
            third = fixture.hosts.get(2);
            join = OperationRequest.of(OperationKind.JOIN)
                    .withEndpoint(kept.agentEndpoint().toString());
            fixture.clients.stop();
        }

        /** Rebuilds the cluster from a member that has missed this many writes. The other host then boots again. */
        private void rebuild(int missedWrites) throws Exception {
            if (missedWrites > 0) {
                kept.powerOff();
                fixture.settle();
                write(host, missedWrites);
            }
            fixture.settle();
            // Both at once, because a remaining quorum could append entries and leave the host behind the source.
            host.powerOff();
            third.powerOff();
            fixture.settle();
            kept.powerOn();
            fixture.settle();
            run(kept, withConsent(OperationRequest.of(OperationKind.REBUILD)), OperationState.SUCCEEDED);
            host.powerOn();
            fixture.settle();
        }

        private void write(SimulatedHost target, int count) {
            for (int i = 0; i < count; i++) {
                assertTrue(fixture.clients.write(target.name()).isPresent());
            }
        }

        private OperationView run(SimulatedHost target, OperationRequest request, OperationState expected)
                throws Exception {
            assertTrue(fixture.submit(target, request).isPresent());
            return awaitResult(target, expected);
        }

        private OperationView awaitResult(SimulatedHost target, OperationState expected) throws Exception {
            fixture.awaitIdle(target);
            fixture.settle();
            fixture.awaitIdle(target);
            OperationView result = fixture.lastOperation(target);
            assertEquals(expected, result.state(), result::toString);
            return result;
        }

        private void assertJoinAsksForConsent() throws Exception {
            for (OperationRequest request : List.of(join.withDryRun(true), join)) {
                List<GateView> gates =
                        run(host, request, OperationState.REFUSED).gates();
                assertEquals(List.of(host.name()), GateView.missingConsent(gates), gates::toString);
            }
        }
    }

    private static OperationRequest withConsent(OperationRequest request) {
        return request.withAcceptLoss(List.of("host1", "host2", "host3"));
    }

    @Test
    void join_targetHasRolledBackMember_dryRunIsRefusedToo() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.rebuild(0);
            cluster.third.powerOn();
            cluster.fixture.settle();
            cluster.run(cluster.third, withConsent(cluster.join), OperationState.SUCCEEDED);
            SimulatedHost.DiskImage image = cluster.third.saveDiskImage();
            cluster.write(cluster.kept, 100);
            scheduler.sleep(Duration.ofMinutes(1), "let the agents record the position");
            cluster.third.restoreDataImage(image);
            cluster.fixture.await("the member is back", cluster.fixture.node(cluster.third)::hasQuorum);
            cluster.fixture.settle();
            List<GateView> gates = cluster.run(cluster.host, cluster.join.withDryRun(true), OperationState.REFUSED)
                    .gates();
            assertTrue(
                    gates.stream()
                            .anyMatch(gate -> !gate.passed() && gate.evidence().contains("was rolled back")),
                    gates::toString);
        });
    }

    @Test
    void join_survivorEqualToSource_needsNoConsent() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.rebuild(0);
            cluster.run(cluster.host, withConsent(RECOVER).withDryRun(true), OperationState.REFUSED);
            // The data is of another cluster, so its position does not justify a command that deletes it.
            assertFalse(cluster.run(cluster.host, cluster.join, OperationState.SUCCEEDED)
                    .message()
                    .contains("rm -r"));
        });
    }

    /** A shorter log cannot be told from that of a cluster that has bootstrapped the same ID again. */
    @Test
    @Tag("sample")
    void join_survivorBehindSource_needsConsent() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.fixture.settle();
            cluster.host.powerOff();
            cluster.rebuild(0);
            cluster.assertJoinAsksForConsent();
            cluster.run(cluster.host, withConsent(cluster.join), OperationState.SUCCEEDED);
        });
    }

    @Test
    void join_newerSurvivorResumed_needsConsentAndOffersNoDeletion() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.rebuild(3);
            cluster.assertJoinAsksForConsent();
            cluster.fixture.submit(cluster.host, withConsent(cluster.join));
            assertTrue(cluster.fixture.awaitPhase(cluster.host, Phase.BOOTSTRAP));
            cluster.host.crash(Duration.ofSeconds(1));
            String message =
                    cluster.awaitResult(cluster.host, OperationState.SUCCEEDED).message();
            assertTrue(message.contains("Keep the old data") && !message.contains("rm -r"), message);
        });
    }

    @Test
    void join_undone_leavesMemberOfReplacedClusterStopped() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.rebuild(0);
            cluster.fixture.submit(cluster.host, cluster.join);
            assertTrue(cluster.fixture.awaitPhase(cluster.host, Phase.RECORD));
            cluster.host.crash(Duration.ofSeconds(1));
            cluster.awaitResult(cluster.host, OperationState.FAILED);
            assertTrue(cluster.host.unit().isStopped());
            assertFalse(cluster.host.unit().isStartBlocked());
            cluster.run(cluster.host, cluster.join, OperationState.SUCCEEDED);
        });
    }

    @Test
    void join_undone_restoresHighWaterMarks() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.rebuild(3);
            PersistedState before = cluster.host.storedMarks().orElseThrow();
            cluster.fixture.submit(cluster.host, withConsent(cluster.join));
            assertTrue(cluster.fixture.awaitPhase(cluster.host, Phase.RECORD));
            cluster.host.crash(Duration.ofSeconds(1));
            cluster.awaitResult(cluster.host, OperationState.FAILED);
            assertEquals(
                    Optional.of(before.clusterMark()),
                    cluster.host.storedMarks().map(PersistedState::clusterMark));
        });
    }

    @Test
    void join_oldClusterServesAgain_stopsItsMembers() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.rebuild(0);
            cluster.third.powerOn();
            cluster.fixture.settle();
            cluster.write(cluster.host, 1);
            cluster.fixture.settle();
            cluster.assertJoinAsksForConsent();
            cluster.run(cluster.host, withConsent(cluster.join), OperationState.SUCCEEDED);
            cluster.run(cluster.third, withConsent(cluster.join), OperationState.SUCCEEDED);
        });
    }

    @Test
    void join_fromLongerFork_reportsNoLostWrites() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            MemberId id = cluster.host.data().orElseThrow().memberId();
            cluster.fixture.etcd.isolate(cluster.host.name());
            cluster.host.setForceNewCluster();
            cluster.host.reboot();
            cluster.fixture.await(
                    "the fork is serving",
                    () -> cluster.fixture.etcd.servingClusters().size() == 2);
            cluster.host.repairSettings();
            cluster.write(cluster.host, 200);
            // The other members would exit as soon as the fork told them that it has removed them.
            new Shell(scheduler, cluster.fixture.etcd, (host, command) -> outcome -> {})
                    .run(cluster.kept, "etcdctl member remove " + id.hex());
            cluster.fixture.etcd.healPartitions();
            cluster.fixture.settle();
            cluster.assertJoinAsksForConsent();
            cluster.run(cluster.host, withConsent(cluster.join), OperationState.SUCCEEDED);
            assertEquals(
                    Verdict.HEALTHY,
                    cluster.kept
                            .call(api -> api.health().freshHealth().cluster().verdict())
                            .orElseThrow());
        });
    }

    @Test
    void join_clientWritesJustBeforeStop_isRefusedAndRestartsEtcd() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            SimulatedHost spare = SimulatedHost.createSpare(
                    scheduler, cluster.fixture.etcd, NodeSettings.of("spare", List.of("spare")));
            spare.unit().startManually();
            cluster.fixture.settle();
            spare.unit().beforeStop(() -> cluster.write(spare, 1));
            assertEquals(
                    List.of("spare"),
                    GateView.missingConsent(cluster.run(spare, cluster.join, OperationState.REFUSED)
                            .gates()));
            assertTrue(cluster.fixture.node(spare).hasQuorum());
        });
    }

    @Test
    void join_ownListedMember_needsConsentOnlyWithUsableData() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.host.unit().stopManually();
            cluster.fixture.settle();
            cluster.assertJoinAsksForConsent();
            cluster.host.wipeData();
            cluster.run(cluster.host, cluster.join, OperationState.SUCCEEDED);
        });
    }

    @Test
    void join_recoveryWaitsForQuorum_supersedesIt() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.host.unit().stopManually();
            cluster.host.wipeData();
            cluster.fixture.settle();
            cluster.fixture.submit(cluster.host, RECOVER);
            assertTrue(cluster.fixture.awaitPhase(cluster.host, Phase.ADD));
            cluster.host.powerOff();
            cluster.rebuild(0);
            cluster.fixture.settle();
            cluster.run(cluster.host, cluster.join, OperationState.SUCCEEDED);
        });
    }
}
