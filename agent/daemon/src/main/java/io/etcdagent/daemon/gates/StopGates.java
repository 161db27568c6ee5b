package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.gates.Gate.fail;
import static io.etcdagent.daemon.gates.Gate.hard;
import static io.etcdagent.daemon.gates.Gate.pass;
import static io.etcdagent.daemon.gates.Gate.soft;
import static io.etcdagent.daemon.gates.OtherMembers.labels;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.cluster.TlsAdvice;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.gates.Gate.GateResult;
import io.etcdagent.daemon.unit.ManualCommands;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView.RetryOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * What must hold before etcd may be stopped on this node. The gates judge the other members: an unhealthy local member
 * may be restarted if the others have a quorum without it.
 *
 * <p>{@link #GATES} lists them, each with the method that says why it is closed. {@link RecoverGates} and {@link
 * StartGates} use some of these methods too.
 */
public final class StopGates {

    /** In the order in which operators read them. */
    public static final List<Gate<StopContext>> GATES = List.of(
            hard(GateId.UNIT_KNOWN, context -> unitKnown(context.observation(), context.manualCommands())),
            hard(
                    GateId.CLUSTER_REACHABLE,
                    context -> clusterReachable(
                            context.cluster(), context.manualCommands().unit())),
            hard(GateId.ALL_MEMBERS_STARTED, context -> context.others(StopGates::allMembersStarted)),
            hard(GateId.OTHERS_HEALTHY, context -> context.others(StopGates::othersHealthy)),
            hard(
                    GateId.QUORUM_WITHOUT_ME,
                    context -> context.others(others -> quorumWithoutMe(others, context.allowOutage()))),
            soft(GateId.NO_ALARM, context -> noAlarm(context.cluster(), Set.of())),
            soft(GateId.NO_LEARNER_JOINING, context -> context.others(StopGates::noLearnerJoining)),
            hard(GateId.ONE_LEADER, context -> context.others(StopGates::oneLeader)),
            soft(GateId.CAUGHT_UP, context -> context.others(StopGates::caughtUp)),
            hard(GateId.NO_OTHER_DISRUPTION, context -> noOtherDisruption(context.record())),
            hard(GateId.LOCK_HELD, context -> lockHeld(context.lock())),
            hard(GateId.SAME_MEMBER, context -> context.others(others -> sameMember(others, context))));

    /**
     * How many entries a voter may lag behind. The statuses are read milliseconds apart, and a busy cluster commits
     * about ten thousand entries a second, so a lag of a few hundred means nothing. A member that is really behind lags
     * much further: etcd itself begins to reject requests when the applied index is 5000 behind the committed one
     * (maxGapBetweenApplyAndCommitIndex in etcd's v3_server.go).
     */
    private static final long TOLERATED_LAG = 1000;

    static final String LOOK_AT_STATUS = "etcdctl endpoint status --cluster -w table";

    private static final String LOOK_AT_MEMBERS =
            "See which members answer: etcd-agentctl health. On the hosts of those that do not, read etcd's log:"
                    + " journalctl -u etcd -n 50";
    private static final String ACCEPT_OUTAGE =
            "Add members (etcdctl member add), or accept the outage: repeat the command with --allow-outage";

    private StopGates() {}

    /**
     * All facts that the stop gates use.
     *
     * @param observation a fresh check of the unit and the members
     * @param configured this node's member according to its settings; empty if they are not known
     * @param expected the member that the operation was requested for; empty in a dry run
     * @param allowOutage whether the operator accepted that a cluster of one or two members is down during the
     *     operation
     * @param manualCommands the commands with which an operator controls the unit of this node
     */
    public record StopContext(
            HealthObservation observation,
            LockState lock,
            RecordState record,
            Optional<ConfiguredMember> configured,
            Optional<MemberId> expected,
            boolean allowOutage,
            ManualCommands manualCommands) {

        private ClusterView cluster() {
            return observation.cluster();
        }

        /** Judges the other members. The gate is closed while they are not known. */
        private GateResult others(Function<OtherMembers, GateResult> judge) {
            return cluster()
                    .localMember()
                    .map(local -> new OtherMembers(cluster().members().orElseThrow(), Optional.of(local), cluster()))
                    .map(judge)
                    .orElseGet(() -> fail(
                            "The other members are not known.",
                            "Clear the gate cluster-reachable first: etcd-agentctl health"));
        }
    }

    /** The restart lock, from the point of view of the operation that checks the gates. */
    public sealed interface LockState {

        /**
         * This operation holds the lock.
         *
         * @param remaining how long the lock can still be relied on, by the holder's own monotonic clock; negative if
         *     it no longer can
         * @param required how long the next step must be able to rely on the lock
         */
        record Held(Duration remaining, Duration required) implements LockState {}

        /** Nobody holds the lock, which a dry run may find. */
        record Free() implements LockState {}

        record HeldByOther(String description) implements LockState {}

        record Unknown(String reason) implements LockState {}
    }

    /** The disruption record, from the point of view of the operation that checks the gates. */
    public sealed interface RecordState {

        record None() implements RecordState {}

        /** The record belongs to this operation. */
        record Owned(String operation) implements RecordState {}

        /** The record belonged to this operation, but somebody removed it. */
        record Removed(String operation) implements RecordState {}

        record OwnedByOther(String description) implements RecordState {}

        record Unknown(String reason) implements RecordState {}

        /** The state for an operation that has written its record: if there is no record now, somebody removed it. */
        default RecordState expectWrittenBy(String operation) {
            return this instanceof None ? new Removed(operation) : this;
        }
    }

    /** The supervisor reports what the etcd unit is doing. Otherwise, the agent could not stop and start it either. */
    static GateResult unitKnown(HealthObservation observation, ManualCommands manualCommands) {
        String remedy = "Check the unit on this node: " + manualCommands.status();
        if (observation.unit().isEmpty()) {
            return fail(unitUnread(observation), remedy);
        }
        UnitState unit = observation.unit().get();
        return unit.activeState() == UnitState.ActiveState.UNKNOWN
                ? fail("The etcd unit is in a state that this agent does not know (" + unit.subState() + ").", remedy)
                : pass("The etcd unit is " + unit.describe() + ".");
    }

    static String unitUnread(HealthObservation observation) {
        return "The etcd unit's state could not be read: "
                + observation.unitFailure().orElse("no reason was given");
    }

    /**
     * The member list can be trusted, this member is on it, and all members that answered belong to the same cluster.
     */
    private static GateResult clusterReachable(ClusterView cluster, String unit) {
        Optional<GateResult> explained = OtherClusters.conflict(cluster, unit)
                .map(conflict -> fail(conflict.cause(), conflict.remedy()))
                .or(() -> TlsAdvice.forClients(cluster)
                        .filter(advice -> cluster.isQuorumHiddenByTls())
                        .map(advice -> fail(advice.cause(), "For the steps: etcd-agentctl health")));
        if (explained.isPresent()) {
            return explained.get();
        }
        Optional<GateResult> untrusted = untrustedList(cluster, unit, LOOK_AT_MEMBERS);
        if (untrusted.isPresent()) {
            return untrusted.get();
        }
        MemberList list = cluster.members().orElseThrow();
        if (cluster.localId().isEmpty()) {
            return fail("The local member's id is not known: it has never answered this agent.", LOOK_AT_MEMBERS);
        }
        Optional<Member> local = cluster.localMember();
        if (local.isEmpty()) {
            return fail(
                    "The local member " + cluster.localId().get().hex() + " is not on the member list of cluster "
                            + list.clusterId().hex() + ": " + labels(list.members()) + ".",
                    LOOK_AT_MEMBERS);
        }
        List<MemberStatus> answers = cluster.statuses().toList();
        if (answers.isEmpty()) {
            return fail("No member answered.", LOOK_AT_MEMBERS);
        }
        List<MemberStatus> strangers = answers.stream()
                .filter(answer -> !answer.clusterId().equals(list.clusterId()))
                .toList();
        if (!strangers.isEmpty()) {
            return fail(
                    "The members do not agree on the cluster: the member list is from "
                            + list.clusterId().hex() + ", but "
                            + joined(
                                    strangers,
                                    answer -> answer.memberId().hex() + " belongs to "
                                            + answer.clusterId().hex())
                            + ".",
                    "Find the member that runs with another cluster's data or URL: etcdctl endpoint status --cluster"
                            + " -w json");
        }
        return pass("Cluster " + list.clusterId().hex() + ": " + answers.size() + " of "
                + list.members().size() + " members answer; this one is "
                + local.get().label() + ".");
    }

    /**
     * Why the member list cannot be trusted; empty if a quorum confirms it now and it belongs to the cluster that this
     * agent has recorded. All other gates count the members on this list, so an old list, or that of another cluster,
     * would make them worthless.
     */
    static Optional<GateResult> untrustedList(ClusterView cluster, String unit, String remedy) {
        if (cluster.clusterMismatch().isPresent()) {
            ClusterMismatch foreign = cluster.clusterMismatch().get();
            return Optional.of(fail(foreign.describe(), foreign.remedy(unit)));
        }
        if (cluster.members().isEmpty()) {
            return Optional.of(fail("No member returned a member list, and none is cached.", remedy));
        }
        return cluster.isListStale()
                ? Optional.of(fail(
                        "The cluster has no quorum now; it last had one "
                                + cluster.listAge().toSeconds() + " s ago.",
                        remedy))
                : Optional.empty();
    }

    /**
     * Every member on the list has joined. One that has not may count towards the quorum without contributing to it.
     */
    private static GateResult allMembersStarted(OtherMembers others) {
        List<Member> members = others.list().members();
        List<Member> unstarted =
                members.stream().filter(member -> !member.isStarted()).toList();
        return unstarted.isEmpty()
                ? pass("All " + members.size() + " members have joined.")
                : fail(
                        "Added, but never joined: " + labels(unstarted) + ".",
                        "Start etcd there, or remove the member if it is not needed: etcdctl member remove "
                                + unstarted.get(0).id().hex());
    }

    /** Every other voter is healthy. This member itself may be unhealthy: that is what a restart is good for. */
    private static GateResult othersHealthy(OtherMembers others) {
        List<String> unhealthy = others.unhealthyVoters();
        if (unhealthy.isEmpty()) {
            return pass(
                    others.voters().isEmpty()
                            ? "There is no other voter."
                            : "Healthy: " + labels(others.voters()) + ".");
        }
        List<Member> rolledBack = others.voters().stream()
                .filter(member -> others.cluster().rolledBack().containsKey(member.id()))
                .toList();
        return fail(
                "Not healthy: " + String.join("; ", unhealthy) + ".",
                rolledBack.isEmpty()
                        ? "Repair these members first: etcd-agentctl health. On each of their hosts, read etcd's log:"
                                + " journalctl -u etcd -n 50"
                        : "Replace rolled-back members, one at a time. On the host of " + labels(rolledBack)
                                + ": etcd-agentctl diagnose, then etcd-agentctl recover");
    }

    /**
     * The others are a quorum. A cluster of one or two members can never satisfy this, so there the operator may accept
     * the outage. Even then, every other voter must be healthy, so that the quorum is lost by this stop alone, and
     * comes back with the start.
     */
    private static GateResult quorumWithoutMe(OtherMembers others, boolean allowOutage) {
        if (others.hasQuorum()) {
            return pass(others.quorumCount() + ".");
        }
        int voters = others.list().voters().size();
        boolean byThisStopAlone =
                voters > 0 && voters <= 2 && others.unhealthyVoters().isEmpty();
        if (!byThisStopAlone) {
            return fail(
                    others.quorumCount() + ".",
                    "Bring the other members back first: etcd-agentctl health. On each that is down: etcd-agentctl"
                            + " start");
        }
        return allowOutage
                ? pass(others.quorumCount() + "; the operator accepted that a cluster of " + voters
                        + " has no quorum until this member is up again.")
                : fail(others.quorumCount() + ": there is no quorum until this member is up again.", ACCEPT_OUTAGE)
                        .retryWith(new RetryOption("--allow-outage", null));
    }

    /**
     * No alarm is active anywhere in the cluster, as far as a healthy member knows.
     *
     * @param tolerated the kinds of alarms that say nothing about this member
     */
    static GateResult noAlarm(ClusterView cluster, Set<String> tolerated) {
        if (cluster.alarmsFailure().isPresent()) {
            return fail(
                    "The alarms could not be read: " + cluster.alarmsFailure().get(),
                    "Try again: etcd-agentctl alarms");
        }
        if (cluster.alarms().isEmpty()) {
            return pass("No alarm is active.");
        }
        String alarms = joined(cluster.alarms(), alarm -> alarm.kind() + " at " + cluster.label(alarm.member()));
        return cluster.alarms().stream().allMatch(alarm -> tolerated.contains(alarm.kind()))
                ? pass("Active alarms that do not concern this member: " + alarms
                        + "; to clear them: etcd-agentctl alarms clear")
                : fail(
                        "Active alarms: " + alarms + ".",
                        "See what they mean, and how to clear them: etcd-agentctl alarms");
    }

    /**
     * No member is about to join: while it catches up it puts load on the leader, and its promotion changes the quorum.
     */
    private static GateResult noLearnerJoining(OtherMembers others) {
        return nobodyJoining(others.list().members().stream()
                .filter(member -> member.learner()
                        || others.status(member).filter(MemberStatus::learner).isPresent())
                .toList());
    }

    static GateResult nobodyJoining(List<Member> joining) {
        if (joining.isEmpty()) {
            return pass("No other member is joining.");
        }
        String id = joining.get(0).id().hex();
        return fail(
                "Still joining, or added but never started: " + labels(joining) + ".",
                "Wait until it is a voter (etcdctl member promote " + id
                        + "), or remove it if it is not needed: etcdctl member remove " + id);
    }

    private static GateResult oneLeader(OtherMembers others) {
        return others.all().isEmpty() ? pass("There is no other member to name a leader.") : agreedLeader(others);
    }

    /** All others that answer name the same leader, a voter on the list, so no election is under way. */
    static GateResult agreedLeader(OtherMembers others) {
        String remedy = "Wait for the election to end, then check again: " + LOOK_AT_STATUS;
        Map<Member, MemberId> leaders = others.leaders();
        if (leaders.isEmpty()) {
            return fail("No other member answered, so none named a leader.", remedy);
        }
        MemberId leader = leaders.values().iterator().next();
        if (leader.isNone() || !Set.of(leader).containsAll(leaders.values())) {
            return fail(
                    "The others do not agree on a leader: "
                            + joined(
                                    leaders.entrySet(),
                                    vote -> vote.getKey().label() + " names "
                                            + (vote.getValue().isNone()
                                                    ? "none"
                                                    : vote.getValue().hex()))
                            + ".",
                    remedy);
        }
        return others.list()
                .find(leader)
                .filter(member -> !member.learner())
                .map(member -> pass("The leader is " + member.label()
                        + (others.local().filter(member::equals).isPresent() ? ", this member." : ".")))
                .orElseGet(() -> fail(
                        "The others name " + leader.hex() + " as the leader, but it is not a voter on the member list.",
                        remedy));
    }

    /**
     * The other voters have applied nearly everything that is committed. Without this member, a voter that lags far
     * behind would be needed for every write, and would serve every read late.
     */
    private static GateResult caughtUp(OtherMembers others) {
        long committed = others.cluster().maxCommitIndex();
        List<String> behind = new ArrayList<>();
        for (Member member : others.voters()) {
            // 0 means that the field was not sent: etcd 3.3 does not report the applied index.
            long applied =
                    others.status(member).map(MemberStatus::raftAppliedIndex).orElse(0L);
            if (applied == 0) {
                behind.add(member.label() + " reports no applied index");
            } else if (committed - applied > TOLERATED_LAG) {
                behind.add(member.label() + " has applied " + applied + ", " + (committed - applied) + " behind");
            }
        }
        return behind.isEmpty()
                ? pass("Every other voter is within " + TOLERATED_LAG + " entries of the commit index " + committed
                        + ".")
                : fail(
                        "Behind the commit index " + committed + ": " + String.join("; ", behind) + "; " + TOLERATED_LAG
                                + " entries are tolerated.",
                        "Wait until they have caught up: " + LOOK_AT_STATUS);
    }

    /** No other member is down on purpose. */
    static GateResult noOtherDisruption(RecordState record) {
        if (record instanceof RecordState.None) {
            return pass("There is no disruption record.");
        }
        if (record instanceof RecordState.Owned local) {
            return pass("The disruption record belongs to this operation, " + local.operation() + ".");
        }
        if (record instanceof RecordState.Removed gone) {
            return fail(
                    "The disruption record of this operation, " + gone.operation()
                            + ", is gone: somebody removed it, so nothing keeps other members from being stopped.",
                    "See who removed it, on each node: journalctl -u etcd-agent -g ' -> '; then try again");
        }
        if (record instanceof RecordState.OwnedByOther other) {
            return fail(
                    "There is a disruption record: " + other.description() + ".",
                    "That member's agent removes the record once the member is healthy again. If it does not:"
                            + " etcd-agentctl unlock");
        }
        return fail(
                "The disruption record could not be read: " + ((RecordState.Unknown) record).reason(),
                "See whether the cluster answers: etcd-agentctl lock; etcd-agentctl health");
    }

    /** This operation holds the restart lock for long enough to take its next step. In a dry run, the lock is free. */
    static GateResult lockHeld(LockState lock) {
        if (lock instanceof LockState.Held held) {
            String evidence = "This operation holds the restart lock for another "
                    + held.remaining().toMillis() + " ms; the next step needs "
                    + held.required().toMillis() + " ms";
            return held.remaining().compareTo(held.required()) >= 0
                    ? pass(evidence + ".")
                    : fail(
                            evidence + ": its lease was not kept alive in time.",
                            "See why the other members answer slowly, then try again: " + LOOK_AT_STATUS);
        }
        if (lock instanceof LockState.Free) {
            return pass("The restart lock is free.");
        }
        if (lock instanceof LockState.HeldByOther other) {
            return fail(
                    "The restart lock is held: " + other.description() + ".",
                    "Wait until it is released, or run the command anyway: it waits for the lock. See: etcd-agentctl"
                            + " lock");
        }
        return fail(
                "The holder of the restart lock could not be read: " + ((LockState.Unknown) lock).reason(),
                "See whether the cluster answers: etcd-agentctl lock; etcd-agentctl health");
    }

    /**
     * The member at the local endpoint is the one that this node's unit runs, and the one that the operation is for.
     * The gates judge all members except the one at the local endpoint. If that one is on another host, the unit that
     * is stopped here runs one of the members that the gates count on.
     */
    private static GateResult sameMember(OtherMembers others, StopContext context) {
        MemberId local = others.local().orElseThrow().id();
        String label = context.cluster().label(local);
        Optional<Member> meant = context.configured().flatMap(member -> member.findMismatchedEntry(context.cluster()));
        if (meant.isPresent()) {
            return fail(
                    "The member at the local endpoint is " + label + ", but the unit of this node runs "
                            + meant.get().label() + ": the gates judge the wrong member.",
                    "Set ETCD_AGENT_ENDPOINT to the member on this host (see: etcd-agent --check-config), then:"
                            + " systemctl restart etcd-agent");
        }
        return context.expected()
                .filter(member -> !member.equals(local))
                .map(member -> fail(
                        "The member at the local endpoint is " + label + ", but this operation is for "
                                + context.cluster().label(member) + ".",
                        "Check ETCD_AGENT_ENDPOINT: etcd-agent --check-config"))
                .orElseGet(() -> pass("This node's member is " + label + "."));
    }

    static <T> String joined(Collection<T> items, Function<T, String> word) {
        return items.stream().map(word).collect(Collectors.joining(", "));
    }
}
