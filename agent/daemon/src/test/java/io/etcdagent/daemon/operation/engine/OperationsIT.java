package io.etcdagent.daemon.operation.engine;

import static io.etcdagent.daemon.operation.engine.EngineFixture.checkpoint;
import static io.etcdagent.daemon.operation.engine.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.engine.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests request handling and the worker thread. The restart lock and disruption record are stored in a real etcd. */
@ExtendWith(SharedClusterExtension.class)
class OperationsIT {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final OperationRequest DRY_RUN =
            request(OperationKind.RESTART).withDryRun(true);

    @TempDir
    private Path directory;

    private final TestConnections connections = TestConnections.plain();
    private final EngineFixture fixture;
    private final InMemoryOperationStore store = new InMemoryOperationStore();

    /** Blocks every observation until it is counted down. */
    private final CountDownLatch observationLatch = new CountDownLatch(1);

    private final RecordingUnit unit = new RecordingUnit(System::nanoTime);
    private volatile Duration memberListAge = Duration.ZERO;

    OperationsIT(LocalCluster cluster) {
        fixture = new EngineFixture(connections, cluster.endpoints().get(0), CALL_TIMEOUT);
    }

    @AfterEach
    void tearDown() throws Exception {
        fixture.removeRecord();
        connections.close();
    }

    @Test
    void submit_fromCompletionListener_isAccepted() throws Exception {
        try (Operations operations = startIdle(fixture.newEngine(unit, this::observe, store, new SystemTime()))) {
            String firstId = submitDryRun(operations).id();
            CompletableFuture<OperationView> nextOperation = new CompletableFuture<>();
            // Submits from the publishing thread, to simulate a subscriber that reacts immediately.
            operations.events(firstId).subscribe(event -> submitOnCompletion(event, operations, nextOperation));
            observationLatch.countDown();

            String secondId =
                    nextOperation.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS).id();
            assertNotEquals(firstId, secondId);
            Await.until(
                    "the second operation has finished",
                    TIMEOUT,
                    () -> operations.events(secondId).view().state() != OperationState.RUNNING);
            Await.until(
                    "no operation is running",
                    TIMEOUT,
                    () -> operations.current().isEmpty());
            assertEquals(Optional.empty(), store.checkpoint, "a dry run must not write a checkpoint");
        }
    }

    private static OperationView submitDryRun(Operations operations) throws RequestRefusedException {
        return operations.submit(DRY_RUN, EngineFixture.REQUESTER, Duration.ZERO, Optional.empty());
    }

    private static void submitOnCompletion(
            OperationEvent event, Operations operations, CompletableFuture<OperationView> nextOperation) {
        if (event.operation().state() == OperationState.RUNNING) {
            return;
        }
        try {
            nextOperation.complete(submitDryRun(operations));
        } catch (RequestRefusedException e) {
            nextOperation.completeExceptionally(e);
        }
    }

    /** systemd may still have a stop job queued, and only a start request cancels that job. */
    @Test
    void unlock_memberMayStillBeStopped_isRefused() throws Exception {
        TestEngine engine = fixture.newEngine(unit, this::observe, store, new SystemTime());
        try (Operations operations = startIdle(engine)) {
            fixture.writeRecord(OperationKind.RESTART, Phase.STOP);
            unit.stopAndRefuseStarts();
            assertUnlockRefused("is about to be stopped", engine, operations);

            submitDryRun(operations);
            assertUnlockRefused("is running on", engine, operations);
            observationLatch.countDown();
        }
    }

    private void assertUnlockRefused(String expectedMessage, TestEngine engine, Operations operations)
            throws Exception {
        DisruptionUnlocker unlocker = engine.newUnlocker(operations);

        RequestRefusedException refusal = assertThrows(
                RequestRefusedException.class, () -> unlocker.unlock("op-1", "test", EngineFixture.REQUESTER, false));

        assertTrue(refusal.getMessage().contains(expectedMessage), refusal.getMessage());
        assertTrue(fixture.hasRecord());
    }

    /** Immediate retries would flood the log and the disk while no member is reachable. */
    @Test
    void resume_afterFailedAttempt_waitsForDelay() throws Exception {
        AtomicLong now = new AtomicLong();
        AtomicInteger sleepCount = new AtomicInteger();
        observationLatch.countDown();
        try (Operations operations =
                startWithInterruptedRecovery(new AcceleratedTime(now::get, duration -> sleepCount.incrementAndGet()))) {
            Await.until(
                    "the first attempt has failed",
                    TIMEOUT,
                    () -> operations.list().stream().map(OperationView::state).toList(),
                    List.of(OperationState.FAILED)::equals);
            OperationEvents events = operations.events("op-1");
            long latestSequence = events.latestSequence();

            int initialSleepCount = sleepCount.get();
            Await.until(
                    "the worker has run three more passes", TIMEOUT, () -> sleepCount.get() >= initialSleepCount + 3);
            assertEquals(latestSequence, events.latestSequence());

            now.addAndGet(Duration.ofSeconds(10).toNanos());
            Await.until("the recovery is resumed", TIMEOUT, () -> events.latestSequence() > latestSequence);
        }
    }

    /** The quorum may be permanently lost, in which case a rebuild is the only remedy. */
    @Test
    void submit_recoveryWaitingForQuorum_allowsRebuild() throws Exception {
        memberListAge = Duration.ofMinutes(5);
        observationLatch.countDown();
        try (Operations operations = startWithInterruptedRecovery(new SystemTime())) {
            Await.until(
                    "the operation is blocked",
                    TIMEOUT,
                    () -> operations.pendingWork().intent() == Intent.KEEP_RUNNING);

            assertEquals(Optional.empty(), operations.current());
            assertEquals(
                    OperationKind.REBUILD,
                    submitDryRun(operations, OperationKind.REBUILD).kind());
        }
    }

    /** The new data may be corrupt, in which case a rebuild from a backup is the only remedy. */
    @Test
    void submit_rebuildWaitingForEtcd_allowsAnotherRebuild() throws Exception {
        observationLatch.countDown();
        try (Operations operations = startWithCheckpoint(OperationKind.REBUILD, Phase.START, new SystemTime())) {
            Await.until(
                    "the operation is blocked",
                    TIMEOUT,
                    () -> operations.pendingWork().intent() == Intent.KEEP_RUNNING);

            assertEquals(Optional.empty(), operations.current());
            assertEquals(
                    OperationKind.REBUILD,
                    submitDryRun(operations, OperationKind.REBUILD).kind());
        }
    }

    @Test
    void submit_rightAfterCleanup_waitsInsteadOfRefusing() throws Exception {
        observationLatch.countDown();
        store.checkpoint = Optional.of(checkpoint(OperationKind.RECOVER, Phase.CHECK, null));
        try (Operations operations = startIdle(fixture.newEngine(unit, this::observe, store, new SystemTime()))) {
            submitDryRun(operations, OperationKind.RESTART);

            assertEquals(new PendingWork.None(), operations.pendingWork());
        }
    }

    /** Starts an agent that crashed while removing the dead member. etcd is unreachable. */
    private Operations startWithInterruptedRecovery(Time time) {
        return startWithCheckpoint(OperationKind.RECOVER, Phase.REMOVE, time);
    }

    /** Starts an agent that crashed in the given phase. etcd is unreachable. */
    private Operations startWithCheckpoint(OperationKind kind, Phase phase, Time time) {
        store.checkpoint = Optional.of(checkpoint(kind, phase, null));
        Operations operations = EngineFixture.unreachable(connections, CALL_TIMEOUT)
                .newEngine(unit, this::observe, store, time)
                .withConfiguredMember(ClusterFixture.configured("m1", Optional.empty(), ClusterFixture.peerUrl(1)))
                .newOperations(directory);
        operations.start();
        return operations;
    }

    /** Starts an agent and waits for its first crash recovery pass. The next pass runs 15 seconds later. */
    private Operations startIdle(TestEngine engine) {
        Operations operations = engine.newOperations(directory);
        operations.start();
        Await.until("crash recovery has run", TIMEOUT, operations::hasCheckedPendingWork);
        return operations;
    }

    private static OperationView submitDryRun(Operations operations, OperationKind kind)
            throws RequestRefusedException {
        return operations.submit(
                request(kind).withDryRun(true), EngineFixture.REQUESTER, Duration.ZERO, Optional.empty());
    }

    /** Returns an observation without a member list. */
    private HealthObservation observe() {
        try {
            observationLatch.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return ClusterFixture.of(1).noMemberList().listAge(memberListAge).observation();
    }
}
