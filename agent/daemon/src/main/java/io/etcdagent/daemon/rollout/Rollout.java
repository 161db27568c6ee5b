package io.etcdagent.daemon.rollout;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.operation.IdempotencyKey;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Problem.ConflictView;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutView.RolloutPause;
import java.time.Instant;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A rollout as it is stored in etcd under one key: the public view, and what only the agents need. The rules of a
 * rollout are here, and they are pure: each returns a changed copy, which {@link RolloutStore#write} writes unless
 * somebody has changed the rollout since it was read.
 *
 * @param clusterId the cluster in which it was started, in hexadecimal. A snapshot of the data can carry the rollout
 *     into another cluster, where the agents ignore it
 * @param view the public view; its revision is that at which the rollout was read, and has no meaning in the stored
 *     value
 * @param excludedIds the IDs of the members that the rollout does not include
 * @param invocationId the member's run of etcd when the newest turn began, which later shows whether it was restarted; null
 *     before the first turn
 * @param idempotencyKey identifies repeated requests to start this rollout, even at another node; null if there is none
 * @param window when members may be stopped, as {@link MaintenanceWindow#parse} reads it; null for any time
 */
@Json
public record Rollout(
        String clusterId,
        RolloutView view,
        List<String> excludedIds,
        @Nullable String invocationId,
        @Nullable IdempotencyKey idempotencyKey,
        @Nullable String window) {

    String id() {
        return view.id();
    }

    boolean isRunning() {
        return view.state() == RolloutState.RUNNING;
    }

    /** When its window opens next; empty if it is open, or if there is none. */
    Optional<ZonedDateTime> nextOpening(Instant now) {
        return Optional.ofNullable(window)
                .flatMap(text -> MaintenanceWindow.parse(text).nextOpening(now));
    }

    /** Whether it is running or paused, so that no other can be started. */
    boolean isActive() {
        return isRunning() || view.state() == RolloutState.PAUSED;
    }

    boolean belongsTo(ClusterId cluster) {
        return clusterId.equals(cluster.hex());
    }

    /** Why no agent of this cluster carries it out. */
    String describeClusterMismatch(ClusterId localCluster) {
        return "the newest rollout in etcd, " + id() + ", was declared in cluster " + clusterId + ", but this is "
                + localCluster.hex()
                + ": it came with a snapshot of that cluster's data; no agent carries it out, and a new one can be"
                + " started";
    }

    /** The state, as a phrase that follows the rollout's ID. */
    String describeState() {
        return switch (view.state()) {
            case PLANNED -> "is only planned";
            case RUNNING -> "is running";
            case PAUSED -> "is paused";
            case SUCCEEDED -> "has succeeded";
            case FAILED -> "has ended with failures";
            case ABORTED -> "was aborted";
        };
    }

    /** The member with this ID; empty if the rollout does not include it. */
    Optional<RolloutMemberView> member(MemberId id) {
        return view.members().stream()
                .filter(member -> member.id().equals(id.hex()))
                .findFirst();
    }

    static String label(RolloutMemberView member) {
        return member.name() + " (" + member.id() + ")";
    }

    boolean isFailureBudgetExceeded() {
        return view.membersInState(RolloutMemberState.FAILED).size() > view.failureBudget();
    }

    /** The public view of a rollout that is only planned, with every gate as it is now. */
    RolloutView asPlan(String message, List<GateView> gates) {
        return view(RolloutState.PLANNED, message, null, null, view.notes(), gates, view.members(), 0);
    }

    /** The public view, with the members in the planned order. */
    RolloutView view(Optional<MemberId> leader) {
        return view(view.notes(), sortMembers(view.members(), leader), view.revision());
    }

    /**
     * The member whose turn it is: the one that is being worked on, if there is one, else the first that is pending.
     * Empty if too many have failed.
     *
     * <p>Each agent determines this for itself. If two agents disagree, for instance while the leader changes, the
     * first one to write its turn into the rollout gets it. This order does not keep two members from being down at
     * once: the restart lock and the disruption record do.
     *
     * @param leader the current leader, if known
     */
    Optional<RolloutMemberView> nextMember(Optional<MemberId> leader) {
        return isFailureBudgetExceeded()
                ? Optional.empty()
                : Stream.concat(
                                view.membersInState(RolloutMemberState.RUNNING).stream(),
                                sortMembers(view.membersInState(RolloutMemberState.PENDING), leader).stream())
                        .findFirst();
    }

    /**
     * First the members that have begun, in the order in which they began, then followers by ID, and last the current
     * leader.
     */
    static List<RolloutMemberView> sortMembers(List<RolloutMemberView> members, Optional<MemberId> leader) {
        return members.stream()
                .sorted(Comparator.comparing(
                                (RolloutMemberView member) -> Objects.requireNonNullElse(member.startedAt(), "~"))
                        .thenComparing(member -> leader.filter(id -> id.hex().equals(member.id()))
                                .isPresent())
                        .thenComparing(member -> MemberId.parse(member.id())))
                .toList();
    }

    /**
     * Ends the rollout if all its members are done, or pauses it if too many have failed. Otherwise returns it
     * unchanged.
     */
    Rollout conclude(String now) {
        List<RolloutMemberView> failed = view.membersInState(RolloutMemberState.FAILED);
        boolean allFinished = view.membersInState(RolloutMemberState.PENDING).isEmpty()
                && view.membersInState(RolloutMemberState.RUNNING).isEmpty();
        if (isActive() && allFinished && failed.isEmpty()) {
            return end(RolloutState.SUCCEEDED, successSummary(), now);
        }
        if (!isRunning() || !(allFinished || isFailureBudgetExceeded())) {
            return this;
        }
        String reason = failed.stream()
                .map(member -> label(member) + " failed: " + member.message())
                .collect(Collectors.joining("; "));
        return isFailureBudgetExceeded()
                ? pause("the agents, because of a failure", reason, now)
                : end(RolloutState.FAILED, "ended, but " + reason, now);
    }

    private String successSummary() {
        int all = view.members().size();
        int done = view.membersInState(RolloutMemberState.SUCCEEDED).size();
        String what = view.kind() == RolloutKind.RESTART ? "restarted" : "defragmented";
        return done == 0
                ? "there was nothing to do: all members were skipped"
                : done + " of " + all + " members " + what + " and verified"
                        + (done == all ? "" : "; the others were skipped");
    }

    /**
     * Adapts the rollout to a changed member list: ignores new members, skips removed ones, and notes both.
     *
     * @param memberList the member list, read through a quorum and after this rollout, because an older list would lack a
     *     member that has just joined
     */
    Rollout reconcile(MemberList memberList, String now) {
        List<String> notes = new ArrayList<>(view.notes());
        List<RolloutMemberView> members = new ArrayList<>();
        for (RolloutMemberView member : view.members()) {
            boolean finished =
                    member.state() == RolloutMemberState.SUCCEEDED || member.state() == RolloutMemberState.SKIPPED;
            if (finished || memberList.find(MemberId.parse(member.id())).isPresent()) {
                members.add(member);
            } else {
                String reason = "removed from the cluster meanwhile";
                members.add(become(member, RolloutMemberState.SKIPPED, reason, List.of(), now));
                notes.add(label(member) + " was removed from the cluster (noted " + now + "): it is skipped");
            }
        }
        List<String> excluded = new ArrayList<>(excludedIds);
        for (Member member : memberList.members()) {
            if (member(member.id()).isEmpty() && !excluded.contains(member.id().hex())) {
                excluded.add(member.id().hex());
                notes.add(member.label() + " joined the cluster after the rollout had begun (noted " + now
                        + "): it is left alone");
            }
        }
        return new Rollout(
                clusterId, view(notes, members, view.revision()), excluded, invocationId, idempotencyKey, window);
    }

    /**
     * Refuses to end a pause that the caller has not seen, because a member that has failed since would be retried too.
     */
    void requirePausedSince(String since) throws RequestRefusedException {
        RolloutPause pause = view.pause();
        if (pause != null && !pause.since().equals(since)) {
            throw new RequestRefusedException(
                    RequestRefusedException.Reason.CONFLICT,
                    "rollout " + id() + " was paused again at " + pause.since() + " (" + view.message()
                            + "); see: etcd-agentctl rollout",
                    ConflictView.of(view));
        }
    }

    /**
     * Changes the state on request. Returns the rollout unchanged if it already has that state.
     *
     * <p>Paused: no agent begins with another member, and a member that is down is brought back. Running: failed
     * members are retried. Aborted: like paused, but for good.
     */
    Rollout transitionTo(RolloutState target, String requestedBy, String reason, String now)
            throws RequestRefusedException {
        if (view.state() == target) {
            return this;
        }
        if (!isActive()) {
            throw new RequestRefusedException(
                    RequestRefusedException.Reason.CONFLICT,
                    "rollout " + id() + " " + describeState() + " (" + view.message()
                            + "); it can no longer be changed; see: etcd-agentctl rollout",
                    ConflictView.of(view));
        }
        String message = " by " + requestedBy + (reason.isEmpty() ? "" : ": " + reason);
        return switch (target) {
            case PAUSED ->
                pause(
                        new RolloutPause(requestedBy, reason, now),
                        "paused" + message + "; no further member is stopped");
            case RUNNING ->
                describeState(RolloutState.RUNNING, "resumed" + message, null, null, resetFailedMembers(now));
            case ABORTED -> end(RolloutState.ABORTED, "aborted" + message, now);
            case PLANNED, SUCCEEDED, FAILED -> throw new IllegalArgumentException("nobody can ask for " + target);
        };
    }

    private List<RolloutMemberView> resetFailedMembers(String now) {
        return view.members().stream()
                .map(member -> member.state() == RolloutMemberState.FAILED
                        ? become(member, RolloutMemberState.PENDING, "to be tried again", List.of(), now)
                        : member)
                .toList();
    }

    /** Pauses the rollout on behalf of the agents. */
    Rollout pause(String by, String reason, String now) {
        return pause(new RolloutPause(by, reason, now), "paused, no further member is stopped: " + reason);
    }

    private Rollout pause(RolloutPause pause, String message) {
        return describeState(RolloutState.PAUSED, message, null, pause, view.members());
    }

    Rollout end(RolloutState end, String message, String now) {
        return describeState(end, message, now, null, view.members());
    }

    /** Returns a copy with one member changed. */
    Rollout with(RolloutMemberView changed) {
        List<RolloutMemberView> members = view.members().stream()
                .map(member -> member.id().equals(changed.id()) ? changed : member)
                .toList();
        return with(view(view.notes(), members, view.revision()));
    }

    /** Returns a copy in which a member's turn has begun, with the run of etcd that this turn will end. */
    Rollout with(RolloutMemberView begun, String runToEnd) {
        return new Rollout(clusterId, with(begun).view, excludedIds, runToEnd, idempotencyKey, window);
    }

    /** Returns a copy as read at this revision of etcd's store. */
    Rollout withRevision(long revision) {
        return with(view(view.notes(), view.members(), revision));
    }

    private Rollout with(RolloutView next) {
        return new Rollout(clusterId, next, excludedIds, invocationId, idempotencyKey, window);
    }

    private Rollout describeState(
            RolloutState state,
            String message,
            @Nullable String endedAt,
            @Nullable RolloutPause pause,
            List<RolloutMemberView> members) {
        return with(view(state, message, endedAt, pause, view.notes(), view.gates(), members, view.revision()));
    }

    private RolloutView view(List<String> notes, List<RolloutMemberView> members, long revision) {
        return view(view.state(), view.message(), view.endedAt(), view.pause(), notes, view.gates(), members, revision);
    }

    private RolloutView view(
            RolloutState state,
            String message,
            @Nullable String endedAt,
            @Nullable RolloutPause pause,
            List<String> notes,
            List<GateView> gates,
            List<RolloutMemberView> members,
            long revision) {
        return new RolloutView(
                view.id(),
                view.kind(),
                state,
                message,
                view.reason(),
                view.requestedBy(),
                view.createdAt(),
                endedAt,
                view.hook(),
                view.settleMillis(),
                view.failureBudget(),
                view.ifVersionOlderThan(),
                view.window(),
                pause,
                notes,
                gates,
                members,
                revision);
    }

    /**
     * Returns a member in a new state.
     *
     * @param log the last lines that its etcd logged, if the member failed
     */
    static RolloutMemberView become(
            RolloutMemberView member, RolloutMemberState state, String message, List<String> log, String now) {
        Phase phase = Objects.requireNonNullElse(member.phase(), Phase.QUEUE);
        return become(member, state, phase, message, List.of(), log, member.dbSize(), now);
    }

    /** Returns a member in a new state, with the progress of its operation. */
    static RolloutMemberView become(
            RolloutMemberView member, RolloutMemberState state, OperationView by, List<String> log, String now) {
        return become(member, state, by.phase(), by.message(), by.gates(), log, by.dbSize(), now);
    }

    /** Invariant: a member that is skipped or waits for another turn keeps nothing from an earlier turn. */
    private static RolloutMemberView become(
            RolloutMemberView member,
            RolloutMemberState state,
            Phase phase,
            String message,
            List<GateView> gates,
            List<String> log,
            @Nullable DbSizeChange space,
            String now) {
        boolean turn = state != RolloutMemberState.PENDING && state != RolloutMemberState.SKIPPED;
        boolean over = state != RolloutMemberState.PENDING && state != RolloutMemberState.RUNNING;
        return new RolloutMemberView(
                member.id(),
                member.name(),
                state,
                turn ? phase : null,
                message,
                turn ? Objects.requireNonNullElse(member.startedAt(), now) : null,
                over ? now : null,
                gates,
                log,
                turn ? space : null);
    }
}
