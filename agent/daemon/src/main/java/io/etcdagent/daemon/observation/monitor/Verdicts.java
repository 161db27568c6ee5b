package io.etcdagent.daemon.observation.monitor;

import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.observation.cluster.ClusterSentences;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.daemon.observation.cluster.HostIdentity;
import io.etcdagent.daemon.observation.cluster.Liveness;
import io.etcdagent.daemon.observation.cluster.NodeIdentity;
import io.etcdagent.daemon.observation.cluster.Quorum;
import io.etcdagent.daemon.observation.cluster.Symptom;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.ReasonKind;
import io.etcdagent.protocol.Verdict;
import java.net.URI;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Derives the verdicts for the cluster, its members and this node from an observation, with the reasons ordered by
 * {@link RankedReasons}. Makes no requests. All verdicts are decided here, and other components contribute through
 * {@link AdditionalReasons}.
 */
public final class Verdicts {

    /** How long a check may take while its requests to the members time out, without the agent being at fault. */
    private static final Duration SLOW_CHECK = Duration.ofSeconds(30);

    private final NodeIdentity node;
    private final Duration staleAfter;

    /** The cause of the local member's failure, and its description. */
    public record Diagnosis(DiagnosisId id, Reason reason) {}

    /**
     * What was found outside the health check.
     *
     * @param maintenance that a member is or may be down for maintenance, which degrades the cluster
     * @param node local problems with their remedies, which degrade the node
     * @param diagnosis why the local member is unhealthy
     * @param suspectsChange whether the next step is about a change since a member last worked
     * @param upgrading whether an upgrade is running, during which mixed versions are expected
     */
    public record AdditionalReasons(
            Optional<Reason> maintenance,
            List<Reason> node,
            Optional<Diagnosis> diagnosis,
            boolean suspectsChange,
            boolean upgrading) {

        static final AdditionalReasons NONE =
                new AdditionalReasons(Optional.empty(), List.of(), Optional.empty(), false, false);

        /** Returns whether it is no surprise that the member does not serve. */
        private boolean accountsFor(Member member, ClusterView view) {
            return (diagnosis.isPresent() && view.isLocal(member))
                    || maintenance
                            .filter(reason ->
                                    reason.memberIds().contains(member.id().hex()))
                            .isPresent();
        }
    }

    /**
     * Creates the source of the verdicts for a node.
     *
     * @param staleAfter the age of an observation beyond which the node is degraded
     */
    public Verdicts(NodeIdentity node, Duration staleAfter) {
        this.node = node;
        this.staleAfter = staleAfter;
    }

    /** Returns a health report with only the sections that affect the verdicts. Its first problem is the headline. */
    HealthReport report(HealthObservation observation, Duration age, AdditionalReasons additional) {
        ClusterView view = observation.cluster();
        RankedReasons ranked = new RankedReasons(view, additional);
        List<Reason> clusterReasons = clusterReasons(view, additional, ranked);
        List<Reason> nodeReasons = nodeReasons(observation, additional, ranked);
        ClusterHealth cluster = clusterHealth(view, clusterReasons);
        NodeHealth nodeHealth = nodeHealth(observation, age, withStaleness(nodeReasons, view, age));
        List<Reason> all = new ArrayList<>(HealthReport.isNodeWorse(cluster, nodeHealth) ? nodeReasons : List.of());
        all.addAll(clusterReasons);
        all.addAll(nodeReasons);
        additional.diagnosis().map(Diagnosis::reason).ifPresent(all::add);
        return new HealthReport(cluster, members(view), nodeHealth, null, null)
                .withReasons(withStaleness(ranked.withEvidence(ranked.sort(all)), view, age));
    }

    /** Puts the age of a stale report first, because all of its reasons may be outdated. */
    private List<Reason> withStaleness(List<Reason> reasons, ClusterView view, Duration age) {
        if (!isStale(view, age)) {
            return reasons;
        }
        Reason stale = Reason.problem(
                ReasonKind.AGENT,
                "This report is stale: the last health check was "
                        + Durations.format(age.truncatedTo(ChronoUnit.SECONDS)) + " ago.");
        return Stream.concat(Stream.of(stale), reasons.stream()).toList();
    }

    /**
     * Returns the member list with the health of each member.
     *
     * @param age the age of the observation
     */
    public MembersView members(HealthObservation observation, Duration age) {
        ClusterView view = observation.cluster();
        return new MembersView(
                view.members().map(list -> list.clusterId().hex()).orElse(null),
                members(view),
                view.members().isEmpty() || view.isListUnconfirmed() || isStale(view, age),
                view.listAge().plus(age).toMillis(),
                null);
    }

    private boolean isStale(ClusterView view, Duration age) {
        boolean allRespond = view.observations().stream().allMatch(MemberObservation::isHealthy);
        return age.compareTo(allRespond ? staleAfter : staleAfter.plus(SLOW_CHECK)) > 0;
    }

    /**
     * Returns the cluster's health. The cluster is available if any voter served a linearizable read, which proves a
     * quorum even if this node can reach only one voter. Any other problem makes it degraded.
     */
    ClusterHealth cluster(ClusterView view, AdditionalReasons additional) {
        return clusterHealth(view, clusterReasons(view, additional, new RankedReasons(view, additional)));
    }

    private static ClusterHealth clusterHealth(ClusterView view, List<Reason> reasons) {
        boolean available = view.quorum() == Quorum.SERVING;
        Verdict verdictIfAvailable = reasons.isEmpty() ? Verdict.HEALTHY : Verdict.DEGRADED;
        return new ClusterHealth(
                view.members().map(list -> list.clusterId().hex()).orElse(null),
                available ? verdictIfAvailable : verdictWithoutResponse(view),
                messages(reasons),
                available ? view.failureTolerance() : null);
    }

    private static List<String> messages(List<Reason> reasons) {
        return reasons.stream().map(Reason::message).toList();
    }

    private static List<Reason> clusterReasons(ClusterView view, AdditionalReasons additional, RankedReasons ranked) {
        boolean unavailable = view.quorum() != Quorum.SERVING;
        List<Reason> reasons = clusterWideFindings(view);
        describeQuorum(view)
                .ifPresent(message -> reasons.add(Reason.problem(ReasonKind.QUORUM, message)
                        .consequenceIf(view.replacementCluster().isPresent()
                                || view.quorumLossCause().isPresent())));
        List<Member> members = view.members().map(MemberList::members).orElse(List.of()).stream()
                .sorted(Comparator.comparing(Member::name))
                .toList();
        reasons.addAll(ranked.clusterFindings());
        members.stream()
                .filter(member -> !isExplained(member, view))
                .forEach(member -> reasons.addAll(memberProblems(view, member, additional)));
        members.forEach(member -> ClusterSentences.describeAbsence(view, member)
                .ifPresent(message -> reasons.add(about(member, ReasonKind.MEMBER, message))));

        if (view.members().isPresent()) {
            addLeaderReasons(view, additional, reasons);
            addAlarmReasons(view, reasons);
            members.stream()
                    .filter(member -> member.learner() && view.isServing(member) && !view.isStandby(member))
                    .forEach(member -> reasons.add(about(
                            member, ReasonKind.MEMBER, view.name(member) + " is a learner that has not caught up.")));
            addVersionReasons(view, additional, reasons);
            describeListAge(view).ifPresent(reasons::add);
        }
        additional
                .maintenance()
                .ifPresent(reason -> reasons.add(
                        reason.consequenceIf(unavailable && reason.memberIds().isEmpty())));
        return ranked.sort(reasons);
    }

    /** Returns why the cluster is not available, unless it is, or the findings about its certificates say so. */
    private static Optional<String> describeQuorum(ClusterView view) {
        if (view.members().isEmpty()) {
            return Optional.of(
                    view.missingInitialPeers().isEmpty()
                            ? "No member list is available from the local etcd, its data or the cache: "
                                    + view.alarmsFailure().orElse("unknown error") + "."
                            : describeMissing(view.missingInitialPeers(), false));
        }
        if (view.quorum() == Quorum.SERVING) {
            return Optional.empty();
        }
        if (!view.isListUnconfirmed() && view.statusByMember().isEmpty()) {
            return Optional.of("The cluster has a quorum, but no voter accepts new connections.");
        }
        if (view.isMajorityFailingTls()) {
            return Optional.empty();
        }
        List<Member> missing = view.members().get().voters().stream()
                .filter(voter -> isMissing(voter, view))
                .toList();
        if (missing.isEmpty()) {
            return Optional.of(
                    view.bootstrapping() && lacksQuorum(view)
                            ? "This host has seen no leader since its data was created."
                            : view.quorum().describe());
        }
        // A host on which only etcd is down would refuse the connections.
        boolean silent =
                missing.size() > 1 && missing.stream().allMatch(voter -> view.liveness(voter) == Liveness.UNKNOWN);
        return Optional.of(
                describeMissing(missing.stream().map(Member::hostName).sorted().toList(), view.quorum() == Quorum.LOST)
                        + (silent ? " Their hosts are down or cut off from this one." : ""));
    }

    private static String describeMissing(List<String> names, boolean proven) {
        int last = names.size() - 1;
        return (proven ? "There is no quorum" : "This host reaches no quorum") + ", because "
                + (last == 0
                        ? names.get(0) + " does"
                        : String.join(", ", names.subList(0, last)) + " and " + names.get(last) + " do")
                + " not respond.";
    }

    private static boolean lacksQuorum(ClusterView view) {
        return view.quorum() == Quorum.LOST
                || view.quorum() == Quorum.UNREACHABLE
                || !view.missingInitialPeers().isEmpty();
    }

    /** Returns whether the member is named as a cause of the missing quorum. */
    private static boolean isMissing(Member member, ClusterView view) {
        return lacksQuorum(view) && !member.learner() && view.liveness(member) != Liveness.ALIVE;
    }

    /** Returns the most severe findings, worst first. They apply to both the cluster and this node. */
    private static List<Reason> clusterWideFindings(ClusterView cluster) {
        List<Reason> reasons = new ArrayList<>();
        ClusterSentences.describeOtherClusters(cluster)
                .ifPresent(message -> reasons.add(Reason.problem(ReasonKind.OTHER_CLUSTER, message)));
        cluster.dataLoss().cluster().ifPresent(message -> reasons.add(Reason.problem(ReasonKind.LOST_WRITES, message)));
        return reasons;
    }

    private static Reason about(Member member, ReasonKind kind, String message) {
        return Reason.problem(kind, message).about(List.of(member.id().hex()));
    }

    /**
     * Returns the verdict if no read was served: unknown if only this agent may be shut out, or else
     * unavailable. An expired server certificate and a CA that etcd has not loaded shut out every new client.
     */
    private static Verdict verdictWithoutResponse(ClusterView view) {
        boolean serverFault = view.clientTlsFailures().containsValue(TlsFailure.SERVER_EXPIRED)
                || view.clientTlsFailures().containsValue(TlsFailure.STALE_CA);
        return view.quorum() == Quorum.UNKNOWN && !serverFault && !lacksQuorum(view)
                ? Verdict.UNKNOWN
                : Verdict.UNAVAILABLE;
    }

    /** Returns whether a finding says why the member is unhealthy, which makes the failed request a detail. */
    private static boolean isExplained(Member member, ClusterView view) {
        return view.findingsAbout(member).stream()
                .anyMatch(finding -> finding.isAboutClientPort()
                        || (finding.is(Symptom.Category.FAULT)
                                && (finding.id() == DiagnosisId.ROLLED_BACK
                                        || !view.rolledBackMembers().containsKey(member.id()))));
    }

    private static Optional<Reason> describeListAge(ClusterView view) {
        return view.isListUnconfirmed() && view.members().isPresent()
                ? Optional.of(Reason.problem(
                                ReasonKind.MEMBER_LIST,
                                "The member list is stale (cached "
                                        + Durations.format(view.listAge().truncatedTo(ChronoUnit.SECONDS)) + " ago).")
                        .consequenceIf(view.quorum() != Quorum.SERVING))
                : Optional.empty();
    }

    private static void addLeaderReasons(ClusterView view, AdditionalReasons additional, List<Reason> reasons) {
        Map<Member, MemberStatus> statuses = view.statusByMember();
        Map<MemberId, String> membersByLeader = groupMembersBy(view, MemberStatus::leader);
        String names = membersByLeader.remove(MemberId.NONE);
        if (names != null) {
            List<Member> leaderless = statuses.keySet().stream()
                    .filter(member ->
                            view.status(member.id()).orElseThrow().leader().isNone())
                    .toList();
            boolean explained = leaderless.stream()
                    .allMatch(member -> isExplained(member, view) || additional.accountsFor(member, view));
            reasons.add(Reason.problem(
                            ReasonKind.LEADER, names + (leaderless.size() == 1 ? " has" : " have") + " no leader.")
                    .about(leaderless.stream().map(member -> member.id().hex()).toList())
                    .consequenceIf(explained || lacksQuorum(view)));
        }
        if (membersByLeader.size() > 1) {
            reasons.add(Reason.problem(
                    ReasonKind.LEADER,
                    "Members disagree about the leader: "
                            + formatGroups(membersByLeader, " according to ", id -> name(id, view))));
        }
    }

    private static String name(MemberId id, ClusterView view) {
        return view.find(id).map(view::name).orElse(id.hex());
    }

    private static void addAlarmReasons(ClusterView view, List<Reason> reasons) {
        for (Alarm alarm : view.alarms()) {
            reasons.add(Reason.problem(
                            ReasonKind.ALARM,
                            "Alarm " + alarm.kind() + " is active on " + name(alarm.member(), view) + ".")
                    .about(List.of(alarm.member().hex())));
        }
        if (Alarm.mayBeIncomplete(view.alarms())) {
            reasons.add(
                    Reason.problem(ReasonKind.ALARM, "More alarms may be active. Any client of etcd can raise them."));
        }
        view.alarmsFailure().ifPresent(failure -> {
            reasons.add(Reason.problem(ReasonKind.ALARM, "Cannot read the alarms: " + failure + ".")
                    .consequenceIf(view.quorum() != Quorum.SERVING));
            // A member's status includes its alarms as errors, even without a quorum.
            view.statusByMember().forEach((member, status) -> {
                // A missing leader is reported separately.
                List<String> errors = status.errors().stream()
                        .filter(error -> !error.equals("etcdserver: no leader")
                                || !status.leader().equals(MemberId.NONE))
                        .toList();
                if (!errors.isEmpty()) {
                    reasons.add(about(
                            member,
                            ReasonKind.ALARM,
                            view.name(member) + " reports errors: " + String.join("; ", errors)));
                }
            });
        });
    }

    private static void addVersionReasons(ClusterView view, AdditionalReasons additional, List<Reason> reasons) {
        Map<String, String> versions = groupMembersBy(view, MemberStatus::version);
        if (versions.size() > 1 && !additional.upgrading()) {
            reasons.add(Reason.problem(
                    ReasonKind.VERSION,
                    "Members run different etcd versions: " + formatGroups(versions, " on ", version -> version)));
        }
        if (view.statuses().anyMatch(MemberStatus::downgradeEnabled)) {
            reasons.add(Reason.problem(
                    ReasonKind.VERSION,
                    "A downgrade is enabled, which keeps the cluster version at the previous minor version."));
        }
    }

    private static <K extends Comparable<K>> Map<K, String> groupMembersBy(
            ClusterView view, Function<MemberStatus, K> classifier) {
        Map<K, String> groups = new TreeMap<>();
        view.statusByMember()
                .forEach((member, status) ->
                        groups.merge(classifier.apply(status), view.name(member), (a, b) -> a + ", " + b));
        return groups;
    }

    private static <K> String formatGroups(Map<K, String> groups, String separator, Function<K, String> formatKey) {
        return groups.entrySet().stream()
                .map(entry -> formatKey.apply(entry.getKey()) + separator + entry.getValue())
                .collect(Collectors.joining("; ", "", "."));
    }

    private static List<MemberHealth> members(ClusterView view) {
        return view.observations().stream()
                .map(observation -> memberHealth(observation, view))
                .toList();
    }

    private static MemberHealth memberHealth(MemberObservation observation, ClusterView view) {
        Member member = observation.member();
        Optional<String> unhealthyReason = view.unhealthyReason(member);
        Optional<MemberStatus> status = observation.status();
        return new MemberHealth(
                member.id().hex(),
                member.name(),
                observation.endpoint().map(URI::toString).orElse(null),
                verdict(observation, view),
                status.map(MemberStatus::isLeader).orElse(false),
                member.learner(),
                status.map(MemberStatus::raftIndex).orElse(0L),
                status.map(MemberStatus::raftAppliedIndex).orElse(0L),
                status.map(MemberStatus::dbSize).orElse(0L),
                status.map(MemberStatus::dbSizeInUse).orElse(0L),
                status.map(MemberStatus::version).orElse(""),
                unhealthyReason.orElse(null));
    }

    static MemberVerdict verdict(MemberObservation observation, ClusterView view) {
        Member member = observation.member();
        if (view.isReportedAsRolledBack(member)) {
            return MemberVerdict.ROLLED_BACK;
        }
        if (!member.isStarted()) {
            return MemberVerdict.UNSTARTED;
        }
        if (observation.status().isEmpty()) {
            return MemberVerdict.UNREACHABLE;
        }
        return view.isHealthy(member) && !view.hasLostItsFiles(member)
                ? MemberVerdict.HEALTHY
                : MemberVerdict.UNHEALTHY;
    }

    private List<Reason> nodeReasons(
            HealthObservation observation, AdditionalReasons additional, RankedReasons ranked) {
        ClusterView view = observation.cluster();
        List<Reason> reasons = clusterWideFindings(view);
        reasons.addAll(ranked.nodeFindings());
        // With Type=notify, etcd is ready only once it has a quorum.
        boolean expected = additional.diagnosis().isPresent()
                || view.localMember()
                        .filter(member -> additional.accountsFor(member, view))
                        .isPresent()
                || (lacksQuorum(view)
                        && observation
                                .unit()
                                .filter(UnitState::isAwaitingReadiness)
                                .isPresent());
        unitProblem(observation)
                .ifPresent(message -> reasons.add(Reason.problem(ReasonKind.UNIT, message)
                        .consequenceIf(expected && observation.unit().isPresent())));
        boolean explained = view.clusterMismatch().isEmpty()
                && view.localMember()
                        .filter(member -> isExplained(member, view))
                        .isPresent();
        if (!explained && !isUnavailableBecauseUnitIsDown(observation)) {
            reasons.addAll(localMemberProblems(view, additional));
        }
        reasons.addAll(additional.node());
        describeListAge(view).ifPresent(reasons::add);
        return ranked.sort(reasons);
    }

    private NodeHealth nodeHealth(HealthObservation observation, Duration age, List<Reason> reasons) {
        ClusterView view = observation.cluster();
        Verdict verdictIfAvailable = reasons.isEmpty() ? Verdict.HEALTHY : Verdict.DEGRADED;
        Verdict verdictOtherwise = observation.unit().map(UnitState::isActive).orElse(true)
                ? verdictWithoutResponse(view)
                : Verdict.UNAVAILABLE;
        return new NodeHealth(
                view.localId().map(MemberId::hex).orElse(null),
                view.localMember().map(Member::name).orElse(""),
                node.host(),
                localMemberProblems(view, AdditionalReasons.NONE).isEmpty() ? verdictIfAvailable : verdictOtherwise,
                messages(reasons),
                toUnitView(observation.unit()),
                observation.observedAt().toString(),
                age.toMillis(),
                isStale(view, age),
                node.agentVersion());
    }

    /** Returns whether the state of the unit fully explains the local member's problems. */
    private static boolean isUnavailableBecauseUnitIsDown(HealthObservation observation) {
        ClusterView view = observation.cluster();
        Member member = view.localMember().orElse(null);
        return member != null
                && observation.unit().map(UnitState::isDown).orElse(false)
                && view.status(member.id()).isEmpty()
                && view.clusterMismatch().isEmpty()
                && !view.rolledBackMembers().containsKey(member.id());
    }

    private Optional<String> unitProblem(HealthObservation observation) {
        UnitState unit = observation.unit().orElse(null);
        if (unit == null) {
            return Optional.of("Cannot read the state of " + node.unitName() + ": " + observation.unitFailureMessage());
        }
        ClusterView view = observation.cluster();
        boolean removed = view.localId().map(view::confirmsAbsenceOf).orElse(false);
        if (unit.isActive() || ((removed || view.originalId().isPresent()) && unit.isDown())) {
            return Optional.empty();
        }
        if (unit.isAwaitingFork() && view.localMember().filter(view::isServing).isPresent()) {
            return Optional.of(
                    "etcd serves, but systemd waits for it to fork, and will stop it when the start times out. "
                            + node.unitName() + " needs Type=notify.");
        }
        String restarts =
                unit.describeRestarts().map(description -> "; " + description).orElse("");

        return Optional.of(unit.describe(node.unitName()) + restarts + ".");
    }

    private static List<Reason> localMemberProblems(ClusterView view, AdditionalReasons additional) {
        if (view.clusterMismatch().isPresent()) {
            return List.of(Reason.problem(
                    ReasonKind.OTHER_CLUSTER, view.clusterMismatch().get().describe()));
        }
        if (view.localMember().isPresent()) {
            return memberProblems(view, view.localMember().get(), additional);
        }
        boolean expected = additional.diagnosis().isPresent()
                || (view.localId().isEmpty() && view.originalId().isEmpty() && lacksQuorum(view));
        return List.of(
                Reason.problem(ReasonKind.MEMBER, describeUnlistedHost(view)).consequenceIf(expected));
    }

    private static String describeUnlistedHost(ClusterView view) {
        MemberId local = view.localId().orElse(null);
        if (local == null) {
            return view.originalId()
                    .flatMap(view::find)
                    .map(HostIdentity::describeCopyOf)
                    .orElse("The local etcd has not responded yet, so its member ID is unknown.");
        }
        MemberList list = view.members().orElse(null);
        if (list == null) {
            return "The local member " + local.hex() + " returned no member list, and none is cached.";
        }
        return view.confirmsAbsenceOf(local)
                ? "This host has left cluster " + list.clusterId().hex() + " or was removed from it."
                : "The local member " + local.hex() + " is not on the member list of cluster "
                        + list.clusterId().hex() + ": it was removed, or belongs to another cluster.";
    }

    private static List<Reason> memberProblems(ClusterView view, Member member, AdditionalReasons additional) {
        List<Reason> reasons = new ArrayList<>();
        String rollback = view.rolledBackMembers().get(member.id());
        if (rollback != null) {
            reasons.add(about(member, ReasonKind.MEMBER, rollback + ".")
                    .consequenceIf(
                            view.isLocal(member) && additional.diagnosis().isPresent()));
        }
        // Without a quorum, no read succeeds, and a starting member does not respond.
        boolean expected = additional.accountsFor(member, view)
                || view.findings().stream().anyMatch(finding -> finding.explainsOutageOf(member, view))
                || view.replacementCluster().isPresent()
                || (view.quorum() == Quorum.UNKNOWN && additional.diagnosis().isPresent())
                || view.bootstrapping()
                || (member.isStarted() && isMissing(member, view))
                || (lacksQuorum(view)
                        && (view.isLocal(member) || view.status(member.id()).isPresent()));
        boolean silent = member.isStarted()
                && !member.hasNeverJoined()
                && !view.isLocal(member)
                && view.liveness(member) == Liveness.UNKNOWN;
        view.unavailableReason(member, view.name(member))
                .map(message -> silent
                        ? view.name(member) + " is unreachable on all of its ports: its host is down or cut off"
                        : message)
                .ifPresent(message -> reasons.add(
                        about(member, ReasonKind.MEMBER, message + ".").consequenceIf(expected || rollback != null)));
        return reasons;
    }

    private UnitView toUnitView(Optional<UnitState> unit) {
        return unit.map(state -> new UnitView(
                        node.unitName(),
                        node.unitKind(),
                        state.activeState().wireName(),
                        state.subState(),
                        state.invocationId().orElse(null),
                        state.since().map(Instant::toString).orElse(null),
                        state.mainPid(),
                        state.result().wireName()))
                .orElseGet(() ->
                        new UnitView(node.unitName(), node.unitKind(), "unknown", "unknown", null, null, 0, "unknown"));
    }
}
