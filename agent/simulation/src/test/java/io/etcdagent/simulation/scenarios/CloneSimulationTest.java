package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.operator.Shell;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests that a copy of a host leaves its original alone, and that the original is not taken for a copy. */
@Tag("ci")
class CloneSimulationTest {

    private static final OperationRequest LEAVE = OperationRequest.of(OperationKind.LEAVE);
    private static final OperationRequest START = OperationRequest.of(OperationKind.START);
    private static final OperationRequest STOP = OperationRequest.of(OperationKind.STOP);
    private static final OperationRequest RECOVER =
            OperationRequest.of(OperationKind.RECOVER).withAcceptLoss(List.of("host2"));

    private static final class Cluster {
        private final RepairFixture fixture;
        private final SimulatedHost peer;
        private final SimulatedHost original;
        private final MemberId originalId;
        private final OperationRequest join;

        private Cluster(Scheduler scheduler) {
            fixture = new RepairFixture(scheduler, 3);
            peer = fixture.hosts.get(0);
            original = fixture.hosts.get(1);
            originalId = original.data().orElseThrow().memberId();
            join = OperationRequest.of(OperationKind.JOIN)
                    .withEndpoint(peer.agentEndpoint().toString());
        }

        /** Returns a host with the original's data, on which etcd is stopped. */
        private SimulatedHost createClone(UnaryOperator<NodeSettings> change, boolean withAgentFiles) {
            return createClone(change, withAgentFiles, clone -> {});
        }

        private SimulatedHost createClone(
                UnaryOperator<NodeSettings> change, boolean withAgentFiles, Consumer<SimulatedHost> preparation) {
            SimulatedHost clone = SimulatedHost.createSpare(
                    fixture.scheduler,
                    fixture.etcd,
                    NodeSettings.of("clone", List.of("clone")).withToken(RepairFixture.TOKEN));
            clone.unit().setEnabled(false);
            preparation.accept(clone);
            clone.changeSettings(settings -> change.apply(
                    settings.withInitialCluster(original.unit().settings().initialCluster())));
            if (withAgentFiles) {
                clone.restoreDiskImage(original.saveDiskImage());
            } else {
                clone.restoreDataImage(original.saveDiskImage());
            }
            fixture.awaitIdle(clone);
            fixture.settle();
            return clone;
        }

        private NodeSettings asOriginal(NodeSettings settings) {
            return settings.withName(original.name())
                    .withPeerUrl(original.unit().settings().peerUrl());
        }

        private OperationView run(SimulatedHost host, OperationRequest request, OperationState expected)
                throws Exception {
            assertTrue(fixture.submit(host, request).isPresent());
            fixture.awaitIdle(host);
            OperationView result = fixture.lastOperation(host);
            assertEquals(expected, result.state(), result::toString);
            fixture.settle();
            return result;
        }

        private void assertRefusedBy(GateId gate, SimulatedHost host, OperationRequest request) throws Exception {
            OperationView result = run(host, request, OperationState.REFUSED);
            assertTrue(Gate.failed(result.gates()).stream().anyMatch(failed -> failed.is(gate)), result::toString);
        }

        private void assertRecognized(SimulatedHost clone, RepairAction advice) {
            for (OperationRequest request : List.of(LEAVE, RECOVER, START)) {
                fixture.submit(clone, request);
                fixture.awaitIdle(clone);
            }
            assertEquals(0, fixture.node(clone).startCount());
            assertOriginalListed();
            Assessment assessment = clone.assess().orElseThrow();
            assertEquals(Optional.of(DiagnosisId.CLONED_HOST), assessment.failure(), assessment::cause);
            assertEquals(advice, clone.diagnosis().action());
        }

        private void assertOriginalListed() {
            assertTrue(peer.data().orElseThrow().membership().isVoter(originalId));
        }
    }

    static void ownAddressScenario(Scheduler scheduler) throws Exception {
        Cluster cluster = new Cluster(scheduler);
        SimulatedHost clone = cluster.createClone(UnaryOperator.identity(), true);

        cluster.assertRecognized(clone, RepairAction.JOIN);
        cluster.run(clone, cluster.join, OperationState.SUCCEEDED);

        cluster.assertOriginalListed();
        assertNotEquals(cluster.originalId, clone.data().orElseThrow().memberId());
    }

    @Test
    @Tag("sample")
    void clone_ownNameAndAddress_joinsAsNewMember() {
        Scheduler.runMany(1, CloneSimulationTest::ownAddressScenario);
    }

    @Test
    void clone_withoutAgentFiles_isRecognizedByItsData() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            SimulatedHost clone = cluster.createClone(settings -> settings.withName("host2"), false);

            cluster.assertRecognized(clone, RepairAction.FIX_MANUALLY);
        });
    }

    @Test
    void clone_originalIsUnreachable_isRecognizedByItsSettings() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.original.powerOff();

            cluster.assertRecognized(cluster.createClone(UnaryOperator.identity(), true), RepairAction.DIAGNOSE);
        });
    }

    @Test
    void clone_sameSettingsAndOriginalStopsLater_leavesItsRecordAlone() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            SimulatedHost clone = cluster.createClone(cluster::asOriginal, true);
            clone.useEndpointOf(cluster.original);
            clone.restartAgent();
            cluster.fixture.awaitIdle(clone);
            cluster.assertRefusedBy(GateId.UNIQUE_MEMBER, clone, cluster.join);
            cluster.run(cluster.original, STOP, OperationState.SUCCEEDED);
            clone.crash(Duration.ofSeconds(1));
            cluster.fixture.settle();

            cluster.assertRecognized(clone, RepairAction.FIX_MANUALLY);
            cluster.assertRefusedBy(GateId.MEMBER_IDENTIFIED, clone, cluster.join);

            assertTrue(cluster.peer.assess().orElseThrow().disruption().isPresent());
            assertTrue(clone.storedMarks().map(marks -> marks.memberId()).isEmpty());
            cluster.run(cluster.original, START, OperationState.SUCCEEDED);
        });
    }

    @Test
    void clone_resolvesNameOfOriginalToItself_isRecognized() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            SimulatedHost clone = cluster.createClone(
                    UnaryOperator.identity(), true, host -> host.sockets().addAlias("host2"));

            cluster.assertRecognized(clone, RepairAction.JOIN);
        });
    }

    @Test
    void clone_sameNameAndStartedAtBoot_isRecognizedOnceStopped() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            SimulatedHost clone = cluster.createClone(
                    settings -> settings.withName("host2"),
                    true,
                    host -> host.unit().setEnabled(true));
            cluster.fixture.submit(clone, LEAVE);
            cluster.fixture.awaitIdle(clone);
            cluster.assertOriginalListed();
            List<NextStep> steps = clone.diagnosis().next();
            assertFalse(String.valueOf(steps.get(0).command()).contains("member update"), steps::toString);

            clone.unit().stopManually();
            cluster.fixture.settle();

            assertEquals(
                    Optional.of(DiagnosisId.CLONED_HOST),
                    clone.assess().orElseThrow().failure());
        });
    }

    @Test
    void clone_startedByHand_doesNotReportOriginalAsRolledBack() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            SimulatedHost clone = cluster.createClone(UnaryOperator.identity(), true);
            clone.unit().startManually();
            cluster.fixture.settle();

            assertEquals(Optional.empty(), cluster.fixture.submit(clone, LEAVE));
            assertEquals(
                    Optional.of(DiagnosisId.CLONED_HOST),
                    clone.assess().orElseThrow().failure());
            clone.unit().stopManually();
            cluster.fixture.settle();
            assertEquals(Map.of(), cluster.peer.assess().orElseThrow().cluster().rolledBackMembers());
        });
    }

    @Test
    void clone_clusterIsLost_rebuildsIt() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            SimulatedHost clone = cluster.createClone(UnaryOperator.identity(), true);
            cluster.fixture.hosts.forEach(SimulatedHost::powerOff);
            cluster.fixture.settle();

            cluster.run(
                    clone,
                    OperationRequest.of(OperationKind.REBUILD)
                            .withAcceptLoss(List.of("host1", "host2", "host3", "clone")),
                    OperationState.SUCCEEDED);

            assertEquals(
                    Assessment.ProcessState.SERVING,
                    clone.assess().orElseThrow().process());
        });
    }

    @Test
    void copy_memberIsMovedToIt_startsAfterMemberUpdate() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.original.unit().stopManually();
            cluster.original.powerOff();
            SimulatedHost moved = cluster.createClone(UnaryOperator.identity(), true);
            assertEquals(Optional.empty(), cluster.fixture.submit(moved, START));

            new Shell(scheduler, cluster.fixture.etcd, (host, command) -> outcome -> {})
                    .run(
                            cluster.peer,
                            "etcdctl member update " + cluster.originalId.hex() + " --peer-urls=http://clone:2380");
            cluster.fixture.settle();

            cluster.run(moved, START, OperationState.SUCCEEDED);
        });
    }

    /** Nothing but the missing address shows that the host is a clone. */
    static void unrecognizedScenario(Scheduler scheduler) throws Exception {
        Cluster cluster = new Cluster(scheduler);
        cluster.original.unit().stopManually();
        SimulatedHost clone = cluster.createClone(cluster::asOriginal, true);

        cluster.assertRefusedBy(GateId.SAME_MEMBER, clone, LEAVE);
        cluster.assertRefusedBy(GateId.SAME_MEMBER, clone, RECOVER);
        cluster.assertRefusedBy(GateId.MEMBER_IDENTIFIED, clone, cluster.join);

        cluster.run(cluster.original, LEAVE, OperationState.SUCCEEDED);
    }

    @Test
    void clone_sameSettingsAndOriginalNeverSeen_removesNothing() {
        Scheduler.runMany(1, CloneSimulationTest::unrecognizedScenario);
    }

    @Test
    void hostBehindNat_isRestartedAndRecoveredOnRequest() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            SimulatedHost host = cluster.original;
            host.sockets().hideAddress();

            cluster.run(host, STOP, OperationState.SUCCEEDED);
            cluster.run(host, START, OperationState.SUCCEEDED);
            host.unit().stopManually();
            host.wipeData();
            cluster.fixture.settle();
            cluster.assertRefusedBy(GateId.SAME_MEMBER, host, RECOVER);
            cluster.run(host, RepairFixture.overriding(GateId.SAME_MEMBER, RECOVER), OperationState.SUCCEEDED);

            assertFalse(cluster.peer.data().orElseThrow().membership().isVoter(cluster.originalId));
        });
    }
}
