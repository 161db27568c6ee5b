package io.etcdagent.daemon.rollout;

import static io.etcdagent.daemon.rollout.RolloutFixture.M1;
import static io.etcdagent.daemon.rollout.RolloutFixture.M2;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the compare-and-swap semantics of {@link RolloutStore} against a real etcd. */
@ExtendWith(SharedClusterExtension.class)
final class RolloutStoreIT {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(30);

    private final TestConnections connections = TestConnections.plain();
    private final Keys keys = new Keys("/rollout-store-" + UUID.randomUUID());
    private final EtcdFailover etcd;
    private final RolloutStore store;

    RolloutStoreIT(LocalCluster cluster) {
        List<EtcdConnection> members = cluster.endpoints().stream()
                .<EtcdConnection>map(connections::get)
                .toList();
        etcd = new EtcdFailover(() -> members, CALL_TIMEOUT, System::nanoTime);
        store = new RolloutStore(
                etcd,
                new SharedState(etcd, keys, CALL_TIMEOUT, CALL_TIMEOUT, new SystemTime()),
                keys,
                CALL_TIMEOUT,
                new SystemTime());
    }

    @AfterEach
    void tearDown() {
        connections.close();
    }

    private Rollout current() throws CoordinationException {
        return store.current().orElseThrow();
    }

    private Rollout create(String id) throws CoordinationException {
        return store.create(RolloutFixture.rollout(id), store.pointerRevision()).orElseThrow();
    }

    private Optional<Rollout> startStep(Rollout rollout, int second) throws CoordinationException {
        return store.write(
                RolloutFixture.withMemberState(rollout, second == 1 ? M1 : M2, RolloutMemberState.RUNNING, second));
    }

    @Test
    void write_returnsStoredRollout() throws CoordinationException {
        Rollout created = create("r1");
        assertEquals(created, current());
        assertEquals(created, store.currentCached().orElseThrow());

        Rollout updated = RolloutFixture.withMemberState(created, M1, RolloutMemberState.RUNNING, 1);
        Rollout started = store.write(updated.withInvocationId("invocation-1")).orElseThrow();

        assertEquals(started, current());
        assertEquals("invocation-1", started.invocationId());
        assertTrue(started.view().revision() > created.view().revision());
    }

    @Test
    void create_concurrently_onlyFirstSucceeds() throws Exception {
        long pointerRevision = store.pointerRevision();
        create("r1");

        assertEquals(Optional.empty(), store.create(RolloutFixture.rollout("r2"), pointerRevision));

        assertEquals("r1", current().id());
    }

    @Test
    void write_staleRevision_fails() throws Exception {
        Rollout rollout = create("r1");
        Rollout started = startStep(rollout, 1).orElseThrow();
        assertEquals(Optional.empty(), startStep(rollout, 2), "a write based on a stale read must fail");

        store.write(started.transitionTo(RolloutState.PAUSED, "uid 0", "incident", RolloutFixture.NOW));

        assertEquals(Optional.empty(), startStep(started, 2));
        assertEquals(
                RolloutMemberState.PENDING, current().member(M2).orElseThrow().state());
    }

    /** The retried transaction's comparison fails because the first attempt succeeded. */
    @Test
    void writeAndCreate_retried_areIdempotent() throws CoordinationException {
        Rollout updated = RolloutFixture.withMemberState(create("r1"), M1, RolloutMemberState.RUNNING, 1);
        Optional<Rollout> first = store.write(updated);

        assertEquals(first, store.write(updated));

        Rollout secondRollout = RolloutFixture.rollout("r2");
        long pointerRevision = store.pointerRevision();
        Optional<Rollout> second = store.create(secondRollout, pointerRevision);
        assertEquals(second, store.create(secondRollout, pointerRevision));
    }

    @Test
    void create_historyFull_deletesOldestRollouts() throws Exception {
        for (int i = 1; i <= 13; i++) {
            create("r" + i);
        }

        assertEquals(
                IntStream.iterate(13, i -> i >= 4, i -> i - 1)
                        .mapToObj(i -> "r" + i)
                        .toList(),
                store.history().stream().map(Rollout::id).toList());
        assertEquals(10 + 1, etcd.list(keys.rollouts(), CALL_TIMEOUT).size());
        assertEquals("r13", current().id());
    }

    @Test
    void read_newerFormat_failsForThatRolloutOnly() throws Exception {
        create("r1");
        etcd.commit(
                Transaction.begin()
                        .put(keys.rollout("r2"), "{\"version\":2}")
                        .put(keys.currentRollout(), "{\"version\":1,\"id\":\"r2\"}"),
                CALL_TIMEOUT);

        String message =
                assertThrows(CoordinationException.class, store::current).getMessage();

        assertTrue(message.contains("/rollouts/r2 has format version 2"), message);
        assertEquals(List.of("r1"), store.history().stream().map(Rollout::id).toList());
    }

    @Test
    void history_invalidRollout_isSkipped() throws Exception {
        create("r2");
        put("{\"version\":1,\"view\":{}}");

        assertEquals(List.of("r2"), store.history().stream().map(Rollout::id).toList());
    }

    /** Makes the value the current rollout, as another version or any client of etcd could. */
    private void put(String json) throws Exception {
        etcd.commit(
                Transaction.begin()
                        .put(keys.rollout("r1"), json)
                        .put(keys.currentRollout(), "{\"version\":1,\"id\":\"r1\"}"),
                CALL_TIMEOUT);
    }

    private KeyValue stored() throws Exception {
        return etcd.get(keys.rollout("r1"), CALL_TIMEOUT).orElseThrow();
    }

    @Test
    void current_rolloutOfPreviousRelease_losesItsStepsAndCanBeResumed() throws Exception {
        put(StoredRollouts.PREVIOUS_WITH_STEPS);

        Rollout paused = current();
        assertEquals(RolloutState.PAUSED, paused.view().state());
        assertEquals(
                "m2 is down.", paused.member(M1).orElseThrow().gates().get(0).evidence());
        assertFalse(paused.toString().contains("etcd-agentctl"), paused::toString);

        store.write(paused.transitionTo(RolloutState.RUNNING, "uid 0", "", RolloutFixture.NOW));
        assertTrue(RolloutStore.FORMAT.read(stored()).isRunning());
    }

    @Test
    void current_finishedUpgradeOfPreviousRelease_isLeftAloneAndBlocksNothing() throws Exception {
        put(StoredRollouts.PREVIOUS_FINISHED_UPGRADE);

        RolloutStore.validate(keys, stored());
        assertEquals(RolloutState.SUCCEEDED, current().view().state());
        assertEquals(StoredRollouts.PREVIOUS_FINISHED_UPGRADE, stored().value());
        create("r2");
        assertEquals("r2", current().id());
    }

    @ParameterizedTest
    @ValueSource(strings = {StoredRollouts.PREVIOUS_WITH_HOOK, StoredRollouts.PREVIOUS_WITH_WINDOW})
    void current_activeWithHookOrWindowOfPreviousRelease_isAborted(String json) throws Exception {
        put(json);
        RolloutStore.validate(keys, stored());

        Rollout aborted = current();

        assertEquals(RolloutState.ABORTED, aborted.view().state());
        assertTrue(
                aborted.view().message().contains("its hook or window"),
                aborted.view().message());
        assertEquals(
                RolloutState.ABORTED, RolloutStore.FORMAT.read(stored()).view().state());
        assertEquals(aborted, current());
    }

    @Test
    void current_removedFieldsOnlyInReason_keepsRunning() throws Exception {
        put(StoredRollouts.PREVIOUS_WITH_HOOK_IN_REASON);

        assertTrue(current().isRunning());
        assertEquals(
                "no \"hook\": \"window\":\"kind\":\"upgrade\"", current().view().reason());
    }

    @Test
    void read_forgedSteps_areDropped() throws Exception {
        List<NextStep> steps = List.of(NextStep.forCaller("To repair it", "forged"), NextStep.manual("Run forged"));
        Notice notice = Notice.of("Failed.").withNext(steps);
        List<GateView> gates = List.of(new GateView(
                "gate",
                true,
                false,
                "Failed.",
                null,
                steps,
                false,
                new GateView.RetryOption("forged", null),
                null,
                null,
                null));
        RolloutMemberView member = new RolloutMemberView(
                M1.hex(), "m1", RolloutMemberState.FAILED, null, notice.text(), null, null, gates, null, notice);
        RolloutView view = RolloutFixture.rollout("r1").view().toBuilder()
                .notice(notice)
                .gates(gates)
                .members(List.of(member))
                .build();
        put(VersionedJson.write(StoredFormat.ROLLOUT, new Rollout("cdf8", view, List.of(), null, null, null)));

        for (Rollout read : List.of(
                current(),
                store.currentCached().orElseThrow(),
                store.find("r1").orElseThrow(),
                store.history().get(0))) {
            assertFalse(read.toString().contains("forged"), read::toString);
            assertEquals(Notice.of("Failed."), read.view().notice());
        }
    }
}
