package io.etcdagent.daemon.coordination;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.testing.QuickTime;
import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.daemon.time.SystemTime;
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

/** Tests the restart lock with three real members, competing threads, and etcdctl as a process. */
@ExtendWith(SharedClusters.class)
final class RestartLockIT {

    private static final Duration SOON = Duration.ofSeconds(60);
    private static final Duration LONG = Duration.ofSeconds(60);

    /** Long enough that a thread does not lose the lock while it waits for a processor. */
    private static final Duration SHORT = Duration.ofSeconds(8);

    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final Cluster cluster;

    RestartLockIT(LocalCluster shared) {
        cluster = new Cluster(shared, "/restart-lock");
    }

    @AfterEach
    void theQueueIsEmptyAgain() {
        Await.until(
                "the queue is empty",
                SOON,
                () -> cluster.lock(LONG).queue(),
                queue -> queue.places().isEmpty());
        threads.shutdownNow();
        cluster.close();
    }

    @Test
    void aWaiterWaitsForItsPredecessorAndThenForTheOneBefore() throws Exception {
        RestartLock lock = cluster.lock(LONG);
        RestartLock.Claim first = lock.join(Cluster.claimant("first"));
        RestartLock.Claim second = lock.join(Cluster.claimant("second"));
        RestartLock.Claim third = lock.join(Cluster.claimant("third"));
        NeverGivenUp waiting = new NeverGivenUp();
        CompletableFuture<Boolean> turn = turnOf(third, waiting);
        Await.until("it waits", SOON, () -> waiting.waitedFor.size() == 1);
        assertEquals(List.of(second.place().key()), waiting.waitedFor);

        second.close();
        Await.until("it waits for the next one", SOON, () -> waiting.waitedFor.size() == 2);
        assertEquals(List.of(second.place().key(), first.place().key()), waiting.waitedFor);
        assertFalse(turn.isDone());

        first.close();
        assertTrue(turn.get(SOON.toSeconds(), TimeUnit.SECONDS));
        third.close();
    }

    @Test
    void aWaiterThatGivesUpLeavesTheQueueAndNeverOwnsTheLock() throws Exception {
        RestartLock lock = cluster.lock(LONG);
        RestartLock.Claim holder = lock.join(Cluster.claimant("holder"));
        RestartLock.Claim waiter = lock.join(Cluster.claimant("waiter"));
        NeverGivenUp waiting = new NeverGivenUp();
        CompletableFuture<Boolean> turn = turnOf(waiter, waiting);
        Await.until("it waits", SOON, () -> !waiting.waitedFor.isEmpty());

        waiting.givenUp = true;
        waiter.wake();
        assertFalse(turn.get(SOON.toSeconds(), TimeUnit.SECONDS));
        waiter.close();
        assertEquals(1, lock.queue().places().size());

        holder.close();
        assertTrue(lock.queue().places().isEmpty());
    }

    /** The test controls the clock, and keep-alives are sent all the time. */
    @Test
    void aLockIsTrustedForItsTimeToLiveLessAMarginSinceTheLastKeepAliveWasSent() throws Exception {
        AtomicLong now = new AtomicLong();
        Duration trust = SHORT.multipliedBy(9).dividedBy(10);
        try (RestartLock.Claim claim =
                cluster.lock(SHORT, new QuickTime(now::get, pause -> {})).join(Cluster.claimant("keeper"))) {
            assertEquals(trust, claim.trustedFor());
            Duration since = Duration.ofSeconds(5);
            now.set(since.toNanos());
            Duration kept = Await.until(
                    "it is kept alive", SOON, claim::trustedFor, left -> left.compareTo(trust.minus(since)) > 0);
            assertEquals(trust, kept);
        }
    }

    @Tag("long")
    @Test
    void aHolderThatReachesNoMemberDistrustsItsLockBeforeEtcdGivesItAway() throws Exception {
        // The holder talks to one follower only, and that follower is then paused.
        EtcdProcess reached = cluster.members().followers().get(0);
        RestartLock cutOff = new RestartLock(
                cluster.through(List.of(reached.clientUrl())), cluster.keys(), new SystemTime(), SHORT, Cluster.CALL);
        RestartLock.Claim claim = cutOff.join(Cluster.claimant("cut-off"));
        assertTrue(awaitTurn(claim, new NeverGivenUp()));
        reached.pause();
        try {
            RestartLock others = new RestartLock(
                    cluster.through(cluster.members().endpoints().stream()
                            .filter(url -> !url.equals(reached.clientUrl()))
                            .toList()),
                    cluster.keys(),
                    new SystemTime(),
                    LONG,
                    Cluster.CALL);
            boolean trustedAfterItWasGone = Await.until(
                    "etcd gives the lock away",
                    LONG,
                    () -> {
                        // The order matters: a place that was trusted before the look may rightly be gone when the look
                        // ends.
                        boolean gone = !others.queue().contains(claim.place());
                        boolean trusted = claim.trustedFor().compareTo(Duration.ZERO) > 0;
                        return new boolean[] {gone, gone && trusted};
                    },
                    seen -> seen[0])[1];
            assertFalse(trustedAfterItWasGone);
        } finally {
            reached.resume();
            cluster.members().awaitHealthy(SOON);
        }
        claim.close();
    }

    @Test
    void aPlaceWhoseLeaseIsRevokedIsLostAndSaysSo() throws Exception {
        RestartLock lock = cluster.lock(LONG);
        RestartLock.Claim holder = lock.join(Cluster.claimant("holder"));
        RestartLock.Claim waiter = lock.join(Cluster.claimant("waiter"));
        NeverGivenUp waiting = new NeverGivenUp();
        CompletableFuture<Boolean> turn = turnOf(waiter, waiting);
        Await.until("it waits", SOON, () -> !waiting.waitedFor.isEmpty());
        EtcdConnection any = cluster.etcd().members().get(0);
        any.revokeLease(waiter.place().lease(), Cluster.CALL);
        waiter.wake();
        ExecutionException failure =
                assertThrows(ExecutionException.class, () -> turn.get(SOON.toSeconds(), TimeUnit.SECONDS));
        assertTrue(String.valueOf(failure).contains("lost"), failure.toString());
        waiter.close();
        holder.close();
    }

    @Test
    void anOperatorWithEtcdctlHoldsAllRestartsAndIsSeenToDoSo() throws Exception {
        RestartLock lock = cluster.lock(LONG);
        Process operator = etcdctlLock();
        RestartLock.Claim agent;
        try {
            RestartLock.Queue held = Await.until(
                    "etcdctl holds the lock",
                    SOON,
                    lock::queue,
                    queue -> queue.holder().isPresent());
            assertTrue(lock.describe(held.holder().orElseThrow()).contains("etcdctl lock"));
            agent = lock.join(Cluster.claimant("agent"));
            NeverGivenUp waiting = new NeverGivenUp();
            CompletableFuture<Boolean> turn = turnOf(agent, waiting);
            Await.until("the agent waits", SOON, () -> !waiting.waitedFor.isEmpty());
            assertFalse(turn.isDone());
            operator.destroy();
            assertTrue(turn.get(SOON.toSeconds(), TimeUnit.SECONDS));
        } finally {
            operator.destroyForcibly().waitFor(SOON.toSeconds(), TimeUnit.SECONDS);
        }
        agent.close();
    }

    @Test
    void etcdctlWaitsForAnAgentThatHoldsTheLock() throws Exception {
        RestartLock lock = cluster.lock(LONG);
        RestartLock.Claim agent = lock.join(Cluster.claimant("agent"));
        assertTrue(awaitTurn(agent, new NeverGivenUp()));
        Process operator = etcdctlLock();
        try {
            Await.until(
                    "etcdctl queues up",
                    SOON,
                    lock::queue,
                    queue -> queue.waiting().size() == 1);
            assertEquals(
                    "agent",
                    lock.claimant(lock.queue().holder().orElseThrow())
                            .orElseThrow()
                            .operation());
            agent.close();
            Await.until(
                    "etcdctl holds the lock",
                    SOON,
                    lock::queue,
                    queue -> queue.waiting().isEmpty() && queue.holder().isPresent());
        } finally {
            operator.destroy();
            operator.waitFor(SOON.toSeconds(), TimeUnit.SECONDS);
        }
    }

    private Process etcdctlLock() throws IOException {
        ProcessBuilder builder = new ProcessBuilder(
                EtcdBinaries.etcdctl().toString(),
                "--endpoints=" + cluster.members().endpoints().get(0),
                "lock",
                cluster.keys().restartLockName());
        builder.environment().put("ETCDCTL_API", "3");
        return builder.redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
    }

    private CompletableFuture<Boolean> turnOf(RestartLock.Claim claim, RestartLock.Waiting waiting) {
        return CompletableFuture.supplyAsync(() -> awaitTurn(claim, waiting), threads);
    }

    private static boolean awaitTurn(RestartLock.Claim claim, RestartLock.Waiting waiting) {
        try {
            return claim.await(waiting);
        } catch (CoordinationException e) {
            throw new CompletionException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CompletionException(e);
        }
    }

    private static final class NeverGivenUp implements RestartLock.Waiting {
        private final List<String> waitedFor = new CopyOnWriteArrayList<>();
        private volatile boolean givenUp;

        @Override
        public void waitingFor(KeyValue predecessor, int ahead) {
            waitedFor.add(predecessor.key());
        }

        @Override
        public boolean givenUp() {
            return givenUp;
        }
    }
}
