package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.host.systemd.BootIdSource;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.ResumableOperation;
import io.etcdagent.daemon.operation.comparison.ResultCheck;
import io.etcdagent.daemon.operation.engine.OperationRegistry.TrackedOperation;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Goes on with what an operation has left unfinished. It resumes a committed membership change as an operation, and has
 * {@link CrashRecovery} complete any other, whose result it then publishes. Confined to the worker thread.
 */
final class Resumption {

    private static final Logger log = LoggerFactory.getLogger(Resumption.class);

    private static final Duration PENDING_WORK_LOG_INTERVAL = Duration.ofMinutes(1);
    private static final Duration RESUME_DELAY = Duration.ofSeconds(10);

    private final LocalEtcd localEtcd;
    private final OperationStore store;
    private final OperationSlot slot;
    private final OperationRegistry registry;
    private final OperationHistory history;
    private final OperationFactory factory;
    private final ResultReview review;
    private final BootIdSource bootIdSource;
    private final CrashRecovery crashRecovery;
    private final Time time;

    private @Nullable Deadline nextResume;
    private @Nullable Deadline nextPendingWorkLog;

    Resumption(
            OperationSlot slot,
            OperationRegistry registry,
            OperationHistory history,
            OperationFactory factory,
            ResultReview review,
            BootIdSource bootIdSource) {
        OperationServices services = factory.services();
        this.localEtcd = services.localEtcd();
        this.store = services.coordination().store();
        this.slot = slot;
        this.registry = registry;
        this.history = history;
        this.factory = factory;
        this.review = review;
        this.bootIdSource = bootIdSource;
        this.time = factory.time();
        this.crashRecovery = new CrashRecovery(
                services,
                checkpoint -> restore(checkpoint).cleanUp(),
                bootIdSource,
                factory.heartbeat(),
                slot::hasScheduled,
                time);
    }

    /** Notes the end of an attempt. A membership change that it has left unfinished is not resumed at once. */
    void onEnded(OperationRun run, OperationResult result) {
        nextResume =
                result.unfinished() && run.checkpoint().plannedState().isChange() ? time.after(RESUME_DELAY) : null;
        if (run.hasSeenEtcdRunning()) {
            crashRecovery.noteStart(run.id());
        }
    }

    /** Runs one pass, and publishes the work that remains. */
    void runPass() throws InterruptedException {
        PendingWork pending;
        try {
            Optional<OperationCheckpoint> committed =
                    store.find().filter(OperationCheckpoint::isCommittedMembershipChange);
            if (committed.isPresent()) {
                if (isDue(nextResume)) {
                    resumeMembershipChange(committed.get());
                }
                return;
            }
            pending = crashRecovery.reconcile(localEtcd.node().orElse(null));
            if (pending instanceof PendingWork.MemberUnknown) {
                pending = PendingWork.MemberUnknown.of(localEtcd);
            }
            completeInterruptedOperations(pending);
        } catch (RuntimeException e) {
            log.error("Crash recovery failed with an internal error", e);
            pending = new PendingWork.Cleanup(ResultReview.internalError("Crash recovery", e));
        }
        logPendingWork(pending);
        slot.setPendingWork(pending);
    }

    private static boolean isDue(@Nullable Deadline deadline) {
        return deadline == null || deadline.isExpired();
    }

    /** Resumes a membership change under its original ID, so that its subscribers receive the remaining events. */
    private void resumeMembershipChange(OperationCheckpoint checkpoint) {
        crashRecovery.startBeforeResume(checkpoint);
        Optional<PendingWork> blocker = restore(checkpoint).findResumeBlocker();
        if (blocker.isPresent()) {
            nextResume = time.after(RESUME_DELAY);
            logPendingWork(blocker.get());
            slot.setPendingWork(blocker.get());
            return;
        }
        // Setting the pending work blocks new requests. A request that was accepted during the check above takes
        // precedence.
        slot.setPendingWork(CrashRecovery.awaitResumption(checkpoint));
        if (slot.current().isPresent()) {
            return;
        }
        TrackedOperation existing = track(checkpoint);
        if (existing.operation() == null) {
            factory.addListener(existing.events());
        }
        // Restored again, because the check may have switched the agent to the cluster that the node belongs to.
        TrackedOperation resumed = new TrackedOperation(existing.events(), existing.key(), restore(checkpoint));
        registry.add(resumed);
        slot.occupy(resumed);
        slot.schedule(resumed);
    }

    /** Creates an interrupted membership change again, without starting it. */
    private ResumableOperation restore(OperationCheckpoint checkpoint) {
        OperationRequest request = OperationRequest.of(checkpoint.kind())
                .withOverrides(checkpoint.overrides())
                .withAcceptLoss(checkpoint.acceptLoss());
        return (ResumableOperation) factory.create(
                checkpoint,
                request,
                Duration.ZERO,
                localEtcd.nodeOf(checkpoint),
                track(checkpoint).events());
    }

    /** Returns the entry of an interrupted operation, which is created if the history has lost it. */
    private TrackedOperation track(OperationCheckpoint checkpoint) {
        return registry.find(checkpoint.operationId()).orElseGet(() -> {
            TrackedOperation tracked =
                    new TrackedOperation(factory.newEvents(checkpoint, localEtcd.nodeOf(checkpoint)), null, null);
            history.add(tracked.events(), null);
            registry.add(tracked);
            return tracked;
        });
    }

    /** Publishes the outcome of the operations that an agent restart has interrupted, or a boot or a job has ended. */
    private void completeInterruptedOperations(PendingWork pending) throws InterruptedException {
        List<TrackedOperation> interrupted =
                registry.all().stream().filter(Resumption::awaitsOutcome).toList();
        if (interrupted.isEmpty()) {
            return;
        }
        OperationCheckpoint checkpoint;
        try {
            checkpoint = store.read().orElse(null);
        } catch (OperationStoreException ignored) {
            // Crash recovery reports the error. The outcome is unknown until the checkpoint is readable.
            return;
        }
        for (TrackedOperation tracked : interrupted) {
            publishOutcome(
                    tracked.events(),
                    checkpoint != null && tracked.hasId(checkpoint.operationId()) ? checkpoint : null,
                    pending);
        }
    }

    private static boolean awaitsOutcome(TrackedOperation tracked) {
        OperationView view = tracked.view();
        return (MemberState.plannedBy(view.kind()) == MemberState.GUARDED_RESTART && view.awaitsStart())
                || (tracked.operation() == null && (tracked.events().isRunning() || view.awaitsBoot()));
    }

    /** Publishes what has become of an operation, whose checkpoint is null if another has replaced it. */
    private void publishOutcome(OperationEvents events, @Nullable OperationCheckpoint checkpoint, PendingWork pending)
            throws InterruptedException {
        OperationResult result = OperationHistory.resultAfterAgentRestart(events.view(), checkpoint, pending);
        if (checkpoint != null && !checkpoint.isRunning()) {
            if (review.resultCheck().isPending() && ResultCheck.covers(checkpoint.kind())) {
                // This can take minutes, during which a rollout must not take its step for done.
                slot.setPendingWork(new PendingWork.Cleanup(
                        Notice.of("The agent is checking that everything still works."), /* done= */ true));
                boolean done = result.state() == OperationState.SUCCEEDED
                        || checkpoint.outcome() == OperationOutcome.RESTARTED;
                result = review.compare(result, done, Optional.empty(), events);
            }
            events.complete(checkpoint.phase(), result);
        } else if (checkpoint != null
                && checkpoint.plannedState().endsWithBoot()
                && bootIdSource.hasRebootedSince(checkpoint.bootId())) {
            events.enterPhase(Phase.VERIFY, "the host has booted, but the member is not healthy yet");
        } else if (events.isRunning()) {
            events.complete(result);
        }
    }

    /** Logs the pending work at a fixed interval, not on change, because the durations in the message always change. */
    private void logPendingWork(PendingWork pending) {
        if (pending instanceof PendingWork.None) {
            nextPendingWorkLog = null;
            return;
        }
        // The first pass usually runs before the member has responded, and the second pass follows shortly.
        boolean startingUp = !slot.hasCheckedPendingWork() && !pending.intent().keepsStopped();
        if (!startingUp && isDue(nextPendingWorkLog)) {
            nextPendingWorkLog = time.after(PENDING_WORK_LOG_INTERVAL);
            log.warn("{}", pending.notice().text());
        }
    }
}
