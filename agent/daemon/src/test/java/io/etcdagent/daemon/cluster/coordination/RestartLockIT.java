package io.etcdagent.daemon.cluster.coordination;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests the restart lock on a real cluster, including interoperability with {@code etcdctl lock}. */
@ExtendWith(SharedClusterExtension.class)
final class RestartLockIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final Duration LONG_TTL = Duration.ofSeconds(60);

    /** Long enough that scheduling delays do not cause the lease to expire. */
    private static final Duration SHORT_TTL = Duration.ofSeconds(8);

    private final ExecutorService executor = Executors.newCachedThreadPool();
    private final CoordinationFixture fixture;

    RestartLockIT(LocalCluster sharedCluster) {
        fixture = new CoordinationFixture(sharedCluster, "/restart-lock");
    }

    @AfterEach
    void awaitEmptyQueue() {
        Await.until(
                "the queue is empty",
                TIMEOUT,
                () -> fixture.lock(LONG_TTL).queue(),
                queue -> queue.entries().isEmpty());
        executor.shutdownNow();
        fixture.close();
    }

    @Test
    void await_predecessorLeaves_waitsForNextPredecessor() throws Exception {
        RestartLock lock = fixture.lock(LONG_TTL);
        RestartLock.Claim first = lock.join(CoordinationFixture.claimant("first"));
        RestartLock.Claim second = lock.join(CoordinationFixture.claimant("second"));
        RestartLock.Claim third = lock.join(CoordinationFixture.claimant("third"));
        RecordingWaitHandler handler = new RecordingWaitHandler();
        CompletableFuture<Boolean> acquired = acquireAsync(third, handler);
        Await.until("the claim is waiting", TIMEOUT, () -> handler.predecessors.size() == 1);
        assertEquals(List.of(second.lockKey().key()), handler.predecessors);

        second.close();
        Await.until("the claim waits for the next predecessor", TIMEOUT, () -> handler.predecessors.size() == 2);
        assertEquals(List.of(second.lockKey().key(), first.lockKey().key()), handler.predecessors);
        assertFalse(acquired.isDone());

        first.close();
        assertTrue(acquired.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS));
        third.close();
    }

    @Test
    void await_canceled_leavesQueueWithoutAcquiring() throws Exception {
        RestartLock lock = fixture.lock(LONG_TTL);
        RestartLock.Claim holder = lock.join(CoordinationFixture.claimant("holder"));
        RestartLock.Claim waiter = lock.join(CoordinationFixture.claimant("waiter"));
        RecordingWaitHandler handler = new RecordingWaitHandler();
        CompletableFuture<Boolean> acquired = acquireAsync(waiter, handler);
        Await.until("the claim is waiting", TIMEOUT, () -> !handler.predecessors.isEmpty());

        handler.canceled = true;
        waiter.wake();
        assertFalse(acquired.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS));
        waiter.close();
        assertEquals(1, lock.queue().entries().size());

        holder.close();
        assertTrue(lock.queue().entries().isEmpty());
    }

    /** Uses a manual clock and sends keep-alives continuously. */
    @Test
    void remainingValidity_isTtlMinusMarginSinceLastKeepAlive() throws Exception {
        AtomicLong now = new AtomicLong();
        Duration validity = SHORT_TTL.multipliedBy(9).dividedBy(10);
        try (RestartLock.Claim claim = fixture.lock(SHORT_TTL, new AcceleratedTime(now::get, delay -> {}))
                .join(CoordinationFixture.claimant("holder"))) {
            assertEquals(validity, claim.remainingValidity());
            Duration elapsed = Duration.ofSeconds(5);
            now.set(elapsed.toNanos());
            Duration renewed = Await.until(
                    "the lease is renewed",
                    TIMEOUT,
                    claim::remainingValidity,
                    remaining -> remaining.compareTo(validity.minus(elapsed)) > 0);
            assertEquals(validity, renewed);
        }
    }

    @Tag("long")
    @Test
    void remainingValidity_partitionedHolder_endsBeforeLeaseExpires() throws Exception {
        // Connect the holder to a single follower, which is then paused.
        EtcdProcess follower = fixture.cluster().followers().get(0);
        RestartLock partitioned = new RestartLock(
                fixture.etcd(List.of(follower.clientUrl())),
                fixture.keys(),
                new SystemTime(),
                SHORT_TTL,
                CoordinationFixture.CALL_TIMEOUT,
                () -> new RestartLock.Listener() {});
        RestartLock.Claim claim = partitioned.join(CoordinationFixture.claimant("partitioned"));
        assertTrue(acquire(claim, new RecordingWaitHandler()));
        follower.pause();
        try {
            RestartLock observer = new RestartLock(
                    fixture.etcd(fixture.cluster().endpoints().stream()
                            .filter(url -> !url.equals(follower.clientUrl()))
                            .toList()),
                    fixture.keys(),
                    new SystemTime(),
                    LONG_TTL,
                    CoordinationFixture.CALL_TIMEOUT,
                    () -> new RestartLock.Listener() {});
            Await.until("the lease expires", LONG_TTL, observer::queue, queue -> !queue.contains(claim.lockKey()));
            assertTrue(claim.isLost(), "the holder still relies on an expired lease");
        } finally {
            follower.resume();
            fixture.cluster().awaitHealthy(TIMEOUT);
        }
        claim.close();
    }

    @Test
    void await_leaseRevoked_throws() throws Exception {
        RestartLock lock = fixture.lock(LONG_TTL);
        RestartLock.Claim holder = lock.join(CoordinationFixture.claimant("holder"));
        RestartLock.Claim waiter = lock.join(CoordinationFixture.claimant("waiter"));
        RecordingWaitHandler handler = new RecordingWaitHandler();
        CompletableFuture<Boolean> acquired = acquireAsync(waiter, handler);
        Await.until("the claim is waiting", TIMEOUT, () -> !handler.predecessors.isEmpty());
        EtcdConnection connection = fixture.etcd().members().get(0);
        connection.revokeLease(waiter.lockKey().lease(), CoordinationFixture.CALL_TIMEOUT);
        waiter.wake();
        ExecutionException failure =
                assertThrows(ExecutionException.class, () -> acquired.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS));
        assertTrue(String.valueOf(failure).contains("lost"), failure.toString());
        waiter.close();
        holder.close();
    }

    @Test
    void await_etcdctlHoldsLock_blocksUntilReleased() throws Exception {
        RestartLock lock = fixture.lock(LONG_TTL);
        Process etcdctl = startEtcdctlLock();
        RestartLock.Claim agentClaim;
        try {
            RestartLock.LockQueue lockQueue = Await.until(
                    "etcdctl holds the lock",
                    TIMEOUT,
                    lock::queue,
                    queue -> queue.holder().isPresent());
            assertTrue(lock.describe(lockQueue.holder().orElseThrow()).contains("etcdctl lock"));
            agentClaim = lock.join(CoordinationFixture.claimant("agent"));
            RecordingWaitHandler handler = new RecordingWaitHandler();
            CompletableFuture<Boolean> acquired = acquireAsync(agentClaim, handler);
            Await.until("the agent waits", TIMEOUT, () -> !handler.predecessors.isEmpty());
            assertFalse(acquired.isDone());
            etcdctl.destroy();
            assertTrue(acquired.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS));
        } finally {
            etcdctl.destroyForcibly().waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        }
        agentClaim.close();
    }

    @Test
    void etcdctlLock_agentHoldsLock_blocksUntilReleased() throws Exception {
        RestartLock lock = fixture.lock(LONG_TTL);
        RestartLock.Claim agentClaim = lock.join(CoordinationFixture.claimant("agent"));
        assertTrue(acquire(agentClaim, new RecordingWaitHandler()));
        Process etcdctl = startEtcdctlLock();
        try {
            Await.until(
                    "etcdctl joins the queue",
                    TIMEOUT,
                    lock::queue,
                    queue -> queue.waiters().size() == 1);
            assertEquals(
                    "agent",
                    lock.claimant(lock.queue().holder().orElseThrow())
                            .orElseThrow()
                            .operation());
            agentClaim.close();
            Await.until(
                    "etcdctl holds the lock",
                    TIMEOUT,
                    lock::queue,
                    queue -> queue.waiters().isEmpty() && queue.holder().isPresent());
        } finally {
            etcdctl.destroy();
            etcdctl.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        }
    }

    private Process startEtcdctlLock() throws IOException {
        ProcessBuilder builder = new ProcessBuilder(
                EtcdBinaries.etcdctl().toString(),
                "--endpoints=" + fixture.cluster().endpoints().get(0),
                "lock",
                fixture.keys().restartLockName());
        builder.environment().put("ETCDCTL_API", "3");
        return builder.redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
    }

    private CompletableFuture<Boolean> acquireAsync(RestartLock.Claim claim, RestartLock.WaitHandler handler) {
        return CompletableFuture.supplyAsync(() -> acquire(claim, handler), executor);
    }

    private static boolean acquire(RestartLock.Claim claim, RestartLock.WaitHandler handler) {
        try {
            return claim.await(handler);
        } catch (CoordinationException e) {
            throw new CompletionException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CompletionException(e);
        }
    }

    private static final class RecordingWaitHandler implements RestartLock.WaitHandler {
        private final List<String> predecessors = new CopyOnWriteArrayList<>();
        private volatile boolean canceled;

        @Override
        public void onWaitingFor(KeyValue predecessor, int keysAhead) {
            predecessors.add(predecessor.key());
        }

        @Override
        public boolean isCanceled() {
            return canceled;
        }
    }
}
