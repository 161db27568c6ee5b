package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.MemberStart;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.ReplacementPlan;
import io.etcdagent.daemon.operation.SafeStop;
import io.etcdagent.daemon.operation.replace.DataComparison.ComparisonResult;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Poller;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/**
 * The irreversible part of a recovery: removes the dead member and adds a new one, which copies its data from the
 * others. Every step is idempotent, so a restarted agent can resume at the phase in the checkpoint.
 *
 * <ul>
 *   <li>Until {@link Phase#MOVE_ASIDE} completes, the disk holds the dead member's data. The join settings are written
 *       before the data is moved, so that an etcd without data never bootstraps a new cluster.
 *   <li>From {@link Phase#ADD} on, the data belongs to the new member and is never moved. The same applies in any phase
 *       once this node has a new member that has started, regardless of who added it.
 *   <li>An extra start by the rescue timer or at boot is harmless in any phase. With the old data etcd fails as before,
 *       and without data it exits because it is not in the member list yet.
 * </ul>
 */
final class MemberReplacement {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(100);
    private static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(5);

    /** The phases of a replacement, in execution order. */
    private static final List<Phase> PHASES = List.of(
            Phase.REMOVE,
            Phase.MOVE_ASIDE,
            Phase.ADD,
            Phase.START,
            Phase.CATCH_UP,
            Phase.PROMOTE,
            Phase.VERIFY,
            Phase.COMPARE,
            Phase.CLEANUP);

    private static final NextStep COMPARE_HASHES = new NextStep(
            "To compare the hashes (add --rev to use one revision for all members)",
            "etcdctl --command-timeout=10m endpoint hashkv --cluster");

    /** Thrown to end the current attempt. The engine resumes the recovery later. */
    private static final class RetryLaterException extends Exception {

        private static final long serialVersionUID = 1;

        RetryLaterException(String message) {
            super(message);
        }

        RetryLaterException(String action, Exception cause) {
            super(action + ": " + cause.getMessage(), cause);
        }
    }

    /** An idempotent change to the cluster. */
    private interface Step {
        void run() throws EtcdException, RetryLaterException, InterruptedException;
    }

    private final OperationRun run;
    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final EtcdConnections connections;
    private final MemberLifecycle lifecycle;
    private final EtcdFailover etcd;
    private final MemberData memberData;

    private volatile boolean awaitingAcknowledgement;
    private volatile boolean acknowledged;

    private boolean oldDataNeeded;

    MemberReplacement(
            OperationRun run,
            LocalEtcd localEtcd,
            ClusterObserver observer,
            EtcdConnections connections,
            MemberLifecycle lifecycle,
            EtcdFailover etcd,
            MemberData memberData) {
        this.run = run;
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.connections = connections;
        this.lifecycle = lifecycle;
        this.etcd = etcd;
        this.memberData = memberData;
    }

    /** Starts the replacement. This is the point of no return. */
    OperationResult start(ReplacementPlan plan) throws InterruptedException {
        setPlan(plan);
        try {
            run.advanceDurably(Phase.REMOVE, "removing the dead member from the cluster");
            run.takeOverRecord();
        } catch (OperationStoreException | CoordinationException e) {
            // The write may have succeeded despite the error. Otherwise crash recovery finds nothing to undo.
            return unfinishedResult("Cannot save the replacement plan: " + e.getMessage());
        }
        return resume();
    }

    /** Continues at the phase in the checkpoint. */
    OperationResult resume() throws InterruptedException {
        try {
            startOverIfRemoved();
            if (isBefore(Phase.START)) {
                // From the start phase on, only MemberStart arms the timer. If the agent cannot start etcd, the timer
                // must fire instead of being postponed by every attempt.
                run.timerRenewal().arm();
            }
            if (isBefore(Phase.ADD) && !hasNewMemberStarted()) {
                removeDeadMember();
                writeJoinSettings();
                moveDataAside();
            }
            if (isBefore(Phase.START)) {
                List<Member> downVoters = addNewMember();
                if (!downVoters.isEmpty()) {
                    return suspend(downVoters);
                }
            }
            if (isBefore(Phase.VERIFY)) {
                // Write the settings again, because the member list may have changed.
                writeJoinSettings();
                run.advance(Phase.START, "starting etcd without data");
                MemberStart memberStart = lifecycle.newStart(run);
                memberStart.startIfNotRunning();
                awaitCaughtUp(memberStart);
                if (!plan().staysLearner()) {
                    promote();
                }
            }
            return verify();
        } catch (RetryLaterException e) {
            return unfinishedResult(String.valueOf(e.getMessage()));
        }
    }

    /** Accepts a reported data mismatch, and returns false if there is none. May be called from any thread. */
    boolean acknowledge() {
        if (!awaitingAcknowledgement) {
            return false;
        }
        acknowledged = true;
        return true;
    }

    ReplacementPlan plan() {
        return Objects.requireNonNull(run.checkpoint().replacement(), "The checkpoint has no replacement plan");
    }

    private void setPlan(ReplacementPlan plan) {
        run.updateCheckpoint(checkpoint -> checkpoint.withReplacement(plan));
    }

    private boolean isBefore(Phase phase) {
        return PHASES.indexOf(run.checkpoint().phase()) < PHASES.indexOf(phase);
    }

    private static OperationResult unfinishedResult(String cause) {
        return OperationResult.unfinished(Notice.of("Recovery is not finished.")
                .withDetail(cause)
                .withDetail("Other restarts are blocked while the agent retries.")
                .withNext("To follow the progress", "etcd-agentctl status"));
    }

    // ---- remove the dead member and move its data ----

    /** Starts over if the new member was removed externally. A removed member can never rejoin. */
    private void startOverIfRemoved() throws RetryLaterException, InterruptedException {
        if (isBefore(Phase.ADD) || !awaitContext().wasNewMemberRemoved(plan())) {
            return;
        }
        setPlan(plan().withAdded(null));
        advanceDurably(Phase.REMOVE, run.node().label() + " was removed while joining, so a new member will be added");
    }

    /**
     * Returns whether this node already has a new member that has started, in which case the recovery continues with
     * it. An operator may have replaced the dead member manually while the agent was down, or a reboot may have started
     * the learner that a previous attempt added.
     */
    private boolean hasNewMemberStarted() throws RetryLaterException, InterruptedException {
        Optional<Member> startedMember = awaitContext().newMember(plan()).filter(Member::isStarted);
        startedMember.ifPresent(member -> run.reportProgress(
                member.label() + " has already replaced the dead member, so its data is left in place"));
        return startedMember.isPresent();
    }

    private void advanceDurably(Phase phase, String message) throws RetryLaterException {
        try {
            run.advanceDurably(phase, message);
        } catch (OperationStoreException e) {
            throw new RetryLaterException("Cannot enter phase " + phase.wireName(), e);
        }
    }

    /** Removes the dead member. The caller has just checked the gates. */
    private void removeDeadMember() throws RetryLaterException, InterruptedException {
        ReplacementPlan plan = plan();
        try {
            // A reboot or the rescue timer may have started etcd with the old data.
            localEtcd.unit().stop(SafeStop.STOP_TIMEOUT);
        } catch (UnitException e) {
            throw new RetryLaterException("Cannot stop etcd", e);
        }
        retry("remove the dead member", () -> {
            Optional<Member> deadMember = awaitContext().memberToRemove(plan);
            if (deadMember.isPresent()) {
                etcd.call(
                        CALL_TIMEOUT,
                        (member, timeout) ->
                                member.removeMember(deadMember.get().id(), timeout));
            }
        });
    }

    private void writeJoinSettings() throws RetryLaterException, InterruptedException {
        String initialCluster = awaitContext().initialCluster();
        try {
            localEtcd.unit().joinSettings().write(initialCluster);
        } catch (UnitException e) {
            throw new RetryLaterException("Cannot write the join settings", e);
        }
    }

    private void moveDataAside() throws RetryLaterException {
        advanceDurably(Phase.MOVE_ASIDE, "moving the old data aside");
        // Data that exists after a previous move was written by an etcd that started in the meantime.
        boolean recreated = !oldDataPaths().isEmpty() && memberData.sizeBytes() > 0;
        try {
            List<Path> movedPaths = memberData.moveAside(
                    run.checkpoint().memberId(), recreated ? OperationRun.nowInSeconds(run.time()) : startedAt());
            run.reportProgress(
                    movedPaths.isEmpty()
                            ? "no data to move aside"
                            : "moved the old data to "
                                    + movedPaths.stream().map(Path::toString).collect(Collectors.joining(", ")));
        } catch (IOException e) {
            throw new RetryLaterException("Cannot move the old data aside", e);
        }
    }

    /**
     * Returns the directories with the old data. Their names contain the dead member's ID and the operation's start
     * time.
     */
    private List<Path> oldDataPaths() {
        return memberData.findMovedAside(run.checkpoint().memberId(), startedAt());
    }

    private Instant startedAt() {
        return Instant.parse(run.checkpoint().startedAt());
    }

    // ---- add the new member ----

    /** Adds this node to the cluster. Returns the down voters that prevent this, or an empty list on success. */
    private List<Member> addNewMember() throws RetryLaterException, InterruptedException {
        List<Member> downVoters = new ArrayList<>();
        advanceDurably(Phase.ADD, "adding this node to the cluster");
        retry("add the new member", () -> {
            ReplacementContext context = awaitContext();
            Optional<Member> existingMember = context.newMember(plan());
            Member addedMember;
            if (existingMember.isPresent()) {
                addedMember = existingMember.get();
            } else {
                List<URI> urls = context.configuredMember().peerUrls();
                boolean asLearner = context.supportsLearners();
                try {
                    addedMember =
                            etcd.call(CALL_TIMEOUT, (member, timeout) -> member.addMember(urls, asLearner, timeout));
                } catch (EtcdException e) {
                    downVoters.addAll(awaitContext().votersBlockingAdd(plan()));
                    if (downVoters.isEmpty()) {
                        throw e;
                    }
                    return;
                }
            }
            setPlan(plan().withAdded(addedMember.id().hex()));
            run.switchToMember(addedMember.id());
            advanceDurably(
                    Phase.ADD,
                    "added " + run.node().label() + (addedMember.learner() ? " as a learner" : " as a voter"));
        });
        return downVoters;
    }

    /**
     * Releases the disruption record until the other voters are healthy or removed, because it would block their
     * recovery. This is safe: this node has no member, and the gates prevent any stop while a voter is down.
     */
    private OperationResult suspend(List<Member> downVoters) throws RetryLaterException {
        run.timerRenewal().disarm();
        try {
            run.removeRecord();
        } catch (CoordinationException e) {
            throw new RetryLaterException("Cannot remove the disruption record", e);
        }
        return OperationResult.unfinished(describeSuspension(run.id(), downVoters));
    }

    static Notice describeSuspension(String operationId, List<Member> downVoters) {
        String labels = downVoters.stream().map(Member::label).collect(Collectors.joining(", "));
        return Notice.of("Recovery " + operationId + " is suspended while another voter is down: " + labels + ".")
                .withDetail("The dead member was removed, but etcd refuses to add the new one.")
                .withDetail("The agent resumes the recovery once all other voters are healthy or removed.")
                .withNext("On the host of " + labels, "etcd-agentctl diagnose")
                .withNext(
                        "If that host is permanently lost",
                        "etcdctl member remove " + downVoters.get(0).id().hex());
    }

    // ---- start the new member ----

    /** Waits until the new member has fully caught up. etcd itself would allow the promotion at 90% of the log. */
    private void awaitCaughtUp(MemberStart memberStart) throws RetryLaterException, InterruptedException {
        run.advance(Phase.CATCH_UP, "waiting for the new member to catch up");
        CatchUp catchUp = new CatchUp(run.node().member());
        Deadline nextProgressReport = run.time().after(PROGRESS_INTERVAL);
        Deadline deadline = newDeadline();
        while (true) {
            run.sleep(POLL_INTERVAL);
            CatchUp.Progress progress = catchUp.update(observer.observeCluster(), memberData.sizeBytes());
            if (progress.done()) {
                return;
            }
            memberStart.ensureRunning();
            if (progress.progressed()) {
                deadline = newDeadline();
            }
            if (deadline.isExpired()) {
                throw new RetryLaterException(run.node().label() + " has made no progress for "
                        + lifecycle.verifyTimeout().toSeconds() + " s: " + progress.message() + "."
                        + lastLogLine().map(line -> " Last log line: " + line).orElse(""));
            }
            if (nextProgressReport.isExpired()) {
                run.reportProgress(progress.message());
                nextProgressReport = run.time().after(PROGRESS_INTERVAL);
            }
        }
    }

    private Optional<String> lastLogLine() {
        try {
            return localEtcd.unit().logTail(1).stream().findFirst();
        } catch (UnitException e) {
            return Optional.empty();
        }
    }

    private void promote() throws RetryLaterException, InterruptedException {
        run.advance(Phase.PROMOTE, "promoting " + run.node().label() + " to a voter");
        MemberId id = run.node().member();
        retry("promote the new member", () -> {
            Member entry = awaitContext()
                    .cluster()
                    .find(id)
                    .orElseThrow(() -> new RetryLaterException(
                            run.node().label() + " was removed from the cluster while joining."));
            if (entry.learner()) {
                etcd.call(CALL_TIMEOUT, (member, timeout) -> member.promoteMember(id, timeout));
            }
        });
    }

    private OperationResult verify() throws RetryLaterException, InterruptedException {
        run.advance(Phase.VERIFY, "waiting for the member to become healthy");
        List<GateView> failedGates = lifecycle.newStart(run).startAndAwaitHealthy(newDeadline());
        if (!failedGates.isEmpty()) {
            return unfinishedResult(run.node().label() + " has joined the cluster but is not healthy.")
                    .withGates(failedGates);
        }
        if (!plan().staysLearner()) {
            return compareData();
        }
        // The data is not compared, because a learner does not serve HashKV.
        return finish(
                OperationState.SUCCEEDED,
                Notice.of(replacedMessage() + " and remains a learner.")
                        .withNext(
                                "To promote it",
                                "etcdctl member promote " + run.node().member().hex()));
    }

    // ---- compare the data ----

    /** Compares the data with that of a peer. A mismatch blocks all restarts until an operator acknowledges it. */
    private OperationResult compareData() throws RetryLaterException, InterruptedException {
        run.advance(Phase.COMPARE, "comparing the data with another member");
        ComparisonResult result = compare();
        Notice successNotice = Notice.of(replacedMessage() + " and is healthy.");
        if (result instanceof ComparisonResult.Equal equal) {
            return finish(
                    OperationState.SUCCEEDED,
                    successNotice.withDetail(
                            "Its data matches that of " + equal.peer() + " at revision " + equal.revision() + "."));
        }
        MemberStart memberStart = lifecycle.newStart(run);
        if (result instanceof ComparisonResult.Inconclusive inconclusive) {
            // etcd may have crashed during the first full scan of its database file.
            List<GateView> failedGates = memberStart.startAndAwaitHealthy(newDeadline());
            if (!failedGates.isEmpty()) {
                return unfinishedResult(run.node().label() + " is no longer healthy.")
                        .withGates(failedGates);
            }
            return finish(
                    OperationState.SUCCEEDED,
                    successNotice
                            .withDetail("Cannot compare its data with another member: " + inconclusive.reason())
                            .withNext(COMPARE_HASHES));
        }
        String mismatch = ((ComparisonResult.Mismatch) result).message();
        Notice mismatchNotice = Notice.of("Data mismatch. " + mismatch)
                .withDetail("Restarts are blocked. Find the cause before restarting or removing any member.")
                .withNext(COMPARE_HASHES)
                .withNext("To accept the mismatch and allow restarts", "etcd-agentctl cancel " + run.id());
        awaitingAcknowledgement = true;
        while (!acknowledged) {
            run.reportProgress(mismatchNotice.text());
            memberStart.ensureRunning();
            run.sleep(PROGRESS_INTERVAL);
        }
        return finish(
                OperationState.FAILED,
                Notice.of(replacedMessage() + ", but its data differs from that of the other members.")
                        .withDetail(mismatch)
                        .withDetail("An operator acknowledged the mismatch."));
    }

    /**
     * Compares the data, retrying inconclusive results until the deadline. Hashing blocks writes, so the delay between
     * attempts is as long as the previous attempt.
     */
    private ComparisonResult compare() throws RetryLaterException, InterruptedException {
        MemberId memberId = run.node().member();
        Deadline deadline = newDeadline();
        while (true) {
            long startNanos = run.time().nanos();
            ClusterView cluster = awaitContext().cluster();
            CompletableFuture<ComparisonResult> future = new CompletableFuture<>();
            run.callWithHeartbeat(
                    "compare", () -> future.complete(DataComparison.compare(memberId, cluster, connections)));
            ComparisonResult result = future.join();
            if (!(result instanceof ComparisonResult.Inconclusive inconclusive) || deadline.isExpired()) {
                return result;
            }
            run.reportProgress("retrying: " + inconclusive.reason());
            Deadline nextAttempt = run.time().after(Duration.ofNanos(run.time().nanos() - startNanos));
            do {
                sleep(POLL_INTERVAL);
            } while (!nextAttempt.isExpired());
        }
    }

    /** Omits the command that deletes the old data from the result, because that data may have unique writes. */
    void keepOldData() {
        oldDataNeeded = true;
    }

    private String replacedMessage() {
        return run.node().label() + " has replaced "
                + plan().removed().map(id -> "member " + id.hex()).orElse("a previously removed member");
    }

    private OperationResult finish(OperationState state, Notice outcome) {
        List<Path> oldDataPaths = oldDataPaths();
        Notice notice = outcome.withDetails(oldDataPaths.stream()
                        .map(path -> "The old data was preserved: " + path)
                        .toList())
                .withDetail("A snapshot was saved before the recovery: " + memberData.snapshotPath(run.id()));
        if (!oldDataPaths.isEmpty() && !oldDataNeeded) {
            notice = notice.withNext("When you no longer need the old data", MemberData.deleteCommand(oldDataPaths));
        }
        return run.finish(
                "removing the join settings, the rescue timer and the disruption record",
                () -> {
                    localEtcd.unit().joinSettings().clear();
                    localEtcd.unit().rescueTimer().disarm();
                    run.removeRecord();
                },
                OperationResult.of(state, notice));
    }

    // ---- retries ----

    /**
     * Retries a step until it succeeds. If a response is lost, the next attempt detects whether the call took effect.
     */
    private void retry(String action, Step step) throws RetryLaterException, InterruptedException {
        Optional<EtcdException> error = poller().poll(newDeadline(), () -> attempt(step), Optional::isEmpty);
        if (error.isPresent()) {
            throw new RetryLaterException(
                    "Cannot " + action + " within " + lifecycle.verifyTimeout().toSeconds() + " s", error.get());
        }
    }

    private Optional<EtcdException> attempt(Step step) throws RetryLaterException, InterruptedException {
        try {
            step.run();
            return Optional.empty();
        } catch (EtcdException e) {
            run.reportProgress("retrying: " + e.getMessage());
            return Optional.of(e);
        }
    }

    /** Waits for a quorum-confirmed member list and returns the resulting context. */
    private ReplacementContext awaitContext() throws RetryLaterException, InterruptedException {
        return poller().pollUntilPresent(newDeadline(), this::observeContext)
                .orElseThrow(() -> new RetryLaterException("Cannot read the member list through a quorum."));
    }

    private Optional<ReplacementContext> observeContext() {
        ClusterView cluster = observer.observeCluster();
        Optional<ConfiguredMember> configuredMember = localEtcd.configuredMember();
        return configuredMember.isPresent() && cluster.members().isPresent() && !cluster.isListStale()
                ? Optional.of(new ReplacementContext(configuredMember.get(), cluster))
                : Optional.empty();
    }

    /** Returns the deadline by which a step must make progress. */
    private Deadline newDeadline() {
        return run.time().after(lifecycle.verifyTimeout());
    }

    private Poller poller() {
        return Poller.of(this::sleep, POLL_INTERVAL);
    }

    /** Sleeps, and renews the rescue timer so that it does not start etcd in the meantime. */
    private void sleep(Duration duration) throws InterruptedException {
        run.timerRenewal().renewIfDue();
        run.sleep(duration);
    }
}
