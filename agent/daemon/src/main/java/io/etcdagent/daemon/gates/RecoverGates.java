package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.gates.Gate.fail;
import static io.etcdagent.daemon.gates.Gate.hard;
import static io.etcdagent.daemon.gates.Gate.pass;
import static io.etcdagent.daemon.gates.Gate.soft;
import static io.etcdagent.daemon.gates.OtherMembers.labels;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.gates.ConfiguredMember.Membership;
import io.etcdagent.daemon.gates.Gate.GateResult;
import io.etcdagent.daemon.gates.StopGates.LockState;
import io.etcdagent.daemon.gates.StopGates.RecordState;
import io.etcdagent.daemon.unit.ManualCommands;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;

/** What must hold before this node's dead member may be removed and replaced. */
public final class RecoverGates {

    private static final String SEE_STEPS = "For the commands that resolve this, in order: etcd-agentctl diagnose";

    /** In the order in which operators read them. */
    public static final List<Gate<RecoverContext>> GATES = List.of(
            hard(GateId.UNIT_KNOWN, context -> StopGates.unitKnown(context.observation(), context.manualCommands())),
            hard(
                    GateId.CLUSTER_REACHABLE,
                    context -> clusterReachable(
                            context.cluster(), context.manualCommands().unit())),
            hard(GateId.MEMBER_IDENTIFIED, context -> memberIdentified(context.configured(), context.cluster())),
            hard(
                    GateId.MEMBER_DEAD,
                    context -> context.others(
                            others -> memberDead(others, context.observation(), context.manualCommands()))),
            hard(GateId.QUORUM_WITHOUT_ME, context -> context.others(RecoverGates::quorumWithoutMe)),
            soft(GateId.NO_ALARM, context -> withRemedy(StopGates.noAlarm(context.cluster(), Set.of()), SEE_STEPS)),
            hard(GateId.NO_LEARNER_JOINING, context -> context.others(RecoverGates::noLearnerJoining)),
            hard(GateId.ONE_LEADER, context -> context.others(RecoverGates::oneLeader)),
            hard(GateId.NO_OTHER_DISRUPTION, context -> noOtherDisruption(context.record())),
            hard(GateId.LOCK_HELD, context -> StopGates.lockHeld(context.lock())),
            hard(GateId.JOIN_SETTINGS, context -> joinSettings(context.joinBlocker())),
            hard(GateId.DATA_DIRECTORY, context -> dataDirectory(context.data())),
            hard(GateId.DISK_SPACE, context -> diskSpace(context.data())),
            soft(GateId.DATA_UNUSABLE, context -> dataUnusable(context.cause())));

    private static final String BRING_BACK_OTHERS =
            "Repair the other members first. On each of their hosts: etcd-agentctl diagnose";

    private RecoverGates() {}

    /**
     * All facts that the gates before a recovery use.
     *
     * @param observation a fresh check of the unit and the members
     * @param configured this node's member according to its settings; empty if they are not known
     * @param joinBlocker why etcd, if started now, would ignore the settings that tell it how to join; empty if it
     *     would follow them
     * @param manualCommands the commands with which an operator controls the unit of this node
     */
    public record RecoverContext(
            HealthObservation observation,
            LockState lock,
            RecordState record,
            Optional<ConfiguredMember> configured,
            Optional<String> joinBlocker,
            DataState data,
            FailureCause cause,
            ManualCommands manualCommands) {

        private ClusterView cluster() {
            return observation.cluster();
        }

        /** Judges the other members. The gate is closed while they are not known. */
        private GateResult others(Function<OtherMembers, GateResult> judge) {
            return cluster()
                    .members()
                    .flatMap(list -> configured.flatMap(member -> split(list, member.findIn(list))))
                    .map(judge)
                    .orElseGet(() -> fail(
                            "The other members are not known.",
                            "Clear the gates cluster-reachable and member-identified first: etcd-agentctl health"));
        }

        private Optional<OtherMembers> split(MemberList list, Membership local) {
            return local instanceof Membership.Ambiguous
                    ? Optional.empty()
                    : Optional.of(new OtherMembers(list, local.entry(), cluster()));
        }
    }

    /** Whether the data of this node's member can be moved aside, and whether there is room for its replacement. */
    public sealed interface DataState {

        /**
         * The data can be moved.
         *
         * @param description what would be moved, and where
         * @param free the free bytes where the new data will be
         * @param required the bytes that the new data needs at least, including room to work in
         * @param snapshotFree the free bytes where the snapshot is kept
         * @param snapshotRequired the bytes that the snapshot needs
         */
        record Movable(String description, long free, long required, long snapshotFree, long snapshotRequired)
                implements DataState {}

        record Immovable(String reason, String remedy) implements DataState {}
    }

    /** Why this node's member is dead, according to the diagnosis. */
    public sealed interface FailureCause {

        /** The member's data cannot be used any more, and a new member repairs that. */
        record RepairedByRecovery(String id, String description) implements FailureCause {}

        /** Something else is wrong, and a new member would have the same problem. */
        record NotRepairedByRecovery(String id, String description, String remedy) implements FailureCause {}

        /** A new member may repair it, but the operator has to decide. */
        record OperatorDecision(String id, String description, String remedy) implements FailureCause {}

        /** The diagnosis found no known cause. */
        record Unknown(String description) implements FailureCause {}
    }

    /** The result of member-dead on a node that is to join a rebuilt cluster while its etcd is running. */
    public static GateView failStillInOldCluster(String unit) {
        return fail(
                        "This node's etcd is still running, with the data of the old cluster.",
                        "Stop it, and join the rebuilt cluster: " + OtherClusters.joinCommand(unit))
                .toView(GateId.MEMBER_DEAD, true, Set.of());
    }

    /** The member list can be trusted. This node's member need not be alive or on the list. */
    private static GateResult clusterReachable(ClusterView cluster, String unit) {
        if (cluster.members().isPresent()
                && cluster.isListStale()
                && cluster.clusterMismatch().isEmpty()) {
            // The members may have a quorum, and only reject this agent.
            return fail(
                    "No voter confirms a quorum; the last one did "
                            + cluster.listAge().toSeconds() + " s ago.",
                    "Without a quorum no member can be removed or added. To see whether to wait or to rebuild:"
                            + " etcd-agentctl diagnose");
        }
        return StopGates.untrustedList(cluster, unit, SEE_STEPS)
                .map(untrusted -> withRemedy(untrusted, SEE_STEPS))
                .orElseGet(() -> pass("Cluster "
                        + cluster.members().orElseThrow().clusterId().hex() + " has a quorum without this member."));
    }

    /** Replaces the remedy of a stop gate, which assumes that this node's member is alive. */
    private static GateResult withRemedy(GateResult finding, String remedy) {
        return finding.remedy() == null ? finding : fail(finding.evidence(), remedy);
    }

    private static GateResult noOtherDisruption(RecordState record) {
        GateResult finding = StopGates.noOtherDisruption(record);
        return record instanceof RecordState.OwnedByOther
                ? withRemedy(
                        finding,
                        "Bring that member back first. On its host: etcd-agentctl diagnose. If that host is gone: etcd-agentctl unlock")
                : finding;
    }

    /** It is clear which entry of the member list is this node's, or that the entry was removed. */
    private static GateResult memberIdentified(Optional<ConfiguredMember> configured, ClusterView cluster) {
        if (configured
                .map(ConfiguredMember::peerUrls)
                .filter(urls -> !urls.isEmpty())
                .isEmpty()) {
            return fail(
                    "This agent could not find out the name and the peer URLs of this node's etcd.",
                    "See what it found: etcd-agent --check-config");
        }
        ConfiguredMember local = configured.get();
        if (cluster.members().isEmpty()) {
            return fail(
                    "There is no member list to find " + local.name() + " in.",
                    "Clear the gate cluster-reachable first: etcd-agentctl health");
        }
        Membership listing = local.findIn(cluster.members().get());
        if (listing instanceof Membership.Removed removed) {
            return pass("This node's member " + removed.id().hex()
                    + " has already been removed from the cluster; a new one would be added.");
        }
        if (listing instanceof Membership.Ambiguous unclear) {
            return fail("It is unclear which member belongs to this node: " + unclear.reason() + ".", unclear.remedy());
        }
        Member entry = ((Membership.Listed) listing).member();
        return pass(
                entry.isStarted()
                        ? "This node's member is " + entry.label() + "; it would be replaced."
                        : "This node is on the list as " + entry.id().hex()
                                + (entry.learner() ? ", a learner that" : ", which")
                                + " never joined: it is left from an earlier attempt, and would be used or replaced.");
    }

    /**
     * Nothing answers at this member's endpoint, and its unit is not simply running. A live member is never replaced.
     */
    private static GateResult memberDead(OtherMembers others, HealthObservation observation, ManualCommands commands) {
        String label = others.local().map(Member::label).orElse("this node's member");
        String stopFirst =
                "A running member is not replaced; see: etcd-agentctl diagnose. To replace it anyway, stop it first: "
                        + commands.stop();
        Optional<MemberStatus> answer = others.local().flatMap(others::status);
        if (answer.isPresent()) {
            return fail(
                    label + " is alive: it answers, and has applied "
                            + answer.get().raftAppliedIndex() + " entries of the raft log.",
                    stopFirst);
        }
        if (observation.unit().isEmpty()) {
            return fail(StopGates.unitUnread(observation), "Clear the gate unit-known first");
        }
        UnitState unit = observation.unit().get();
        boolean starting = unit.activeState() == UnitState.ActiveState.ACTIVATING && !unit.isAutoRestarting();
        boolean running = unit.isActive() || starting;
        Optional<Liveness> liveness = others.local().map(observation.cluster()::liveness);
        if (liveness.equals(Optional.of(Liveness.ALIVE))) {
            return fail(
                    label + " does not serve this agent, but a process listens at its address.",
                    running ? stopFirst : "Its unit is down, so find that process and stop it: ss -ltnp");
        }
        boolean keepsExiting = unit.restarts() > 0 && !liveness.equals(Optional.of(Liveness.UNKNOWN));
        return running && !keepsExiting
                ? fail(
                        label + " does not answer, but its etcd is running or starting (" + unit.describe()
                                + "). It may only need time, or its peers.",
                        stopFirst)
                : pass(label + " is dead: it does not answer, and its unit is " + unit.describe() + ".");
    }

    /**
     * The healthy other voters are a quorum. They then remain one at every step, however many others are down: the
     * removal does not raise the quorum, a learner does not count, and the promotion adds a healthy voter. One voter
     * alone is a quorum if this node has no vote.
     */
    private static GateResult quorumWithoutMe(OtherMembers others) {
        List<Member> voters = others.voters();
        if (others.hasQuorum()) {
            return pass(
                    voters.size() > 1
                            ? others.quorumCount() + "."
                            : "The cluster has one voter, " + labels(voters)
                                    + ", as after a rebuild. With this node it has two, and needs both until a third"
                                    + " one joins.");
        }
        if (voters.isEmpty()) {
            return fail(
                    "This member is the whole cluster: there is no other copy of the data to recover it from.",
                    "This is for you to decide. To restore a backup, which loses every later write: etcd-agentctl"
                            + " rebuild --backup FILE");
        }
        return voters.size() < others.list().quorum()
                ? fail(
                        "The cluster has two voters, and the other one, " + labels(voters)
                                + ", has no quorum by itself: it can neither remove this member nor add a new one.",
                        "This is for you to decide. Start this member with its own data, if a good copy exists; or,"
                                + " on the host of the other one: etcd-agentctl rebuild. A cluster of three can spare"
                                + " one member")
                : fail(
                        others.quorumCount() + ": " + String.join("; ", others.unhealthyVoters()) + ".",
                        BRING_BACK_OTHERS);
    }

    /** No other member is joining: etcd allows one learner at a time, and this node's new member will be one. */
    private static GateResult noLearnerJoining(OtherMembers others) {
        return withRemedy(
                StopGates.nobodyJoining(others.all().stream()
                        .filter(member -> member.learner() || !member.isStarted())
                        .toList()),
                SEE_STEPS);
    }

    /** The others agree on a leader among themselves, so no election is under way. */
    private static GateResult oneLeader(OtherMembers others) {
        boolean ownLeads = others.local()
                .filter(local -> Set.copyOf(others.leaders().values()).equals(Set.of(local.id())))
                .isPresent();
        return ownLeads
                ? fail(
                        "The other members name this member as their leader: it is alive, or was a moment ago.",
                        "If it is dead, they elect another within seconds; check again: " + StopGates.LOOK_AT_STATUS)
                : StopGates.agreedLeader(others);
    }

    /** If etcd is started now, it follows the settings for joining: the state {@code existing}, and the members. */
    private static GateResult joinSettings(Optional<String> obstacle) {
        return obstacle.map(reason -> fail(
                        "This node's etcd cannot be told how to join: " + reason + ".",
                        "Let the unit take ETCD_INITIAL_CLUSTER, ETCD_INITIAL_CLUSTER_STATE, ETCD_NAME and"
                                + " ETCD_INITIAL_ADVERTISE_PEER_URLS from the environment; see: etcd-agent"
                                + " --check-config. Or recover the member by hand: man etcd-agentctl, RECOVER BY HAND"))
                .orElseGet(() -> pass("This node's etcd reads from its environment how to join."));
    }

    /** The data can be moved aside. None of it is ever deleted. */
    private static GateResult dataDirectory(DataState data) {
        return data instanceof DataState.Immovable immovable
                ? fail("The data cannot be moved aside: " + immovable.reason() + ".", immovable.remedy())
                : pass("To be moved aside: " + ((DataState.Movable) data).description() + ".");
    }

    /** There is room for the new data next to the old data, which is kept, and for the snapshot. */
    private static GateResult diskSpace(DataState data) {
        if (!(data instanceof DataState.Movable room)) {
            return fail(
                    "The data directory is not known, so neither is its free space.",
                    "Clear the gate data-directory first");
        }
        String description =
                "The new data needs " + FileSize.format(room.required()) + " next to the old, which is kept, and "
                        + FileSize.format(room.free()) + " is free; the snapshot needs "
                        + FileSize.format(room.snapshotRequired())
                        + " of " + FileSize.format(room.snapshotFree()) + ".";
        return room.free() >= room.required() && room.snapshotFree() >= room.snapshotRequired()
                ? pass(description)
                : fail(
                        description,
                        "Free some space on this node: df -h. Earlier recoveries kept old data in the data"
                                + " directory (*.removed-*), and snapshots in the agent's state directory");
    }

    /**
     * The data cannot be used any more, and a new member repairs that. This gate is soft, because an operator may know
     * better than the catalogue.
     */
    private static GateResult dataUnusable(FailureCause cause) {
        if (cause instanceof FailureCause.RepairedByRecovery repaired) {
            return pass("Diagnosis " + repaired.id() + ": " + repaired.description());
        }
        if (cause instanceof FailureCause.OperatorDecision undecided) {
            return fail("Diagnosis " + undecided.id() + ": " + undecided.description(), undecided.remedy());
        }
        if (cause instanceof FailureCause.NotRepairedByRecovery other) {
            return fail(
                    "Diagnosis " + other.id() + ": " + other.description()
                            + " Replacing the member would not fix that.",
                    other.remedy());
        }
        return fail(
                        "It is not known why this member is down: " + ((FailureCause.Unknown) cause).description(),
                        "See: etcd-agentctl diagnose. If you know that its data is lost, repeat the command with"
                                + " --override data-unusable")
                .retryWith(RetryOption.override(GateId.DATA_UNUSABLE));
    }
}
