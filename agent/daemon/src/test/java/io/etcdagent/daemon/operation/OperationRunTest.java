package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.operation.engine.EngineFixture.newCheckpoint;
import static io.etcdagent.daemon.operation.engine.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.engine.EngineFixture;
import io.etcdagent.daemon.operation.engine.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.operation.engine.RecordingUnit;
import io.etcdagent.daemon.operation.engine.TestEngine;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.Await;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests cancellation, undoing and long-running calls. */
@Timeout(600)
class OperationRunTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final Duration MINUTE = Duration.ofMinutes(1);

    /** Advances whenever a thread sleeps. */
    private final AtomicLong now = new AtomicLong();

    private final Time time = new AcceleratedTime(now::get, duration -> now.addAndGet(duration.toNanos()));
    private final Heartbeat heartbeat = new Heartbeat(time::nanos);
    private final TestConnections connections = TestConnections.plain();
    private final InMemoryOperationStore store = new InMemoryOperationStore();
    private final TestEngine engine = EngineFixture.unreachable(connections, Duration.ofSeconds(1))
            .newEngine(
                    new RecordingUnit(time::nanos),
                    () -> {
                        throw new AssertionError("Unexpected observation");
                    },
                    store,
                    time);
    private final OperationRun run = newRun();

    @AfterEach
    void tearDown() {
        connections.close();
    }

    @Test
    void commit_afterCancel_throws() {
        assertFalse(run.isCanceled());

        assertTrue(run.cancel());
        assertTrue(run.cancel(), "cancel must be idempotent");

        assertThrows(OperationAbortedException.class, run::commit);
        assertTrue(run.isCanceled());
    }

    @Test
    void cancel_afterCommit_returnsFalse() throws Exception {
        run.commit();
        run.commit();

        assertFalse(run.cancel());
        assertFalse(run.isCanceled());
    }

    @Test
    void undo_beforeFirstPhase_keepsCheckpoint() {
        store.checkpoint = Optional.of(EngineFixture.checkpoint(OperationKind.DEFRAGMENT, Phase.DEFRAGMENT, null));
        Optional<OperationCheckpoint> before = store.read();

        run.undo(OperationAbortedException.refused(List.of()));

        assertEquals(before, store.read());
    }

    @Test
    void undo_removalIsUnfinished_restoresItsCheckpoint() throws Exception {
        store.checkpoint = Optional.of(EngineFixture.checkpoint(OperationKind.REMOVE, Phase.REMOVE, null));
        Optional<OperationCheckpoint> before = store.read();
        run.enterPhase(Phase.QUEUE, "requesting the restart lock");

        run.undo(OperationAbortedException.refused(List.of()));

        assertEquals(before, store.read());
    }

    @Test
    void cancel_racingWithCommit_exactlyOneWins() throws Exception {
        ExecutorService executor = Executors.newSingleThreadExecutor();
        try {
            for (int round = 0; round < 500; round++) {
                OperationRun racingRun = newRun();
                CyclicBarrier barrier = new CyclicBarrier(2);
                CompletableFuture<Boolean> canceled = CompletableFuture.supplyAsync(
                        () -> {
                            awaitBarrier(barrier);
                            return racingRun.cancel();
                        },
                        executor);
                awaitBarrier(barrier);

                assertNotEquals(tryCommit(racingRun), canceled.get(30, TimeUnit.SECONDS));
            }
        } finally {
            executor.shutdownNow();
        }
    }

    private static void awaitBarrier(CyclicBarrier barrier) {
        try {
            barrier.await(30, TimeUnit.SECONDS);
        } catch (Exception e) {
            throw new AssertionError(e);
        }
    }

    private static boolean tryCommit(OperationRun run) {
        try {
            run.commit();
            return true;
        } catch (OperationAbortedException e) {
            return false;
        }
    }

    @Test
    void callWithHeartbeat_slowCall_recordsHeartbeats() throws Exception {
        Duration[] heartbeatAge = {Duration.ZERO};

        run.callWithHeartbeat("slow-call", () -> {
            Await.until("a minute has passed", TIMEOUT, () -> now.get() > MINUTE.toNanos());
            heartbeatAge[0] = heartbeat.timeSinceProgress();
        });

        assertTrue(heartbeatAge[0].toSeconds() < 2, heartbeatAge[0]::toString);
    }

    @Test
    void callWithHeartbeat_checkedException_isRethrown() {
        EtcdException failure = new EtcdException(EtcdException.Kind.REFUSED, "no space left on device");

        assertSame(
                failure,
                assertThrows(
                        EtcdException.class,
                        () -> run.callWithHeartbeat("defragment", () -> {
                            throw failure;
                        })));
    }

    private OperationRun newRun() {
        return engine.newRun(newCheckpoint("op-1", request(OperationKind.DEFRAGMENT)), heartbeat);
    }
}
