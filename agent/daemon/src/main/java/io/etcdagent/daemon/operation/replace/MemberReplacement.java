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
import io.etcdagent.daemon.operation.replace.DataComparison.Outcome;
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
    private static final Duration LOOK_AGAIN = Duration.ofMillis(100);
    private static final Duration SAY_AGAIN = Duration.ofSeconds(5);

    private static final String GOES_ON = "; the disruption record stays, so no other member is stopped; this agent"
            + " keeps trying to replace the member; see: etcd-agentctl status";

    private static final String COMPARE_BY_HAND =
            "etcdctl --command-timeout=10m endpoint hashkv --cluster, with one --rev for all";

    /** Ends this attempt; another one continues. */
    private static final class Unfinished extends Exception {

        private static final long serialVersionUID = 1;

        private final String words;

        Unfinished(String words) {
            super(words);
            this.words = words;
        }
    }

    private interface Step {
        /** Checks what is missing, and does it. */
        void take() throws EtcdException, Unfinished, InterruptedException;
    }

    private final OperationRun run;
    private final Dependencies deps;
    private final EtcdFailover etcd;
    private final MemberData data;

    private volatile boolean awaitingAcknowledgement;
    private volatile boolean acknowledged;

    MemberReplacement(OperationRun run, EtcdFailover etcd, MemberData data) {
        this.run = run;
        this.deps = run.deps();
        this.etcd = etcd;
        this.data = data;
    }

    /** Begins the replacement, which passes the point of no return. */
    OperationResult begin(ReplacementPlan plan) throws InterruptedException {
        setPlan(plan);
        try {
            run.advanceDurably(Phase.REMOVE, "removing the dead member from the cluster");
            run.takeOverRecord();
        } catch (OperationStoreException | CoordinationException e) {
            // The plan may have been saved nevertheless. If not, nothing was changed, and crash recovery will find that
            // out.
            return unfinished("the plan for the replacement could not be saved: " + e.getMessage());
        }
        return goOn();
    }

    /** Continues at the phase in the journal. */
    OperationResult goOn() throws InterruptedException {
        try {
            startOverIfRemoved();
            if (before(Phase.START)) {
                // From the start on, only MemberStart arms it: an agent that cannot start etcd must let it elapse, and
                // not put that off with every attempt.
                run.timerRenewal().arm();
            }
            if (before(Phase.ADD) && !newMemberHasStarted()) {
                removeDeadMember();
                writeJoinSettings();
                moveDataAside();
            }
            if (before(Phase.START)) {
                List<Member> down = addNewMember();
                if (!down.isEmpty()) {
                    return suspend(down);
                }
            }
            if (before(Phase.VERIFY)) {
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
        } catch (Unfinished e) {
            return unfinished(e.words);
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

    private boolean before(Phase phase) {
        return run.checkpoint().phase().compareTo(phase) < 0;
    }

    private static OperationResult unfinished(String words) {
        return OperationResult.unfinished(words + GOES_ON, List.of());
    }

    // ---- remove the dead member and move its data ----

    /**
     * Starts over if somebody removed the new member. A removed member never comes back, and its etcd exits at each
     * start, so another one has to take its place.
     */
    private void startOverIfRemoved() throws Unfinished, InterruptedException {
        if (before(Phase.ADD) || !situation().newMemberWasRemoved(plan())) {
            return;
        }
        setPlan(plan().withAdded(null));
        onceWritten(
                Phase.REMOVE,
                "somebody removed " + run.node().label() + " while it was joining, so another member is added");
    }

    /**
     * Whether this node has a new member that has started already. An operator may have replaced the dead one by hand
     * while this agent was down, or a boot may have started a learner that an earlier attempt had added. The recovery
     * then goes on with that member.
     */
    private boolean newMemberHasStarted() throws Unfinished, InterruptedException {
        Optional<Member> started = situation().newMember(plan()).filter(Member::isStarted);
        started.ifPresent(member -> run.reportProgress(
                member.label() + " has already taken the place of the dead member, so its data stays where it is"));
        return started.isPresent();
    }

    private void onceWritten(Phase phase, String message) throws Unfinished {
        try {
            run.advanceDurably(phase, message);
        } catch (OperationStoreException e) {
            throw new Unfinished(e.getMessage());
        }
    }

    /** Removes the dead member. The gates were checked right before this, so the others can do without it. */
    private void removeDeadMember() throws Unfinished, InterruptedException {
        ReplacementPlan plan = plan();
        try {
            // A boot or the rescue timer may have started it again, with the old data.
            deps.unit().stop(SafeStop.STOP_TIMEOUT);
        } catch (UnitException e) {
            throw new Unfinished("the dead etcd could not be stopped: " + e.getMessage());
        }
        until("the dead member is removed", () -> {
            Optional<Member> dead = situation().stillListed(plan);
            if (dead.isPresent()) {
                etcd.call(
                        CALL_TIMEOUT,
                        (member, deadline) -> member.removeMember(dead.get().id(), deadline));
            }
        });
    }

    private void writeJoinSettings() throws Unfinished, InterruptedException {
        String initialCluster = situation().initialCluster();
        try {
            deps.unit().joinSettings().write(initialCluster);
        } catch (UnitException e) {
            throw new Unfinished("etcd could not be told how to join: " + e.getMessage());
        }
    }

    private void moveDataAside() throws Unfinished {
        onceWritten(Phase.MOVE_ASIDE, "moving the old data aside");
        // If there is data although the old data was moved, an etcd that was started in between has written it.
        boolean again = !keptData().isEmpty() && data.bytes() > 0;
        try {
            List<Path> moved = data.moveAside(
                    run.checkpoint().memberId(), again ? OperationRun.nowInSeconds(deps.time()) : begunAt());
            run.reportProgress(
                    moved.isEmpty()
                            ? "there was no data to move aside"
                            : "kept: " + moved.stream().map(Path::toString).collect(Collectors.joining(", ")));
        } catch (IOException e) {
            throw new Unfinished("the old data could not be moved aside: " + e.getMessage());
        }
    }

    /** The old data. Its name has the dead member's ID and the time at which this operation began. */
    private List<Path> keptData() {
        return data.kept(run.checkpoint().memberId(), begunAt());
    }

    private Instant begunAt() {
        return Instant.parse(run.checkpoint().startedAt());
    }

    // ---- add the new member ----

    /** @return the voters without which etcd refuses to add a member; empty once this node was added */
    private List<Member> addNewMember() throws Unfinished, InterruptedException {
        List<Member> down = new ArrayList<>();
        onceWritten(Phase.ADD, "adding this node to the cluster");
        until("this node is on the member list", () -> {
            ReplacementContext now = situation();
            Optional<Member> there = now.newMember(plan());
            Member added;
            if (there.isPresent()) {
                added = there.get();
            } else {
                List<URI> urls = now.configured().peerUrls();
                boolean learner = now.learners();
                try {
                    added = etcd.call(CALL_TIMEOUT, (member, deadline) -> member.addMember(urls, learner, deadline));
                } catch (EtcdException e) {
                    down.addAll(situation().votersBlockingAdd(plan()));
                    if (down.isEmpty()) {
                        throw e;
                    }
                    return;
                }
            }
            setPlan(plan().withAdded(added.id().hex()));
            run.switchToMember(added.id());
            onceWritten(
                    Phase.ADD, "this node was added as " + run.node().label() + (added.learner() ? ", a learner" : ""));
        });
        return down;
    }

    /**
     * Gives up the disruption record until the other voters are back or removed, because it would block their recovery.
     * It protects nothing meanwhile: this node has no member, and the gates stop none while a voter is down.
     */
    private OperationResult suspend(List<Member> down) throws Unfinished {
        run.timerRenewal().disarm();
        try {
            run.removeRecord();
        } catch (CoordinationException e) {
            throw new Unfinished("the disruption record could not be removed: " + e.getMessage());
        }
        return OperationResult.unfinished(describeSuspension(down), List.of());
    }

    static String describeSuspension(List<Member> down) {
        String labels = down.stream().map(Member::label).collect(Collectors.joining(", "));
        return "the dead member is removed, but etcd adds no new one while another voter is down: " + labels
                + ". This agent finishes the recovery as soon as that is resolved. Next, on the host of " + labels
                + ": etcd-agentctl diagnose. If such a host is permanently gone: etcdctl member remove "
                + down.get(0).id().hex();
    }

    // ---- start the new member ----

    /** Waits until the new member has caught up, although etcd would promote it with nine tenths of the log. */
    private void awaitCaughtUp(MemberStart member) throws Unfinished, InterruptedException {
        run.advance(Phase.CATCH_UP, "waiting until it has caught up with the others");
        CatchUp catchUp = new CatchUp(run.node().member());
        Deadline sayAgain = deps.time().after(SAY_AGAIN);
        Deadline deadline = patience();
        while (true) {
            run.sleep(LOOK_AGAIN);
            CatchUp.Look look = catchUp.look(deps.cluster(), data.bytes());
            if (look.done()) {
                return;
            }
            member.ensureRunning();
            if (look.progressed()) {
                deadline = patience();
            }
            if (deadline.isExpired()) {
                throw new Unfinished(run.node().label() + " has made no progress for "
                        + deps.verifyTimeout().toSeconds() + " s: " + look.words() + lastLogLine());
            }
            if (sayAgain.isExpired()) {
                run.reportProgress(look.words());
                sayAgain = deps.time().after(SAY_AGAIN);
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

    private void promote() throws Unfinished, InterruptedException {
        run.advance(Phase.PROMOTE, "promoting " + run.node().label() + " to a voter");
        MemberId id = run.node().member();
        until("it is a voter", () -> {
            Member entry = situation()
                    .cluster()
                    .find(id)
                    .orElseThrow(() -> new Unfinished(
                            run.node().label() + " is not on the member list any more: somebody removed it"));
            if (entry.learner()) {
                etcd.call(CALL_TIMEOUT, (member, deadline) -> member.promoteMember(id, deadline));
            }
        });
    }

    private OperationResult verify() throws Unfinished, InterruptedException {
        run.advance(Phase.VERIFY, "waiting for the start gates");
        List<GateView> closed = MemberStart.of(run).startAndAwaitHealthy(patience());
        if (!closed.isEmpty()) {
            return OperationResult.unfinished(
                    run.node().label() + " has joined, but is not healthy: " + Gate.summary(closed) + GOES_ON, closed);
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
    private OperationResult compareData() throws Unfinished, InterruptedException {
        run.advance(Phase.COMPARE, "comparing its data with that of another member");
        Outcome outcome = compare();
        if (outcome instanceof Outcome.Equal equal) {
            return finish(
                    OperationState.SUCCEEDED,
                    " and is healthy; at revision " + equal.revision() + " its keys have the same hash as those of "
                            + equal.other());
        }
        MemberStart member = MemberStart.of(run);
        if (outcome instanceof Outcome.Unknown unknown) {
            // It may have died while it read its whole file for the first time.
            List<GateView> closed = member.startAndAwaitHealthy(patience());
            if (!closed.isEmpty()) {
                return OperationResult.unfinished(
                        run.node().label() + " is no longer healthy: " + Gate.summary(closed) + GOES_ON, closed);
            }
            return finish(
                    OperationState.SUCCEEDED,
                    " and is healthy, but its keys could not be compared with those of another member: " + unknown.why()
                            + "; to compare them by hand: " + COMPARE_BY_HAND);
        }
        String difference = ((Outcome.Different) outcome).words();
        awaitingAcknowledgement = true;
        while (!acknowledged) {
            run.reportProgress(difference + "; find out why before you restart or remove any member: " + COMPARE_BY_HAND
                    + "; until then the disruption record blocks all restarts; to keep all members as they are and"
                    + " allow restarts again: etcd-agentctl cancel "
                    + run.id());
            member.ensureRunning();
            run.sleep(SAY_AGAIN);
        }
        return finish(
                OperationState.FAILED,
                ", but its data differs from that of the others, which was accepted: " + difference);
    }

    /**
     * Compares the data, again if necessary, until the time is up. The members apply no writes while they hash their
     * keys, so they get as much time in between.
     */
    private Outcome compare() throws Unfinished, InterruptedException {
        MemberId member = run.node().member();
        Deadline deadline = patience();
        while (true) {
            long begun = deps.time().nanos();
            ClusterView cluster = situation().cluster();
            CompletableFuture<Outcome> compared = new CompletableFuture<>();
            run.callWithHeartbeat(
                    "compare", () -> compared.complete(DataComparison.of(member, cluster, deps.connections())));
            Outcome outcome = compared.join();
            if (!(outcome instanceof Outcome.Unknown unknown) || deadline.isExpired()) {
                return outcome;
            }
            run.reportProgress("trying again: " + unknown.why());
            Deadline next = deps.time().after(Duration.ofNanos(deps.time().nanos() - begun));
            do {
                pause();
            } while (!next.isExpired());
        }
    }

    private OperationResult finish(OperationState state, String outcome) {
        List<Path> kept = keptData();
        String words = run.node().label() + " has replaced "
                + plan().removed().map(id -> "member " + id.hex()).orElse("a member that had already been removed")
                + outcome
                + kept.stream().map(path -> "; the old data is kept: " + path).collect(Collectors.joining())
                + "; the snapshot taken before is kept: " + data.snapshot(run.id())
                + (kept.isEmpty() ? "" : "; when you no longer need the old data: " + MemberData.deletion(kept));
        return run.finish(
                "removing the join settings, the rescue timer and the disruption record",
                () -> {
                    deps.unit().joinSettings().clear();
                    deps.unit().rescueTimer().disarm();
                    run.removeRecord();
                },
                OperationResult.of(state, words));
    }

    // ---- repeat until done ----

    /**
     * Repeats a step until etcd has done it. If the answer to a call was lost, the next attempt sees whether it took
     * effect.
     */
    private void until(String what, Step step) throws Unfinished, InterruptedException {
        Deadline deadline = patience();
        while (true) {
            try {
                step.take();
                return;
            } catch (EtcdException e) {
                run.reportProgress("trying again: " + e.getMessage());
                if (deadline.isExpired()) {
                    throw new Unfinished("timed out after "
                            + deps.verifyTimeout().toSeconds() + " s of waiting until " + what + ": " + e.getMessage());
                }
            }
            pause();
        }
    }

    /** This node's member, and the cluster as the others see it now, confirmed by a quorum. */
    private ReplacementContext situation() throws Unfinished, InterruptedException {
        Deadline deadline = patience();
        while (true) {
            ClusterView cluster = deps.cluster();
            Optional<ConfiguredMember> configured = deps.configured().get();
            if (configured.isPresent() && cluster.members().isPresent() && !cluster.isListStale()) {
                return new ReplacementContext(configured.get(), cluster);
            }
            if (deadline.isExpired()) {
                throw new Unfinished("the other members return no member list that a quorum confirms");
            }
            pause();
        }
    }

    /** The deadline for a step that makes no progress. */
    private Deadline patience() {
        return deps.time().after(deps.verifyTimeout());
    }

    /** Waits before the next look, and keeps the rescue timer from starting etcd meanwhile. */
    private void pause() throws InterruptedException {
        run.timerRenewal().renewIfDue();
        run.sleep(LOOK_AGAIN);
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
         * @param words the progress, for operators
         */
        record Look(boolean done, boolean progressed, String words) {}

        private final MemberId id;
        private Optional<Long> goal = Optional.empty();
        private long applied = -1;
        private long bytes = -1;

        CatchUp(MemberId id) {
            this.id = id;
        }

        /**
         * @param dataBytes how much data the member has on its disk; nothing else grows while it receives a snapshot
         */
        Look look(ClusterView cluster, long dataBytes) {
            boolean more = dataBytes > bytes;
            bytes = Math.max(bytes, dataBytes);
            String data = "; it has " + FileSize.format(dataBytes) + " of data";
            Optional<MemberStatus> own =
                    cluster.status(id).filter(status -> status.memberId().equals(id));
            if (own.isEmpty()) {
                return new Look(false, more, "it does not answer yet" + data);
            }
            goal = goal.or(cluster::leaderCommitIndex);
            more |= own.get().raftAppliedIndex() > applied;
            applied = own.get().raftAppliedIndex();
            return new Look(
                    goal.filter(index -> applied >= index).isPresent(),
                    more,
                    "it has applied " + applied + " of "
                            + goal.map(String::valueOf).orElse("an unknown number of") + " entries" + data);
        }
    }
}
