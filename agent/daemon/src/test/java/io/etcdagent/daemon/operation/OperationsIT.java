package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.operation.EngineFixture.checkpoint;
import static io.etcdagent.daemon.operation.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.operation.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.time.SystemTime;
import io.etcdagent.daemon.time.Time;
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

/** Tests requests and the thread that carries them out, with a real etcd for lock and record. */
@ExtendWith(SharedClusterExtension.class)
class OperationsIT {

    private static final Duration CALL = Duration.ofSeconds(60);
    private static final Duration SOON = Duration.ofSeconds(60);
    private static final OperationRequest REHEARSAL =
            request(OperationKind.RESTART).withDryRun(true);

    @TempDir
    private Path directory;

    private final TestConnections connections = TestConnections.plain();
    private final EngineFixture beside;
    private final InMemoryOperationStore journal = new InMemoryOperationStore();

    /** Holds every operation at its first look until it is released. */
    private final CountDownLatch mayLook = new CountDownLatch(1);

    private final RecordingUnit unit = new RecordingUnit(System::nanoTime);
    private volatile Duration listAge = Duration.ZERO;

    OperationsIT(LocalCluster cluster) {
        beside = new EngineFixture(connections, cluster.endpoints().get(0), CALL);
    }

    @AfterEach
    void leaveNoRecord() throws Exception {
        beside.removeRecord();
        connections.close();
    }

    @Test
    void whoHearsOfTheEndOfAnOperationMayOrderTheNextOneAtOnce() throws Exception {
        try (Operations operations = started(beside.newEngine(unit, this::look, journal, new SystemTime()))) {
            String first = rehearse(operations).id();
            CompletableFuture<OperationView> next = new CompletableFuture<>();
            // Runs on the thread that reports the end, as if that thread were preempted while a follower reacts.
            operations.events(first).subscribe(event -> orderOnceEnded(event, operations, next));
            mayLook.countDown();

            String second = next.get(SOON.toSeconds(), TimeUnit.SECONDS).id();
            assertNotEquals(first, second);
            Await.until(
                    "that one is carried out, too",
                    SOON,
                    () -> operations.events(second).view().state() != OperationState.RUNNING);
            Await.until("nothing is at work", SOON, () -> operations.current().isEmpty());
            assertEquals(Optional.empty(), journal.checkpoint, "of a rehearsal nothing is written down");
        }
    }

    private static OperationView rehearse(Operations operations) throws RequestRefusedException {
        return operations.submit(REHEARSAL, EngineFixture.REQUESTER, Duration.ZERO, Optional.empty());
    }

    private static void orderOnceEnded(
            OperationEvent event, Operations operations, CompletableFuture<OperationView> next) {
        if (event.operation().state() == OperationState.RUNNING) {
            return;
        }
        try {
            next.complete(rehearse(operations));
        } catch (RequestRefusedException e) {
            next.completeExceptionally(e);
        }
    }

    /** The supervisor may have a stop in its queue, which only a start cancels. */
    @Test
    void theRecordOfAMemberThatMayStillBeStoppedIsUnlockedByNobody() throws Exception {
        TestEngine engine = beside.newEngine(unit, this::look, journal, new SystemTime());
        try (Operations operations = started(engine)) {
            beside.writeRecord(OperationKind.RESTART, Phase.STOP);
            unit.stopAndRefuseStarts();
            assertNotUnlocked("is about to be stopped", engine, operations);

            rehearse(operations);
            assertNotUnlocked("is running on", engine, operations);
            mayLook.countDown();
        }
    }

    private void assertNotUnlocked(String why, TestEngine engine, Operations operations) throws Exception {
        DisruptionUnlocker unlock = engine.newUnlocker(operations);

        RequestRefusedException refused = assertThrows(
                RequestRefusedException.class, () -> unlock.unlock("op-1", "a test", EngineFixture.REQUESTER, false));

        assertTrue(refused.getMessage().contains(why), refused.getMessage());
        assertTrue(beside.hasRecord());
    }

    /** Otherwise, as long as no member answers, it would fill the log and keep the disk busy. */
    @Test
    void aReplacementThatCannotGoOnIsNotTriedAgainAtOnce() throws Exception {
        AtomicLong now = new AtomicLong();
        AtomicInteger pauses = new AtomicInteger();
        mayLook.countDown();
        try (Operations operations = recovering(new AcceleratedTime(now::get, pause -> pauses.incrementAndGet()))) {
            Await.until(
                    "the first attempt has ended",
                    SOON,
                    () -> operations.list().stream().map(OperationView::state).toList(),
                    List.of(OperationState.FAILED)::equals);
            OperationEvents events = operations.events("op-1");
            long newest = events.latestSequence();

            int before = pauses.get();
            Await.until("it has looked again", SOON, () -> pauses.get() >= before + 3);
            assertEquals(newest, events.latestSequence());

            now.addAndGet(Duration.ofSeconds(10).toNanos());
            Await.until("it is tried again", SOON, () -> events.latestSequence() > newest);
        }
    }

    /** The quorum may never come back, and then only a rebuild helps. */
    @Test
    void aRecoveryThatWaitsForAQuorumHoldsUpNoRebuild() throws Exception {
        listAge = Duration.ofMinutes(5);
        mayLook.countDown();
        try (Operations operations = recovering(new SystemTime())) {
            Await.until("it waits", SOON, () -> operations.pendingWork() instanceof PendingWork.MemberUnhealthy);

            operations.checkAdmissible(request(OperationKind.REBUILD));

            assertEquals(Optional.empty(), operations.current());
        }
    }

    /** Its new data may be damaged, and then only a rebuild from a backup helps. */
    @Test
    void aRebuildWhoseEtcdDoesNotServeHoldsUpNoOtherRebuild() throws Exception {
        mayLook.countDown();
        try (Operations operations = resuming(OperationKind.REBUILD, Phase.START, new SystemTime())) {
            Await.until("it waits", SOON, () -> operations.pendingWork() instanceof PendingWork.MemberUnhealthy);

            operations.checkAdmissible(request(OperationKind.REBUILD));

            assertEquals(Optional.empty(), operations.current());
        }
    }

    /** Operations of an agent whose earlier process died while it removed the dead member. No etcd answers. */
    private Operations recovering(Time time) {
        return resuming(OperationKind.RECOVER, Phase.REMOVE, time);
    }

    /** Operations of an agent whose earlier process died in this phase. No etcd answers. */
    private Operations resuming(OperationKind kind, Phase phase, Time time) {
        journal.checkpoint = Optional.of(checkpoint(kind, phase, null, null));
        Operations operations =
                operations(EngineFixture.unreachable(connections, CALL).newEngine(unit, this::look, journal, time));
        operations.start();
        return operations;
    }

    /** Operations that have found no pending work, and look again in 15 seconds. */
    private Operations started(TestEngine engine) {
        Operations operations = operations(engine);
        operations.start();
        Await.until("they have looked", SOON, operations::hasCheckedPendingWork);
        return operations;
    }

    private Operations operations(TestEngine engine) {
        return engine.newOperations(directory);
    }

    /** No member answers. */
    private HealthObservation look() {
        try {
            mayLook.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return ClusterFixture.of(1).noMemberList().listAge(listAge).observation();
    }
}
