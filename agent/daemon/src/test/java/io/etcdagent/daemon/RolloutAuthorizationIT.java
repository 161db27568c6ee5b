package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.LogCapture;
import io.etcdagent.testkit.RolloutTracker;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that a client cannot trigger a rollout hook by writing to the agents' keys with etcdctl. */
@ExtendWith(SharedClusterExtension.class)
final class RolloutAuthorizationIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final String PREFIX = "/etcd-agent/rollouts/";
    private static final String HOOK = "count";
    private static final RolloutChangeRequest CURRENT = new RolloutChangeRequest(null, null);

    private final TestAgents agents;
    private final Etcdctl etcdctl;

    /** The followers, in rollout order. */
    private final TestAgent first;

    private final TestAgent second;

    @TempDir
    private Path directory;

    RolloutAuthorizationIT(TestAgents agents) throws AgentException {
        this.agents = agents;
        List<TestAgent> order = RolloutTracker.plannedOrder(agents);
        first = order.get(0);
        second = order.get(1);
        etcdctl = new Etcdctl(order.get(2).endpoint());
    }

    @BeforeEach
    void installHooks() throws IOException {
        Files.createFile(directory.resolve("runs"));
        installHook(first, 0);
        installHook(second, 0);
    }

    @AfterEach
    void cleanUp() {
        agents.all().forEach(agent -> agent.installClusterKey(TestAgents.CLUSTER_KEY));
        etcdctl.run("del", "--prefix", PREFIX);
    }

    private void installHook(TestAgent agent, int exitStatus) throws IOException {
        Commands.writeScript(
                agent.hookDirectory().resolve(HOOK),
                "echo " + agent.name() + " >>'" + directory.resolve("runs") + "'; exit " + exitStatus);
    }

    private void assertHookRanOn(TestAgent... expected) throws IOException {
        assertEquals(Stream.of(expected).map(TestAgent::name).toList(), Files.readAllLines(directory.resolve("runs")));
    }

    private static RolloutRequest request(TestAgent... members) {
        return RolloutRequest.defaults()
                .withHook(HOOK)
                .withSettleSeconds(0.0)
                .withMembers(Stream.of(members).map(TestAgent::name).toList());
    }

    private String read(RolloutTracker rollout) {
        return etcdctl.values(PREFIX + rollout.id()).strip();
    }

    private static String replace(String value, String text, String replacement) {
        assertTrue(value.contains(text), value);
        return value.replace(text, replacement);
    }

    /** Writes a rollout, makes it the current one, and returns its state once the agents have stopped acting on it. */
    private RolloutView forge(String id, String value) {
        etcdctl.run("put", PREFIX + id, value);
        etcdctl.run("put", PREFIX + "current", "{\"version\":1,\"id\":\"" + id + "\"}");
        return new RolloutTracker(agents, id).await("the rollout is idle", RolloutView::isIdle);
    }

    @Test
    void forgedRollout_isPausedAndCannotBeResumed() throws Exception {
        String id = "20260101-000000-0000f001";
        String value = """
                {"version":1,"clusterId":"%s","excludedIds":[],"view":{"id":"%s","kind":"restart","state":"running",\
                "message":"","reason":"","requestedBy":"uid=0 (root)","createdAt":"2026-01-01T00:00:00Z","hook":"%s",\
                "settleMillis":0,"failureBudget":0,"notes":[],"gates":[],"revision":0,\
                "members":[{"id":"%s","name":"%s","state":"pending","message":"","gates":[]}]}}""".formatted(
                        first.client().members().clusterId(),
                        id,
                        HOOK,
                        first.client().health().node().memberId(),
                        first.name());

        assertEquals(RolloutState.PAUSED, forge(id, value).state());
        assertThrows(AgentProblemException.class, () -> second.client().resumeRollout(CURRENT));
        assertEquals(RolloutState.ABORTED, second.client().abortRollout(CURRENT).state());
        assertHookRanOn();
    }

    @Test
    @Tag("long")
    void start_missingOrDifferentKey_isRefusedUntilKeysMatch() throws Exception {
        Files.delete(first.clusterKeyFile());
        assertEquals(2, assertRefusedForKey().next().size());

        String newKey = "another-cluster-key-for-this-test";
        first.installClusterKey(newKey);
        String evidence = assertRefusedForKey().evidence();
        assertTrue(evidence.contains(second.name()), evidence);

        second.installClusterKey(newKey);
        RolloutTracker.start(agents, first, request(second)).await(RolloutState.SUCCEEDED);
        assertHookRanOn(second);
    }

    private GateView assertRefusedForKey() {
        List<GateView> gates = assertThrows(AgentProblemException.class, () -> first.startRollout(request(second)))
                .gates();
        assertEquals(
                List.of(GateId.CLUSTER_KEY.wireName(), GateId.ALL_HOSTS_CHECKED.wireName()),
                gates.stream().map(GateView::name).toList());
        assertEquals(GateId.CLUSTER_KEY.wireName(), gates.get(1).causedBy());
        return gates.get(0);
    }

    @Test
    @Tag("long")
    void forgedProgress_neverRepeatsHook() throws Exception {
        installHook(second, 1);
        FaultPoints points = FaultPoints.of(first);
        points.arm("move-leader.after");
        RolloutTracker rollout = RolloutTracker.start(agents, second, request(first, second));
        points.awaitReached();
        String initial = read(rollout)
                .replaceFirst("(\"name\":\"" + first.name() + "\",\"state\":)\"running\"", "$1\"pending\"");
        points.disarm();
        rollout.await(RolloutState.PAUSED);
        assertHookRanOn(first, second);

        // Rolling back the value undoes the pause and resets both members.
        assertEquals(RolloutState.PAUSED, forge(rollout.id(), initial).state());
        assertHookRanOn(first, second);

        // Resuming the rollout repeats only the hook that failed, although both members are now pending.
        installHook(second, 0);
        first.client().resumeRollout(CURRENT);
        rollout.await(RolloutState.SUCCEEDED);
        assertHookRanOn(first, second, second);

        // An etcd client can evict the rollout from the list of finished rollouts, but not from the ledger.
        String replay = replace(read(rollout), "\"state\":\"succeeded\"", "\"state\":\"pending\"")
                .replaceFirst("\"state\":\"pending\"", "\"state\":\"running\"");
        for (TestAgent agent : agents.all()) {
            agent.terminate();
            Files.deleteIfExists(agent.stateDirectory().resolve("ended-rollouts"));
        }
        etcdctl.run("put", PREFIX + rollout.id(), replay);
        agents.all().forEach(TestAgent::start);
        agents.awaitHealthy();
        rollout.await(RolloutState.PAUSED);
        assertThrows(AgentProblemException.class, () -> first.client().resumeRollout(CURRENT));
        assertHookRanOn(first, second, second);
    }

    @Test
    @Tag("long")
    void memberResetWhileRunning_doesNotRepeatFailedHook() throws Exception {
        installHook(first, 1);
        FaultPoints points = FaultPoints.of(first);
        points.arm("etcd-start.after");
        RolloutTracker rollout = RolloutTracker.start(agents, second, request(first));
        points.awaitReached();
        resetMember(rollout);
        points.disarm();

        rollout.await(RolloutState.PAUSED);

        assertHookRanOn(first);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    @Tag("long")
    void pendingOperation_abortedAfterResetOrOverwritten_isCanceled(boolean abort) throws Exception {
        FaultPoints points = FaultPoints.of(first);
        points.arm("move-leader.after");
        RolloutTracker rollout = RolloutTracker.start(agents, second, request(first));
        points.awaitReached();
        String operationId = first.client().operations().operations().get(0).id();
        resetMember(rollout);

        try (LogCapture log = LogCapture.of("io.etcdagent.daemon.operation.rollout.RolloutWorker")) {
            if (abort) {
                second.client().abortRollout(CURRENT);
            } else {
                etcdctl.run("put", PREFIX + rollout.id(), "invalid");
            }
            Await.until(
                    "the operation is canceled",
                    TIMEOUT,
                    log::lines,
                    lines -> lines.toString().contains(operationId));
        }
        points.disarm();

        assertEquals(OperationState.CANCELED, first.awaitResult(operationId).state());
        assertHookRanOn();
    }

    /** Changes the first member's state from running to pending. */
    private void resetMember(RolloutTracker rollout) {
        String member = "\"name\":\"" + first.name() + "\",\"state\":";
        etcdctl.run(
                "put", PREFIX + rollout.id(), replace(read(rollout), member + "\"running\"", member + "\"pending\""));
    }
}
