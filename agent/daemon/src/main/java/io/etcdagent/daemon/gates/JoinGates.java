package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.gates.Gate.hard;
import static io.etcdagent.daemon.gates.Gate.soft;
import static io.etcdagent.daemon.gates.GateMessages.CHECK_CONFIG;
import static io.etcdagent.daemon.gates.GateMessages.labels;
import static io.etcdagent.daemon.gates.GateResult.fail;
import static io.etcdagent.daemon.gates.GateResult.pass;

import io.etcdagent.daemon.assessment.ConfiguredMember;
import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.discovery.EtcdSettings;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdVersion;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.UrlHost;
import io.etcdagent.daemon.gates.RecoverGates.DataState;
import io.etcdagent.daemon.gates.RecoverGates.JoinSupport;
import io.etcdagent.daemon.gates.StopGates.LockState;
import io.etcdagent.daemon.gates.StopGates.RecordState;
import io.etcdagent.daemon.unit.ManualCommands;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.NextStep.Scope;
import io.etcdagent.protocol.ShellWords;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/** The gates for adding this host to a cluster, optionally in place of one of its members. */
public final class JoinGates {

    /** The gates in display order. */
    public static final List<Gate<JoinContext>> GATES = List.of(
            hard(
                    GateId.UNIT_STATE,
                    context -> StopGates.unitState(
                            context.host().observation(), context.host().manualCommands())),
            hard(GateId.ETCD_BINARY, context -> etcdBinary(context.host())),
            hard(GateId.NOT_A_MEMBER, JoinGates::notAMember),
            soft(GateId.NO_CLIENT_DATA, JoinGates::noClientData),
            hard(GateId.MEMBER_IDENTIFIED, JoinGates::replacedMemberIdentified),
            soft(GateId.HOST_LOST, JoinGates::hostLost),
            hard(GateId.OTHERS_HEALTHY, JoinGates::othersHealthy),
            soft(
                    GateId.NO_ALARM,
                    context -> StopGates.noAlarm(context.cluster(), Set.of())
                            .withAdvice(onMemberHost("etcd-agentctl alarms"))),
            hard(GateId.NO_LEARNER_JOINING, JoinGates::noLearnerJoining),
            hard(
                    GateId.ONE_LEADER,
                    context -> StopGates.agreedLeader(context.remainingMembers(), GateId.OTHERS_HEALTHY)),
            hard(GateId.NO_OTHER_DISRUPTION, JoinGates::noOtherDisruption),
            hard(GateId.CAN_ADD_LEARNER, JoinGates::canAddLearner),
            hard(GateId.UNIQUE_MEMBER, JoinGates::uniqueMember),
            hard(GateId.PEER_CONNECTIVITY, JoinGates::peerConnectivity),
            hard(GateId.DATA_DIRECTORY, context -> RecoverGates.dataDirectory(context.data())),
            hard(GateId.DISK_SPACE, context -> diskSpace(context.data())));

    private static final Pattern LOOPBACK_HOST = Pattern.compile("localhost|127\\.[0-9.]+|\\[::1]");
    private static final String DEFAULT_NAME = "default";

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
            LocalData localData,
            ManualCommands manualCommands) {

        private boolean isEtcdDown() {
            return observation.unit().map(UnitState::isDown).orElse(false);
        }

        /** Returns whether etcd keeps failing to bootstrap, as it does when the cluster does not list this host yet. */
        private boolean isFailingWithoutData() {
            return localData instanceof LocalData.None
                    && observation.unit().map(UnitState::isInRestartLoop).orElse(false);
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
            URI endpoint,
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
            return findReplaced(members(), replace, host.configuredMember());
        }

        /** Returns the members that stay in the cluster, at least until the new member has been verified. */
        private OtherMembers remainingMembers() {
            return new OtherMembers(members(), replaced().filter(member -> isRemovedFirst(member, cluster)), cluster);
        }

        private NextStep replaceStep(String purpose, Member member) {
            return new NextStep(
                    purpose,
                    "etcd-agentctl join " + ShellWords.quote(endpoint.toString()) + " --replace "
                            + member.id().hex());
        }
    }

    /** The contents of the data directory. */
    public sealed interface LocalData {

        record None() implements LocalData {}

        record Unreadable(String reason) implements LocalData {}

        /**
         * The data of a member.
         *
         * @param hasPeers whether another member has ever joined its cluster
         * @param clientData a description of the client data, or empty if there are only the agent's own keys
         */
        record Present(ClusterId cluster, MemberId member, boolean hasPeers, Optional<String> clientData)
                implements LocalData {}
    }

    /**
     * Returns the member that the join replaces: the requested one or, by default, an entry with this host's peer URL
     * that was added but never started.
     */
    public static Optional<Member> findReplaced(MemberList list, Optional<String> replace, ConfiguredMember local) {
        List<Member> matches = replace.map(list::findByNameOrId)
                .orElseGet(() -> list.members().stream()
                        .filter(member -> !member.isStarted() && local.sharesPeerUrl(member))
                        .toList());
        return matches.size() == 1 ? Optional.of(matches.get(0)) : Optional.empty();
    }

    /**
     * Returns whether a replaced member is removed before the new one is added. etcd refuses to add a member while a
     * voter is down or a learner exists. A serving voter is removed last, so that the failure tolerance never drops.
     */
    public static boolean isRemovedFirst(Member replaced, ClusterView cluster) {
        return replaced.learner() || !cluster.isServing(replaced);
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

    /** Returns the failed gate for an endpoint that returns no confirmed member list. */
    public static GateView unreachable(HostState host, String reason) {
        if (host.joinSupport() instanceof JoinSupport.SettingsChanged) {
            // The agent may not have loaded the TLS files of the new settings.
            return etcdBinary(host).toView(GateId.ETCD_BINARY);
        }
        return GateView.fail(
                        GateId.CLUSTER_REACHABLE,
                        "Cannot read the member list: " + reason + ".",
                        onMemberHost("etcd-agentctl health"),
                        CHECK_CONFIG.withPurpose("To check the TLS files and credentials that this agent uses"))
                .withRemedy("The endpoint must be the client URL of a voter.");
    }

    /** Returns the failed gate for an endpoint that belongs to a different cluster than the confirmed one. */
    public static GateView wrongCluster(URI endpoint, String expectedId, ClusterId actualId) {
        return GateView.fail(
                GateId.CLUSTER_REACHABLE,
                endpoint + " belongs to cluster " + actualId.hex() + ", not to the confirmed cluster " + expectedId
                        + ".",
                new NextStep(
                        "To see that cluster",
                        "etcd-agentctl join " + ShellWords.quote(endpoint.toString()) + " --dry-run"));
    }

    /** Returns the failed gate for a host that runs an active member of a multi-member cluster. */
    public static GateView servingMember(Member local, MemberList list) {
        return mustLeave(local.label(), list.clusterId()).toView(GateId.NOT_A_MEMBER);
    }

    private static GateResult mustLeave(String label, ClusterId cluster) {
        return fail(
                "This host is member " + label + " of cluster " + cluster.hex() + ", which has other members.",
                new NextStep("To move it to another cluster, first run", "etcd-agentctl leave").optional());
    }

    private static NextStep onMemberHost(String command) {
        return NextStep.run(command).on(Scope.HEALTHY_HOST);
    }

    private static GateResult etcdBinary(HostState host) {
        if (host.joinSupport() instanceof JoinSupport.SettingsChanged && !host.isEtcdDown()) {
            return previousSettings(host);
        }
        return RecoverGates.etcdBinary(
                host.joinSupport(),
                RecoverGates.manualSteps(
                        Optional.of(host.configuredMember()), Optional.empty(), host.manualCommands()));
    }

    /**
     * While etcd is running, the agent uses the settings of that process. etcd must therefore be stopped before a join
     * can use the new settings.
     */
    private static GateResult previousSettings(HostState host) {
        if (host.localData() instanceof LocalData.Present data && data.hasPeers()) {
            return mustLeave(data.member().hex(), data.cluster());
        }
        boolean unused = host.localData() instanceof LocalData.Present data
                && data.clientData().isEmpty();
        return fail(
                "etcd is still running with its previous name, peer URLs or data directories. "
                        + (unused ? "It contains no client data." : "Clients may be using it."),
                new NextStep(
                        unused
                                ? "Stop it, then retry the join"
                                : "If it is no longer needed, stop it, then retry the join",
                        host.manualCommands().stop()));
    }

    /**
     * Passes unless this host has a member in the target cluster or runs a member of another cluster. IDs alone do not
     * prove membership, because etcd derives them from the settings and a reinstalled host can bootstrap with its
     * previous IDs.
     */
    private static GateResult notAMember(JoinContext context) {
        if (!(context.host().localData() instanceof LocalData.Present data)) {
            return context.host().isEtcdDown() || context.host().isFailingWithoutData()
                    ? pass("This host has no member.")
                    : fail(
                            "etcd is running, but its data cannot be read, so it may be a member of another cluster.",
                            new NextStep("If it is a member of another cluster, first run", "etcd-agentctl leave")
                                    .optional(),
                            new NextStep(
                                    "Otherwise, stop it, then retry the join",
                                    context.host().manualCommands().stop()));
        }
        boolean sameCluster = data.cluster().equals(context.members().clusterId());
        Optional<Member> entry = context.members().find(data.member()).filter(member -> sameCluster);
        if (entry.isPresent() && data.hasPeers()) {
            return fail(
                    "This host already has the data of member " + entry.get().label() + " of this cluster.",
                    NextStep.diagnose(),
                    new NextStep("If that data is unusable", "etcd-agentctl recover").optional());
        }
        if (!sameCluster && data.hasPeers() && !context.host().isEtcdDown()) {
            return mustLeave(data.member().hex(), data.cluster());
        }
        return pass("This host is not an active member of a multi-member cluster.");
    }

    /** Passes if the local data contains nothing that clients may still need. */
    private static GateResult noClientData(JoinContext context) {
        LocalData localData = context.host().localData();
        if (localData instanceof LocalData.Unreadable unreadable) {
            return discardsData(
                    "Cannot determine whether the local database contains client data: " + unreadable.reason() + ".");
        }
        if (!(localData instanceof LocalData.Present data)) {
            return pass("There is no local data.");
        }
        if (data.hasPeers() && data.cluster().equals(context.members().clusterId())) {
            return pass("The local data is an old copy of this cluster's data.");
        }
        if (data.hasPeers()) {
            return fail(
                            "The local data belongs to cluster "
                                    + data.cluster().hex() + ", which has other members.",
                            "Override this gate only if that cluster no longer exists or has removed this member.",
                            new NextStep("Otherwise, first run", "etcd-agentctl leave").optional())
                    .withRetry(RetryOption.override(GateId.NO_CLIENT_DATA))
                    .withCause(GateId.NOT_A_MEMBER);
        }
        return data.clientData()
                .map(description -> discardsData(
                        "The local cluster " + data.cluster().hex() + " contains client data (" + description + ")."))
                .orElseGet(() -> pass("The local cluster " + data.cluster().hex() + " contains no client data."));
    }

    private static GateResult discardsData(String evidence) {
        return fail(evidence, "A join moves this data aside and does not merge it into the cluster.")
                .withRetry(RetryOption.override(GateId.NO_CLIENT_DATA));
    }

    /** Passes if the member to replace is unambiguous, and is either a serving voter or safe to remove first. */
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
        if (!isRemovedFirst(member, context.cluster())) {
            return pass(member.label() + " is running, so it will be removed after the new member has been verified.");
        }
        if (!member.learner() && context.cluster().liveness(member) == Liveness.ALIVE) {
            return fail(
                    member.label() + " is unhealthy but may still be running: a process is listening on its address.",
                    GateMessages.runOn(List.of(member), "etcd-agentctl diagnose"),
                    new NextStep(
                                    "To stop it and replace it anyway",
                                    "systemctl disable --now "
                                            + ShellWords.quote(context.host()
                                                    .manualCommands()
                                                    .unit()))
                            .on(member.hostName())
                            .optional());
        }
        return pass(member.label() + " will be removed before the new member is added.");
    }

    private static GateResult hostLost(JoinContext context) {
        OtherMembers others = context.remainingMembers();
        return others.local().filter(member -> !member.learner()).isPresent()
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
        NextStep hostLostStep = context.replace().isEmpty() && unhealthy.size() == 1
                ? context.replaceStep("To replace it with this host", first)
                : new NextStep(
                                "If it is permanently lost",
                                "etcd-agentctl remove " + first.id().hex())
                        .on(Scope.HEALTHY_HOST);
        return fail(
                        others.describeUnhealthyVoters(),
                        others.diagnoseUnhealthyVoters(),
                        hostLostStep.onlyIf(Condition.HOST_LOST))
                .withCause(GateId.MEMBER_IDENTIFIED);
    }

    private static GateResult noLearnerJoining(JoinContext context) {
        return StopGates.noMemberJoining(context.remainingMembers().all().stream()
                .filter(Member::learner)
                .toList());
    }

    /** Replaces the advice of the shared gate, whose commands would run against this agent's current cluster. */
    private static GateResult noOtherDisruption(JoinContext context) {
        return StopGates.noOtherDisruption(context.record()).withAdvice(onMemberHost("etcd-agentctl lock"));
    }

    private static GateResult canAddLearner(JoinContext context) {
        Optional<String> oldVersion = context.cluster()
                .statuses()
                .map(MemberStatus::version)
                .filter(version -> EtcdVersion.parse(version)
                        .filter(EtcdVersion::supportsLearners)
                        .isEmpty())
                .findFirst();
        if (oldVersion.isPresent()) {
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
        NextStep showSettings = new NextStep(
                "To see where etcd is configured",
                context.host().manualCommands().settings());
        Optional<Member> replaced = context.replaced();
        for (Member member : context.remainingMembers().all()) {
            boolean sameName = member.name().equals(local.name()) && !member.equals(replaced.orElse(null));
            if (sameName || local.sharesPeerUrl(member)) {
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
                .filter(member -> isLoopbackOrWildcard(member.peerUrls()))
                .toList();
        if (isLoopbackOrWildcard(local.peerUrls()) && loopbackMembers.size() < others.size()) {
            return fail(
                    "The other members cannot reach this host at its peer URL " + local.joinUrls() + ".",
                    "Set initial-advertise-peer-urls and listen-peer-urls to an address of this host.",
                    showSettings);
        }
        if (!isLoopbackOrWildcard(local.peerUrls()) && !loopbackMembers.isEmpty()) {
            return fail(
                    "This host cannot reach " + labels(loopbackMembers) + " at a loopback peer URL.",
                    "On that host, set initial-advertise-peer-urls and listen-peer-urls to one of its addresses.",
                    GateMessages.runOn(loopbackMembers, "etcd-agentctl update-peer-url"));
        }
        if (local.name().equals(DEFAULT_NAME)
                && replaced.filter(member -> member.name().equals(DEFAULT_NAME)).isEmpty()) {
            return fail(
                    "etcd has its default name on this host.", "Set a name that identifies this host.", showSettings);
        }
        return pass("This host will join as " + local.name() + " with the peer URL " + local.joinUrls() + ".");
    }

    /** Returns whether all URLs have a loopback or wildcard address, which other hosts cannot use. */
    private static boolean isLoopbackOrWildcard(List<URI> urls) {
        return urls.stream()
                .allMatch(url -> EtcdSettings.isWildcard(url)
                        || LOOPBACK_HOST.matcher(UrlHost.of(url)).matches());
    }

    private static GateResult peerConnectivity(JoinContext context) {
        return context.peerErrors().isEmpty()
                ? pass("This host can listen on its peer address, and the other members accept its connections.")
                : fail(
                                String.join(" ", context.peerErrors()),
                                "Check listen-peer-urls and the firewalls. With TLS, the peer certificate must be issued by the cluster's peer CA and include this host's source address.",
                                CHECK_CONFIG)
                        .withCause(
                                context.host().joinSupport() instanceof JoinSupport.Supported
                                        ? GateId.UNIQUE_MEMBER
                                        : GateId.ETCD_BINARY);
    }

    private static GateResult diskSpace(DataState data) {
        NextStep checkSpace = new NextStep("To check the free space", "df -h");
        if (!(data instanceof DataState.Movable space)) {
            return fail("Cannot determine the free space of the data directory.", checkSpace)
                    .withCause(GateId.DATA_DIRECTORY);
        }
        String evidence = "The new data needs " + FileSize.format(space.requiredBytes()) + " ("
                + FileSize.format(space.freeBytes()) + " free).";
        return space.freeBytes() >= space.requiredBytes() ? pass(evidence) : fail(evidence, checkSpace);
    }
}
