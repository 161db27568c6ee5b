package io.etcdagent.daemon.rollout;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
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
import io.etcdagent.protocol.RolloutViewBuilder;
import io.etcdagent.protocol.UnfinishedRun;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A rollout as stored in etcd: the public view and the state that only the agents need. All state transitions are pure
 * functions that return a copy, which {@link RolloutStore#write} then writes with a compare-and-swap.
 *
 * @param clusterId the hexadecimal ID of the cluster in which the rollout was started. A snapshot can carry a rollout
 *     into another cluster, whose agents ignore it
 * @param view the public view. Its revision is set on every read and is meaningless in the stored value
 * @param excludedIds the IDs of the members that are not part of the rollout
 * @param invocationId etcd's invocation ID when the latest step started, used to detect a restart; null before the
 *     first step
 * @param idempotencyKey identifies retries of the request on any node; null if the request had no key
 * @param clientLease the ID of the lease that the reports of the rollout's client renew; null if it has no client, or
 *     once that has reported its end
 */
@Json
public record Rollout(
        String clusterId,
        RolloutView view,
        List<String> excludedIds,
        @Nullable String invocationId,
        @Nullable IdempotencyKey idempotencyKey,
        @Nullable Long clientLease) {

    static final NextStep SHOW_ROLLOUT = NextStep.here("To see the rollout", Show.ROLLOUT);

    String id() {
        return view.id();
    }

    boolean isRunning() {
        return view.state() == RolloutState.RUNNING;
    }

    /**
     * Returns whether this defragments only the members that need it, as a timer does. Nobody may be there to resume such a
     * rollout, so a refusal does not pause it, which would block all later ones.
     */
    boolean isConditionalDefragmentation() {
        return view.kind() == RolloutKind.DEFRAGMENT && view.ifRequired();
    }

    boolean isActive() {
        return view.isActive();
    }

    boolean needsClient() {
        return view.kind().needsClient();
    }

    boolean belongsTo(ClusterId cluster) {
        return clusterId.equals(cluster.hex());
    }

    /** Returns what messages call the rollout, such as "Rolling restart". */
    String title() {
        return view.kind().displayName();
    }

    /** Returns the requester for the audit log. The name is labeled "unverified" because it was read from etcd. */
    String unverifiedRequester() {
        return "rollout " + id() + " (unverified requester: " + view.requestedBy() + ")";
    }

    /** Explains why the agents ignore a rollout that was started in another cluster. */
    Notice describeClusterMismatch(ClusterId localCluster) {
        return Notice.of(title() + " is ignored: it was started in cluster " + clusterId + ", not " + localCluster.hex()
                        + ".")
                .withDetail("The rollout was restored from a snapshot of that cluster. A new rollout can be started.");
    }

    /** Returns the member with this ID, or empty if it is not part of the rollout. */
    Optional<RolloutMemberView> member(MemberId id) {
        return view.members().stream()
                .filter(member -> member.id().equals(id.hex()))
                .findFirst();
    }

    static String label(RolloutMemberView member) {
        return member.name().isEmpty() ? member.id() : member.name();
    }

    static String labels(List<RolloutMemberView> members) {
        return members.stream().map(Rollout::label).sorted().collect(Collectors.joining(", "));
    }

    /** Returns whether the plan has found that no member needs its defragmentation. */
    boolean hasNothingToDo() {
        return !view.members().isEmpty()
                && view.members().stream().allMatch(member -> member.state().isDone());
    }

    boolean hasFailedMember() {
        return !view.membersInState(RolloutMemberState.FAILED).isEmpty();
    }

    /** Returns the view for a dry run, which includes all gates. */
    RolloutView asPlan(Notice notice, List<GateView> gates) {
        return view.toBuilder()
                .state(RolloutState.PLANNED)
                .notice(notice)
                .gates(gates)
                .build();
    }

    /** Returns the public view, with the members in their planned order. */
    RolloutView view(Optional<MemberId> leader) {
        return needsClient()
                ? view
                : view.toBuilder().members(sortMembers(view.members(), leader)).build();
    }

    /**
     * Returns the member that is in progress, or else the first pending one. Returns empty if a member has failed.
     *
     * <p>Each agent computes this independently. If two agents disagree, for example during a leader change, the first
     * to write its step wins. Mutual exclusion is provided by the restart lock and the disruption record, not by this
     * order.
     */
    Optional<RolloutMemberView> nextMember(Optional<MemberId> leader) {
        return hasFailedMember()
                ? Optional.empty()
                : Stream.concat(
                                view.membersInState(RolloutMemberState.RUNNING).stream(),
                                sortMembers(view.membersInState(RolloutMemberState.PENDING), leader).stream())
                        .findFirst();
    }

    /**
     * Sorts the members in this order: started members by start time, then followers by ID, then the current leader.
     */
    static List<RolloutMemberView> sortMembers(List<RolloutMemberView> members, Optional<MemberId> leader) {
        String leaderId = leader.map(MemberId::hex).orElse(null);
        return members.stream()
                .sorted(Comparator.comparing(
                                RolloutMemberView::startedAt, Comparator.nullsLast(Comparator.<String>naturalOrder()))
                        .thenComparing(member -> member.id().equals(leaderId))
                        .thenComparing(member -> MemberId.parse(member.id())))
                .toList();
    }

    /**
     * Ends the rollout if all members have finished, or pauses it if one has failed. Otherwise returns
     * it unchanged.
     */
    Rollout conclude(String now) {
        List<RolloutMemberView> failedMembers = view.membersInState(RolloutMemberState.FAILED);
        boolean allFinished = view.membersInState(RolloutMemberState.PENDING).isEmpty()
                && view.membersInState(RolloutMemberState.RUNNING).isEmpty();
        if (isActive() && allFinished && failedMembers.isEmpty()) {
            List<RolloutMemberView> refused = view.membersInState(RolloutMemberState.SKIPPED).stream()
                    .filter(member -> !Gate.failed(member.gates()).isEmpty())
                    .toList();
            return refused.isEmpty()
                    ? end(RolloutState.SUCCEEDED, Notice.of(successSummary()), now)
                    : end(
                            RolloutState.FAILED,
                            withMemberDetails(Notice.of(title() + " was refused on " + labels(refused) + "."), refused),
                            now);
        }
        if (!isRunning() || failedMembers.isEmpty()) {
            return this;
        }
        return pauseAutomatically(withMemberDetails(Notice.of(labels(failedMembers) + " failed."), failedMembers), now);
    }

    String successSummary() {
        int total = view.members().size();
        int succeededCount = view.membersInState(RolloutMemberState.SUCCEEDED).size();
        if (succeededCount == 0) {
            return title() + " succeeded: all members were skipped.";
        }

        return title() + " succeeded: " + succeededCount + " of " + total + " members "
                + view.kind().pastParticiple() + " and verified"
                + (succeededCount == total ? "." : ", " + (total - succeededCount) + " skipped.");
    }

    /** Appends the notices and failed gates of the members. */
    static Notice withMemberDetails(Notice notice, List<RolloutMemberView> members) {
        Notice result = notice;
        for (RolloutMemberView member : members) {
            Notice status = Objects.requireNonNullElse(member.notice(), Notice.of(member.message()));
            result = result.withDetail(members.size() == 1 ? status.summary() : member.name() + ": " + status.summary())
                    .withDetails(status.details());
            for (GateView gate : GateView.rootCauses(Gate.failed(member.gates()))) {
                result = result.withDetail(gate.name() + ": " + gate.evidence());
            }
        }
        return result;
    }

    /**
     * Reconciles the rollout with the member list. Removed members are skipped and new members are excluded. Each such
     * change is recorded in the rollout's notes.
     *
     * @param memberList the member list, from a linearizable read made after this rollout was read. An older list could
     *     lack a member that has just joined
     */
    Rollout reconcile(MemberList memberList, String now) {
        List<String> notes = new ArrayList<>(view.notes());
        List<RolloutMemberView> members = new ArrayList<>();
        for (RolloutMemberView member : view.members()) {
            if (member.state().isDone()
                    || memberList.find(MemberId.parse(member.id())).isPresent()) {
                members.add(member);
            } else {
                members.add(withState(member, RolloutMemberState.SKIPPED, Notice.of("Removed from the cluster."), now));
                notes.add(label(member) + " was removed from the cluster and is skipped (detected at " + now + ").");
            }
        }
        List<String> excluded = new ArrayList<>(excludedIds);
        for (Member member : memberList.members()) {
            if (member(member.id()).isEmpty() && !excluded.contains(member.id().hex())) {
                excluded.add(member.id().hex());
                notes.add(member.label() + " joined the cluster during the rollout and is not included (detected at "
                        + now + ").");
            }
        }
        RolloutView reconciled = view.toBuilder().notes(notes).members(members).build();
        return new Rollout(clusterId, reconciled, excluded, invocationId, idempotencyKey, clientLease);
    }

    /**
     * Throws if the rollout was paused again after the caller read it, because resuming would then also retry members
     * that failed later.
     */
    void requireSamePause(String since) throws RequestRefusedException {
        RolloutPause pause = view.pause();
        if (pause != null && !pause.since().equals(since)) {
            Notice notice = Notice.of(title() + " was paused again at " + pause.since() + ".");
            throw conflict(withReason(notice, pause.reason()));
        }
    }

    /** Returns a conflict exception that refers to this rollout. */
    RequestRefusedException conflict(Notice notice) {
        return new RequestRefusedException(
                RequestRefusedException.Reason.CONFLICT, notice.withNext(SHOW_ROLLOUT), ConflictView.of(view));
    }

    /**
     * Changes the state at an operator's request. Returns the rollout unchanged if it is already in that state.
     *
     * <p>After a pause or an abort no further step starts, but a member that is down is still started and verified.
     * Resuming retries the failed members. Aborting a rollout that has ended gives up the {@link UnfinishedRun}s.
     */
    Rollout transitionTo(RolloutState target, String requestedBy, String reason, String now)
            throws RequestRefusedException {
        List<UnfinishedRun> unfinished = isActive() ? List.of() : UnfinishedRun.findAll(view);
        Optional<UnfinishedRun> own =
                unfinished.stream().filter(run -> run.id().equals(id())).findFirst();
        if (target == RolloutState.ABORTED && !unfinished.isEmpty()) {
            return (own.isPresent() ? abort(requestedBy, reason, now) : this).withoutEarlier(unfinished, requestedBy);
        }
        if (view.state() == target) {
            return this;
        }
        if (own.isPresent()) {
            throw new RequestRefusedException(
                    RequestRefusedException.Reason.CONFLICT,
                    Notice.of(own.get().describe()).withNext(own.get().steps()),
                    ConflictView.of(view));
        }
        if (!isActive()) {
            String outcome = view.state() == RolloutState.ABORTED || view.state() == RolloutState.INTERRUPTED
                    ? "been " + view.state().wireName()
                    : view.state().wireName();
            throw conflict(Notice.of(title() + " has already " + outcome + "."));
        }
        return switch (target) {
            case PAUSED ->
                pause(
                        new RolloutPause(requestedBy, reason, now),
                        withReason(Notice.of(title() + " was paused by " + requestedBy + "."), reason));
            case RUNNING ->
                resume(withReason(Notice.of(title() + " was resumed by " + requestedBy + "."), reason), now);
            case ABORTED -> abort(requestedBy, reason, now);
            case PLANNED, SUCCEEDED, FAILED, INTERRUPTED ->
                throw new IllegalArgumentException("Invalid target state: " + target);
        };
    }

    private Rollout withoutEarlier(List<UnfinishedRun> unfinished, String requestedBy) {
        Stream<String> notes = unfinished.stream()
                .filter(run -> !run.id().equals(id()))
                .map(run -> "The unfinished " + run.describeTask() + " was aborted by " + requestedBy + ".");
        return withView(view.toBuilder()
                .earlier(null)
                .notes(Stream.concat(view.notes().stream(), notes).toList()));
    }

    private Rollout abort(String requestedBy, String reason, String now) {
        return end(
                RolloutState.ABORTED,
                withReason(Notice.of(title() + " was aborted by " + requestedBy + "."), reason),
                now);
    }

    private static Notice withReason(Notice notice, String reason) {
        return reason.isEmpty() ? notice : notice.withDetail("Reason: " + reason + (reason.endsWith(".") ? "" : "."));
    }

    private Rollout resume(Notice notice, String now) {
        List<RolloutMemberView> members = view.members().stream()
                .map(member -> member.state() == RolloutMemberState.FAILED
                        ? withState(member, RolloutMemberState.PENDING, Notice.of("Will be retried."), now)
                        : member)
                .toList();
        return withView(view.toBuilder()
                .state(RolloutState.RUNNING)
                .notice(notice)
                .pause(null)
                .members(members));
    }

    Rollout pauseAutomatically(Notice cause, String now) {
        Notice notice =
                new Notice(title() + " was paused automatically: " + cause.summary(), cause.details(), List.of());
        return pause(new RolloutPause(null, cause.text(), now), notice);
    }

    /**
     * Suspends the rollout after a step whose member is done, but has lost a service beside it. A retry of that step would
     * only stop the service again.
     */
    Rollout suspendAfter(RolloutMemberView member, OperationView operation, String now) {
        Rollout updated = withMember(withState(member, RolloutMemberState.SUCCEEDED, operation, now));
        Notice cause = Notice.of(Objects.requireNonNull(operation.notice()).summary());
        if (!isActive()) {
            return updated;
        }
        return updated.view.membersInState(RolloutMemberState.PENDING).isEmpty()
                ? updated.end(RolloutState.FAILED, cause.asCauseOf(title() + " failed on its last member."), now)
                : updated.pauseAutomatically(cause, now);
    }

    private Rollout pause(RolloutPause pause, Notice notice) {
        return withView(
                view.toBuilder().state(RolloutState.PAUSED).notice(notice).pause(pause));
    }

    Rollout end(RolloutState state, Notice notice, String now) {
        return withView(
                view.toBuilder().state(state).notice(notice).endedAt(now).pause(null));
    }

    Rollout withMember(RolloutMemberView updated) {
        List<RolloutMemberView> members = view.members().stream()
                .map(member -> member.id().equals(updated.id()) ? updated : member)
                .toList();
        return withView(view.toBuilder().members(members));
    }

    Rollout withInvocationId(String newInvocationId) {
        return new Rollout(clusterId, view, excludedIds, newInvocationId, idempotencyKey, clientLease);
    }

    Rollout withClientLease(@Nullable Long lease) {
        return new Rollout(clusterId, view, excludedIds, invocationId, idempotencyKey, lease);
    }

    Rollout withEarlier(List<UnfinishedRun> runs) {
        return withView(view.toBuilder().earlier(runs.isEmpty() ? null : runs));
    }

    Rollout withRevision(long revision) {
        return withView(view.toBuilder().revision(revision));
    }

    /**
     * Returns the rollout without anything that a client would print as a command. Any client of etcd may have written it, and
     * operators paste what is suggested. So the agents store no steps, and ignore those that they read.
     */
    Rollout withoutSteps() {
        RolloutViewBuilder builder = view.toBuilder()
                .gates(List.of())
                .members(view.members().stream().map(Rollout::withoutSteps).toList());
        Notice notice = view.notice();
        return withView(notice == null ? builder : builder.notice(notice.withoutSteps()));
    }

    private static RolloutMemberView withoutSteps(RolloutMemberView member) {
        Notice notice = member.notice() == null ? null : member.notice().withoutSteps();
        return new RolloutMemberView(
                member.id(),
                member.name(),
                member.state(),
                member.phase(),
                notice == null ? member.message() : notice.text(),
                member.startedAt(),
                member.endedAt(),
                member.gates().stream()
                        .map(gate -> gate.withNext(List.of()).withRetryWith(null))
                        .toList(),
                member.dbSize(),
                notice);
    }

    Rollout withView(RolloutViewBuilder builder) {
        return new Rollout(clusterId, builder.build(), excludedIds, invocationId, idempotencyKey, clientLease);
    }

    /** Returns a copy of the member in a new state. */
    static RolloutMemberView withState(RolloutMemberView member, RolloutMemberState state, Notice notice, String now) {
        Phase phase = Objects.requireNonNullElse(member.phase(), Phase.QUEUE);
        return withState(member, state, new Progress(phase, notice, List.of(), member.dbSize()), now);
    }

    /** Returns a copy of the member in a new state, with the progress of its operation. */
    static RolloutMemberView withState(
            RolloutMemberView member, RolloutMemberState state, OperationView operation, String now) {
        Notice notice = Objects.requireNonNullElse(operation.notice(), Notice.of(operation.message()));
        List<GateView> gates = restrictOverrides(operation.gates());
        return withState(member, state, new Progress(operation.phase(), notice, gates, operation.dbSize()), now);
    }

    /** Returns the gates of an operation as they apply to a rollout, which can override fewer. */
    static List<GateView> restrictOverrides(List<GateView> gates) {
        return gates.stream()
                .map(gate -> gate.overridableOnlyIfIn(FieldRules.ROLLOUT_OVERRIDES))
                .toList();
    }

    /** Returns the member in a new state. Invariant: a pending or skipped one retains nothing from a previous step. */
    private static RolloutMemberView withState(
            RolloutMemberView member, RolloutMemberState state, Progress progress, String now) {
        RolloutMemberView moved = member.withState(state, progress.notice().text(), now);
        boolean started = moved.startedAt() != null;
        return withoutSteps(new RolloutMemberView(
                member.id(),
                member.name(),
                state,
                started ? progress.phase() : null,
                moved.message(),
                moved.startedAt(),
                moved.endedAt(),
                progress.gates(),
                started ? progress.dbSize() : null,
                progress.notice()));
    }

    private record Progress(
            Phase phase,
            Notice notice,
            List<GateView> gates,
            @Nullable DbSizeChange dbSize) {}
}
