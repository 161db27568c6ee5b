package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.operation.EngineFixture.newCheckpoint;
import static io.etcdagent.daemon.operation.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.operation.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.time.Heartbeat;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.testkit.Await;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests whether a running operation can still be cancelled, and how it waits for long calls. */
@Timeout(600)
class OperationRunTest {

    private static final Duration SOON = Duration.ofSeconds(60);
    private static final Duration MINUTE = Duration.ofMinutes(1);

    /** Advances when somebody waits. */
    private final AtomicLong now = new AtomicLong();

    private final Time time = new AcceleratedTime(now::get, pause -> now.addAndGet(pause.toNanos()));
    private final Heartbeat pulse = new Heartbeat(time::nanos);
    private final TestConnections connections = TestConnections.plain();
    private final TestEngine engine = EngineFixture.unreachable(connections, Duration.ofSeconds(1))
            .newEngine(
                    new RecordingUnit(time::nanos),
                    () -> {
                        throw new AssertionError("nobody looks in this test");
                    },
                    new InMemoryOperationStore(),
                    time);
    private final OperationRun run = run();

    @AfterEach
    void disconnect() {
        connections.close();
    }

    @Test
    void whatWasCancelledCannotBeCommitted() {
        assertFalse(run.isCanceled());

        assertTrue(run.cancel());
        assertTrue(run.cancel(), "saying it twice is saying it once");

        assertThrows(OperationAbortedException.class, run::commit);
        assertTrue(run.isCanceled());
    }

    @Test
    void whatWasCommittedCannotBeCancelled() throws Exception {
        run.commit();
        run.commit();

        assertFalse(run.cancel());
        assertFalse(run.isCanceled());
    }

    @Test
    void ofTwoAtOnceExactlyOneWins() throws Exception {
        ExecutorService other = Executors.newSingleThreadExecutor();
        try {
            for (int round = 0; round < 500; round++) {
                OperationRun contested = run();
                CyclicBarrier start = new CyclicBarrier(2);
                CompletableFuture<Boolean> cancelled = CompletableFuture.supplyAsync(
                        () -> {
                            meet(start);
                            return contested.cancel();
                        },
                        other);
                meet(start);

                assertNotEquals(isCommitted(contested), cancelled.get(30, TimeUnit.SECONDS));
            }
        } finally {
            other.shutdownNow();
        }
    }

    private static void meet(CyclicBarrier start) {
        try {
            start.await(30, TimeUnit.SECONDS);
        } catch (Exception e) {
            throw new AssertionError(e);
        }
    }

    private static boolean isCommitted(OperationRun run) {
        try {
            run.commit();
            return true;
        } catch (OperationAbortedException e) {
            return false;
        }
    }

    @Test
    void whoWaitsForALongCallIsSeenToLive() throws Exception {
        Duration[] silence = {Duration.ZERO};

        run.callWithHeartbeat("a long call", () -> {
            Await.until("a minute passes", SOON, () -> now.get() > MINUTE.toNanos());
            silence[0] = pulse.timeSinceProgress();
        });

        assertTrue(silence[0].toSeconds() < 2, silence[0]::toString);
    }

    @Test
    void whatEtcdAnswersIsPassedOn() {
        EtcdException refused = new EtcdException(EtcdException.Kind.REFUSED, "no space left on device");

        assertSame(
                refused,
                assertThrows(
                        EtcdException.class,
                        () -> run.callWithHeartbeat("defragment", () -> {
                            throw refused;
                        })));
    }

    private OperationRun run() {
        return engine.newRun(newCheckpoint("op-1", request(OperationKind.DEFRAGMENT)), pulse);
    }
}
