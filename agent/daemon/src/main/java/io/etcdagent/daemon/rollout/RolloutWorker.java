package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Advances a rollout. Any agent may change the state of the rollout, but each member's step is run only by its own
 * agent. Every action depends only on the current state, so it can be repeated, even after an agent restart. Not
 * thread-safe.
 */
final class RolloutWorker {

    private static final Logger log = LoggerFactory.getLogger(RolloutWorker.class);

    /**
     * The minimum interval between reads of the member list. Without it, every agent would read the list on every
     * progress update.
     */
    private static final Duration RECONCILE_INTERVAL = Duration.ofSeconds(4);

    private final RolloutStore store;
    private final AgentRegistry registry;
    private final Operations operations;
    private final LocalEtcd localEtcd;
    private final Coordination coordination;

    private final Duration verifyTimeout;

    private final Duration gateTimeout;
    private final Runnable wakeUp;
    private final Time time;

    private final StallDetector stallDetector;
    private Deadline nextReconcile;

    /** The operation that this process started for the current step. */
    private @Nullable String operationId;

    /** Whether this worker canceled that operation because the rollout was suspended. */
    private boolean canceled;

    /** The deadline for finishing the work that a previous agent process left pending. */
    private @Nullable Deadline pendingWorkDeadline;

    /**
     * Creates a worker.
     *
     * @param gateTimeout how long a step waits for its gates to pass
     * @param wakeUp requests another call of {@link #advance}; may be called on any thread
     */
    RolloutWorker(
            RolloutStore store,
            AgentRegistry registry,
            Operations operations,
            OperationServices services,
            Time time,
            Duration gateTimeout,
            Runnable wakeUp) {
        this.store = store;
        this.registry = registry;
        this.operations = operations;
        this.localEtcd = services.localEtcd();
        this.coordination = services.coordination();
        this.verifyTimeout = services.lifecycle().verifyTimeout();
        this.gateTimeout = gateTimeout;
        this.wakeUp = wakeUp;
        this.time = time;
        this.nextReconcile = time.after(Duration.ZERO);
        this.stallDetector = new StallDetector(time);
    }

    /** Cancels the current step, unless it is past its point of no return. */
    void cancelStep(String reason) {
        findOperation().ifPresent(events -> cancel(events.view(), reason));
    }

    /** Performs the next action, if one is due. The rollout must have just been read. */
    void advance(Rollout rollout, MemberId member, Optional<MemberId> leader) throws CoordinationException {
        if (!rollout.isRunning()) {
            stallDetector.reset();
        }
        Rollout concluded = rollout.conclude(time.timestamp());
        Optional<RolloutMemberView> localMember = rollout.member(member);
        Optional<RolloutMemberView> nextMember = rollout.isRunning() ? rollout.nextMember(leader) : Optional.empty();
        if (!concluded.equals(rollout)) {
            write(concluded);
        } else if (localMember.isPresent() && localMember.get().state() == RolloutMemberState.RUNNING) {
            continueStep(rollout, localMember.get());
        } else if (nextMember.isEmpty() || !nextMember.equals(localMember) || !startStep(rollout, localMember.get())) {
            // Only idle agents perform housekeeping, so that housekeeping never delays a step.
            Rollout updated = performHousekeeping(rollout, nextMember);
            if (!updated.equals(rollout)) {
                write(updated);
            }
        }
    }

    /** Writes a change to the state of the rollout. The first agent to write it wins. */
    private void write(Rollout updated) throws CoordinationException {
        if (store.write(updated).isPresent() && !updated.isActive()) {
            OperationEvents.audit(
                    updated.unverifiedRequester(),
                    "rollout " + updated.id(),
                    updated.view().state().wireName() + ": " + updated.view().message());
        }
        wakeUp.run();
    }

    private Rollout performHousekeeping(Rollout rollout, Optional<RolloutMemberView> nextMember)
            throws CoordinationException {
        // Reconcile even while the rollout is paused, because the member that caused the pause may be replaced.
        if (rollout.isActive() && nextReconcile.isExpired()) {
            nextReconcile = time.after(RECONCILE_INTERVAL);
            Rollout reconciled = rollout.reconcile(store.members(), time.timestamp());
            if (!reconciled.equals(rollout)) {
                return reconciled;
            }
        }
        return nextMember.isEmpty()
                ? rollout
                : stallDetector.pauseIfStalled(rollout, nextMember.get(), registry.agents());
    }

    /** Starts the step of the local member. Returns false if it cannot start yet, after reporting the reason. */
    private boolean startStep(Rollout rollout, RolloutMemberView localMember) throws CoordinationException {
        Optional<String> invocationId = localEtcd.unit().findState().flatMap(UnitState::invocationId);
        Optional<Notice> blocker = blocker();
        if (blocker.isEmpty()) {
            // Another disruption, such as a reboot of another host, would fail a gate, which would fail this step.
            blocker = coordination
                    .record()
                    .read()
                    .map(stored -> Notice.of(stored.disruption().describe()));
        }
        if (blocker.isPresent()) {
            report(
                    rollout,
                    localMember,
                    RolloutMemberState.PENDING,
                    blocker.get().asCauseOf("Waiting for other work to finish."));
            return false;
        }
        if (invocationId.isEmpty()) {
            // The invocation ID is needed later to determine whether the member was restarted.
            Notice notice = Notice.of("Waiting: cannot read the invocation ID of "
                    + localEtcd.unit().name() + ".");
            report(rollout, localMember, RolloutMemberState.PENDING, notice);
            return false;
        }
        // Reset before the write, so that the previous operation is not mistaken for this step's operation.
        operationId = null;
        RolloutMemberView started =
                Rollout.withState(localMember, RolloutMemberState.RUNNING, Notice.of("Starting."), time.timestamp());
        // The compare-and-swap lets only one agent start a step.
        Optional<Rollout> updated = store.write(rollout.withMember(started).withInvocationId(invocationId.get()));
        if (updated.isPresent()) {
            submitOperation(updated.get(), started);
        }
        return true;
    }

    private void submitOperation(Rollout rollout, RolloutMemberView localMember) throws CoordinationException {
        OperationRequest request = OperationRequest.of(rollout.view().kind().operation())
                .withRequestId(rollout.id())
                .withReason(rollout.view().reason())
                .withSettleSeconds(rollout.view().settleMillis() / 1000.0)
                .withOverrides(rollout.view().overrides())
                .withIfRequired(rollout.view().ifRequired());
        String requestedBy = rollout.unverifiedRequester();
        try {
            OperationView view = operations.submit(request, requestedBy, gateTimeout, Optional.empty());
            operationId = view.id();

            canceled = false;
            operations.events(view.id()).subscribe(event -> wakeUp.run());
        } catch (RequestRefusedException e) {
            if (e.reason() == RequestRefusedException.Reason.UNSUPPORTED) {
                report(rollout, localMember, RolloutMemberState.FAILED, e.notice());
            } else {
                // Retried on the next poll.
                report(
                        rollout,
                        localMember,
                        RolloutMemberState.RUNNING,
                        e.notice().asCauseOf("Waiting: the agent cannot start the operation yet."));
            }
        }
    }

    private void continueStep(Rollout rollout, RolloutMemberView localMember) throws CoordinationException {
        Optional<OperationEvents> events = findOperation();
        if (events.isPresent()) {
            OperationView operation = events.get().view();
            if (!rollout.isRunning()) {
                cancel(operation, "the rollout is " + rollout.view().state().wireName());
            }
            reportOperation(rollout, localMember, operation);
            return;
        }
        Optional<Notice> blocker = blocker();
        if (blocker.isPresent()) {
            awaitPendingWork(rollout, localMember, blocker.get());
        } else {
            pendingWorkDeadline = null;
            resolveInterruptedStep(rollout, localMember);
        }
    }

    private Optional<OperationEvents> findOperation() {
        try {
            return operationId == null ? Optional.empty() : Optional.of(operations.events(operationId));
        } catch (RequestRefusedException e) {
            return Optional.empty();
        }
    }

    /** Cancels the operation, unless it is past its point of no return. */
    private void cancel(OperationView operation, String reason) {
        if (canceled || operation.state() != OperationState.RUNNING) {
            return;
        }
        try {
            operations.cancel(operation.id());
            canceled = true;
            log.info("Canceled operation {} before the stop, because {}", operation.id(), reason);
        } catch (RequestRefusedException e) {
            log.debug("Letting operation {} finish: {}", operation.id(), e.getMessage());
        }
    }

    private void reportOperation(Rollout rollout, RolloutMemberView localMember, OperationView operation)
            throws CoordinationException {
        if (operation.state() == OperationState.CANCELED && canceled) {
            String cause =
                    rollout.isRunning() ? "interrupted" : rollout.view().state().wireName();
            report(
                    rollout,
                    localMember,
                    RolloutMemberState.PENDING,
                    Notice.of("Not stopped, because the rollout was " + cause + "."));
            return;
        }
        if (operation.state() == OperationState.FAILED && operation.hasDoneItsWork()) {
            write(rollout.suspendAfter(localMember, operation, time.timestamp()));
            return;
        }
        RolloutMemberState state = switch (operation.state()) {
            case RUNNING -> RolloutMemberState.RUNNING;
            case SUCCEEDED -> operation.skipped() ? RolloutMemberState.SKIPPED : RolloutMemberState.SUCCEEDED;
            case REFUSED ->
                rollout.isConditionalDefragmentation() ? RolloutMemberState.SKIPPED : RolloutMemberState.FAILED;
            case CANCELED, FAILED -> RolloutMemberState.FAILED;
        };
        report(rollout, Rollout.withState(localMember, state, operation, time.timestamp()));
    }

    /** Waits for the work that a previous agent process left pending, and fails the member on timeout. */
    private void awaitPendingWork(Rollout rollout, RolloutMemberView localMember, Notice blocker)
            throws CoordinationException {
        Duration timeout = verifyTimeout.plusMillis(rollout.view().settleMillis());
        if (pendingWorkDeadline == null) {
            pendingWorkDeadline = time.after(timeout);
        }
        if (!pendingWorkDeadline.isExpired()) {
            report(
                    rollout,
                    localMember,
                    RolloutMemberState.RUNNING,
                    blocker.asCauseOf("The agent was restarted and is finishing its pending work."));
            return;
        }
        pendingWorkDeadline = null;
        Notice notice = blocker.asCauseOf("The agent was restarted and did not finish its pending work within "
                + Durations.format(timeout) + ".");
        report(rollout, localMember, RolloutMemberState.FAILED, notice);
    }

    /** Reports the result of a step that was interrupted by an agent restart. */
    private void resolveInterruptedStep(Rollout rollout, RolloutMemberView localMember) throws CoordinationException {
        OperationOutcome outcome = readOutcome(rollout);
        String label = Rollout.label(localMember);
        // Only the latest attempt counts, because a resumed rollout repeats a step that has lost something.
        Optional<OperationView> withLoss = operations.list().stream()
                .filter(operation -> rollout.id().equals(operation.requestId()))
                .findFirst()
                .filter(OperationView::hasLoss);
        if (withLoss.isPresent()) {
            reportOperation(rollout, localMember, withLoss.get());
            return;
        }
        switch (outcome) {
            case RESTARTED, COMPLETED ->
                report(
                        rollout,
                        localMember,
                        RolloutMemberState.SUCCEEDED,
                        Notice.of(label + " was restarted and is healthy."));
            case FAILED_VERIFICATION ->
                report(
                        rollout,
                        localMember,
                        RolloutMemberState.FAILED,
                        Notice.of(label + " was restarted but failed verification."));
            // The step is repeated, including its gates.
            case NO_EFFECT, UNKNOWN ->
                report(rollout, localMember, RolloutMemberState.PENDING, Notice.of("Interrupted. Will be retried."));
        }
    }

    /**
     * Returns the recorded outcome of the step's restart. There is none if the step had not reached its stop, or if its
     * checkpoint was lost or replaced. A new invocation is then no proof, because it may have bypassed the gates.
     */
    private OperationOutcome readOutcome(Rollout rollout) {
        String stopped = rollout.invocationId();
        if (stopped == null || rollout.view().kind().operation() != OperationKind.RESTART) {
            return OperationOutcome.UNKNOWN;
        }
        try {
            return coordination
                    .store()
                    .read()
                    .flatMap(checkpoint -> checkpoint.findOutcomeOfRestart(stopped))
                    .orElse(OperationOutcome.UNKNOWN);
        } catch (OperationStoreException e) {
            log.warn("{}", e.getMessage());
            return OperationOutcome.UNKNOWN;
        }
    }

    /** Returns why this agent cannot accept an operation now, or empty if it can. */
    private Optional<Notice> blocker() {
        Optional<OperationView> current = operations.current();
        if (current.isPresent()) {
            return Optional.of(
                    Notice.of("Another operation (" + current.get().kind().wireName() + ") is running on that node."));
        }
        PendingWork pendingWork = operations.pendingWork();
        return pendingWork instanceof PendingWork.None ? Optional.empty() : Optional.of(pendingWork.notice());
    }

    private void report(Rollout rollout, RolloutMemberView localMember, RolloutMemberState state, Notice notice)
            throws CoordinationException {
        report(rollout, Rollout.withState(localMember, state, notice, time.timestamp()));
    }

    /** Writes the state of the local member. A conflicting write is retried on the next poll. */
    private void report(Rollout rollout, RolloutMemberView localMember) throws CoordinationException {
        Rollout updated = rollout.withMember(localMember);
        if (!updated.equals(rollout)) {
            store.write(updated);
        }
    }
}
