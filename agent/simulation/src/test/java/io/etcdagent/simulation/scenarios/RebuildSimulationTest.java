package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.etcd.AcknowledgedWrite;
import io.etcdagent.simulation.etcd.ClientAccess;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.host.SimulatedDisk.Area;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Requests a rebuild on a random survivor of a random outage, even when a rebuild is inappropriate. The operator
 * names only the lost members, and only if the dry run reports no missing entries. The rebuild must either keep every
 * recoverable write, or change nothing.
 */
@Tag("ci")
class RebuildSimulationTest {

    /** {@code RollbackDetector} records the cluster's position after at most this many entries. */
    private static final int HIGH_WATER_ENTRIES = 64;

    /** Exceeds the time that an agent needs to record the position after those entries. */
    private static final Duration HIGH_WATER_DELAY = Duration.ofMinutes(1);

    /** Whether the member on which the rebuild runs has missed writes before the outage. */
    private enum Lag {
        NONE,
        /** The host was powered off. */
        UNNOTICED,
        /** The member was stopped, but it has missed too few entries for its agent to record them. */
        UNRECORDED,
        /** The member was stopped, and its agent has recorded the cluster's position. */
        RECORDED
    }

    private static final class Outage {
        private final RepairFixture fixture;
        private final Scheduler scheduler;
        private final Random random;
        private final SimulatedHost host;
        private final EtcdNode node;
        private final ClusterId oldClusterId;
        private final List<SimulatedHost> survivors;
        private final List<SimulatedHost> lostHosts;

        /** The writes that a new cluster must contain. */
        private List<AcknowledgedWrite> requiredWrites = List.of();

        private Outage(Scheduler scheduler, int... sizes) {
            this.scheduler = scheduler;
            fixture = new RepairFixture(scheduler, sizes);
            random = fixture.random;
            int survivorCount = 1 + random.nextInt(fixture.hosts.size() / 2);
            survivors = fixture.hosts.subList(0, survivorCount);
            lostHosts = fixture.hosts.subList(survivorCount, fixture.hosts.size());
            host = survivors.get(0);
            node = fixture.node(host);
            oldClusterId = node.runningData().clusterId();
        }

        private void run() throws Exception {
            if (random.nextInt(8) == 0) {
                rebuildDespiteQuorum();
                return;
            }
            loseQuorum(random.nextBoolean() ? Lag.NONE : fixture.pick(List.of(Lag.values())), random.nextInt(3) == 0);
            rebuild(() -> random.nextBoolean() && injectFault());
        }

        /**
         * Requests the rebuild and checks its outcome.
         *
         * @param fault called after the request; returns whether it has injected a fault
         */
        private void rebuild(BooleanSupplier fault) throws Exception {
            boolean wasRunning = node.phase() != EtcdNode.Phase.DOWN;
            host.unit()
                    .onAgentStart(() ->
                            assertTrue(wasRunning || !hasOldData(), "the agent starts a member that it found stopped"));
            fixture.submit(host, request(List.of()).withDryRun(true));
            fixture.awaitIdle(host);
            boolean lossReported = fixture.lastOperation(host).gates().stream()
                    .anyMatch(gate -> gate.evidence().contains("committed entries are missing"));
            fixture.submit(host, request(lossReported ? List.of() : lostHosts));
            boolean disturbed = fault.getAsBoolean();
            fixture.awaitIdle(host);
            host.crashBeforeFileChange(Area.DATA, 0, false);
            fixture.settle();
            fixture.awaitIdle(host);

            EtcdData data = host.data().orElseThrow(() -> new AssertionError("the host was left without data"));
            if (hasOldData()) {
                assertFalse(host.unit().isStartBlocked(), "an undone rebuild left its start inhibitor");
                if (!disturbed) {
                    assertEquals(wasRunning, node.phase() != EtcdNode.Phase.DOWN, "etcd runs after a refusal");
                }
            } else {
                assertEquals(
                        List.of(),
                        requiredWrites.stream()
                                .filter(write -> !data.contains(write))
                                .toList(),
                        "lost writes");
                checkNewCluster();
            }
        }

        private boolean hasOldData() {
            return host.data()
                    .filter(data -> data.clusterId().equals(oldClusterId))
                    .isPresent();
        }

        private static OperationRequest request(List<SimulatedHost> givenUp) {
            return OperationRequest.of(OperationKind.REBUILD)
                    .withAcceptLoss(givenUp.stream().map(SimulatedHost::name).toList());
        }

        /** The cluster is healthy, but rejects this agent. */
        private void rebuildDespiteQuorum() {
            fixture.clients.stop();
            fixture.settle();
            fixture.etcd.setAccess(
                    host.name(), fixture.pick(List.of(ClientAccess.TLS_REJECTED, ClientAccess.WRONG_PASSWORD)));
            int epoch = node.epoch();
            fixture.submit(host, request(fixture.hosts));
            fixture.awaitIdle(host);
            assertEquals(epoch, node.epoch(), "a member of a healthy cluster was stopped");
        }

        private void loseQuorum(Lag lag, boolean powerFailure) {
            if (lag == Lag.UNNOTICED) {
                host.powerOff();
            } else if (lag != Lag.NONE) {
                host.unit().stopManually();
            }
            scheduler.sleep(Duration.ofSeconds(10), "write");
            long recordedUntil = lag == Lag.RECORDED ? scheduler.nanos() : 0;
            if (lag == Lag.RECORDED) {
                for (int i = 0; i < HIGH_WATER_ENTRIES; i++) {
                    fixture.clients.write(lostHosts.get(0).name());
                }
                scheduler.sleep(HIGH_WATER_DELAY, "let the agent record the position");
            }
            fixture.clients.write(host.name());
            // A power failure at this moment leaves the last write only in the WAL.
            if (powerFailure) {
                host.unit().setEnabled(random.nextBoolean());
                survivors.forEach(SimulatedHost::reboot);
            }
            lostHosts.forEach(SimulatedHost::powerOff);
            host.powerOn();
            survivors.forEach(fixture::awaitIdle);
            if (!powerFailure && random.nextInt(3) == 0) {
                host.unit().stopManually();
            }
            fixture.settle();
            requiredWrites = fixture.clients.acknowledged().stream()
                    .filter(write -> write.atNanos() < recordedUntil
                            || survivors.stream()
                                    .anyMatch(survivor ->
                                            survivor.data().orElseThrow().contains(write)))
                    .toList();
        }

        /** Returns false if the rebuild ends before the fault. */
        private boolean injectFault() {
            if (!fixture.awaitPhase(
                    host, fixture.pick(List.of(Phase.STOP, Phase.MOVE_ASIDE, Phase.MOVE_ASIDE, Phase.START)))) {
                return false;
            }
            fixture.runBriefly();
            switch (random.nextInt(4)) {
                case 0 -> host.reboot();
                case 1 -> host.crashBeforeFileChange(Area.DATA, 1 + random.nextInt(15), random.nextBoolean());
                default -> crashAndRestoreOldQuorum();
            }
            return true;
        }

        /** Returns false if the rebuild ends before the fault. */
        private boolean crashBeforeInstallation() {
            boolean reached = fixture.awaitPhase(host, Phase.MOVE_ASIDE);
            if (reached) {
                crashAndRestoreOldQuorum();
            }
            return reached;
        }

        private void crashAndRestoreOldQuorum() {
            host.crash(Duration.ofMinutes(2));
            if (!host.unit().isStartBlocked() && hasOldData()) {
                restoreOldQuorum();
            }
        }

        /**
         * Powers on the lost hosts while the agent is down. May also start the local member, and then fail them again.
         */
        private void restoreOldQuorum() {
            lostHosts.forEach(SimulatedHost::powerOn);
            boolean withLocalMember = random.nextBoolean();
            if (withLocalMember) {
                host.unit().startManually();
            }
            scheduler.sleep(Duration.ofSeconds(40), "write to the old cluster");
            if (withLocalMember && random.nextBoolean()) {
                lostHosts.forEach(SimulatedHost::powerOff);
                host.unit().stopManually();
                fixture.settle();
            }
            if (withLocalMember) {
                requiredWrites = fixture.clients.acknowledged().stream()
                        .filter(host.data().orElseThrow()::contains)
                        .toList();
            }
            if (!fixture.etcd.servingClusters().isEmpty()) {
                scheduler.addInvariant(
                        "no cluster is created while the old one serves",
                        () -> !node.isListening()
                                || node.runningData().clusterId().equals(oldClusterId));
            }
        }

        private void checkNewCluster() throws Exception {
            fixture.await("the new cluster serves", node::hasQuorum);
            assertTrue(
                    host.allCopies().stream()
                            .anyMatch(copy -> copy.data().clusterId().equals(oldClusterId)),
                    "the old data was deleted");
            List<Long> oldRevisions = revisions(write -> write.clusterId().equals(oldClusterId));
            List<Long> newRevisions = revisions(write -> !write.clusterId().equals(oldClusterId));
            assertTrue(
                    newRevisions.isEmpty() || Collections.min(newRevisions) > Collections.max(oldRevisions),
                    "a revision was used twice");

            lostHosts.forEach(SimulatedHost::powerOn);
            scheduler.sleep(Duration.ofMinutes(2), "let the old cluster return");
            if (fixture.etcd.servingClusters().size() > 1) {
                for (SimulatedHost observer : fixture.hosts) {
                    assertNotEquals(
                            Verdict.HEALTHY,
                            observer.call(api ->
                                            api.health().freshHealth().cluster().verdict())
                                    .orElseThrow(),
                            observer.name() + " does not report the second cluster");
                }
            }
        }

        private List<Long> revisions(Predicate<AcknowledgedWrite> filter) {
            return fixture.clients.acknowledged().stream()
                    .filter(filter)
                    .map(AcknowledgedWrite::revision)
                    .toList();
        }
    }

    static void scenario(Scheduler scheduler) throws Exception {
        new Outage(scheduler, 2, 3, 3, 5, 5).run();
    }

    // The following scenarios select outages that the random scenario rarely produces.

    static void rejectedAgentScenario(Scheduler scheduler) {
        new Outage(scheduler, 3).rebuildDespiteQuorum();
    }

    static void laggingMemberScenario(Scheduler scheduler) throws Exception {
        Outage outage = new Outage(scheduler, 3);
        outage.loseQuorum(Lag.RECORDED, /* powerFailure= */ false);
        outage.rebuild(() -> false);
    }

    /** The rebuild succeeds, although the old cluster has used higher revisions and can regain its quorum. */
    static void unnoticedLagScenario(Scheduler scheduler) throws Exception {
        Outage outage = new Outage(scheduler, 3);
        outage.loseQuorum(Lag.UNNOTICED, /* powerFailure= */ false);
        outage.rebuild(() -> false);
    }

    /** A second survivor has the latest writes, but cannot report them, because it has restarted without a quorum. */
    static void unresponsiveSurvivorScenario(Scheduler scheduler) throws Exception {
        Outage outage = new Outage(scheduler, 4);
        outage.loseQuorum(Lag.UNNOTICED, /* powerFailure= */ true);
        outage.rebuild(() -> false);
    }

    static void powerFailureScenario(Scheduler scheduler) throws Exception {
        Outage outage = new Outage(scheduler, 2);
        outage.loseQuorum(Lag.NONE, /* powerFailure= */ true);
        outage.rebuild(() -> false);
    }

    static void returningQuorumScenario(Scheduler scheduler) throws Exception {
        Outage outage = new Outage(scheduler, 3);
        outage.loseQuorum(Lag.NONE, /* powerFailure= */ false);
        outage.rebuild(outage::crashBeforeInstallation);
    }

    /** A member that was given up comes back with writes that the first check could not see. */
    static void growingLossScenario(Scheduler scheduler) {
        Outage outage = new Outage(scheduler, 3);
        outage.loseQuorum(Lag.NONE, /* powerFailure= */ false);
        outage.fixture.submit(outage.host, Outage.request(outage.fixture.hosts));
        assertTrue(outage.fixture.awaitPhase(outage.host, Phase.MOVE_ASIDE));
        outage.host.crash(Duration.ofMinutes(2));
        outage.lostHosts.forEach(SimulatedHost::powerOn);
        scheduler.sleep(Duration.ofSeconds(40), "write to the old cluster");
        outage.lostHosts.get(0).powerOff();
        scheduler.sleep(Duration.ofMinutes(3), "let the agent resume");

        assertTrue(outage.hasOldData());
    }

    @Test
    void resume_lossHasGrown_changesNothing() {
        Scheduler.runMany(1, RebuildSimulationTest::growingLossScenario);
    }

    /** What etcd-agentctl requests to restore a working cluster, with an agent that crashes during each stop. */
    static void stopsForRebuildScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 3, 5);
        List<String> names = fixture.hosts.stream().map(SimulatedHost::name).toList();
        OperationRequest stop = OperationRequest.of(OperationKind.STOP_FOR_REBUILD)
                .withAcceptLoss(names)
                .withBackup("verified.db");
        SimulatedHost source = fixture.hosts.get(0);
        List<SimulatedHost> others = fixture.hosts.subList(1, names.size());
        for (OperationRequest incomplete :
                List.of(stop.withBackup(null), stop.withAcceptLoss(names.subList(1, names.size())))) {
            fixture.submit(others.get(0), incomplete);
            fixture.awaitIdle(others.get(0));
            assertEquals(
                    OperationState.REFUSED, fixture.lastOperation(others.get(0)).state());
        }

        for (SimulatedHost host : others) {
            fixture.submit(host, stop);
            fixture.runBriefly();
            host.crash(Duration.ofSeconds(5));
            fixture.settle();
            fixture.submit(host, stop);
            fixture.settle();
        }
        scheduler.sleep(Duration.ofMinutes(7), "outlast the rescue timer");
        others.forEach(
                host -> assertEquals(EtcdNode.Phase.DOWN, fixture.node(host).phase(), host.name()));

        fixture.submit(source, Outage.request(fixture.hosts));
        fixture.awaitIdle(source);
        for (SimulatedHost host : others) {
            fixture.submit(
                    host,
                    OperationRequest.of(OperationKind.JOIN)
                            .withEndpoint("http://host1:2379")
                            .withAcceptLoss(names));
            fixture.await(
                    host.name() + " has joined",
                    () -> host.isIdle() && fixture.node(host).hasQuorum());
        }
        assertEquals(1, fixture.etcd.servingClusters().size());
    }

    @Test
    void stopForRebuild_needsConsentAndBackupAndSurvivesCrash() {
        Scheduler.runMany(2, RebuildSimulationTest::stopsForRebuildScenario);
    }

    static void absentVotersScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 5);
        SimulatedHost host = fixture.hosts.get(0);
        fixture.hosts.subList(3, 5).forEach(SimulatedHost::powerOff);
        fixture.settle();
        List<String> names = List.of("host1", "host4", "host5");

        ApiException refusal = assertThrows(ApiException.class, () -> acceptRollback(host, names.subList(0, 2)));
        assertEquals(ProblemType.REFUSED_BY_GATE.uri(), refusal.problem().type());
        assertEquals(Set.of("host4", "host5"), acceptRollback(host, names));
        assertEquals(Set.of(), acceptRollback(host, names));

        fixture.hosts.get(3).powerOn();
        fixture.settle();
        assertFalse(fixture.node(fixture.hosts.get(3)).hasQuorum());
    }

    @Test
    @Tag("sample")
    void acceptRollback_absentVoters_areRemovedOnlyIfAllAreNamed() {
        Scheduler.runMany(1, RebuildSimulationTest::absentVotersScenario);
    }

    private static Set<String> acceptRollback(SimulatedHost host, List<String> names) throws Exception {
        return Set.copyOf(host.call(api -> api.rollbackAcceptor().accept("uid=0", "", names))
                .orElseThrow()
                .excluded());
    }

    @Test
    void randomOutage_keepsAllWritesOrChangesNothing() {
        Scheduler.runMany(4, RebuildSimulationTest::scenario);
    }

    @Test
    @Tag("long")
    void quorumReturnsWhileAgentIsDown_keepsAllWrites() {
        Scheduler.runMany(4, RebuildSimulationTest::returningQuorumScenario);
    }
}
