package io.etcdagent.daemon.operation.gates;

import static io.etcdagent.daemon.cluster.view.ClusterView.MAX_LAG;
import static io.etcdagent.daemon.etcd.model.Member.labels;
import static io.etcdagent.daemon.operation.gates.Gate.hard;
import static io.etcdagent.daemon.operation.gates.Gate.soft;
import static io.etcdagent.daemon.operation.gates.GateMessages.AWAIT_CATCH_UP;
import static io.etcdagent.daemon.operation.gates.GateMessages.AWAIT_ELECTION;
import static io.etcdagent.daemon.operation.gates.GateMessages.CHECK_CONFIG;
import static io.etcdagent.daemon.operation.gates.GateMessages.SHOW_LOCK;
import static io.etcdagent.daemon.operation.gates.GateMessages.join;
import static io.etcdagent.daemon.operation.gates.GateMessages.joinSentences;
import static io.etcdagent.daemon.operation.gates.GateResult.fail;
import static io.etcdagent.daemon.operation.gates.GateResult.pass;

import io.etcdagent.daemon.cluster.coordination.InvalidValueScanner;
import io.etcdagent.daemon.cluster.view.ClusterSentences;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.LostFiles;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The gates for stopping the local etcd. They evaluate the other members, so an unhealthy local member may be restarted
 * as long as the other members have a quorum without it. {@code RecoverGates} and {@link StartGates} reuse some of
 * them.
 */
public final class StopGates {

    /** The gates in display order. */
    public static final List<Gate<GateInput>> GATES = List.of(
            hard(GateId.UNIT_STATE, context -> unitState(context.observation(), context.spelling())),
            hard(GateId.CLUSTER_REACHABLE, context -> clusterReachable(context.cluster())),
            hard(GateId.ALL_MEMBERS_STARTED, context -> context.evaluateOthers(StopGates::allMembersStarted)),
            hard(
                    GateId.OTHERS_HEALTHY,
                    context -> context.evaluateOthers(others -> othersReliable(others, context.lostFiles()))),
            hard(
                    GateId.QUORUM_AFTER_STOP,
                    context -> context.evaluateOthers(others -> quorumAfterStop(others, context.allowOutage()))),
            soft(GateId.NO_ALARM, context -> noAlarm(context.cluster(), Set.of())),
            soft(GateId.NO_LEARNER_JOINING, context -> context.evaluateOthers(StopGates::noLearnerJoining)),
            hard(GateId.ONE_LEADER, context -> context.evaluateOthers(StopGates::oneLeader)),
            soft(GateId.CAUGHT_UP, context -> context.evaluateOthers(StopGates::caughtUp)),
            hard(GateId.NO_OTHER_DISRUPTION, context -> noOtherDisruption(context.record())),
            hard(GateId.LOCK_AVAILABLE, context -> lockAvailable(context.lock())),
            hard(GateId.SAME_MEMBER, context -> context.evaluateOthers(others -> sameMember(others, context))));

    private StopGates() {}

    /** The state of the restart lock, relative to the operation that checks the gates. */
    public sealed interface LockState {

        /**
         * This operation holds the lock.
         *
         * @param remaining the remaining validity on the holder's monotonic clock; negative once it has expired
         * @param required the validity that the next step requires
         */
        record Held(Duration remaining, Duration required) implements LockState {}

        /** The lock is free. Only a dry run observes this state. */
        record Free() implements LockState {}

        record HeldByOther(String description) implements LockState {}

        record Unknown(String reason) implements LockState {}
    }

    /** The state of the disruption record, relative to the operation that checks the gates. */
    public sealed interface RecordState {

        record None() implements RecordState {}

        /** The record belongs to this operation. */
        record Owned(String operation) implements RecordState {}

        /** This operation wrote the record, but it was removed externally. */
        record Removed() implements RecordState {}

        record OwnedByOther(String description) implements RecordState {}

        record Unknown(String reason) implements RecordState {}
    }

    /** Passes if systemd reports the unit's state. Otherwise the agent could not stop or start the unit either. */
    public static GateResult unitState(HealthObservation observation, Spelling spelling) {
        NextStep checkUnit = spelling.here("To check the unit", Control.STATUS);
        if (observation.unit().isEmpty()) {
            return fail(describeUnitError(observation), checkUnit);
        }
        UnitState unit = observation.unit().get();
        return unit.activeState() == UnitState.ActiveState.UNKNOWN
                ? fail("The etcd unit is in an unrecognized state (" + unit.subState() + ").", checkUnit)
                : pass(unit.describe("The etcd unit") + ".");
    }

    static String describeUnitError(HealthObservation observation) {
        return "Cannot read the state of the etcd unit: " + observation.unitFailureMessage() + ".";
    }

    /**
     * Passes if the member list can be trusted and contains the local member, and all responses are from one cluster.
     */
    static GateResult clusterReachable(ClusterView cluster) {
        Optional<GateResult> failure = ClusterSentences.describeOtherClusters(cluster)
                .map(conflict -> fail(conflict))
                .or(() -> checkClientTls(cluster))
                .or(() -> checkMemberList(cluster));
        if (failure.isPresent()) {
            return failure.get();
        }
        MemberList list = cluster.members().orElseThrow();
        if (cluster.localId().isEmpty()) {
            return fail("The local etcd has not responded yet, so its member ID is unknown.");
        }
        Optional<Member> local = cluster.localMember();
        if (local.isEmpty()) {
            return fail("The local member " + cluster.localId().get().hex() + " is not in the member list of cluster "
                    + list.clusterId().hex() + ": " + labels(list.members()) + ".");
        }
        List<MemberStatus> statuses = cluster.statuses().toList();
        if (statuses.isEmpty()) {
            return fail("No member responded.");
        }
        List<MemberStatus> mismatches = statuses.stream()
                .filter(status -> !status.clusterId().equals(list.clusterId()))
                .toList();
        if (!mismatches.isEmpty()) {
            String details = join(
                    mismatches,
                    status -> status.memberId().hex() + " belongs to "
                            + status.clusterId().hex());
            return fail(
                    "The member list is from cluster " + list.clusterId().hex() + ", but " + details + ".",
                    NextStep.here("To find the member with the wrong data or URL", Show.MEMBERS));
        }
        return pass(statuses.size() + " of " + list.members().size() + " members of cluster "
                + list.clusterId().hex() + " are reachable.");
    }

    private static Optional<GateResult> checkClientTls(ClusterView cluster) {
        return cluster.isMajorityFailingTls()
                ? cluster.ownFindings().stream()
                        .filter(finding -> finding.source().clientPort())
                        .findFirst()
                        .map(finding -> fail(finding.describeWithSource(cluster)))
                : Optional.empty();
    }

    /**
     * Returns a failure unless a quorum currently confirms the member list and the list belongs to the recorded
     * cluster. The other gates count the members in this list, so a stale list or another cluster's list would
     * invalidate them. The check also fails if this agent cannot parse a high-water mark (the log position that a member
     * is known to have reached), because that mark may reveal a rollback.
     */
    public static Optional<GateResult> checkMemberList(ClusterView cluster) {
        if (cluster.clusterMismatch().isPresent()) {
            return cluster.clusterMismatch().map(mismatch -> fail(mismatch.describe()));
        }
        if (cluster.members().isEmpty()) {
            return Optional.of(fail("Cannot read the member list from any member, and there is no cached copy."));
        }
        if (cluster.isListUnconfirmed()) {
            return Optional.of(fail((cluster.quorum() == Quorum.SERVING
                            ? "The members disagree."
                            : cluster.quorum().describe())
                    + " The member list was last confirmed "
                    + Durations.format(cluster.listAge().truncatedTo(ChronoUnit.SECONDS)) + " ago."));
        }
        return cluster.dataLoss()
                .describeUnsupportedKey()
                .map(reason -> fail(reason, InvalidValueScanner.COMPARE_VERSIONS));
    }

    /** Passes if all members have started. An unstarted one can increase the quorum size without being able to vote. */
    private static GateResult allMembersStarted(OtherMembers others) {
        List<Member> members = others.memberList().members();
        List<Member> unstartedMembers =
                members.stream().filter(member -> !member.isStarted()).toList();
        return unstartedMembers.isEmpty()
                ? pass("All " + members.size() + " members have joined.")
                : fail("Added but never started: " + labels(unstartedMembers) + ".")
                        .withCause(GateId.NO_OTHER_DISRUPTION);
    }

    /**
     * Passes if the other voters are healthy, and would stay so under a new leader. The local member is not checked,
     * because it may need a restart to become healthy.
     */
    public static GateResult othersHealthy(OtherMembers others) {
        if (!others.unhealthyVoters().isEmpty()) {
            return fail(others.describeUnhealthyVoters());
        }
        if (!others.quorum().staysConnected()) {
            return fail("A voter would be cut off from the new leader. "
                            + others.quorum().describeLostLinks())
                    .withCause(GateId.QUORUM_AFTER_STOP);
        }
        return pass(
                others.voters().isEmpty() ? "There is no other voter." : "Healthy: " + labels(others.voters()) + ".");
    }

    /**
     * Passes if the other voters are healthy, and each still has the files to start again. The files are not checked
     * if the local member has lost its own, or two such members would block each other's replacement.
     */
    private static GateResult othersReliable(OtherMembers others, LostFiles lost) {
        ClusterView cluster = others.cluster();
        GateResult healthy = othersHealthy(others);
        List<Member> damaged = others.voters().stream().filter(lost::includes).toList();
        if (!healthy.passed()
                || damaged.isEmpty()
                || others.subject().filter(lost::includes).isPresent()) {
            return healthy;
        }
        return fail(
                joinSentences(damaged.stream()
                        .map(member -> lost.find(member).orElseThrow().describe(cluster))
                        .toList()),
                GateMessages.askHosts(damaged));
    }

    /**
     * Passes if the other voters form a quorum. That is impossible with one or two voters, so the operator may accept
     * an outage instead. All other voters must still be healthy, so that the start restores the quorum.
     */
    private static GateResult quorumAfterStop(OtherMembers others, boolean allowOutage) {
        if (others.hasQuorum()) {
            return pass(others.describeQuorum());
        }
        int voterCount = others.memberList().voters().size();
        boolean outageUnavoidable =
                voterCount > 0 && voterCount <= 2 && others.unhealthyVoters().isEmpty();
        if (!outageUnavoidable) {
            return fail(others.describeQuorum());
        }
        return allowOutage
                ? pass(others.describeQuorum() + " The operator accepted an outage until this member is back.")
                : fail(
                                others.describeQuorum()
                                        + " The cluster would be unavailable until this member is back.",
                                "With fewer than three voters, an outage cannot be avoided.")
                        .withRetry(new RetryOption("--allow-outage", null));
    }

    /**
     * Passes if no alarm is active in the cluster.
     *
     * @param toleratedKinds the kinds of alarms to ignore
     */
    public static GateResult noAlarm(ClusterView cluster, Set<Alarm.Type> toleratedKinds) {
        if (cluster.alarmsFailure().isPresent()) {
            return fail("Cannot read the alarms: " + cluster.alarmsFailure().get() + ".")
                    .withCause(GateId.CLUSTER_REACHABLE);
        }
        if (cluster.alarms().isEmpty()) {
            return pass("No alarm is active.");
        }
        String alarms = join(cluster.alarms(), alarm -> alarm.kind() + " on " + cluster.label(alarm.member()));
        return cluster.alarms().stream()
                        .allMatch(alarm -> toleratedKinds.stream().anyMatch(alarm::is))
                ? pass("Active alarms that do not affect this member: " + alarms + ".")
                : fail("Active alarms: " + alarms + ".");
    }

    /**
     * Passes if no other member is a learner that is still catching up, which puts load on the leader. A learner that has
     * caught up (a standby) is allowed. While an agent adds a member, its disruption record blocks the stop in any case.
     */
    private static GateResult noLearnerJoining(OtherMembers others) {
        return noMemberJoining(others.all().stream()
                .filter(member -> member.learner()
                        || others.status(member).map(MemberStatus::learner).orElse(false))
                .filter(member -> !others.cluster().isStandby(member))
                .toList());
    }

    /** Passes if a new learner can be added. etcd allows only one at a time by default. */
    public static GateResult noOtherLearner(List<Member> learners, ClusterView cluster) {
        return !learners.isEmpty() && learners.stream().allMatch(cluster::isStandby)
                ? fail(
                                "This host must join as a learner, but by default etcd allows no other beside "
                                        + labels(learners) + ".",
                                "Promote or remove that learner first.")
                        .withCause(GateId.NO_OTHER_DISRUPTION)
                : noMemberJoining(learners);
    }

    private static GateResult noMemberJoining(List<Member> joiningMembers) {
        if (joiningMembers.isEmpty()) {
            return pass("No other member is joining.");
        }

        return fail("Members that have not finished joining: " + labels(joiningMembers) + ".")
                // If a disruption record exists, an agent is adding the member and the operator must not intervene.
                .withCause(GateId.NO_OTHER_DISRUPTION);
    }

    public static GateResult oneLeader(OtherMembers others) {
        return others.all().isEmpty() ? pass("There is no other member.") : agreedLeader(others, GateId.OTHERS_HEALTHY);
    }

    /**
     * Passes if all other responding members report the same leader, and that leader is a listed voter.
     *
     * @param unreachableCause the gate that reports unreachable members
     */
    public static GateResult agreedLeader(OtherMembers others, GateId unreachableCause) {
        Map<Member, MemberId> leaders = others.leaders();
        if (leaders.isEmpty()) {
            return fail("Cannot determine the leader: no other member responded.")
                    .withCause(unreachableCause);
        }
        MemberId leaderId = leaders.values().iterator().next();
        if (leaders.values().stream().allMatch(MemberId::isNone)) {
            String members = join(leaders.keySet(), Member::label);
            return fail(members + (leaders.size() == 1 ? " has" : " have") + " no leader.", AWAIT_ELECTION)
                    .withCause(unreachableCause);
        }
        if (leaderId.isNone() || !Set.of(leaderId).containsAll(leaders.values())) {
            String reports = join(
                    leaders.entrySet(),
                    entry -> entry.getKey().label() + " reports "
                            + (entry.getValue().isNone()
                                    ? "none"
                                    : others.memberList()
                                            .find(entry.getValue())
                                            .map(Member::label)
                                            .orElse(entry.getValue().hex())));
            return fail("The other members do not agree on a leader: " + reports + ".", AWAIT_ELECTION);
        }
        Member leader = others.memberList().find(leaderId).orElse(null);
        if (leader == null || leader.learner()) {
            String name = leader == null ? leaderId.hex() : leader.label();
            return fail("The reported leader " + name + " is not a voter in the member list.", AWAIT_ELECTION);
        }
        if (!others.isSubject(leader) && others.cluster().isDiverged(leader)) {
            // A new or recovered member would copy the leader's diverged data.
            return fail("The data of the leader " + leader.label() + " differs from that of the majority.")
                    .withCause(unreachableCause);
        }
        return pass("The leader is " + leader.label() + (others.isSubject(leader) ? ", the local member." : "."));
    }

    /**
     * Passes if no other voter lags by more than {@link ClusterView#MAX_LAG}. While the local member is down, a lagging voter
     * would delay all writes, as well as the reads that it serves.
     */
    public static GateResult caughtUp(OtherMembers others) {
        long commitIndex = others.cluster().maxCommitIndex();
        List<String> problems = new ArrayList<>();
        int unreachableCount = 0;
        for (Member member : others.voters()) {
            Optional<MemberStatus> status = others.status(member);
            if (status.isEmpty()) {
                unreachableCount++;
            }
            // 0 means that the field was not sent: etcd 3.3 does not report the applied index.
            long appliedIndex = status.map(MemberStatus::raftAppliedIndex).orElse(0L);
            if (appliedIndex == 0) {
                problems.add(member.label() + " reports no applied index");
            } else if (commitIndex - appliedIndex > MAX_LAG) {
                problems.add(member.label() + " is " + (commitIndex - appliedIndex)
                        + " entries behind the commit index " + commitIndex + " (limit: " + MAX_LAG + ")");
            }
        }
        if (problems.isEmpty()) {
            return pass("Every other voter is within " + MAX_LAG + " entries of the commit index " + commitIndex + ".");
        }
        GateResult result = fail(joinSentences(problems), AWAIT_CATCH_UP);
        return problems.size() == unreachableCount ? result.withCause(GateId.OTHERS_HEALTHY) : result;
    }

    /** Passes if no other member is down for maintenance. */
    public static GateResult noOtherDisruption(RecordState record) {
        if (record instanceof RecordState.None) {
            return pass("No other member is under maintenance.");
        }
        if (record instanceof RecordState.Owned owned) {
            return pass("The disruption record belongs to this operation, " + owned.operation() + ".");
        }
        if (record instanceof RecordState.Removed) {
            return fail(
                    "The disruption record of this operation was removed, so other members could be stopped at the same time.",
                    NextStep.at(
                            Place.EVERY_HOST,
                            "To see who removed it",
                            new Shell("journalctl -u etcd-agent -g ' -> '")));
        }
        if (record instanceof RecordState.OwnedByOther other) {
            // If the cluster is split, the owner may belong to the other cluster and cannot remove this record.
            return fail(other.description() + ".").withCause(GateId.CLUSTER_REACHABLE);
        }
        return fail("Cannot read the disruption record: " + ((RecordState.Unknown) record).reason() + ".", SHOW_LOCK)
                .withCause(GateId.CLUSTER_REACHABLE);
    }

    /**
     * Passes if this operation holds the restart lock long enough for its next step or, in a dry run, if the lock is
     * free.
     */
    public static GateResult lockAvailable(LockState lock) {
        if (lock instanceof LockState.Held held) {
            String evidence =
                    "The restart lock is valid for another " + held.remaining().toMillis() + " ms (required: "
                            + held.required().toMillis() + " ms).";
            return held.remaining().compareTo(held.required()) >= 0
                    ? pass(evidence)
                    : fail(
                            evidence + " Its lease was not renewed in time.",
                            NextStep.here("To check for slow members", Show.MEMBERS));
        }
        if (lock instanceof LockState.Free) {
            return pass("The restart lock is free.");
        }
        if (lock instanceof LockState.HeldByOther holder) {
            return fail(
                    "The restart lock is held by " + holder.description() + ".",
                    "A new operation would wait for the lock.",
                    SHOW_LOCK);
        }
        return fail("Cannot read the restart lock: " + ((LockState.Unknown) lock).reason() + ".", SHOW_LOCK)
                .withCause(GateId.CLUSTER_REACHABLE);
    }

    /**
     * Passes if the member at the local endpoint matches both the local unit's member and the operation's target. The
     * other gates exclude the member at the local endpoint. If the endpoint pointed to a remote member, the stop would
     * take down a member that those gates had counted toward the quorum.
     */
    private static GateResult sameMember(OtherMembers others, GateInput context) {
        ClusterView cluster = context.cluster();
        MemberId localId = others.subject().orElseThrow().id();
        String label = cluster.label(localId);
        Optional<Member> unitMember = context.configuredMember().flatMap(member -> member.findMismatchedEntry(cluster));
        if (unitMember.isPresent()) {
            return fail(
                    "The member at the local endpoint is " + label + ", but the local unit runs "
                            + unitMember.get().label() + ", so the safety checks would apply to the wrong member.",
                    CHECK_CONFIG,
                    NextStep.here("Set ETCD_AGENT_ENDPOINT to the member on this host. Then", ControlAgent.RESTART)
                            .optional());
        }
        MemberId expectedId = context.expectedMemberId().orElse(localId);
        if (!expectedId.equals(localId)) {
            return fail(
                    "The member at the local endpoint is " + label + ", but this operation is for "
                            + cluster.label(expectedId) + ".",
                    NextStep.here("To check ETCD_AGENT_ENDPOINT", ControlAgent.CHECK_CONFIG));
        }
        return pass("The local member is " + label + ".");
    }
}
