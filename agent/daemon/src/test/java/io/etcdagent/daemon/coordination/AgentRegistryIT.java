package io.etcdagent.daemon.coordination;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.testing.QuickTime;
import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.AgentsView.AgentView;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests one agent's entry in a real etcd, and its thread if no member answers. */
@ExtendWith(SharedClusters.class)
final class AgentRegistryIT {

    private static final Duration SOON = Duration.ofSeconds(30);
    private static final Duration MINUTE = Duration.ofMinutes(1);

    private final Cluster cluster;
    private final AtomicLong now = new AtomicLong();
    private final CountDownLatch asked = new CountDownLatch(1);
    private final CountDownLatch released = new CountDownLatch(1);
    private volatile String member = "1";

    AgentRegistryIT(LocalCluster shared) {
        cluster = new Cluster(shared, "/agent-registry");
    }

    @AfterEach
    void release() {
        released.countDown();
        cluster.close();
    }

    @Test
    void anEntryStandsWhileTheAgentLivesFollowsItsMemberAndIsWrittenAgain() throws Exception {
        AgentRegistry registry = registry(cluster.etcd(), quick(() -> System.nanoTime() + now.get()));
        registry.start();
        awaitRegistered(registry, "1");

        member = "2";
        awaitRegistered(registry, "2");

        KeyValue before = entry().orElseThrow();
        cluster.etcd().commit(Transaction.begin().delete(before.key()), Cluster.CALL);
        now.addAndGet(MINUTE.toNanos());
        awaitRegistered(registry, "2");
        assertNotEquals(before.createRevision(), entry().orElseThrow().createRevision());

        registry.close();
        assertEquals(List.of(), registry.agents());
    }

    private static void awaitRegistered(AgentRegistry registry, String member) {
        Await.until(
                "member " + member + " alone has an agent",
                SOON,
                registry::agents,
                agents -> agents.stream().map(AgentView::memberId).toList().equals(List.of(member)));
    }

    private Optional<KeyValue> entry() throws EtcdException {
        return cluster.etcd().get(cluster.keys().agent(MemberId.parse(member)), Cluster.CALL);
    }

    /** The defect that ends the first round does not end the thread. */
    @Test
    void aThreadThatIsStuckIsSilentUntilItGetsOn() throws Exception {
        EtcdFailover nobody = new EtcdFailover(this::nobody, Duration.ofSeconds(2), now::get);
        try (AgentRegistry registry = registry(nobody, quick(now::get))) {
            registry.start();
            assertTrue(asked.await(SOON.toSeconds(), TimeUnit.SECONDS));
            now.addAndGet(MINUTE.toNanos());
            assertEquals(MINUTE, registry.silence());

            released.countDown();
            Await.until("the next round begins", SOON, registry::silence, Duration.ZERO::equals);
        }
    }

    private static Time quick(LongSupplier nanos) {
        return new QuickTime(nanos, pause -> {});
    }

    private AgentRegistry registry(EtcdFailover etcd, Time time) {
        return new AgentRegistry(
                new SharedState(etcd, cluster.keys(), Cluster.CALL, MINUTE, time),
                cluster.keys(),
                Cluster.CALL,
                () -> Optional.of(new AgentView(member, "m" + member, "host1", "test", "now")),
                time);
    }

    private List<EtcdConnection> nobody() {
        asked.countDown();
        try {
            released.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        throw new IllegalStateException("a defect of a test");
    }
}
