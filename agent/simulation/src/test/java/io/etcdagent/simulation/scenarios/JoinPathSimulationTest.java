package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.operation.state.JoinPlan;
import io.etcdagent.daemon.operation.state.JoinPlan.ReplacedMember;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedDisk.Area;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.invariants.JoinPathInvariants;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Recovers or joins a host while faults are injected in random phases of the operation. The {@link JoinPathInvariants}
 * must hold throughout. Once the faults stop, repeating the request must make the host a voter.
 */
@Tag("ci")
class JoinPathSimulationTest {

    private static final List<Phase> PHASES = List.of(
            Phase.REMOVE,
            Phase.ADD,
            Phase.BOOTSTRAP,
            Phase.MOVE_ASIDE,
            Phase.START,
            Phase.CATCH_UP,
            Phase.PROMOTE,
            Phase.VERIFY);

    private static final int MAX_ATTEMPTS = 10;

    private enum Setup {
        WIPED(3, 3, 5),
        /** The member is stopped, and its data is intact. */
        STOPPED(3, 3, 5),
        TWO_WIPED(5),
        NEW_HOST(1, 2, 3),
        REPLACE_DEAD(3),
        /** The replacement is refused, so the new host joins and then the old one leaves. */
        REPLACE_LIVE(1, 3);

        @SuppressWarnings("ImmutableEnumChecker") // never modified
        private final int[] sizes;

        Setup(int... sizes) {
            this.sizes = sizes;
        }
    }

    private static final class Repair {
        private final RepairFixture fixture;
        private final Scheduler scheduler;
        private final Random random;
        private final SimulatedHost peer;

        /** The hosts that are to become voters. Faults are injected into the first one. */
        private final List<SimulatedHost> targets = new ArrayList<>();

        private final SimulatedHost host;
        private final SimulatedHost last;
        private final MemberId lastId;
        private final Setup setup;

        private Repair(Scheduler scheduler, Setup setup) {
            this.scheduler = scheduler;
            this.setup = setup;
            scheduler.record("setup", setup);
            fixture = new RepairFixture(scheduler, setup.sizes);
            random = fixture.random;
            peer = fixture.hosts.get(0);
            last = fixture.hosts.get(fixture.hosts.size() - 1);
            lastId = last.data().orElseThrow().memberId();
            switch (setup) {
                case WIPED, STOPPED -> targets.add(last);
                case TWO_WIPED -> targets.addAll(List.of(last, fixture.hosts.get(3)));
                default ->
                    targets.add(SimulatedHost.createSpare(
                            scheduler, fixture.etcd, NodeSettings.of("spare", List.of("spare"))));
            }
            host = targets.get(0);
            for (SimulatedHost target : targets) {
                // Before the operation starts, nothing prevents etcd from bootstrapping a cluster.
                target.unit().setEnabled(false);
                target.unit().stopManually();
                if (setup != Setup.STOPPED) {
                    target.wipeData();
                }
            }
            if (setup == Setup.REPLACE_DEAD) {
                last.powerOff();
            }
            fixture.settle();
        }

        private OperationRequest request() {
            OperationRequest recover = OperationRequest.of(OperationKind.RECOVER);
            OperationRequest join = OperationRequest.of(OperationKind.JOIN)
                    .withEndpoint(peer.agentEndpoint().toString());
            OperationRequest replace = isMember(lastId) ? join.withMember(last.name()) : join;
            return switch (setup) {
                case WIPED, TWO_WIPED -> recover;
                case STOPPED -> recover.withAcceptLoss(List.of(host.name()));
                case NEW_HOST, REPLACE_LIVE -> join;
                case REPLACE_DEAD -> RepairFixture.overriding(GateId.HOST_LOST, replace);
            };
        }

        private boolean isMember(MemberId id) {
            return !peer.data().orElseThrow().removedMembers().contains(id);
        }

        private boolean isVoter(SimulatedHost target) {
            EtcdNode node = fixture.node(target);
            return node.hasQuorum()
                    && node.runningData()
                            .membership()
                            .isVoter(node.runningData().memberId());
        }

        /** Submits the request, injects the faults, and repeats the request until the targets are voters. */
        private void run(Consumer<Repair> faults) {
            JoinPathInvariants invariants = new JoinPathInvariants(fixture, host);
            invariants.register();
            addSetupInvariant();
            if (setup == Setup.REPLACE_LIVE) {
                fixture.submit(host, request().withMember(last.name()));
                fixture.awaitIdle(host);
                assertTrue(isMember(lastId) && !isVoter(host), "a serving voter was replaced");
            }
            fixture.submit(host, request());
            faults.accept(this);
            fixture.etcd.setLossRate(0);
            fixture.etcd.healPartitions();
            fixture.awaitIdle(host);
            host.crashBeforeFileChange(Area.DATA, 0, false);
            host.checkpoints().failNextWrites(0);
            host.unit().failNextCalls(0);
            repeatUntilJoined();

            assertTrue(invariants.isOldDataPreserved(), "the old data was deleted");
            assertEquals(List.of(), fixture.clients.missingFrom(host.data().orElseThrow()));
            fixture.await(
                    "the record is removed",
                    () -> fixture.etcd
                            .committedKeys(SimulatedAgent.KEYS.disruption())
                            .isEmpty());
        }

        private void retireOldHost() {
            fixture.settle();
            fixture.submit(last, OperationRequest.of(OperationKind.LEAVE));
            fixture.awaitIdle(last);
            fixture.settle();
            assertTrue(host.data().orElseThrow().removedMembers().contains(lastId), "the old host has not left");
            assertTrue(isVoter(host), "the new host does not serve");
        }

        /** Crashes the agent during the join, and gives it the checkpoint with which 0.5.0 replaced a serving voter. */
        private void resumeAsPreviousRelease() {
            assertTrue(fixture.awaitPhase(host, fixture.pick(PHASES)));
            host.crash(Duration.ofMinutes(1));
            OperationCheckpoint checkpoint =
                    host.checkpoints().storedCheckpoint().orElseThrow();
            JoinPlan plan = Objects.requireNonNull(checkpoint.join());
            ReplacedMember replaced = new ReplacedMember(lastId.hex(), last.name(), last.name(), /* live= */ true);
            JoinPlan previousPlan = new JoinPlan(
                    plan.target(),
                    plan.origin(),
                    plan.originMarks(),
                    replaced,
                    plan.startOnUndo(),
                    plan.unblockOnUndo());
            assertDoesNotThrow(() -> host.checkpoints().write(checkpoint.withJoin(previousPlan)));
        }

        private void injectRandomFaults() {
            for (Phase phase : PHASES) {
                if (random.nextInt(4) == 0 && awaitRandomPointIn(phase)) {
                    injectFaults(phase);
                }
            }
        }

        private void crashDuringBootstrap() {
            if (awaitRandomPointIn(Phase.BOOTSTRAP)) {
                host.crash(Duration.ofSeconds(1));
            }
        }

        /** Checks the start inhibitor at every step of the installation, and cuts the power once it is complete. */
        private void cutPowerAfterInstallation() {
            scheduler.addInvariant(
                    "etcd cannot start between the removal and the installation of the new data",
                    () -> isMember(lastId) || host.unit().isStartBlocked() || hasNewData());
            assertTrue(fixture.awaitPhase(host, Phase.START));
            host.unit().setEnabled(true);
            host.reboot();
            assertTrue(hasNewData() && !host.unit().isStartBlocked(), "the power cut undid the installation");
        }

        private boolean hasNewData() {
            return host.data().filter(data -> !data.memberId().equals(lastId)).isPresent();
        }

        /**
         * Waits for a random point in a phase, and returns false if the operation ends first. The bootstrap phase is
         * handled separately, because a random delay would miss the short-lived staging etcd.
         */
        private boolean awaitRandomPointIn(Phase phase) {
            if (phase == Phase.BOOTSTRAP) {
                EtcdNode.Phase target =
                        fixture.pick(List.of(EtcdNode.Phase.BOOTING, EtcdNode.Phase.JOINING, EtcdNode.Phase.READY));
                return fixture.awaitDuringOperation(host, () -> isStagingEtcdIn(target), target);
            }
            boolean reached = fixture.awaitPhase(host, phase);
            if (reached && random.nextBoolean()) {
                fixture.runBriefly();
            }
            return reached;
        }

        private boolean isStagingEtcdIn(EtcdNode.Phase phase) {
            return fixture.etcd.network().nodes().stream()
                    .anyMatch(node -> node.phase() == phase && !node.settings().servesClients());
        }

        private void addSetupInvariant() {
            if (setup == Setup.REPLACE_LIVE) {
                int size = fixture.hosts.size();
                scheduler.addInvariant(
                        "a live member is removed only after its replacement has become a voter",
                        () -> fixture.node(peer)
                                        .data()
                                        .orElseThrow()
                                        .membership()
                                        .countVoters(voter -> true)
                                >= size);
            }
        }

        private void repeatUntilJoined() {
            for (int attempt = 0; !targets.stream().allMatch(this::isVoter); attempt++) {
                assertTrue(attempt < MAX_ATTEMPTS, "the host did not become a voter");
                for (SimulatedHost target : targets) {
                    if (!isVoter(target)) {
                        fixture.submit(target, request());
                        fixture.awaitIdle(target);
                    }
                }
                scheduler.sleep(Duration.ofMinutes(1), "let the agents resume");
            }
        }

        private void injectFaults(Phase phase) {
            // After the first phase, the agent must block an unsafe start of the unit from any source.
            boolean guarded = phase != Phase.REMOVE;
            host.unit().setEnabled(guarded);
            Runnable start = guarded ? host.unit()::startManually : () -> {};
            do {
                switch (random.nextInt(13)) {
                    case 0, 1 -> host.crash(scheduler.randomLogDuration(Duration.ofMinutes(7)));
                    case 2 -> host.reboot();
                    case 3, 4 -> host.crashBeforeFileChange(Area.DATA, 1 + random.nextInt(15), random.nextBoolean());
                    case 5 -> fixture.etcd.setLossRate(0.3);
                    case 6 -> fixture.etcd.changeLeader();
                    case 7 -> host.checkpoints().failNextWrites(1 + random.nextInt(3));
                    case 8 -> host.unit().failNextCalls(1 + random.nextInt(3));
                    case 9 -> isolateBriefly();
                    case 10, 11 -> host.disk().runBeforeChange(Area.DATA, 1 + random.nextInt(15), start);
                    default -> start.run();
                }
                fixture.runBriefly();
            } while (random.nextBoolean());
        }

        private void isolateBriefly() {
            fixture.etcd.isolate(host.name());
            scheduler.schedule(scheduler.randomLogDuration(Duration.ofMinutes(7)), fixture.etcd::healPartitions);
        }

        /** Crashes the agent at the start of the removal phase, and repairs the member before the agent restarts. */
        private void reviveBeforeRemoval() {
            fixture.submit(host, request());
            assertTrue(fixture.awaitPhase(host, Phase.REMOVE));
            host.crash(Duration.ofMinutes(1));
            if (setup == Setup.STOPPED) {
                host.unit().startManually();
            } else {
                last.powerOn();
            }
            fixture.awaitIdle(host);
            fixture.settle();
            fixture.awaitIdle(host);
            assertTrue(isMember(lastId), "a member that was running again was removed");
        }
    }

    static void scenario(Scheduler scheduler) {
        new Repair(scheduler, Setup.values()[scheduler.random().nextInt(Setup.values().length)])
                .run(Repair::injectRandomFaults);
    }

    static void interruptedBootstrapScenario(Scheduler scheduler) {
        new Repair(scheduler, Setup.STOPPED).run(Repair::crashDuringBootstrap);
    }

    static void installationScenario(Scheduler scheduler) {
        new Repair(scheduler, Setup.STOPPED).run(Repair::cutPowerAfterInstallation);
    }

    static void twoWipedScenario(Scheduler scheduler) {
        new Repair(scheduler, Setup.TWO_WIPED).run(repair -> {});
    }

    static void liveReplacementScenario(Scheduler scheduler) {
        Repair repair = new Repair(scheduler, Setup.REPLACE_LIVE);
        repair.run(ignored -> {});
        repair.retireOldHost();
    }

    static void revivedMemberScenario(Scheduler scheduler) {
        // The first nextBoolean() is the same for all small seeds.
        new Repair(scheduler, scheduler.random().nextInt(3) == 0 ? Setup.STOPPED : Setup.REPLACE_DEAD)
                .reviveBeforeRemoval();
    }

    @Test
    void randomFaults_invariantsHoldAndHostJoins() {
        Scheduler.runMany(4, JoinPathSimulationTest::scenario);
    }

    @Test
    @Tag("sample")
    void deadMemberReturns_isNotRemoved() {
        Scheduler.runMany(2, JoinPathSimulationTest::revivedMemberScenario);
    }

    @Test
    void servingVoter_isReplacedByJoinAndLeave() {
        Scheduler.runMany(2, JoinPathSimulationTest::liveReplacementScenario);
    }

    @Test
    void checkpointThatReplacesServingVoter_joinsAndKeepsThatVoter() {
        Scheduler.runMany(2, scheduler -> {
            Repair repair = new Repair(scheduler, Setup.REPLACE_LIVE);
            repair.run(Repair::resumeAsPreviousRelease);

            assertTrue(repair.isVoter(repair.last), "the old member was removed");
            // The comparison of before and after follows the end of the checkpoint.
            repair.fixture.awaitIdle(repair.host);
            OperationView join = assertDoesNotThrow(() -> repair.fixture.lastOperation(repair.host));
            assertEquals(OperationState.SUCCEEDED, join.state(), join::toString);
            assertTrue(
                    Objects.requireNonNull(join.notice()).next().stream()
                            .anyMatch(step -> "etcd-agentctl leave".equals(step.command())),
                    join::toString);
        });
    }

    @Test
    @Tag("long")
    void agentCrashDuringBootstrap_invariantsHoldAndHostJoins() {
        Scheduler.runMany(4, JoinPathSimulationTest::interruptedBootstrapScenario);
    }

    @Test
    @Tag("long")
    void powerCutAfterInstallation_keepsNewData() {
        Scheduler.runMany(2, JoinPathSimulationTest::installationScenario);
    }
}
