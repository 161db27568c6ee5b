package io.etcdagent.daemon.cluster.coordination;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

@ExtendWith(SharedClusterExtension.class)
final class AgentRegistryIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Duration MINUTE = Duration.ofMinutes(1);

    private final CoordinationFixture fixture;
    private final AtomicLong clockOffset = new AtomicLong();
    private final CountDownLatch blocked = new CountDownLatch(1);
    private final CountDownLatch released = new CountDownLatch(1);
    private volatile String memberId = "1";

    AgentRegistryIT(LocalCluster sharedCluster) {
        fixture = new CoordinationFixture(sharedCluster, "/agent-registry");
    }

    @AfterEach
    void release() {
        released.countDown();
        fixture.close();
    }

    @Test
    void start_memberChangedOrEntryDeleted_registersAgain() throws Exception {
        AgentRegistry registry = registry(fixture.etcd(), acceleratedTime(() -> System.nanoTime() + clockOffset.get()));
        registry.start();
        awaitRegistered(registry, "1");

        memberId = "2";
        awaitRegistered(registry, "2");

        KeyValue before = entry().orElseThrow();
        fixture.etcd().commit(Transaction.begin().delete(before.key()), CoordinationFixture.CALL_TIMEOUT);
        clockOffset.addAndGet(MINUTE.toNanos());
        awaitRegistered(registry, "2");
        assertNotEquals(before.createRevision(), entry().orElseThrow().createRevision());

        registry.close();
        assertEquals(List.of(), registry.agents());
    }

    private static void awaitRegistered(AgentRegistry registry, String memberId) {
        Await.until(
                "only member " + memberId + " is registered",
                TIMEOUT,
                registry::agents,
                agents -> agents.stream().map(AgentView::memberId).toList().equals(List.of(memberId)));
    }

    private Optional<KeyValue> entry() throws EtcdException {
        return fixture.etcd().get(fixture.keys().agent(MemberId.parse(memberId)), CoordinationFixture.CALL_TIMEOUT);
    }

    /** Also verifies that the exception from the first poll does not stop the thread. */
    @Test
    void timeSinceProgress_stuckThread_growsUntilThreadResumes() throws Exception {
        EtcdFailover blockingEtcd = new EtcdFailover(this::blockThenFail, Duration.ofSeconds(2), clockOffset::get);
        try (AgentRegistry registry = registry(blockingEtcd, acceleratedTime(clockOffset::get))) {
            registry.start();
            assertTrue(blocked.await(TIMEOUT.toSeconds(), TimeUnit.SECONDS));
            clockOffset.addAndGet(MINUTE.toNanos());
            assertEquals(MINUTE, registry.timeSinceProgress());

            released.countDown();
            Await.until("the next poll starts", TIMEOUT, registry::timeSinceProgress, Duration.ZERO::equals);
        }
    }

    private static Time acceleratedTime(LongSupplier nanos) {
        return new AcceleratedTime(nanos, delay -> {});
    }

    private AgentRegistry registry(EtcdFailover etcd, Time time) {
        return new AgentRegistry(
                new SharedState(etcd, fixture.keys(), CoordinationFixture.CALL_TIMEOUT, MINUTE, time),
                fixture.keys(),
                CoordinationFixture.CALL_TIMEOUT,
                () -> Optional.of(new AgentView(memberId, "m" + memberId, "host1", "test", "now", Map.of(), null)),
                time);
    }

    private List<EtcdConnection> blockThenFail() {
        blocked.countDown();
        try {
            released.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        throw new IllegalStateException("injected failure");
    }
}
