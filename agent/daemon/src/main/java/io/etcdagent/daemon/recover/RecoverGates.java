package io.etcdagent.daemon.recover;

import static io.etcdagent.daemon.etcd.model.Member.labels;
import static io.etcdagent.daemon.operation.gates.Gate.hard;
import static io.etcdagent.daemon.operation.gates.Gate.soft;
import static io.etcdagent.daemon.operation.gates.GateMessages.AWAIT_ELECTION;
import static io.etcdagent.daemon.operation.gates.GateMessages.CHECK_CONFIG;
import static io.etcdagent.daemon.operation.gates.GateResult.fail;
import static io.etcdagent.daemon.operation.gates.GateResult.pass;

import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.ConfiguredMember.Membership;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateResult;
import io.etcdagent.daemon.operation.gates.OtherMembers;
import io.etcdagent.daemon.operation.gates.StopGates;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;

/** The gates for removing and replacing the dead local member. */
public final class RecoverGates {

    /** The gates in display order. */
    public static final List<Gate<RecoverContext>> GATES = List.of(
            hard(GateId.UNIT_STATE, context -> StopGates.unitState(context.observation(), context.spelling())),
            hard(GateId.CLUSTER_REACHABLE, RecoverGates::clusterReachable),
            hard(GateId.MEMBER_IDENTIFIED, context -> memberIdentified(context.configuredMember(), context.cluster())),
            soft(GateId.SAME_MEMBER, RecoverGates::sameMember),
            hard(GateId.MEMBER_DEAD, context -> context.evaluateOthers(others -> memberDead(others, context))),
            hard(GateId.QUORUM_AFTER_STOP, context -> context.evaluateOthers(RecoverGates::quorumAfterStop)),
            soft(GateId.NO_ALARM, context -> StopGates.noAlarm(context.cluster(), Set.of())),
            hard(GateId.NO_LEARNER_JOINING, context -> context.evaluateOthers(RecoverGates::noLearnerJoining)),
            hard(GateId.ONE_LEADER, context -> context.evaluateOthers(RecoverGates::oneLeader)),
            hard(GateId.NO_OTHER_DISRUPTION, context -> StopGates.noOtherDisruption(context.record())),
            hard(GateId.LOCK_AVAILABLE, context -> StopGates.lockAvailable(context.lock())),
            hard(GateId.ETCD_BINARY, RecoverGates::etcdBinary),
            hard(GateId.DATA_DIRECTORY, context -> dataDirectory(context.data())),
            hard(GateId.DISK_SPACE, context -> diskSpace(context.data())));

    private RecoverGates() {}

    /**
     * The input of the recover gates.
     *
     * @param observation a fresh observation of the unit and the members
     * @param configuredMember the local member according to etcd's settings; empty if they are unavailable
     */
    public record RecoverContext(
            HealthObservation observation,
            LockState lock,
            RecordState record,
            Optional<ConfiguredMember> configuredMember,
            JoinSupport joinSupport,
            DataState data,

            Spelling spelling) {

        private ClusterView cluster() {
            return observation.cluster();
        }

        /** Returns the entry that the recovery would replace. */
        private Optional<Member> entry() {
            return configuredMember.flatMap(member ->
                    cluster().members().flatMap(list -> member.findIn(list).entry()));
        }

        /** Returns whether etcd is running on this host without serving, while the other voters form a quorum. */
        private boolean isRunningOutsideQuorum() {
            return observation.unitMatches(unit -> unit.mainPid() != 0)
                    && !cluster().isLocalMemberServing()
                    && cluster()
                            .members()
                            .filter(list -> cluster().servingVoters().size() >= list.quorum())
                            .isPresent();
        }

        /** Evaluates a gate on the other members, and fails if they cannot be determined. */
        private GateResult evaluateOthers(Function<OtherMembers, GateResult> evaluator) {
            MemberList list = cluster().members().orElse(null);
            if (list != null && configuredMember.isPresent()) {
                Membership membership = configuredMember.get().findIn(list);
                if (!(membership instanceof Membership.Ambiguous)) {
                    return evaluator.apply(new OtherMembers(list, membership.entry(), cluster()));
                }
            }
            return fail("Cannot determine the other members.").withCause(GateId.MEMBER_IDENTIFIED);
        }
    }

    /** Whether the agent can run a temporary etcd with the unit's peer settings to create the new member's data. */
    public sealed interface JoinSupport {

        /**
         * The agent can run that program.
         *
         * @param hostCommand whether the unit itself runs etcd through another program, such as a container engine
         */
        record Supported(Path program, boolean hostCommand) implements JoinSupport {}

        /** The unit runs etcd through another program, such as a container engine, and there is no host command. */
        record Wrapped(String reason) implements JoinSupport {}

        /** etcd cannot be run outside its unit. */
        record Unsupported(String reason) implements JoinSupport {}

        /** A user other than root could replace etcd's binary. */
        record Untrusted(String reason) implements JoinSupport {}

        /** The unit's settings cannot be read completely. */
        record Unknown(String reason) implements JoinSupport {}

        /** The member's name, peer URLs or directories differ from those that the agent read at startup. */
        record SettingsChanged() implements JoinSupport {}
    }

    /** Whether the local data can be moved aside, and how much space is available for its replacement. */
    public sealed interface DataState {

        /**
         * The data can be moved.
         *
         * @param paths the directories that hold old data, if any
         * @param freeBytes the free bytes on the file system of the data directory
         * @param requiredBytes the minimum bytes for the new data, including headroom
         */
        record Movable(List<Path> paths, long freeBytes, long requiredBytes) implements DataState {}

        record Immovable(String reason, String remedy) implements DataState {}
    }

    /** Passes if the member list can be trusted. The local member need not be alive or listed. */
    private static GateResult clusterReachable(RecoverContext context) {
        ClusterView cluster = context.cluster();
        return StopGates.checkMemberList(cluster)
                .orElseGet(() -> pass(
                        "Cluster " + cluster.clusterId().orElseThrow().hex() + " has a quorum without this member."));
    }

    /** Passes if this node has exactly one entry in the member list, or if its entry was removed. */
    private static GateResult memberIdentified(Optional<ConfiguredMember> configuredMember, ClusterView cluster) {
        if (configuredMember.isEmpty() || configuredMember.get().peerUrls().isEmpty()) {
            return unknownSettings();
        }
        ConfiguredMember local = configuredMember.get();
        if (cluster.members().isEmpty()) {
            return fail("Cannot look up " + local.name() + ": no member list is available.")
                    .withCause(GateId.CLUSTER_REACHABLE);
        }
        Membership membership = local.findIn(cluster.members().get());
        if (membership instanceof Membership.Removed removed) {
            return pass("The local member " + removed.id().hex()
                    + " has already been removed. A new member would be added.");
        }
        if (membership instanceof Membership.Ambiguous ambiguous) {
            return fail("Cannot identify the local member. " + ambiguous.reason());
        }
        Member entry = membership.entry().orElseThrow();
        if (entry.isStarted()) {
            return pass("The local member " + entry.label() + " would be replaced.");
        }
        return pass("This node is listed as the unstarted " + (entry.learner() ? "learner " : "voter ")
                + entry.id().hex() + " from a previous attempt. That entry would be reused or replaced.");
    }

    public static GateResult unknownSettings() {
        return fail("Cannot determine the name and peer URLs of the local etcd.", CHECK_CONFIG);
    }

    private static GateResult sameMember(RecoverContext context) {
        return context.entry()
                .map(member -> RemovalGates.hasAddressOf(member, context.cluster()))
                .orElseGet(() -> pass("No member would be removed."));
    }

    /**
     * Passes unless the member serves or may be serving. An etcd that runs in its unit is stopped, after which the
     * member's ports must be closed. They are not if this host is a clone of the one that runs the member.
     */
    private static GateResult memberDead(OtherMembers others, RecoverContext context) {
        ClusterView cluster = context.cluster();
        String label = others.subject().map(Member::label).orElse("The local member");
        if (others.subject().filter(cluster::isServing).isPresent()) {
            // Without a step of its own, the refusal gets the plan, which attends to the unhealthy members.
            return StopGates.othersHealthy(others).passed()
                    ? fail(
                            label + " is serving requests.",
                            context.spelling()
                                    .here("To replace the member anyway, stop it first", Operate.STOP)
                                    .optional())
                    : fail(label + " is serving requests.");
        }
        Optional<MemberObservation> probe = others.subject().map(Member::id).flatMap(cluster::observation);
        if (probe.filter(MemberObservation::rejectsAgent).isPresent()) {
            return fail(label + " rejects this agent, but may be serving other clients.");
        }
        UnitState unit = context.observation().unit().orElse(null);
        if (unit == null) {
            return StopGates.unitState(context.observation(), context.spelling())
                    .withCause(GateId.UNIT_STATE);
        }
        if (!unit.isDown() && !unit.isAutoRestarting()) {
            return pass(label + " is running but is not serving requests. It would be stopped.");
        }
        return probe.filter(member -> member.liveness() == Liveness.ALIVE).isPresent()
                ? fail(
                        "The unit is down, but a process is listening on the address of " + label + ".",
                        "The member may be running outside its unit or on another host.",
                        NextStep.here("To find a local process", new Shell("ss -ltnp")))
                : pass(label + " is not responding, and its unit state is " + unit.describe() + ".");
    }

    /**
     * Passes if the other healthy voters form a quorum. The quorum then holds throughout the recovery: the removal does
     * not increase the quorum size, a learner does not count toward it, and the promotion adds a healthy voter. A
     * single other voter is enough if the local node is not a voter.
     */
    private static GateResult quorumAfterStop(OtherMembers others) {
        List<Member> voters = others.voters();
        if (others.hasQuorum()) {
            return pass(others.describeQuorum());
        }
        if (voters.isEmpty()) {
            return fail("This member is the only voter, so there is no other copy of the data to recover from.");
        }
        if (voters.size() < others.memberList().quorum()) {
            return fail("The cluster has two voters. " + labels(voters)
                    + " alone is not a quorum and cannot remove or add a member.");
        }
        return others.checkLostWrites()
                .orElseGet(() -> fail(others.describeQuorum() + " " + others.describeUnhealthyVoters()));
    }

    /** Passes if no other member is joining. Beside a standby learner, the new member is added as a voter if that is safe. */
    private static GateResult noLearnerJoining(OtherMembers others) {
        boolean mayAddVoter = others.quorum().toleratesUnstartedVoter();
        List<Member> joiningMembers = others.all().stream()
                .filter(member -> member.learner() || !member.isStarted())
                .filter(member -> !(mayAddVoter && others.cluster().isStandby(member)))
                .toList();
        return StopGates.noOtherLearner(joiningMembers, others.cluster());
    }

    /** Passes if the other members agree on a leader other than the local member. */
    private static GateResult oneLeader(OtherMembers others) {
        Set<MemberId> leaders = Set.copyOf(others.leaders().values());
        boolean localIsLeader = others.subject().isPresent()
                && leaders.equals(Set.of(others.subject().get().id()));
        if (localIsLeader
                && others.subject().filter(others.cluster()::isServing).isPresent()) {
            // No election is to be expected.
            return fail("This member is the leader.").withCause(GateId.MEMBER_DEAD);
        }
        return localIsLeader
                ? fail("The other members still report this member as their leader.", AWAIT_ELECTION)
                : StopGates.agreedLeader(others, GateId.QUORUM_AFTER_STOP);
    }

    /**
     * Passes if the agent can run etcd directly. If the settings have changed, advises stopping etcd first, because the
     * agent reads those of the running process.
     */
    private static GateResult etcdBinary(RecoverContext context) {
        if (context.joinSupport() instanceof JoinSupport.SettingsChanged && context.isRunningOutsideQuorum()) {
            return fail(
                    "etcd is still running with its previous name, peer URLs or data directories.",
                    context.spelling()
                            .here("To stop it and apply the change to the agent", Control.STOP, ControlAgent.RESTART));
        }
        return etcdBinary(
                context.joinSupport(), manualSteps(context.configuredMember(), context.entry(), context.spelling()));
    }

    /** Checks whether the agent can run etcd, for an operation that has no manual alternative. */
    public static GateView checkEtcdBinary(JoinSupport support) {
        return etcdBinary(support, new NextStep[0]).toView(GateId.ETCD_BINARY);
    }

    /** Passes if the agent can run etcd directly. Otherwise, lists the steps for a manual replacement. */
    static GateResult etcdBinary(JoinSupport support, NextStep[] manualSteps) {
        if (support instanceof JoinSupport.Supported supported) {
            return pass("The agent can run " + supported.program() + " to copy the data from the other members.");
        }
        if (support instanceof JoinSupport.Wrapped wrapped) {
            return fail(
                    "The agent needs an etcd on this host to copy the data, but " + wrapped.reason() + ".",
                    NextStep.here(
                            "To copy etcd out of its image, with docker or podman", new Shell(Deployment.COPY_COMMAND)),
                    NextStep.here(
                            "To use it, with any flags of the container after the path",
                            new Shell(
                                    "echo 'ETCD_AGENT_ETCD_COMMAND=/opt/etcd/etcd' >>/etc/default/etcd-agent && systemctl restart etcd-agent")));
        }
        if (support instanceof JoinSupport.Unsupported unsupported) {
            return fail(
                    "The agent cannot run etcd to copy the data: " + unsupported.reason() + ".",
                    "Add the member manually, with the ETCDCTL_* variables set for a healthy member.",
                    manualSteps);
        }
        if (support instanceof JoinSupport.Untrusted untrusted) {
            return fail("The agent cannot run etcd: " + untrusted.reason() + ".", ProcessLauncher.REMEDY + ".");
        }
        if (support instanceof JoinSupport.Unknown unknown) {
            // No final period, because the reason may end with a command.
            return fail("Cannot determine etcd's settings. " + unknown.reason(), CHECK_CONFIG);
        }
        return fail(
                "etcd's name, peer URLs or data directories have changed since the agent started.",
                NextStep.here("To apply the change to the agent", ControlAgent.RESTART));
    }

    /**
     * Returns the steps of a manual replacement. The settings are changed before the data is moved, so that etcd cannot
     * bootstrap a new cluster in between.
     */
    static NextStep[] manualSteps(
            Optional<ConfiguredMember> configuredMember, Optional<Member> entry, Spelling spelling) {
        String name = configuredMember.map(ConfiguredMember::name).orElse("NAME");
        String peerUrls = configuredMember.map(ConfiguredMember::joinUrls).orElse("URL");
        Etcdctl etcdctl = EtcdctlCommand.of(List.of(), Optional.empty());
        List<NextStep> steps = new ArrayList<>();
        steps.add(spelling.here("To stop etcd", Control.STOP));
        entry.ifPresent(member -> steps.add(spelling.here(
                "To remove the old member",
                etcdctl.with("member", "remove", member.id().hex()))));
        steps.add(spelling.here(
                "To add the new member", etcdctl.with("member", "add", name, "--learner", "--peer-urls=" + peerUrls)));
        steps.add(spelling.here(
                "Configure etcd with the printed ETCD_INITIAL_* values, and move 'member' out of its data directory. Then",
                Control.START));
        steps.add(spelling.here(
                "Once it has caught up, promote it by the ID that was printed",
                etcdctl.with("member", "promote", "ID")));
        return steps.toArray(NextStep[]::new);
    }

    /** Passes if the data can be moved aside. The agent never deletes data. */
    static GateResult dataDirectory(DataState data) {
        if (data instanceof DataState.Immovable immovable) {
            return fail("The data cannot be moved aside: " + immovable.reason() + ".", immovable.remedy());
        }
        List<Path> paths = ((DataState.Movable) data).paths();
        return pass(
                paths.isEmpty()
                        ? "There is no data to move aside."
                        : "The old data in "
                                + paths.stream().map(Path::toString).collect(Collectors.joining(" and "))
                                + " can be moved aside.");
    }

    /** Passes if there is room for the new data in addition to the old data. */
    static GateResult diskSpace(DataState data) {
        NextStep checkSpace = NextStep.here("To check the free space", new Shell("df -h"));
        if (!(data instanceof DataState.Movable space)) {
            return fail("Cannot determine the free space of the data directory.", checkSpace)
                    .withCause(GateId.DATA_DIRECTORY);
        }
        String evidence = "The new data needs " + FileSize.format(space.requiredBytes())
                + " in addition to the old data (" + FileSize.format(space.freeBytes()) + " free).";
        return space.freeBytes() >= space.requiredBytes()
                ? pass(evidence)
                : fail(
                        evidence,
                        "Free up disk space on this node. Previous recoveries leave old data in the data directory (*.removed-*).",
                        checkSpace);
    }
}
