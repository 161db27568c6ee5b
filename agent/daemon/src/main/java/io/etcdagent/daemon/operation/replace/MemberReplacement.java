package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.operation.Dependencies;
import io.etcdagent.daemon.operation.MemberStart;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.ReplacementPlan;
import io.etcdagent.daemon.operation.SafeStop;
import io.etcdagent.daemon.operation.replace.DataComparison.ComparisonResult;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateView;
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
 * The part of a recovery that cannot be undone: the dead member is removed from the cluster, and a new one takes its
 * place and copies its data from the others. Every step first checks what has been done already, so that after a
 * restart the agent can continue at the phase in the journal:
 *
 * <ul>
 *   <li>until {@link Phase#MOVE_ASIDE} is over, the disk holds the dead member's data; the settings for the join are
 *       written before the data is moved, so that an etcd without data never founds a cluster of its own;
 *   <li>from {@link Phase#ADD} on nothing is moved, because the data is now the new member's; the same applies in any
 *       phase once this node has a new member that has started, whoever added it;
 *   <li>an extra start, by the rescue timer or at a boot, does no harm in any phase: with the old data etcd is as dead
 *       as before, and without data it finds that it is not on the member list yet, and exits.
 * </ul>
 */
final class MemberReplacement {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(100);
    private static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(5);

    private static final String GOES_ON = "; the disruption record stays, so no other member is stopped; this agent"
            + " keeps trying to replace the member; see: etcd-agentctl status";

    private static final String HASH_COMMAND =
            "etcdctl --command-timeout=10m endpoint hashkv --cluster, with one --rev for all";

    /** Ends this attempt; another one continues. */
    private static final class RetryLaterException extends Exception {

        private static final long serialVersionUID = 1;

        private final String message;

        RetryLaterException(String message) {
            super(message);
            this.message = message;
        }
    }

    private interface Step {
        /** Checks what is missing, and does it. */
        void run() throws EtcdException, RetryLaterException, InterruptedException;
    }

    private final OperationRun run;
    private final Dependencies deps;
    private final EtcdFailover etcd;
    private final MemberData memberData;

    private volatile boolean awaitingAcknowledgement;
    private volatile boolean acknowledged;

    MemberReplacement(OperationRun run, EtcdFailover etcd, MemberData memberData) {
        this.run = run;
        this.deps = run.deps();
        this.etcd = etcd;
        this.memberData = memberData;
    }

    /** Begins the replacement, which passes the point of no return. */
    OperationResult start(ReplacementPlan plan) throws InterruptedException {
        setPlan(plan);
        try {
            run.advanceDurably(Phase.REMOVE, "removing the dead member from the cluster");
            run.takeOverRecord();
        } catch (OperationStoreException | CoordinationException e) {
            // The plan may have been saved nevertheless. If not, nothing was changed, and crash recovery will find that
            // out.
            return unfinished("the plan for the replacement could not be saved: " + e.getMessage());
        }
        return resume();
    }

    /** Continues at the phase in the journal. */
    OperationResult resume() throws InterruptedException {
        try {
            startOverIfRemoved();
            if (isBefore(Phase.START)) {
                // From the start on, only MemberStart arms it: an agent that cannot start etcd must let it elapse, and
                // not put that off with every attempt.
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
                // Written again in any case, because the members may have changed.
                writeJoinSettings();
                run.advance(Phase.START, "starting etcd without data");
                MemberStart member = MemberStart.of(run);
                member.startIfNotRunning();
                awaitCaughtUp(member);
                if (!plan().staysLearner()) {
                    promote();
                }
            }
            return verify();
        } catch (RetryLaterException e) {
            return unfinished(e.message);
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
        return run.checkpoint().phase().compareTo(phase) < 0;
    }

    private static OperationResult unfinished(String message) {
        return OperationResult.unfinished(message + GOES_ON, List.of());
    }

    // ---- remove the dead member and move its data ----

    /**
     * Starts over if somebody removed the new member. A removed member never comes back, and its etcd exits at each
     * start, so another one has to take its place.
     */
    private void startOverIfRemoved() throws RetryLaterException, InterruptedException {
        if (isBefore(Phase.ADD) || !awaitContext().wasNewMemberRemoved(plan())) {
            return;
        }
        setPlan(plan().withAdded(null));
        advanceDurably(
                Phase.REMOVE,
                "somebody removed " + run.node().label() + " while it was joining, so another member is added");
    }

    /**
     * Whether this node has a new member that has started already. An operator may have replaced the dead one by hand
     * while this agent was down, or a boot may have started a learner that an earlier attempt had added. The recovery
     * then goes on with that member.
     */
    private boolean hasNewMemberStarted() throws RetryLaterException, InterruptedException {
        Optional<Member> started = awaitContext().newMember(plan()).filter(Member::isStarted);
        started.ifPresent(member -> run.reportProgress(
                member.label() + " has already taken the place of the dead member, so its data stays where it is"));
        return started.isPresent();
    }

    private void advanceDurably(Phase phase, String message) throws RetryLaterException {
        try {
            run.advanceDurably(phase, message);
        } catch (OperationStoreException e) {
            throw new RetryLaterException(e.getMessage());
        }
    }

    /** Removes the dead member. The gates were checked right before this, so the others can do without it. */
    private void removeDeadMember() throws RetryLaterException, InterruptedException {
        ReplacementPlan plan = plan();
        try {
            // A boot or the rescue timer may have started it again, with the old data.
            deps.unit().stop(SafeStop.STOP_TIMEOUT);
        } catch (UnitException e) {
            throw new RetryLaterException("the dead etcd could not be stopped: " + e.getMessage());
        }
        retry("the dead member is removed", () -> {
            Optional<Member> dead = awaitContext().memberToRemove(plan);
            if (dead.isPresent()) {
                etcd.call(
                        CALL_TIMEOUT,
                        (member, deadline) -> member.removeMember(dead.get().id(), deadline));
            }
        });
    }

    private void writeJoinSettings() throws RetryLaterException, InterruptedException {
        String initialCluster = awaitContext().initialCluster();
        try {
            deps.unit().joinSettings().write(initialCluster);
        } catch (UnitException e) {
            throw new RetryLaterException("etcd could not be told how to join: " + e.getMessage());
        }
    }

    private void moveDataAside() throws RetryLaterException {
        advanceDurably(Phase.MOVE_ASIDE, "moving the old data aside");
        // If there is data although the old data was moved, an etcd that was started in between has written it.
        boolean recreated = !oldData().isEmpty() && memberData.sizeBytes() > 0;
        try {
            List<Path> moved = memberData.moveAside(
                    run.checkpoint().memberId(), recreated ? OperationRun.nowInSeconds(deps.time()) : startedAt());
            run.reportProgress(
                    moved.isEmpty()
                            ? "there was no data to move aside"
                            : "kept: " + moved.stream().map(Path::toString).collect(Collectors.joining(", ")));
        } catch (IOException e) {
            throw new RetryLaterException("the old data could not be moved aside: " + e.getMessage());
        }
    }

    /** The old data. Its name has the dead member's ID and the time at which this operation began. */
    private List<Path> oldData() {
        return memberData.findMovedAside(run.checkpoint().memberId(), startedAt());
    }

    private Instant startedAt() {
        return Instant.parse(run.checkpoint().startedAt());
    }

    // ---- add the new member ----

    /** @return the voters without which etcd refuses to add a member; empty once this node was added */
    private List<Member> addNewMember() throws RetryLaterException, InterruptedException {
        List<Member> downVoters = new ArrayList<>();
        advanceDurably(Phase.ADD, "adding this node to the cluster");
        retry("this node is on the member list", () -> {
            ReplacementContext context = awaitContext();
            Optional<Member> existing = context.newMember(plan());
            Member added;
            if (existing.isPresent()) {
                added = existing.get();
            } else {
                List<URI> urls = context.configured().peerUrls();
                boolean asLearner = context.supportsLearners();
                try {
                    added = etcd.call(CALL_TIMEOUT, (member, deadline) -> member.addMember(urls, asLearner, deadline));
                } catch (EtcdException e) {
                    downVoters.addAll(awaitContext().votersBlockingAdd(plan()));
                    if (downVoters.isEmpty()) {
                        throw e;
                    }
                    return;
                }
            }
            setPlan(plan().withAdded(added.id().hex()));
            run.switchToMember(added.id());
            advanceDurably(
                    Phase.ADD, "this node was added as " + run.node().label() + (added.learner() ? ", a learner" : ""));
        });
        return downVoters;
    }

    /**
     * Gives up the disruption record until the other voters are back or removed, because it would block their recovery.
     * It protects nothing meanwhile: this node has no member, and the gates stop none while a voter is down.
     */
    private OperationResult suspend(List<Member> downVoters) throws RetryLaterException {
        run.timerRenewal().disarm();
        try {
            run.removeRecord();
        } catch (CoordinationException e) {
            throw new RetryLaterException("the disruption record could not be removed: " + e.getMessage());
        }
        return OperationResult.unfinished(describeSuspension(downVoters), List.of());
    }

    static String describeSuspension(List<Member> downVoters) {
        String labels = downVoters.stream().map(Member::label).collect(Collectors.joining(", "));
        return "the dead member is removed, but etcd adds no new one while another voter is down: " + labels
                + ". This agent finishes the recovery as soon as that is resolved. Next, on the host of " + labels
                + ": etcd-agentctl diagnose. If such a host is permanently gone: etcdctl member remove "
                + downVoters.get(0).id().hex();
    }

    // ---- start the new member ----

    /** Waits until the new member has caught up, although etcd would promote it with nine tenths of the log. */
    private void awaitCaughtUp(MemberStart member) throws RetryLaterException, InterruptedException {
        run.advance(Phase.CATCH_UP, "waiting until it has caught up with the others");
        CatchUp catchUp = new CatchUp(run.node().member());
        Deadline nextProgressReport = deps.time().after(PROGRESS_INTERVAL);
        Deadline deadline = newDeadline();
        while (true) {
            run.sleep(POLL_INTERVAL);
            CatchUp.Progress progress = catchUp.update(deps.cluster(), memberData.sizeBytes());
            if (progress.done()) {
                return;
            }
            member.ensureRunning();
            if (progress.progressed()) {
                deadline = newDeadline();
            }
            if (deadline.isExpired()) {
                throw new RetryLaterException(run.node().label() + " has made no progress for "
                        + deps.verifyTimeout().toSeconds() + " s: " + progress.message() + lastLogLine());
            }
            if (nextProgressReport.isExpired()) {
                run.reportProgress(progress.message());
                nextProgressReport = deps.time().after(PROGRESS_INTERVAL);
            }
        }
    }

    /** The last line that etcd logged, which may say why it does not join. */
    private String lastLogLine() {
        try {
            return deps.unit().logTail(1).stream()
                    .map(line -> "; etcd logged last: " + line)
                    .collect(Collectors.joining());
        } catch (UnitException e) {
            return "";
        }
    }

    private void promote() throws RetryLaterException, InterruptedException {
        run.advance(Phase.PROMOTE, "promoting " + run.node().label() + " to a voter");
        MemberId id = run.node().member();
        retry("it is a voter", () -> {
            Member entry = awaitContext()
                    .cluster()
                    .find(id)
                    .orElseThrow(() -> new RetryLaterException(
                            run.node().label() + " is not on the member list any more: somebody removed it"));
            if (entry.learner()) {
                etcd.call(CALL_TIMEOUT, (member, deadline) -> member.promoteMember(id, deadline));
            }
        });
    }

    private OperationResult verify() throws RetryLaterException, InterruptedException {
        run.advance(Phase.VERIFY, "waiting for the start gates");
        List<GateView> failedGates = MemberStart.of(run).startAndAwaitHealthy(newDeadline());
        if (!failedGates.isEmpty()) {
            return OperationResult.unfinished(
                    run.node().label() + " has joined, but is not healthy: " + Gate.summary(failedGates) + GOES_ON,
                    failedGates);
        }
        // A learner refuses to hash its keys.
        return plan().staysLearner()
                ? finish(
                        OperationState.SUCCEEDED,
                        " and is a learner, as that was; to make it a voter: etcdctl member promote "
                                + run.node().member().hex())
                : compareData();
    }

    // ---- compare the data ----

    /** If the data differs, no member can be restarted until a person has seen it. */
    private OperationResult compareData() throws RetryLaterException, InterruptedException {
        run.advance(Phase.COMPARE, "comparing its data with that of another member");
        ComparisonResult outcome = compare();
        if (outcome instanceof ComparisonResult.Equal equal) {
            return finish(
                    OperationState.SUCCEEDED,
                    " and is healthy; at revision " + equal.revision() + " its keys have the same hash as those of "
                            + equal.peer());
        }
        MemberStart member = MemberStart.of(run);
        if (outcome instanceof ComparisonResult.Inconclusive unknown) {
            // It may have died while it read its whole file for the first time.
            List<GateView> failedGates = member.startAndAwaitHealthy(newDeadline());
            if (!failedGates.isEmpty()) {
                return OperationResult.unfinished(
                        run.node().label() + " is no longer healthy: " + Gate.summary(failedGates) + GOES_ON,
                        failedGates);
            }
            return finish(
                    OperationState.SUCCEEDED,
                    " and is healthy, but its keys could not be compared with those of another member: "
                            + unknown.reason() + "; to compare them by hand: " + HASH_COMMAND);
        }
        String difference = ((ComparisonResult.Mismatch) outcome).message();
        awaitingAcknowledgement = true;
        while (!acknowledged) {
            run.reportProgress(difference + "; find out why before you restart or remove any member: " + HASH_COMMAND
                    + "; until then the disruption record blocks all restarts; to keep all members as they are and"
                    + " allow restarts again: etcd-agentctl cancel "
                    + run.id());
            member.ensureRunning();
            run.sleep(PROGRESS_INTERVAL);
        }
        return finish(
                OperationState.FAILED,
                ", but its data differs from that of the others, which was accepted: " + difference);
    }

    /**
     * Compares the data, again if necessary, until the time is up. The members apply no writes while they hash their
     * keys, so they get as much time in between.
     */
    private ComparisonResult compare() throws RetryLaterException, InterruptedException {
        MemberId member = run.node().member();
        Deadline deadline = newDeadline();
        while (true) {
            long startNanos = deps.time().nanos();
            ClusterView cluster = awaitContext().cluster();
            CompletableFuture<ComparisonResult> future = new CompletableFuture<>();
            run.callWithHeartbeat(
                    "compare", () -> future.complete(DataComparison.compare(member, cluster, deps.connections())));
            ComparisonResult outcome = future.join();
            if (!(outcome instanceof ComparisonResult.Inconclusive unknown) || deadline.isExpired()) {
                return outcome;
            }
            run.reportProgress("trying again: " + unknown.reason());
            Deadline next = deps.time().after(Duration.ofNanos(deps.time().nanos() - startNanos));
            do {
                sleep();
            } while (!next.isExpired());
        }
    }

    private OperationResult finish(OperationState state, String outcome) {
        List<Path> oldData = oldData();
        String message = run.node().label() + " has replaced "
                + plan().removed().map(id -> "member " + id.hex()).orElse("a member that had already been removed")
                + outcome
                + oldData.stream()
                        .map(path -> "; the old data is kept: " + path)
                        .collect(Collectors.joining())
                + "; the snapshot taken before is kept: " + memberData.snapshotPath(run.id())
                + (oldData.isEmpty()
                        ? ""
                        : "; when you no longer need the old data: " + MemberData.deleteCommand(oldData));
        return run.finish(
                "removing the join settings, the rescue timer and the disruption record",
                () -> {
                    deps.unit().joinSettings().clear();
                    deps.unit().rescueTimer().disarm();
                    run.removeRecord();
                },
                OperationResult.of(state, message));
    }

    // ---- repeat until done ----

    /**
     * Repeats a step until etcd has done it. If the answer to a call was lost, the next attempt sees whether it took
     * effect.
     */
    private void retry(String action, Step step) throws RetryLaterException, InterruptedException {
        Deadline deadline = newDeadline();
        while (true) {
            try {
                step.run();
                return;
            } catch (EtcdException e) {
                run.reportProgress("trying again: " + e.getMessage());
                if (deadline.isExpired()) {
                    throw new RetryLaterException(
                            "timed out after " + deps.verifyTimeout().toSeconds() + " s of waiting until " + action
                                    + ": " + e.getMessage());
                }
            }
            sleep();
        }
    }

    /** This node's member, and the cluster as the others see it now, confirmed by a quorum. */
    private ReplacementContext awaitContext() throws RetryLaterException, InterruptedException {
        Deadline deadline = newDeadline();
        while (true) {
            ClusterView cluster = deps.cluster();
            Optional<ConfiguredMember> configured = deps.configured().get();
            if (configured.isPresent() && cluster.members().isPresent() && !cluster.isListStale()) {
                return new ReplacementContext(configured.get(), cluster);
            }
            if (deadline.isExpired()) {
                throw new RetryLaterException("the other members return no member list that a quorum confirms");
            }
            sleep();
        }
    }

    /** The deadline for a step that makes no progress. */
    private Deadline newDeadline() {
        return deps.time().after(deps.verifyTimeout());
    }

    /** Waits before the next look, and keeps the rescue timer from starting etcd meanwhile. */
    private void sleep() throws InterruptedException {
        run.timerRenewal().renewIfDue();
        run.sleep(POLL_INTERVAL);
    }

    /**
     * How far a joining member has caught up. It is done when it has applied what the leader had committed when the
     * member first answered. Waiting for later writes, too, could take forever.
     */
    static final class CatchUp {

        /**
         * One look.
         *
         * @param progressed whether it made progress since the last look
         * @param message the progress, for operators
         */
        record Progress(boolean done, boolean progressed, String message) {}

        private final MemberId id;
        private Optional<Long> targetIndex = Optional.empty();
        private long appliedIndex = -1;
        private long maxBytes = -1;

        CatchUp(MemberId id) {
            this.id = id;
        }

        /**
         * @param dataBytes how much data the member has on its disk; nothing else grows while it receives a snapshot
         */
        Progress update(ClusterView cluster, long dataBytes) {
            boolean progressed = dataBytes > maxBytes;
            maxBytes = Math.max(maxBytes, dataBytes);
            String memberData = "; it has " + FileSize.format(dataBytes) + " of data";
            Optional<MemberStatus> localStatus =
                    cluster.status(id).filter(status -> status.memberId().equals(id));
            if (localStatus.isEmpty()) {
                return new Progress(false, progressed, "it does not answer yet" + memberData);
            }
            targetIndex = targetIndex.or(cluster::leaderCommitIndex);
            progressed |= localStatus.get().raftAppliedIndex() > appliedIndex;
            appliedIndex = localStatus.get().raftAppliedIndex();
            return new Progress(
                    targetIndex.filter(index -> appliedIndex >= index).isPresent(),
                    progressed,
                    "it has applied " + appliedIndex + " of "
                            + targetIndex.map(String::valueOf).orElse("an unknown number of") + " entries"
                            + memberData);
        }
    }
}
