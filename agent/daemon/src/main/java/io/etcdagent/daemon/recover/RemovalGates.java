package io.etcdagent.daemon.recover;

import static io.etcdagent.daemon.operation.gates.Gate.hard;
import static io.etcdagent.daemon.operation.gates.Gate.soft;
import static io.etcdagent.daemon.operation.gates.GateMessages.CHECK_CONFIG;
import static io.etcdagent.daemon.operation.gates.GateResult.fail;
import static io.etcdagent.daemon.operation.gates.GateResult.pass;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterSentences;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HostIdentity;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateInput;
import io.etcdagent.daemon.operation.gates.GateResult;
import io.etcdagent.daemon.operation.gates.OtherMembers;
import io.etcdagent.daemon.operation.gates.StopGates;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;

/** The gates for permanently removing the local member ({@code leave}) or a dead remote member ({@code remove}). */
public final class RemovalGates {

    /** The gates of the {@code remove} command, in display order. */
    public static final List<Gate<RemovalContext>> REMOVE = List.of(
            hard(GateId.CLUSTER_REACHABLE, RemovalGates::clusterReachable),
            hard(GateId.MEMBER_IDENTIFIED, RemovalGates::remoteMemberIdentified),
            hard(GateId.MEMBER_DEAD, context -> context.evaluate(others -> memberDead(others, context.spelling()))),
            soft(GateId.HOST_LOST, context -> context.evaluate(RemovalGates::hostLost)),
            hard(GateId.QUORUM_AFTER_STOP, context -> context.evaluate(RemovalGates::remainingQuorum)),
            hard(GateId.NO_ALARM, context -> context.evaluate(others -> acceptsWrites(others.cluster()))),
            hard(GateId.NO_OTHER_DISRUPTION, context -> noOtherDisruption(context.record())),
            hard(GateId.LOCK_AVAILABLE, context -> StopGates.lockAvailable(context.lock())));

    /** The gates of the {@code leave} command that protect the cluster, in display order. */
    public static final List<Gate<RemovalContext>> LEAVE = List.of(
            hard(GateId.CLUSTER_REACHABLE, RemovalGates::clusterReachable),
            hard(GateId.MEMBER_IDENTIFIED, RemovalGates::memberIdentified),
            hard(GateId.QUORUM_AFTER_STOP, context -> context.evaluate(RemovalGates::remainingQuorum)),
            soft(GateId.OTHERS_HEALTHY, context -> context.evaluate(RemovalGates::othersHealthy)),
            soft(GateId.NO_ALARM, context -> StopGates.noAlarm(context.cluster(), Set.of())),
            hard(GateId.ONE_LEADER, context -> context.evaluate(StopGates::oneLeader)),
            soft(GateId.CAUGHT_UP, context -> context.evaluate(StopGates::caughtUp)),
            hard(GateId.NO_OTHER_DISRUPTION, context -> noOtherDisruption(context.record())),
            hard(GateId.LOCK_AVAILABLE, context -> StopGates.lockAvailable(context.lock())));

    private static final NextStep LIST_MEMBERS = NextStep.here("To list the members", Show.MEMBERS);

    private RemovalGates() {}

    /**
     * The input of the removal gates.
     *
     * @param nameOrId the member to remove
     * @param record the disruption record, which is treated as owned if it belongs to that member
     * @param spelling that of this host, which the remedies assume for the others too
     */
    public record RemovalContext(
            ClusterView cluster, String nameOrId, LockState lock, RecordState record, Spelling spelling) {

        public static RemovalContext of(GateInput input, String nameOrId) {
            return new RemovalContext(input.cluster(), nameOrId, input.lock(), input.record(), input.spelling());
        }

        /** Evaluates a gate on the members that would remain, and fails if they cannot be determined. */
        private GateResult evaluate(Function<OtherMembers, GateResult> evaluator) {
            Optional<Member> member = findMember(cluster, nameOrId);
            if (member.isEmpty() || cluster.isListUnconfirmed()) {
                return fail("Cannot determine the remaining members.")
                        .withCause(cluster.isListUnconfirmed() ? GateId.CLUSTER_REACHABLE : GateId.MEMBER_IDENTIFIED);
            }
            return evaluator.apply(new OtherMembers(cluster.members().orElseThrow(), member, cluster));
        }
    }

    /** Returns the member with the given name or ID, unless there is none or more than one. */
    public static Optional<Member> findMember(ClusterView cluster, String nameOrId) {
        List<Member> matches = findMatches(cluster, nameOrId);
        return matches.size() == 1 ? Optional.of(matches.get(0)) : Optional.empty();
    }

    private static List<Member> findMatches(ClusterView cluster, String nameOrId) {
        return cluster.members().map(list -> list.findByNameOrId(nameOrId)).orElse(List.of());
    }

    private static GateResult clusterReachable(RemovalContext context) {
        ClusterView cluster = context.cluster();
        return ClusterSentences.describeOtherClusters(cluster)
                .map(conflict -> fail(conflict))
                .or(() -> StopGates.checkMemberList(cluster))
                .orElseGet(() ->
                        pass("Cluster " + cluster.clusterId().orElseThrow().hex() + " has a quorum."));
    }

    private static GateResult memberIdentified(RemovalContext context) {
        List<Member> matches = findMatches(context.cluster(), context.nameOrId());
        if (matches.isEmpty()) {
            return fail("No member has the name or ID " + context.nameOrId() + ".", LIST_MEMBERS)
                    .withCause(GateId.CLUSTER_REACHABLE);
        }
        if (matches.size() > 1) {
            return fail(
                    "Several members have that name: " + Member.labels(matches) + ". Specify an ID instead.",
                    LIST_MEMBERS);
        }
        return pass("The member to remove is " + matches.get(0).label() + ".");
    }

    private static GateResult remoteMemberIdentified(RemovalContext context) {
        Optional<Member> member = findMember(context.cluster(), context.nameOrId());
        return member.isPresent() && member.equals(context.cluster().localMember())
                ? fail(
                        member.get().label() + " is the local member.",
                        context.spelling()
                                .spell(
                                        context.spelling().supervisor() == Supervisor.KUBELET
                                                ? Steps.remove(
                                                                "To remove it once it is stopped",
                                                                member.get().id())
                                                        .on(Place.HEALTHY_HOST)
                                                : Steps.LEAVE.withPurpose("To remove it")))
                : memberIdentified(context);
    }

    private static GateResult memberDead(OtherMembers others, Spelling spelling) {
        Member member = others.subject().orElseThrow();
        ClusterView cluster = others.cluster();
        if (cluster.liveness(member) != Liveness.ALIVE) {
            return pass(member.label() + " is not responding.");
        }
        if (spelling.supervisor() == Supervisor.KUBELET) {
            return fail(
                            member.label() + " is running.",
                            spelling.spell(Step.at(Place.named(member.hostName()), "To stop it", Control.STOP)))
                    .withCause(GateId.MEMBER_IDENTIFIED);
        }
        NextStep stopEtcd =
                spelling.spell(Step.at(Place.named(member.hostName()), "If that host has no agent", Control.STOP)
                        .optional());
        if (cluster.status(member.id()).isEmpty()) {
            return fail(
                    "A process is listening at the address of " + member.label() + ".",
                    spelling.spell(
                            Steps.LEAVE.withPurpose("If it is that member").on(member.hostName())),
                    stopEtcd);
        }
        return fail(
                        member.label() + " is running.",
                        spelling.spell(Steps.LEAVE.withPurpose("").on(member.hostName())),
                        stopEtcd)
                .withCause(GateId.MEMBER_IDENTIFIED);
    }

    /**
     * Passes if the member's host is reachable, or if the member never started and so has no data to lose. Otherwise
     * the operator must confirm the loss, because a host that is powered off looks like a partitioned one.
     */
    static GateResult hostLost(OtherMembers others) {
        Member member = others.subject().orElseThrow();
        if (!member.isStarted()) {
            return pass(member.label() + " has never started.");
        }
        return switch (others.cluster().liveness(member)) {
            case DEAD -> pass("The host of " + member.label() + " refuses connections on all of its etcd ports.");
            case ALIVE -> pass("The host of " + member.label() + " is reachable.");
            case UNKNOWN ->
                fail(
                                "The host of " + member.label()
                                        + " is unreachable, so its etcd may still be running behind a network partition.",
                                "Override this gate if the host is permanently lost. A removed member cannot rejoin with its data.")
                        .withRetry(RetryOption.override(GateId.HOST_LOST));
        };
    }

    /**
     * Passes unless a NOSPACE alarm blocks the restart lock. Clearing the alarm requires all members to be healthy, so
     * a dead member must first be removed without the lock.
     */
    public static GateResult acceptsWrites(ClusterView cluster) {
        if (cluster.alarms().stream().noneMatch(Alarm::isNoSpace)) {
            return pass("No NOSPACE alarm is active.");
        }
        return fail("The NOSPACE alarm prevents the agent from taking the restart lock.");
    }

    /**
     * Passes if the remaining members have a quorum. Unlike a stop, a removal also reduces the quorum size, so a
     * two-member cluster can shrink without an outage.
     */
    private static GateResult remainingQuorum(OtherMembers others) {
        Member member = others.subject().orElseThrow();
        if (others.voters().isEmpty()) {
            return fail(
                    member.label() + " is the last voter, so its removal would destroy the cluster.",
                    "Add another member first.");
        }
        OtherMembers remaining =
                new OtherMembers(others.memberList().without(member.id()), Optional.empty(), others.cluster());
        return remaining.hasQuorum()
                ? pass(remaining.describeQuorum())
                : fail((remaining.describeQuorum() + " " + others.describeUnhealthyVoters()).strip());
    }

    private static GateResult othersHealthy(OtherMembers others) {
        GateResult result = StopGates.othersHealthy(others);
        return result.passed() ? result : result.withCause(GateId.QUORUM_AFTER_STOP);
    }

    /** A variant of the stop gate for operations that may reuse the disruption record of the affected member. */
    private static GateResult noOtherDisruption(RecordState record) {
        return record instanceof RecordState.Owned
                ? pass("No other member is down for maintenance.")
                : StopGates.noOtherDisruption(record);
    }

    /**
     * Checks whether the local unit runs the leaving member. Otherwise a misconfigured agent would remove one member
     * and stop another, and a clone would remove its original.
     *
     * @param dataOwner the member ID in the local WAL, or empty if the WAL is missing or corrupt
     */
    public static GateView checkSameMember(
            HealthObservation observation,
            MemberId leaving,
            Optional<ConfiguredMember> configured,
            Optional<MemberId> dataOwner,
            Set<GateId> overrides,
            Spelling spelling) {
        ClusterView cluster = observation.cluster();
        HostIdentity identity = HostIdentity.find(cluster, configured, dataOwner);
        if (identity.original().isPresent()) {
            return GateView.fail(GateId.SAME_MEMBER, identity.describeCopy().orElseThrow(), NextStep.findCause());
        }
        Optional<MemberId> entryWithLocalUrl = cluster.allMembers().stream()
                .filter(entry -> configured.isPresent() && configured.get().sharesPeerUrl(entry))
                .map(Member::id)
                .findFirst();
        Optional<MemberId> otherMember = Stream.of(
                        dataOwner,
                        entryWithLocalUrl,
                        configured
                                .flatMap(member -> member.findMismatchedEntry(cluster))
                                .map(Member::id))
                .flatMap(Optional::stream)
                .filter(id -> !id.equals(leaving))
                .findFirst();
        if (otherMember.isPresent()) {
            return GateView.fail(
                    GateId.SAME_MEMBER,
                    "The agent monitors member " + cluster.label(leaving) + ", but etcd's data or settings belong to "
                            + cluster.label(otherMember.get()) + ".",
                    CHECK_CONFIG,
                    spelling.spell(
                            removeFromAnotherHost(cluster.find(leaving).isPresent() ? leaving : otherMember.get())));
        }
        if (cluster.status(leaving).isPresent()
                && observation.unitMatches(unit -> unit.isDown() || unit.isAutoRestarting())) {
            return GateView.fail(
                    GateId.SAME_MEMBER,
                    "The unit is down, but " + cluster.label(leaving)
                            + " responds, so it runs outside its unit or on another host.",
                    NextStep.here("To find a local process", new Shell("ss -ltnp")));
        }
        return cluster.find(leaving)
                .map(member -> hasAddressOf(member, cluster))
                .orElseGet(() -> pass("The local member is " + cluster.label(leaving) + "."))
                .toView(GateId.SAME_MEMBER, false, overrides);
    }

    /**
     * Passes if this host has the member's peer address, which is the one thing that a clone cannot share with its
     * original. A host behind NAT lacks it too, so the operator can override the result.
     */
    static GateResult hasAddressOf(Member member, ClusterView cluster) {
        return cluster.hasForeignAddress(member)
                ? fail(
                                describeForeignAddress(member),
                                "Override this gate only if no other host runs that member, as behind NAT or after a move.")
                        .withRetry(RetryOption.override(GateId.SAME_MEMBER))
                : pass("The local member is " + member.label() + ".");
    }

    static String describeForeignAddress(Member member) {
        return member.label() + " is listed at " + member.peerUrls()
                + ", which is not an address of this host or does not resolve. This host may be a clone.";
    }

    /** Returns the alternative to {@code leave} for a host on which the agent cannot move the data aside. */
    public static Step removeFromAnotherHost(MemberId member) {
        return Steps.remove("Alternatively, stop and disable etcd here. To remove the member", member)
                .on(Place.HEALTHY_HOST)
                .optional();
    }
}
