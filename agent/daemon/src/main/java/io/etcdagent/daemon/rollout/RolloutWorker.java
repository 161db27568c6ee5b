package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.cluster.UnitHistory.LastOperation;
import io.etcdagent.daemon.coordination.AgentRegistry;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.PhaseRules;
import io.etcdagent.daemon.diagnosis.EtcdLog;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdVersion;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.operation.Dependencies;
import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.AgentsView.AgentView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.time.Duration;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes the next step of a rollout. Any agent may change the rollout as a whole, but only a member's own agent takes
 * its turn. Each step depends only on the current state, so it can be repeated, even after a restart of the agent.
 */
final class RolloutWorker {

    private static final Logger log = LoggerFactory.getLogger(RolloutWorker.class);

    /**
     * The minimum pause between two reads of the member list, which seldom changes. Without it, every agent would read
     * the list whenever a member makes progress.
     */
    private static final Duration RECONCILE_INTERVAL = Duration.ofSeconds(4);

    private static final DateTimeFormatter OPENING_FORMAT =
            DateTimeFormatter.ofPattern("uuuu-MM-dd HH:mm VV", Locale.ROOT);

    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(2);

    /** A Go program that crashes prints 200 lines after the cause. */
    private static final int MAX_LOG_LINES = 500;

    private final RolloutStore store;
    private final AgentRegistry registry;
    private final Operations operations;
    private final Dependencies deps;
    private final Duration gateTimeout;
    private final Runnable wakeUp;
    private final Time time;

    // Used only by the thread that takes the steps.
    private final StallDetector stallDetector;
    private Deadline nextReconcile;

    /**
     * The operation that this process started for the current turn, and whether it was cancelled because the rollout
     * was interrupted.
     */
    private Optional<String> operation = Optional.empty();

    private boolean canceled;

    /** The deadline for finishing what an earlier process of this agent left. */
    private Optional<Deadline> pendingWorkDeadline = Optional.empty();

    /**
     * Acts only when {@link #step} is called.
     *
     * @param gateTimeout how long a member waits for a closed gate when its turn has come
     * @param wakeUp requests another look; called from any thread
     */
    RolloutWorker(
            RolloutStore store,
            AgentRegistry registry,
            Operations operations,
            Dependencies deps,
            Duration gateTimeout,
            Runnable wakeUp) {
        this.store = store;
        this.registry = registry;
        this.operations = operations;
        this.deps = deps;
        this.gateTimeout = gateTimeout;
        this.wakeUp = wakeUp;
        this.time = deps.time();
        this.nextReconcile = time.after(Duration.ZERO);
        this.stallDetector = new StallDetector(deps.stepTimeout(), time);
    }

    /**
     * Takes the next step, if one is due.
     *
     * @param rollout the rollout as it was just read
     */
    void step(Rollout rollout, MemberId member, Optional<MemberId> leader) throws CoordinationException {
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
            // Only an agent that waits maintains the rollout as a whole, so that this never delays a turn.
            Rollout updated = maintain(rollout, nextMember);
            if (!updated.equals(rollout)) {
                write(updated);
            }
        }
    }

    /** Writes a change to the rollout as a whole, which the first agent that notices it makes. */
    private void write(Rollout updated) throws CoordinationException {
        if (store.write(updated).isPresent() && !updated.isActive()) {
            OperationEvents.audit(
                    updated.view().requestedBy(),
                    "rollout " + updated.id(),
                    updated.view().state().wireName() + ": " + updated.view().message());
        }
        wakeUp.run();
    }

    private Rollout maintain(Rollout rollout, Optional<RolloutMemberView> nextMember) throws CoordinationException {
        // Also while the rollout is paused, because the member that caused the pause may be replaced.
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

    /**
     * Pauses a rollout if the agent of the next member is gone, or does not begin. No other agent can take that turn,
     * and a rollout should not wait for ever without saying why.
     */
    static final class StallDetector {

        /** Longer than an agent needs to bring its member back after a restart or a failure. */
        private static final Duration STALL_TIMEOUT = Duration.ofMinutes(3);

        private final Duration rebootTimeout;
        private final Time time;
        private Deadline deadline;
        private List<Object> awaitedState = List.of();

        /** @param rebootTimeout how long a host may be away for a reboot */
        StallDetector(Duration rebootTimeout, Time time) {
            this.rebootTimeout = rebootTimeout;
            this.time = time;
            this.deadline = time.after(STALL_TIMEOUT);
        }

        /** Restarts the timeout, for instance when the rollout is resumed. */
        void reset() {
            awaitedState = List.of();
        }

        /**
         * Pauses the rollout if the timeout has passed, otherwise returns it unchanged. Any progress restarts the
         * timeout. A new reason why the agent cannot begin is not progress.
         */
        Rollout pauseIfStalled(Rollout rollout, RolloutMemberView member, List<AgentView> agents) {
            if (member.state() == RolloutMemberState.PENDING
                    && rollout.nextOpening(time.now()).isPresent()) {
                reset();
                return rollout;
            }
            Optional<AgentView> agent = agents.stream()
                    .filter(candidate -> candidate.memberId().equals(member.id()))
                    .findFirst();
            boolean inProgress = agent.isPresent() && member.state() == RolloutMemberState.RUNNING;
            boolean rebooting = isRebooting(rollout, member);
            List<Object> state = List.of(rollout.id(), member.id(), member.state());
            if (inProgress || !state.equals(awaitedState)) {
                awaitedState = state;
                deadline = time.after(rebooting ? rebootTimeout : STALL_TIMEOUT);
            }
            if (!deadline.isExpired()) {
                return rollout;
            }
            String reason = agent.map(there -> "on " + there.host() + " (version " + there.agentVersion()
                            + ") has not begun for " + STALL_TIMEOUT.toMinutes() + " min"
                            + (member.message().isEmpty()
                                    ? "; see there: journalctl -u etcd-agent"
                                    : ": " + member.message()))
                    .orElse(
                            rebooting
                                    ? "has been away for " + rebootTimeout.toSeconds()
                                            + " s to reboot its host; look at the console of that host"
                                    : "is not running; start it there: systemctl start etcd-agent");
            return rollout.pause(
                    "the agents, because a member's turn was missed",
                    "it is the turn of " + Rollout.label(member) + ", but its agent " + reason,
                    time.timestamp());
        }

        /** Whether the member's host is rebooting or about to reboot. */
        private static boolean isRebooting(Rollout rollout, RolloutMemberView member) {
            Phase phase = member.phase();
            return OperationRequest.isRebootHook(rollout.view().hook())
                    && phase != null
                    && PhaseRules.mayHaveStoppedEtcd(OperationKind.RESTART, phase);
        }
    }

    /** Begins the turn of this node's member. Returns false if it cannot begin yet; the rollout then says why. */
    private boolean startStep(Rollout rollout, RolloutMemberView localMember) throws CoordinationException {
        Optional<String> skipReason = versionSkipReason(rollout);
        if (skipReason.isPresent()) {
            report(rollout, localMember, RolloutMemberState.SKIPPED, skipReason.get());
            return true;
        }
        Optional<ZonedDateTime> nextOpening = rollout.nextOpening(time.now());
        if (nextOpening.isPresent()) {
            String message =
                    "waiting for the maintenance window, which opens at " + OPENING_FORMAT.format(nextOpening.get());
            report(rollout, localMember, RolloutMemberState.PENDING, message);
            return false;
        }
        Optional<String> invocationId = invocationId();
        Optional<String> blocker = blocker();
        if (blocker.isEmpty()) {
            // Another disruption, for instance the reboot of another host, would close a gate, and the refused restart
            // would count as failed.
            blocker = deps.record().read().map(other -> other.disruption().describe());
        }
        if (blocker.isPresent() || invocationId.isEmpty()) {
            // Without the run of etcd nobody could tell later whether the member was restarted.
            String reason = blocker.orElseGet(() -> "it is not known which run of etcd to stop; see there: "
                    + deps.unit().manualCommands().status());
            report(
                    rollout,
                    localMember,
                    RolloutMemberState.PENDING,
                    "it is its turn, but its agent cannot begin yet: " + reason);
            return false;
        }
        // Reset before the turn is written, so that the previous operation is not mistaken for the one of this turn.
        operation = Optional.empty();
        RolloutMemberView started =
                Rollout.become(localMember, RolloutMemberState.RUNNING, "it is its turn", List.of(), time.timestamp());
        // Only one agent succeeds, because the write of the second is based on an old state.
        Optional<Rollout> updated = store.write(rollout.with(started, invocationId.get()));
        if (updated.isPresent()) {
            submitOperation(updated.get(), started);
        }
        return true;
    }

    private void submitOperation(Rollout rollout, RolloutMemberView localMember) throws CoordinationException {
        OperationRequest request = OperationRequest.of(
                        rollout.view().kind() == RolloutKind.RESTART ? OperationKind.RESTART : OperationKind.DEFRAGMENT)
                .withReason(rollout.view().reason())
                .withSettleSeconds(rollout.view().settleMillis() / 1000.0)
                .withHook(rollout.view().hook());
        String requestedBy = "rollout " + rollout.id() + " by " + rollout.view().requestedBy();
        try {
            OperationView view = operations.submit(request, requestedBy, gateTimeout, Optional.empty());
            operation = Optional.of(view.id());
            canceled = false;
            operations.events(view.id()).subscribe(event -> wakeUp.run());
        } catch (RequestRefusedException e) {
            if (e.reason() == RequestRefusedException.Reason.UNSUPPORTED) {
                report(rollout, localMember, RolloutMemberState.FAILED, e.words());
            } else {
                // The next look tries again.
                report(rollout, localMember, RolloutMemberState.RUNNING, "its agent cannot begin yet: " + e.words());
            }
        }
    }

    private void continueStep(Rollout rollout, RolloutMemberView localMember) throws CoordinationException {
        Optional<OperationView> operationView = operation.flatMap(this::findOperation);
        if (operationView.isPresent()) {
            cancelIfSuspended(rollout, operationView.get());
            reportOperation(rollout, localMember, operationView.get());
            return;
        }
        Optional<String> blocker = blocker();
        if (blocker.isPresent()) {
            awaitPendingWork(rollout, localMember, blocker.get());
        } else {
            pendingWorkDeadline = Optional.empty();
            resolveInterruptedStep(rollout, localMember);
        }
    }

    private Optional<OperationView> findOperation(String id) {
        try {
            return Optional.of(operations.events(id).view());
        } catch (RequestRefusedException e) {
            return Optional.empty();
        }
    }

    /**
     * If the rollout was paused, or its window has closed, cancels the operation unless it may have stopped something.
     */
    private void cancelIfSuspended(Rollout rollout, OperationView operationView) {
        boolean mayStop = rollout.isRunning() && rollout.nextOpening(time.now()).isEmpty();
        if (mayStop || canceled || operationView.state() != OperationState.RUNNING) {
            return;
        }
        try {
            operations.cancel(operationView.id());
            canceled = true;
            log.info(
                    "rollout {} {}: operation {} is cancelled before it stopped anything",
                    rollout.id(),
                    rollout.isRunning() ? "is outside of its window" : rollout.describeState(),
                    operationView.id());
        } catch (RequestRefusedException e) {
            log.debug("followed to its end: {}", e.words());
        }
    }

    private void reportOperation(Rollout rollout, RolloutMemberView localMember, OperationView operationView)
            throws CoordinationException {
        if (operationView.state() == OperationState.CANCELED && canceled) {
            String when =
                    rollout.isRunning() ? "interrupted" : rollout.view().state().wireName();
            report(
                    rollout,
                    localMember,
                    RolloutMemberState.PENDING,
                    "had not been stopped yet when the rollout was " + when);
            return;
        }
        RolloutMemberState state = switch (operationView.state()) {
            case RUNNING -> RolloutMemberState.RUNNING;
            // An operation that never left the queue had nothing to do.
            case SUCCEEDED ->
                operationView.phase() == Phase.QUEUE ? RolloutMemberState.SKIPPED : RolloutMemberState.SUCCEEDED;
            case REFUSED, CANCELED, FAILED -> RolloutMemberState.FAILED;
        };
        // etcd's log helps to explain a failure, but only if the operation touched etcd.
        boolean touched = PhaseRules.mayHaveAffectedEtcd(operationView.kind(), operationView.phase());
        List<String> logLines = state == RolloutMemberState.FAILED && touched ? readLogTail() : List.of();
        report(rollout, Rollout.become(localMember, state, operationView, logLines, time.timestamp()));
    }

    /**
     * Waits until this agent has finished what its earlier process left. If that takes too long, the member counts as
     * failed.
     */
    private void awaitPendingWork(Rollout rollout, RolloutMemberView localMember, String blocker)
            throws CoordinationException {
        Duration timeout = deps.verifyTimeout()
                .plusMillis(rollout.view().settleMillis())
                .plus(rollout.view().hook() == null ? Duration.ZERO : deps.stepTimeout());
        Deadline deadline = pendingWorkDeadline.orElseGet(() -> time.after(timeout));
        pendingWorkDeadline = Optional.of(deadline);
        String message = "its agent was restarted meanwhile, and has something to finish first: " + blocker;
        if (!deadline.isExpired()) {
            report(rollout, localMember, RolloutMemberState.RUNNING, message);
            return;
        }
        pendingWorkDeadline = Optional.empty();
        message += " (for " + timeout.toSeconds() + " s now)";
        report(
                rollout,
                Rollout.become(localMember, RolloutMemberState.FAILED, message, readLogTail(), time.timestamp()));
    }

    /**
     * Decides how a turn ended if the agent was restarted during it and has finished what was left. The journal shows
     * whether the member was restarted. A new run of etcd alone proves nothing, because somebody else may have
     * restarted it without any gates.
     */
    private void resolveInterruptedStep(Rollout rollout, RolloutMemberView localMember) throws CoordinationException {
        Optional<String> previousInvocationId = Optional.ofNullable(rollout.invocationId());
        Optional<LastOperation> restart = deps.journal()
                .lastOperation()
                .filter(last -> rollout.view().kind() == RolloutKind.RESTART
                        && last.kind() == OperationKind.RESTART
                        && last.hasStopped(previousInvocationId));
        String hook = rollout.view().hook();
        // Without a journal it is unknown whether the step ran. It is not repeated, because a host that loses its
        // journal at each boot would reboot forever.
        boolean hookMayHaveRun =
                hook != null && (restart.isPresent() || !invocationId().equals(previousInvocationId));
        boolean succeeded =
                restart.filter(last -> last.state() == OperationState.SUCCEEDED).isPresent();
        if (hookMayHaveRun && !succeeded) {
            report(
                    rollout,
                    localMember,
                    RolloutMemberState.FAILED,
                    Rollout.label(localMember)
                            + " was restarted, and so was its agent, so the result of the step " + hook
                            + " is not known; see: etcd-agentctl operations; journalctl -u 'etcd-agent-hook@*'");
        } else if (restart.isPresent() && hasFailedVerification()) {
            report(
                    rollout,
                    localMember,
                    RolloutMemberState.FAILED,
                    Rollout.label(localMember)
                            + " was restarted, but failed its verification; on its host, run: etcd-agentctl diagnose");
        } else if (restart.isPresent()) {
            report(
                    rollout,
                    localMember,
                    RolloutMemberState.SUCCEEDED,
                    Rollout.label(localMember) + " restarted and verified");
        } else {
            // The member gets another turn, and the gates are checked again.
            report(
                    rollout,
                    localMember,
                    RolloutMemberState.PENDING,
                    "its turn was interrupted before its result was known");
        }
    }

    private boolean hasFailedVerification() {
        try {
            return deps.journal()
                    .read()
                    .filter(OperationCheckpoint::hasFailedVerification)
                    .isPresent();
        } catch (OperationStoreException e) {
            return true;
        }
    }

    /** Why this agent cannot accept an operation now. */
    private Optional<String> blocker() {
        Optional<OperationView> current = operations.current();
        if (current.isPresent()) {
            return current.map(at -> "operation " + at.id() + " (" + at.kind().wireName() + ") is running there");
        }
        return Optional.of(operations.pendingWork().words()).filter(message -> !message.isEmpty());
    }

    private Optional<String> versionSkipReason(Rollout rollout) {
        Optional<EtcdVersion> threshold =
                Optional.ofNullable(rollout.view().ifVersionOlderThan()).flatMap(EtcdVersion::parse);
        return threshold.flatMap(
                version -> runningVersion().flatMap(current -> RolloutPlanner.versionSkipReason(current, version)));
    }

    /** The version of etcd that this node's member runs; empty if it does not answer. */
    private Optional<EtcdVersion> runningVersion() {
        try {
            return EtcdVersion.parse(deps.localMember().status(STATUS_TIMEOUT).version());
        } catch (EtcdException e) {
            return Optional.empty();
        }
    }

    private Optional<String> invocationId() {
        try {
            return deps.unit().state().invocationId();
        } catch (UnitException e) {
            return Optional.empty();
        }
    }

    private List<String> readLogTail() {
        try {
            return new EtcdLog(deps.unit().logTail(MAX_LOG_LINES), List.of()).tail();
        } catch (UnitException e) {
            return List.of();
        }
    }

    private void report(Rollout rollout, RolloutMemberView localMember, RolloutMemberState state, String message)
            throws CoordinationException {
        report(rollout, Rollout.become(localMember, state, message, List.of(), time.timestamp()));
    }

    /** Writes the state of this node's member. The next look shows whether that succeeded. */
    private void report(Rollout rollout, RolloutMemberView localMember) throws CoordinationException {
        Rollout updated = rollout.with(localMember);
        if (!updated.equals(rollout)) {
            store.write(updated);
        }
    }
}
