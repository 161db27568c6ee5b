package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.cluster.UnitHistory.LastOperation;
import io.etcdagent.daemon.coordination.AgentRegistry;
import io.etcdagent.daemon.coordination.CoordinationException;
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
    private static final Duration COMPARE_MEMBERS_EVERY = Duration.ofSeconds(4);

    private static final DateTimeFormatter OPENING = DateTimeFormatter.ofPattern("uuuu-MM-dd HH:mm VV", Locale.ROOT);

    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(2);

    /** A Go program that crashes prints 200 lines after the cause. */
    private static final int LOG_LINES = 500;

    private final RolloutStore store;
    private final AgentRegistry registry;
    private final Operations operations;
    private final Dependencies deps;
    private final Duration patience;
    private final Runnable news;
    private final Time time;

    // Used only by the thread that takes the steps.
    private final Stall stall;
    private Deadline compareMembers;

    /**
     * The operation that this process started for the current turn, and whether it was cancelled because the rollout
     * was interrupted.
     */
    private Optional<String> operation = Optional.empty();

    private boolean cancelled;

    /** The deadline for finishing what an earlier process of this agent left. */
    private Optional<Deadline> finishBy = Optional.empty();

    /**
     * Acts only when {@link #step} is called.
     *
     * @param patience how long a member waits for a closed gate when its turn has come
     * @param news requests another look; called from any thread
     */
    RolloutWorker(
            RolloutStore store,
            AgentRegistry registry,
            Operations operations,
            Dependencies deps,
            Duration patience,
            Runnable news) {
        this.store = store;
        this.registry = registry;
        this.operations = operations;
        this.deps = deps;
        this.patience = patience;
        this.news = news;
        this.time = deps.time();
        this.compareMembers = time.after(Duration.ZERO);
        this.stall = new Stall(deps.stepTimeout(), time);
    }

    /**
     * Takes the next step, if one is due.
     *
     * @param seen the rollout as it was just read
     */
    void step(Rollout seen, MemberId member, Optional<MemberId> leader) throws CoordinationException {
        if (!seen.running()) {
            stall.forget();
        }
        Rollout concluded = seen.concluded(time.timestamp());
        Optional<RolloutMemberView> own = seen.member(member);
        Optional<RolloutMemberView> turn = seen.running() ? seen.next(leader) : Optional.empty();
        if (!concluded.equals(seen)) {
            write(concluded);
        } else if (own.isPresent() && own.get().state() == RolloutMemberState.RUNNING) {
            continueTurn(seen, own.get());
        } else if (turn.isEmpty() || !turn.equals(own) || !beginTurn(seen, own.get())) {
            // Only an agent that waits maintains the rollout as a whole, so that this never delays a turn.
            Rollout next = maintain(seen, turn);
            if (!next.equals(seen)) {
                write(next);
            }
        }
    }

    /** Writes a change to the rollout as a whole, which the first agent that notices it makes. */
    private void write(Rollout next) throws CoordinationException {
        if (store.write(next).isPresent() && !next.active()) {
            OperationEvents.audit(
                    next.view().requestedBy(),
                    "rollout " + next.id(),
                    next.view().state().wireName() + ": " + next.view().message());
        }
        news.run();
    }

    private Rollout maintain(Rollout seen, Optional<RolloutMemberView> turn) throws CoordinationException {
        // Also while the rollout is paused, because the member that caused the pause may be replaced.
        if (seen.active() && compareMembers.isExpired()) {
            compareMembers = time.after(COMPARE_MEMBERS_EVERY);
            Rollout followed = seen.following(store.members(), time.timestamp());
            if (!followed.equals(seen)) {
                return followed;
            }
        }
        return turn.isEmpty() ? seen : stall.pauseIfStalled(seen, turn.get(), registry.agents());
    }

    /**
     * Pauses a rollout if the agent of the next member is gone, or does not begin. No other agent can take that turn,
     * and a rollout should not wait for ever without saying why.
     */
    static final class Stall {

        /** Longer than an agent needs to bring its member back after a restart or a failure. */
        private static final Duration PAUSE_AFTER = Duration.ofMinutes(3);

        private final Duration rebootTime;
        private final Time time;
        private Deadline pause;
        private List<Object> waitedFor = List.of();

        /** @param rebootTime how long a host may be away for a reboot */
        Stall(Duration rebootTime, Time time) {
            this.rebootTime = rebootTime;
            this.time = time;
            this.pause = time.after(PAUSE_AFTER);
        }

        /** Restarts the timeout, for instance when the rollout is resumed. */
        void forget() {
            waitedFor = List.of();
        }

        /**
         * Pauses the rollout if the timeout has passed, otherwise returns it unchanged. Any progress restarts the
         * timeout. A new reason why the agent cannot begin is not progress.
         */
        Rollout pauseIfStalled(Rollout seen, RolloutMemberView member, List<AgentView> alive) {
            if (member.state() == RolloutMemberState.PENDING
                    && seen.closedUntil(time.now()).isPresent()) {
                forget();
                return seen;
            }
            Optional<AgentView> agent = alive.stream()
                    .filter(each -> each.memberId().equals(member.id()))
                    .findFirst();
            boolean atWork = agent.isPresent() && member.state() == RolloutMemberState.RUNNING;
            boolean reboots = reboots(seen, member);
            List<Object> now = List.of(seen.id(), member.id(), member.state());
            if (atWork || !now.equals(waitedFor)) {
                waitedFor = now;
                pause = time.after(reboots ? rebootTime : PAUSE_AFTER);
            }
            if (!pause.isExpired()) {
                return seen;
            }
            String why = agent.map(there -> "on " + there.host() + " (version " + there.agentVersion()
                            + ") has not begun for " + PAUSE_AFTER.toMinutes() + " min"
                            + (member.message().isEmpty()
                                    ? "; see there: journalctl -u etcd-agent"
                                    : ": " + member.message()))
                    .orElse(
                            reboots
                                    ? "has been away for " + rebootTime.toSeconds()
                                            + " s to reboot its host; look at the console of that host"
                                    : "is not running; start it there: systemctl start etcd-agent");
            return seen.paused(
                    "the agents, because a member's turn was missed",
                    "it is the turn of " + Rollout.label(member) + ", but its agent " + why,
                    time.timestamp());
        }

        /** Whether the member's host is rebooting or about to reboot. */
        private static boolean reboots(Rollout seen, RolloutMemberView member) {
            Phase phase = member.phase();
            return OperationRequest.isRebootHook(seen.view().hook())
                    && phase != null
                    && OperationKind.RESTART.mayHaveStoppedEtcd(phase);
        }
    }

    /** Begins the turn of this node's member. Returns false if it cannot begin yet; the rollout then says why. */
    private boolean beginTurn(Rollout seen, RolloutMemberView own) throws CoordinationException {
        Optional<String> newEnough = newEnough(seen);
        if (newEnough.isPresent()) {
            report(seen, own, RolloutMemberState.SKIPPED, newEnough.get());
            return true;
        }
        Optional<ZonedDateTime> opens = seen.closedUntil(time.now());
        if (opens.isPresent()) {
            String words = "waiting for the maintenance window, which opens at " + OPENING.format(opens.get());
            report(seen, own, RolloutMemberState.PENDING, words);
            return false;
        }
        Optional<String> run = run();
        Optional<String> obstacle = obstacle();
        if (obstacle.isEmpty()) {
            // Another disruption, for instance the reboot of another host, would close a gate, and the refused restart
            // would count as failed.
            obstacle = deps.record().read().map(other -> other.disruption().describe());
        }
        if (obstacle.isPresent() || run.isEmpty()) {
            // Without the run of etcd nobody could tell later whether the member was restarted.
            String why = obstacle.orElseGet(() -> "it is not known which run of etcd to stop; see there: "
                    + deps.unit().manualCommands().status());
            report(seen, own, RolloutMemberState.PENDING, "it is its turn, but its agent cannot begin yet: " + why);
            return false;
        }
        // Reset before the turn is written, so that the previous operation is not mistaken for the one of this turn.
        operation = Optional.empty();
        RolloutMemberView begun =
                Rollout.become(own, RolloutMemberState.RUNNING, "it is its turn", List.of(), time.timestamp());
        // Only one agent succeeds, because the write of the second is based on an old state.
        Optional<Rollout> ours = store.write(seen.with(begun, run.get()));
        if (ours.isPresent()) {
            submitOperation(ours.get(), begun);
        }
        return true;
    }

    private void submitOperation(Rollout seen, RolloutMemberView own) throws CoordinationException {
        OperationRequest request = OperationRequest.of(
                        seen.view().kind() == RolloutKind.RESTART ? OperationKind.RESTART : OperationKind.DEFRAGMENT)
                .withReason(seen.view().reason())
                .withSettleSeconds(seen.view().settleMillis() / 1000.0)
                .withHook(seen.view().hook());
        String requestedBy = "rollout " + seen.id() + " by " + seen.view().requestedBy();
        try {
            OperationView view = operations.submit(request, requestedBy, patience, Optional.empty());
            operation = Optional.of(view.id());
            cancelled = false;
            operations.events(view.id()).subscribe(event -> news.run());
        } catch (RequestRefusedException e) {
            if (e.reason() == RequestRefusedException.Reason.UNSUPPORTED) {
                report(seen, own, RolloutMemberState.FAILED, e.words());
            } else {
                // The next look tries again.
                report(seen, own, RolloutMemberState.RUNNING, "its agent cannot begin yet: " + e.words());
            }
        }
    }

    private void continueTurn(Rollout seen, RolloutMemberView own) throws CoordinationException {
        Optional<OperationView> ours = operation.flatMap(this::view);
        if (ours.isPresent()) {
            cancelUnlessRunning(seen, ours.get());
            follow(seen, own, ours.get());
            return;
        }
        Optional<String> obstacle = obstacle();
        if (obstacle.isPresent()) {
            awaitPendingWork(seen, own, obstacle.get());
        } else {
            finishBy = Optional.empty();
            settleInterruptedTurn(seen, own);
        }
    }

    private Optional<OperationView> view(String id) {
        try {
            return Optional.of(operations.events(id).view());
        } catch (RequestRefusedException e) {
            return Optional.empty();
        }
    }

    /**
     * If the rollout was paused, or its window has closed, cancels the operation unless it may have stopped something.
     */
    private void cancelUnlessRunning(Rollout seen, OperationView ours) {
        boolean mayStop = seen.running() && seen.closedUntil(time.now()).isEmpty();
        if (mayStop || cancelled || ours.state() != OperationState.RUNNING) {
            return;
        }
        try {
            operations.cancel(ours.id());
            cancelled = true;
            log.info(
                    "rollout {} {}: operation {} is cancelled before it stopped anything",
                    seen.id(),
                    seen.running() ? "is outside of its window" : seen.standing(),
                    ours.id());
        } catch (RequestRefusedException e) {
            log.debug("followed to its end: {}", e.words());
        }
    }

    private void follow(Rollout seen, RolloutMemberView own, OperationView ours) throws CoordinationException {
        if (ours.state() == OperationState.CANCELED && cancelled) {
            String when = seen.running() ? "interrupted" : seen.view().state().wireName();
            report(seen, own, RolloutMemberState.PENDING, "had not been stopped yet when the rollout was " + when);
            return;
        }
        RolloutMemberState state = switch (ours.state()) {
            case RUNNING -> RolloutMemberState.RUNNING;
            // An operation that never left the queue had nothing to do.
            case SUCCEEDED -> ours.phase() == Phase.QUEUE ? RolloutMemberState.SKIPPED : RolloutMemberState.SUCCEEDED;
            case REFUSED, CANCELED, FAILED -> RolloutMemberState.FAILED;
        };
        // etcd's log helps to explain a failure, but only if the operation touched etcd.
        boolean touched = ours.kind().mayHaveTouchedEtcd(ours.phase());
        List<String> lines = state == RolloutMemberState.FAILED && touched ? newestLines() : List.of();
        report(seen, Rollout.become(own, state, ours, lines, time.timestamp()));
    }

    /**
     * Waits until this agent has finished what its earlier process left. If that takes too long, the member counts as
     * failed.
     */
    private void awaitPendingWork(Rollout seen, RolloutMemberView own, String obstacle) throws CoordinationException {
        Duration allowed = deps.verifyTimeout()
                .plusMillis(seen.view().settleMillis())
                .plus(seen.view().hook() == null ? Duration.ZERO : deps.stepTimeout());
        Deadline deadline = finishBy.orElseGet(() -> time.after(allowed));
        finishBy = Optional.of(deadline);
        String words = "its agent was restarted meanwhile, and has something to finish first: " + obstacle;
        if (!deadline.isExpired()) {
            report(seen, own, RolloutMemberState.RUNNING, words);
            return;
        }
        finishBy = Optional.empty();
        words += " (for " + allowed.toSeconds() + " s now)";
        report(seen, Rollout.become(own, RolloutMemberState.FAILED, words, newestLines(), time.timestamp()));
    }

    /**
     * Decides how a turn ended if the agent was restarted during it and has finished what was left. The journal shows
     * whether the member was restarted. A new run of etcd alone proves nothing, because somebody else may have
     * restarted it without any gates.
     */
    private void settleInterruptedTurn(Rollout seen, RolloutMemberView own) throws CoordinationException {
        Optional<String> before = Optional.ofNullable(seen.run());
        Optional<LastOperation> restart = deps.journal()
                .lastOperation()
                .filter(last -> seen.view().kind() == RolloutKind.RESTART
                        && last.kind() == OperationKind.RESTART
                        && last.hasStopped(before));
        String step = seen.view().hook();
        // Without a journal it is unknown whether the step ran. It is not repeated, because a host that loses its
        // journal at each boot would reboot forever.
        boolean stepMayHaveRun = step != null && (restart.isPresent() || !run().equals(before));
        boolean succeeded =
                restart.filter(last -> last.state() == OperationState.SUCCEEDED).isPresent();
        if (stepMayHaveRun && !succeeded) {
            report(
                    seen,
                    own,
                    RolloutMemberState.FAILED,
                    Rollout.label(own)
                            + " was restarted, and so was its agent, so the result of the step " + step
                            + " is not known; see: etcd-agentctl operations; journalctl -u 'etcd-agent-hook@*'");
        } else if (restart.isPresent() && failedVerification()) {
            report(
                    seen,
                    own,
                    RolloutMemberState.FAILED,
                    Rollout.label(own)
                            + " was restarted, but failed its verification; on its host, run: etcd-agentctl diagnose");
        } else if (restart.isPresent()) {
            report(seen, own, RolloutMemberState.SUCCEEDED, Rollout.label(own) + " restarted and verified");
        } else {
            // The member gets another turn, and the gates are checked again.
            report(seen, own, RolloutMemberState.PENDING, "its turn was interrupted before its result was known");
        }
    }

    private boolean failedVerification() {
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
    private Optional<String> obstacle() {
        Optional<OperationView> busy = operations.current();
        if (busy.isPresent()) {
            return busy.map(at -> "operation " + at.id() + " (" + at.kind().wireName() + ") is running there");
        }
        return Optional.of(operations.pendingWork().words()).filter(words -> !words.isEmpty());
    }

    private Optional<String> newEnough(Rollout seen) {
        Optional<EtcdVersion> wanted =
                Optional.ofNullable(seen.view().ifVersionOlderThan()).flatMap(EtcdVersion::parse);
        return wanted.flatMap(version -> runningVersion().flatMap(runs -> RolloutPlanner.newEnough(runs, version)));
    }

    /** The version of etcd that this node's member runs; empty if it does not answer. */
    private Optional<EtcdVersion> runningVersion() {
        try {
            return EtcdVersion.parse(deps.localMember().status(STATUS_TIMEOUT).version());
        } catch (EtcdException e) {
            return Optional.empty();
        }
    }

    private Optional<String> run() {
        try {
            return deps.unit().state().invocationId();
        } catch (UnitException e) {
            return Optional.empty();
        }
    }

    private List<String> newestLines() {
        try {
            return new EtcdLog(deps.unit().logTail(LOG_LINES), List.of()).tail();
        } catch (UnitException e) {
            return List.of();
        }
    }

    private void report(Rollout seen, RolloutMemberView own, RolloutMemberState state, String words)
            throws CoordinationException {
        report(seen, Rollout.become(own, state, words, List.of(), time.timestamp()));
    }

    /** Writes the state of this node's member. The next look shows whether that succeeded. */
    private void report(Rollout seen, RolloutMemberView own) throws CoordinationException {
        Rollout next = seen.with(own);
        if (!next.equals(seen)) {
            store.write(next);
        }
    }
}
