package io.etcdagent.daemon.rollout;

import static io.etcdagent.daemon.rollout.Example.M1;
import static io.etcdagent.daemon.rollout.Example.M2;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.coordination.SharedState;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.time.SystemTime;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests rollouts in a real etcd: a write succeeds only if its author has seen the newest state. */
@ExtendWith(SharedClusters.class)
final class RolloutStoreIT {

    private static final Duration CALL = Duration.ofSeconds(30);

    private final TestConnections connections = TestConnections.plain();
    private final Keys keys = new Keys("/rollout-store-" + UUID.randomUUID());
    private final EtcdFailover etcd;
    private final RolloutStore store;

    RolloutStoreIT(LocalCluster cluster) {
        List<EtcdConnection> members = cluster.endpoints().stream()
                .<EtcdConnection>map(connections::get)
                .toList();
        etcd = new EtcdFailover(() -> members, CALL, System::nanoTime);
        store = new RolloutStore(etcd, new SharedState(etcd, keys, CALL, CALL, new SystemTime()), keys, CALL);
    }

    @AfterEach
    void stop() {
        connections.close();
    }

    private Rollout current() throws CoordinationException {
        return store.current().orElseThrow();
    }

    private Rollout declared(String id) throws CoordinationException {
        return store.declare(Example.rollout(id, 0), store.declarations()).orElseThrow();
    }

    private Optional<Rollout> begin(Rollout seen, int second) throws CoordinationException {
        return store.write(Example.at(seen, second == 1 ? M1 : M2, RolloutMemberState.RUNNING, second));
    }

    @Test
    void whatIsWrittenIsGivenAsItStandsInEtcd() throws CoordinationException {
        Rollout declared = declared("r1");
        assertEquals(declared, current());
        assertEquals(declared, store.currentKnown().orElseThrow());

        Rollout next = Example.at(declared, M1, RolloutMemberState.RUNNING, 1);
        Rollout begun =
                store.write(next.with(next.member(M1).orElseThrow(), "run-1")).orElseThrow();

        assertEquals(begun, current());
        assertEquals("run-1", begun.run());
        assertTrue(begun.view().revision() > declared.view().revision());
    }

    @Test
    void ofTwoThatAreDeclaredAtOnceOneIsCurrent() throws Exception {
        long before = store.declarations();
        declared("r1");

        assertEquals(Optional.empty(), store.declare(Example.rollout("r2", 0), before));

        assertEquals("r1", current().id());
    }

    @Test
    void aTurnIsTakenOnceAndNotAfterAPause() throws Exception {
        Rollout seen = declared("r1");
        Rollout begun = begin(seen, 1).orElseThrow();
        assertEquals(Optional.empty(), begin(seen, 2), "by what was seen before the first turn");

        store.write(begun.changed(RolloutState.PAUSED, "uid 0", "the pager", Example.NOW));

        assertEquals(Optional.empty(), begin(begun, 2));
        assertEquals(
                RolloutMemberState.PENDING, current().member(M2).orElseThrow().state());
    }

    /** etcd refuses the second of two attempts because of what the first one wrote. */
    @Test
    void aWriteThatIsSentTwiceIsMade() throws CoordinationException {
        Rollout next = Example.at(declared("r1"), M1, RolloutMemberState.RUNNING, 1);
        Optional<Rollout> first = store.write(next);

        assertEquals(first, store.write(next));

        Rollout another = Example.rollout("r2", 0);
        long declarations = store.declarations();
        Optional<Rollout> second = store.declare(another, declarations);
        assertEquals(second, store.declare(another, declarations));
    }

    @Test
    void theLastTenAreRememberedAndNoKeyOfOlderOnesIsLeft() throws Exception {
        for (int i = 1; i <= 13; i++) {
            declared("r" + i);
        }

        assertEquals(
                IntStream.iterate(13, i -> i >= 4, i -> i - 1)
                        .mapToObj(i -> "r" + i)
                        .toList(),
                store.history().stream().map(Rollout::id).toList());
        assertEquals(10 + 1, etcd.list(keys.rollouts(), CALL).size());
        assertEquals("r13", current().id());
    }

    @Test
    void aRolloutOfANewerVersionIsNotReadAndOlderOnesStillAre() throws Exception {
        declared("r1");
        etcd.commit(
                Transaction.begin()
                        .put(keys.rollout("r2"), "{\"version\":2}")
                        .put(keys.currentRollout(), "{\"version\":1,\"id\":\"r2\"}"),
                CALL);

        String words = assertThrows(CoordinationException.class, store::current).getMessage();

        assertTrue(words.contains("/rollouts/r2 has version 2"), words);
        assertEquals(List.of("r1"), store.history().stream().map(Rollout::id).toList());
    }
}
