package io.etcdagent.daemon.recover;

import static io.etcdagent.daemon.etcd.model.Member.labels;
import static io.etcdagent.daemon.operation.gates.Gate.hard;
import static io.etcdagent.daemon.operation.gates.Gate.soft;
import static io.etcdagent.daemon.operation.gates.GateMessages.CHECK_CONFIG;
import static io.etcdagent.daemon.operation.gates.GateResult.fail;
import static io.etcdagent.daemon.operation.gates.GateResult.pass;

import io.etcdagent.daemon.cluster.assessment.DataContents;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateMessages;
import io.etcdagent.daemon.operation.gates.GateResult;
import io.etcdagent.daemon.operation.gates.OtherMembers;
import io.etcdagent.daemon.operation.gates.StopGates;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.recover.RecoverGates.DataState;
import io.etcdagent.daemon.recover.RecoverGates.JoinSupport;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Step;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** The gates for adding this host to a cluster, optionally in place of one of its members. */
public final class JoinGates {

    /** The gates in display order. */
    public static final List<Gate<JoinContext>> GATES = List.of(
            hard(
                    GateId.UNIT_STATE,
                    context -> StopGates.unitState(
                            context.host().observation(), context.host().spelling())),
            hard(GateId.ETCD_BINARY, context -> etcdBinary(context.host())),
            hard(GateId.NOT_A_MEMBER, JoinGates::notAMember),
            hard(GateId.MEMBER_IDENTIFIED, JoinGates::replacedMemberIdentified),
            soft(GateId.HOST_LOST, JoinGates::hostLost),
            hard(GateId.OTHERS_HEALTHY, JoinGates::othersHealthy),
            soft(
                    GateId.NO_ALARM,
                    context -> StopGates.noAlarm(context.cluster(), Set.of()).withAdvice(onMemberHost(Show.ALARMS))),
            hard(GateId.NO_LEARNER_JOINING, JoinGates::noLearnerJoining),
            hard(
                    GateId.ONE_LEADER,
                    context -> StopGates.agreedLeader(context.remainingMembers(), GateId.OTHERS_HEALTHY)),
            hard(GateId.NO_OTHER_DISRUPTION, JoinGates::noOtherDisruption),
            hard(GateId.CAN_ADD_LEARNER, JoinGates::canAddLearner),
            hard(GateId.UNIQUE_MEMBER, JoinGates::uniqueMember),
            hard(GateId.PEER_CONNECTIVITY, context -> peerConnectivity(context.host(), context.peerErrors())),
            hard(GateId.DATA_DIRECTORY, context -> RecoverGates.dataDirectory(context.data())),
            hard(GateId.DISK_SPACE, context -> RecoverGates.diskSpace(context.data())));

    private static final Step LEAVE_FIRST =
            Steps.LEAVE.withPurpose("To move it to another cluster, first leave this one");

    private JoinGates() {}

    /**
     * The state of this host, which does not depend on the target cluster.
     *
     * @param observation a fresh observation of the unit, and of the agent's current cluster
     * @param configuredMember the new member according to etcd's settings
     */
    public record HostState(
            HealthObservation observation,
            ConfiguredMember configuredMember,
            JoinSupport joinSupport,
            DataContents data,
            Spelling spelling) {

        /** Returns whether the local etcd serves in that cluster. Forks share their IDs, but not their member lists. */
        public boolean servesIn(ClusterView target) {
            ClusterView own = observation.cluster();
            return own.members().equals(target.members()) && own.isLocalMemberServing();
        }

        /** Returns whether the agent has found that cluster beside its own one, or in its place. */
        public boolean hasDetected(ClusterView target) {
            return observation.cluster().otherClusters().stream()
                    .anyMatch(other -> target.members().equals(Optional.of(other.members())));
        }

        private boolean monitors(ClusterView target) {
            return observation.cluster().clusterId().equals(target.clusterId());
        }

        /**
         * Returns the cluster as it will be once the join has stopped the local etcd, to which the ports of a member with
         * this host's peer URL belong. If they are open although that is down, the member is alive elsewhere.
         */
        public ClusterView asJoinTarget(ClusterView cluster) {
            return cluster.with(copy -> copy.observations(cluster.observations().stream()
                    .map(probe -> isLocalEtcd(probe, cluster) ? probe.withLiveness(Liveness.DEAD) : probe)
                    .toList()));
        }

        private boolean isLocalEtcd(MemberObservation probe, ClusterView cluster) {
            return configuredMember.isOnThisHost(probe.member())
                    && !cluster.hasForeignAddress(probe.member())
                    && !(isEtcdDown() && probe.liveness() == Liveness.ALIVE);
        }

        public boolean isEtcdDown() {
            return observation.unitMatches(UnitState::isDown);
        }
    }

    /**
     * The input of the join gates.
     *
     * @param cluster the cluster to join, with a member list that a quorum has confirmed
     * @param replace the name or ID of the member to replace, if any
     * @param permissionError why the agent is not authorized to change the membership; empty if it is authorized
     * @param peerErrors the reasons why the new member could not communicate with its peers, as sentences
     */
    public record JoinContext(
            HostState host,
            ClusterView cluster,
            Optional<String> replace,
            RecordState record,
            Optional<String> permissionError,
            List<String> peerErrors,
            DataState data) {

        private MemberList members() {
            return cluster.members().orElseThrow();
        }

        private Optional<Member> replaced() {
            return findReplaced(cluster, replace, host.configuredMember());
        }

        /** Returns the members that stay in the cluster. A serving voter is never replaced. */
        private OtherMembers remainingMembers() {
            return new OtherMembers(members(), replaced().filter(member -> !isServingVoter(member)), cluster);
        }

        private boolean isServingVoter(Member member) {
            return cluster.servingVoters().contains(member);
        }
    }

    /**
     * Returns the member that the join replaces: the requested one or, by default, an entry with this host's peer URL
     * that never started, or that also has its name and is not serving.
     */
    public static Optional<Member> findReplaced(ClusterView cluster, Optional<String> replace, ConfiguredMember local) {
        MemberList list = cluster.members().orElseThrow();
        List<Member> matches = replace.map(list::findByNameOrId)
                .orElseGet(() -> list.members().stream()
                        .filter(member -> local.isOnThisHost(member)
                                && (!member.isStarted() || member.name().equals(local.name())))
                        .filter(member -> !cluster.isServing(member))
                        .toList());
        return matches.size() == 1 ? Optional.of(matches.get(0)) : Optional.empty();
    }

    /** Evaluates all gates. The lock gate is included only if the operation holds the lock. */
    public static List<GateView> check(JoinContext context, Optional<LockState> lock, Set<GateId> overrides) {
        List<GateView> gates = new ArrayList<>();
        gates.add(GateView.pass(
                GateId.CLUSTER_REACHABLE,
                "Cluster " + context.members().clusterId().hex() + " has a quorum."));
        gates.addAll(Gate.check(GATES, context, overrides));
        lock.ifPresent(state -> gates.add(StopGates.lockAvailable(state).toView(GateId.LOCK_AVAILABLE)));
        return gates;
    }

    /** Evaluates the gates that depend only on this host, for a cluster that a rebuild has yet to create. */
    public static List<GateView> checkInAdvance(HostState host, List<String> peerErrors, DataState data) {
        return Gate.pruneCauses(List.of(
                etcdBinaryInAdvance(host).toView(GateId.ETCD_BINARY),
                hasOwnName(host).toView(GateId.UNIQUE_MEMBER),
                peerConnectivity(host, peerErrors).toView(GateId.PEER_CONNECTIVITY),
                RecoverGates.dataDirectory(data).toView(GateId.DATA_DIRECTORY),
                RecoverGates.diskSpace(data).toView(GateId.DISK_SPACE)));
    }

    /** The member may still be a healthy voter, so this advises neither a stop nor the manual steps of a join. */
    private static GateResult etcdBinaryInAdvance(HostState host) {
        if (host.joinSupport() instanceof JoinSupport.Unsupported unsupported) {
            return fail("The agent cannot run etcd to copy the data: " + unsupported.reason() + ".", CHECK_CONFIG);
        }
        if (host.joinSupport() instanceof JoinSupport.SettingsChanged && !host.isEtcdDown()) {
            return fail(
                    "etcd runs with another name, peer URL or data directory than the agent finds for its next start.",
                    CHECK_CONFIG.withPurpose(
                            "Correct those settings, or restart the member to apply them. To compare them"));
        }
        return etcdBinary(host);
    }

    /** Returns the failed gate for an endpoint that returns no confirmed member list. */
    public static GateView unreachable(HostState host, String reason) {
        if (host.joinSupport() instanceof JoinSupport.SettingsChanged) {
            // The agent may not have loaded the TLS files of the new settings.
            return etcdBinary(host).toView(GateId.ETCD_BINARY);
        }
        return GateView.fail(
                        GateId.CLUSTER_REACHABLE,
                        "Cannot read the member list: " + reason + ".",
                        onMemberHost(Show.CAUSE),
                        CHECK_CONFIG.withPurpose("To check the TLS files and credentials that this agent uses"))
                .withRemedy("The endpoint must be the client URL of a voter.");
    }

    /** Returns the failed gate for an endpoint that belongs to a different cluster than the confirmed one. */
    public static GateView wrongCluster(URI endpoint, String expectedId, ClusterId actualId, Spelling spelling) {
        return GateView.fail(
                GateId.CLUSTER_REACHABLE,
                endpoint + " belongs to cluster " + actualId.hex() + ", not to the confirmed cluster " + expectedId
                        + ".",
                spelling.spell(Steps.join(endpoint).asDryRun().withPurpose("To see that cluster")));
    }

    /** Returns the failed gate for a host that runs an active member of a multi-member cluster. */
    public static GateView servingMember(Member local, MemberList list, Spelling spelling) {
        return fail(
                        "This host is member " + local.label() + " of cluster "
                                + list.clusterId().hex() + ", which has other members.",
                        spelling.spell(LEAVE_FIRST))
                .toView(GateId.NOT_A_MEMBER);
    }

    private static NextStep onMemberHost(Show report) {
        return NextStep.at(Place.HEALTHY_HOST, "", report);
    }

    private static GateResult etcdBinary(HostState host) {
        if (host.joinSupport() instanceof JoinSupport.SettingsChanged && !host.isEtcdDown()) {
            return previousSettings(host);
        }
        return RecoverGates.etcdBinary(
                host.joinSupport(),
                RecoverGates.manualSteps(Optional.of(host.configuredMember()), Optional.empty(), host.spelling()));
    }

    /**
     * Returns the failure for an etcd that still runs with its previous settings. The agent uses those of the running
     * process, so etcd must be stopped before a join can use the new ones.
     */
    private static GateResult previousSettings(HostState host) {
        boolean unused =
                host.data().database().filter(DataContents.Database::unused).isPresent();
        return fail(
                "etcd is still running with its previous name, peer URLs or data directories. "
                        + (unused ? "It contains no client data." : "Clients may be using it."),
                host.spelling()
                        .here(
                                unused
                                        ? "Stop it, then retry the join"
                                        : "If it is no longer needed, stop it, then retry the join",
                                Control.STOP));
    }

    /**
     * Passes if the join may stop the local etcd: no quorum depends on it, except that of a cluster which the operator
     * gives up by joining its rival. IDs alone do not prove membership, because etcd derives them from the settings and a
     * reinstalled host can bootstrap with its previous IDs.
     */
    private static GateResult notAMember(JoinContext context) {
        HostState host = context.host();
        ClusterView target = context.cluster();
        if (host.servesIn(target)) {
            return fail("This host is already a member of this cluster.");
        }
        boolean failing = host.observation().isInRestartLoop();
        boolean obsolete = host.hasDetected(target)
                || host.observation().cluster().quorum() == Quorum.LOST
                || (host.monitors(target)
                        && host.data().owner().findOwner(target).isEmpty());
        return host.isEtcdDown() || failing || obsolete || host.data().isStandalone()
                ? pass("No cluster that is kept depends on this host's etcd.")
                : fail(
                        "etcd is running, and may be a member of a cluster that has other members.",
                        host.spelling().spell(LEAVE_FIRST),
                        host.spelling()
                                .here("If no cluster needs it, stop it, then retry the join", Control.STOP)
                                .optional());
    }

    /** Passes if the member to replace is unambiguous, and safe to remove before the new one is added. */
    private static GateResult replacedMemberIdentified(JoinContext context) {
        Member member = context.replaced().orElse(null);
        if (member == null) {
            return context.replace()
                    .map(name -> fail(
                            (context.members().findByNameOrId(name).isEmpty()
                                            ? "No member has"
                                            : "Several members have")
                                    + " the name or ID " + name + ".",
                            "Pass the ID of the member to --replace. If it has already been removed, omit --replace."))
                    .orElseGet(() -> pass("No member will be replaced."));
        }
        if (context.replace().isEmpty() && context.cluster().hasForeignAddress(member)) {
            return fail(
                    RemovalGates.describeForeignAddress(member),
                    "Give this host its own name and addresses. Only if no other host runs that member, pass its ID to --replace.");
        }

        if (context.isServingVoter(member)) {
            Spelling spelling = context.host().spelling();
            return fail(
                            member.label() + " is running, and --replace is for a member that is down.",
                            spelling.spell(Steps.join(context.cluster().servingVoters())
                                    .withPurpose("First add this host")),
                            spelling.spell(Steps.leaveAfterJoin(member.hostName())))
                    .withCause(GateId.NOT_A_MEMBER);
        }
        if (!member.learner() && context.cluster().liveness(member) == Liveness.ALIVE) {
            return fail(
                    member.label() + " is unhealthy but may still be running: a process is listening on its address.",
                    GateMessages.askHosts(List.of(member)),
                    context.host()
                            .spelling()
                            .spell(Step.at(
                                    Place.named(member.hostName()),
                                    "To stop it and replace it anyway",
                                    Control.DISABLE))
                            .optional());
        }
        return pass(member.label() + " will be removed before the new member is added.");
    }

    private static GateResult hostLost(JoinContext context) {
        OtherMembers others = context.remainingMembers();
        return others.subject().filter(member -> !member.learner()).isPresent()
                ? RemovalGates.hostLost(others)
                : pass("No voter will be removed before the new member is added.");
    }

    /**
     * Passes if the other voters are healthy. Before 3.5.30 and 3.6.11, etcd refuses to add a member while a voter is
     * down.
     */
    private static GateResult othersHealthy(JoinContext context) {
        OtherMembers others = context.remainingMembers();
        List<Member> unhealthy = others.unhealthyVoters();
        if (unhealthy.isEmpty()) {
            return pass("Healthy: " + labels(others.voters()) + ".");
        }
        Optional<GateResult> lostWrites = others.checkLostWrites();
        if (lostWrites.isPresent()) {
            return lostWrites.get();
        }
        Member first = unhealthy.get(0);
        Step hostLostStep = context.replace().isEmpty() && unhealthy.size() == 1
                ? Steps.replace(context.cluster(), first).withPurpose("To replace it with this host")
                : Steps.remove("If it is permanently lost", first.id()).on(Place.HEALTHY_HOST);
        return fail(
                        others.describeUnhealthyVoters(),
                        GateMessages.askHosts(unhealthy),
                        context.host().spelling().spell(hostLostStep.onlyIf(Condition.HOST_LOST)))
                .withCause(GateId.MEMBER_IDENTIFIED);
    }

    private static GateResult noLearnerJoining(JoinContext context) {
        return StopGates.noOtherLearner(
                context.remainingMembers().all().stream()
                        .filter(Member::learner)
                        .toList(),
                context.cluster());
    }

    /** Evaluates the shared gate with other advice, because its commands would run against this agent's cluster. */
    private static GateResult noOtherDisruption(JoinContext context) {
        return StopGates.noOtherDisruption(context.record()).withAdvice(onMemberHost(Show.LOCK));
    }

    private static GateResult canAddLearner(JoinContext context) {
        Optional<String> oldVersion = context.cluster()
                .statuses()
                .map(MemberStatus::version)
                .filter(version -> EtcdVersion.parse(version)
                        .filter(EtcdVersion::supportsLearners)
                        .isEmpty())
                .findFirst();
        // A former member has no other way back, so it is added as a voter.
        boolean returning =
                context.host().hasDetected(context.cluster()) || context.host().monitors(context.cluster());
        if (oldVersion.isPresent() && !returning) {
            return fail(
                    "The cluster runs etcd " + oldVersion.get()
                            + ", which does not support learners, so a failed join could cause a loss of quorum.",
                    "Upgrade the cluster to etcd 3.4 or later first.");
        }
        return context.permissionError()
                .map(error -> fail(
                        "Changing the membership requires the root role: " + error,
                        "Configure this agent with the credentials of a user with that role, as described in etcd-agent(8).",
                        CHECK_CONFIG))
                .orElseGet(() -> pass("The agent is authorized to add a learner."));
    }

    /** Passes if this host has a unique name, and unique peer URLs that the other members can reach. */
    private static GateResult uniqueMember(JoinContext context) {
        ConfiguredMember local = context.host().configuredMember();
        NextStep showSettings = showSettings(context.host());
        Optional<Member> replaced = context.replaced();
        for (Member member : context.remainingMembers().all()) {
            if (member.name().equals(local.name()) || local.sharesPeerUrl(member)) {
                GateResult result = fail(
                        member.label() + " already has the "
                                + (local.sharesPeerUrl(member)
                                        ? "peer URL " + local.joinUrls()
                                        : "name " + local.name())
                                + ".",
                        "Set a unique name and initial-advertise-peer-urls on this host.",
                        showSettings);
                // For an unhealthy member, the others-healthy gate suggests --replace, which also resolves this
                // conflict.
                return context.cluster().isHealthy(member)
                        ? result.withCause(GateId.NOT_A_MEMBER)
                        : result.withCause(GateId.OTHERS_HEALTHY);
            }
        }
        List<Member> others = context.remainingMembers().all();
        List<Member> loopbackMembers = others.stream()
                .filter(member -> EtcdSettings.isLoopbackOrWildcard(member.peerUrls()))
                .toList();
        if (EtcdSettings.isLoopbackOrWildcard(local.peerUrls()) && loopbackMembers.size() < others.size()) {
            return fail(
                    "The other members cannot reach this host at its peer URL " + local.joinUrls() + ".",
                    "Set initial-advertise-peer-urls and listen-peer-urls to an address of this host.",
                    showSettings);
        }
        if (!EtcdSettings.isLoopbackOrWildcard(local.peerUrls()) && !loopbackMembers.isEmpty()) {
            return fail(
                    "This host cannot reach " + labels(loopbackMembers) + " at a loopback peer URL.",
                    "On that host, set initial-advertise-peer-urls and listen-peer-urls to one of its addresses.",
                    GateMessages.askHosts(loopbackMembers));
        }
        GateResult ownName = hasOwnName(context.host());
        if (!ownName.passed()
                && replaced.filter(member -> member.name().equals(ConfiguredMember.DEFAULT_NAME))
                        .isEmpty()) {
            return ownName;
        }
        return pass("This host will join as " + local.name() + " with the peer URL " + local.joinUrls() + ".");
    }

    private static GateResult hasOwnName(HostState host) {
        return host.configuredMember().name().equals(ConfiguredMember.DEFAULT_NAME)
                ? fail(
                        "etcd has its default name on this host.",
                        "Set a name that identifies this host.",
                        showSettings(host))
                : pass("etcd has a name of its own on this host.");
    }

    private static NextStep showSettings(HostState host) {
        return host.spelling().here("To see where etcd is configured", Control.SETTINGS);
    }

    private static GateResult peerConnectivity(HostState host, List<String> peerErrors) {
        return peerErrors.isEmpty()
                ? pass("This host can listen on its peer address, and the other members accept its connections.")
                : fail(
                                String.join(" ", peerErrors),
                                "Check listen-peer-urls and the firewalls. With TLS, the peer certificate must be issued by the cluster's peer CA and include this host's source address.",
                                CHECK_CONFIG)
                        .withCause(
                                host.joinSupport() instanceof JoinSupport.Supported
                                        ? GateId.UNIQUE_MEMBER
                                        : GateId.ETCD_BINARY);
    }
}
