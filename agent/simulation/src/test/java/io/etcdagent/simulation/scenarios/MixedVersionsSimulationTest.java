package io.etcdagent.simulation.scenarios;

import static io.etcdagent.simulation.host.SimulatedAgent.KEYS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.cluster.coordination.InvalidValueScanner;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.host.NewerAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Simulates clusters in which some agents are newer than others. See {@link NewerAgent}. */
@Tag("long")
class MixedVersionsSimulationTest {

    private static final Caller OPERATOR = new Caller("op", Role.OPERATE);
    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    private static final List<String> PREFIXES = List.of(
            KEYS.restartLockQueue(),
            KEYS.disruption(),
            KEYS.agents(),
            KEYS.rollouts(),
            KEYS.highWaterMarks(),
            KEYS.diskSpaceReports());

    private static final class Cluster {

        private final RepairFixture fixture;
        private final List<SimulatedHost> hosts;
        private final EtcdConnection client;

        /** The keys that have had the new field, each with its create revision. */
        private final Set<String> extendedKeys = new HashSet<>();

        private Cluster(Scheduler scheduler, int... sizes) {
            fixture = new RepairFixture(scheduler, sizes);
            hosts = fixture.hosts;
            client = fixture.etcd
                    .connections("client", scheduler.newProcess("client"))
                    .get(hosts.get(0).agentEndpoint());
            scheduler.addInvariant(
                    "at most one member is stopped",
                    () -> hosts.stream().filter(host -> host.unit().isStopped()).count() <= 1);
            scheduler.addInvariant("no agent drops the new field", this::isNewFieldPreserved);
        }

        private boolean isNewFieldPreserved() {
            for (String prefix : List.of(KEYS.disruption(), KEYS.rollouts(), KEYS.highWaterMarks())) {
                for (KeyValue entry : fixture.etcd.committedKeys(prefix)) {
                    String id = entry.key() + "@" + entry.createRevision();
                    if (NewerAgent.hasNewField(entry)) {
                        extendedKeys.add(id);
                    } else if (extendedKeys.contains(id)) {
                        return false;
                    }
                }
            }
            return true;
        }

        private void install(SimulatedHost host, String prefix) {
            host.installAgent(new NewerAgent(List.of(prefix)));
            fixture.settle();
        }

        private void startRollout(SimulatedHost host) throws Exception {
            startRollout(host, Optional.empty());
        }

        private RolloutView startRollout(SimulatedHost host, Optional<IdempotencyKey> key) throws Exception {
            return call(
                    host, api -> api.rollouts().startRollout(RolloutRequest.of(RolloutKind.RESTART), key, OPERATOR));
        }

        private void changeRollout(SimulatedHost host, RolloutState state) throws Exception {
            call(host, api -> api.rollouts().changeRollout(state, new RolloutChangeRequest(null, null), OPERATOR));
        }

        private RolloutView awaitIdleRollout() throws Exception {
            SimulatedHost host = hosts.get(0);
            fixture.await(
                    "the rollout is idle",
                    () -> host.agent()
                            .flatMap(agent -> agent.rollouts().latest())
                            .filter(RolloutView::isIdle)
                            .isPresent());
            return call(host, api -> api.rollouts().rollout());
        }

        private List<String> invocationIds() throws Exception {
            List<String> ids = new ArrayList<>();
            for (SimulatedHost host : hosts) {
                ids.add(call(host, api -> api.health().freshHealth())
                        .node()
                        .unit()
                        .invocationId());
            }
            return ids;
        }

        boolean passesGates(SimulatedHost host) throws Exception {
            assertTrue(fixture.submit(
                            host, OperationRequest.of(OperationKind.RESTART).withDryRun(true))
                    .isPresent());
            fixture.awaitIdle(host);
            return fixture.lastOperation(host).state() == OperationState.SUCCEEDED;
        }
    }

    private static <T> T call(SimulatedHost host, SimulatedHost.ApiCall<T> call) throws Exception {
        return host.call(call).orElseThrow();
    }

    @Test
    void rollout_agentsUpgradedOneAtATime_restartsEveryMember() {
        Scheduler.runMany(10, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3, 3, 5);
            NewerAgent newer = new NewerAgent(PREFIXES.stream()
                    .filter(prefix -> scheduler.random().nextBoolean())
                    .toList());
            List<SimulatedHost> order = new ArrayList<>(cluster.hosts);
            Collections.shuffle(order, scheduler.random());
            List<String> before = cluster.invocationIds();

            cluster.startRollout(cluster.fixture.pick(order));
            // All upgrades finish before the rollout would pause because an older agent does not start its step.
            for (SimulatedHost host : order) {
                scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(30)), "until the next upgrade");
                host.installAgent(newer);
            }
            cluster.fixture.settle();
            if (cluster.awaitIdleRollout().state() == RolloutState.PAUSED) {
                // Only the gate that reads the high-water records can fail a step. Newer values under other keys only
                // delay it.
                assertTrue(newer.prefixes().contains(KEYS.highWaterMarks()), cluster.awaitIdleRollout()::toString);
                cluster.changeRollout(cluster.hosts.get(0), RolloutState.RUNNING);
            }

            RolloutView rollout = cluster.awaitIdleRollout();
            assertEquals(RolloutState.SUCCEEDED, rollout.state(), rollout::toString);
            assertTrue(Collections.disjoint(before, cluster.invocationIds()), "every member was restarted");
            EtcdData data = cluster.fixture
                    .etcd
                    .node(cluster.fixture.etcd.leader().orElseThrow())
                    .runningData();
            assertEquals(List.of(), cluster.fixture.clients.missingFrom(data));
        });
    }

    @Test
    void rollout_pausedByNewerAgent_cancelsWaitingStepOfOlderAgent() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            // The leader's step comes last, so the first two steps belong to older agents.
            String leader = cluster.fixture.etcd.leader().orElseThrow();
            SimulatedHost newer = cluster.hosts.stream()
                    .filter(host -> host.name().equals(leader))
                    .findFirst()
                    .orElseThrow();
            List<SimulatedHost> older =
                    cluster.hosts.stream().filter(host -> !host.equals(newer)).toList();
            cluster.install(newer, KEYS.rollouts());
            LeaseId lease = cluster.client.grantLease(Duration.ofHours(1), TIMEOUT);
            Optional<IdempotencyKey> key = Optional.of(new IdempotencyKey("k1", "0".repeat(64)));
            String id = cluster.startRollout(older.get(0), key).id();
            cluster.client.commit(Transaction.begin().put(KEYS.restartLockKey(lease), "", lease), TIMEOUT);
            // If the first step got the lock before the client, it finishes, and the second step waits instead.
            cluster.fixture.settle();
            cluster.fixture.settle();
            List<String> before = cluster.invocationIds();
            cluster.fixture.await(
                    "a step waits for the lock", () -> !older.stream().allMatch(SimulatedHost::isIdle));

            cluster.changeRollout(newer, RolloutState.PAUSED);
            cluster.fixture.settle();
            cluster.client.revokeLease(lease, TIMEOUT);
            cluster.fixture.settle();

            assertEquals(before, cluster.invocationIds());
            assertEquals(id, cluster.startRollout(older.get(0), key).id(), "an older agent recognizes a retry");
            older.forEach(host -> cluster.install(host, KEYS.rollouts()));
            cluster.changeRollout(newer, RolloutState.RUNNING);
            cluster.fixture.settle();
            assertEquals(RolloutState.SUCCEEDED, cluster.awaitIdleRollout().state());
        });
    }

    @Test
    @Tag("sample")
    void gates_newerHighWaterRecord_failUntilAgentIsUpgraded() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            SimulatedHost older = cluster.hosts.get(0);
            SimulatedHost newer = cluster.hosts.get(1);
            assertTrue(cluster.passesGates(older));
            cluster.install(newer, KEYS.highWaterMarks());

            // An agent publishes its record after each start of etcd.
            cluster.fixture.submit(newer, OperationRequest.of(OperationKind.RESTART));
            cluster.fixture.await("the record is published", () -> !cluster.extendedKeys.isEmpty());
            cluster.fixture.settle();

            assertEquals(
                    OperationState.SUCCEEDED,
                    cluster.fixture.lastOperation(newer).state());
            assertFalse(cluster.passesGates(older));
            ApiException refusal = assertThrows(
                    ApiException.class,
                    () -> older.call(api -> api.rollbackAcceptor().accept("op", "test", List.of(older.name()))));
            assertEquals(ProblemType.CONFLICT.uri(), refusal.problem().type());
            List<NextStep> steps = call(older, api -> api.health().health()).next();
            assertTrue(steps.contains(InvalidValueScanner.COMPARE_VERSIONS), steps::toString);
            assertEquals(NextStep.Condition.OTHER, steps.get(steps.size() - 1).condition(), "the removal is optional");
            cluster.install(older, KEYS.highWaterMarks());
            assertTrue(cluster.passesGates(older));
        });
    }

    @Test
    void highWaterRecords_agentsDowngraded_areNeitherOverwrittenNorDeleted() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            SimulatedHost host = cluster.hosts.get(1);
            String memberId = host.data().orElseThrow().memberId().hex();
            cluster.install(host, KEYS.highWaterMarks());
            cluster.fixture.submit(host, OperationRequest.of(OperationKind.RESTART));
            cluster.fixture.await("the record is published", () -> !cluster.extendedKeys.isEmpty());
            host.installAgent(UnaryOperator.identity());
            KeyValue record = cluster.client
                    .get(KEYS.highWaterMarks() + memberId, TIMEOUT)
                    .orElseThrow();
            String removedMemberKey = KEYS.highWaterMarks() + "a1";
            cluster.client.commit(
                    Transaction.begin().put(removedMemberKey, record.value().replace(memberId, "a1")), TIMEOUT);

            scheduler.sleep(Duration.ofMinutes(5), "the marks advance");

            assertEquals(Optional.of(record), cluster.client.get(record.key(), TIMEOUT));
            assertNotEquals(Optional.empty(), cluster.client.get(removedMemberKey, TIMEOUT));
        });
    }
}
