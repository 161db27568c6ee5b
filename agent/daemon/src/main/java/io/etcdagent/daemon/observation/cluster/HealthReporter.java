package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.etcd.client.Alarm;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberList;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.etcd.client.TlsFailure;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.Verdict;
import java.net.URI;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Derives the verdicts for the cluster, its members and this node from an observation, with the reasons ordered by
 * severity. Makes no requests. All verdicts are decided here, and other components contribute through {@link
 * AdditionalReasons}.
 */
public final class HealthReporter {

    private final NodeIdentity node;
    private final Duration staleAfter;

    /**
     * Problems found outside the health check, as complete sentences. Any of them makes the cluster or node at least
     * degraded.
     *
     * @param cluster a message stating that a member is or may be down for maintenance
     * @param node local problems, such as invalid configuration, with their remedies
     * @param upgrading whether an upgrade is running, during which mixed versions are expected
     */
    public record AdditionalReasons(Optional<String> cluster, List<String> node, boolean upgrading) {

        static final AdditionalReasons NONE = new AdditionalReasons(Optional.empty(), List.of(), false);
    }

    /**
     * Creates a reporter.
     *
     * @param staleAfter the age of an observation beyond which the node is degraded
     */
    public HealthReporter(NodeIdentity node, Duration staleAfter) {
        this.node = node;
        this.staleAfter = staleAfter;
    }

    /** Returns a health report with only the sections that affect the verdicts. */
    HealthReport report(HealthObservation observation, Duration age, AdditionalReasons additional) {
        NodeHealth nodeHealth = nodeHealth(observation, age, additional);
        return new HealthReport(
                cluster(observation.cluster(), additional), members(observation.cluster()), nodeHealth, null, null);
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
                view.members().isEmpty() || view.isListUnconfirmed() || isStale(age),
                view.listAge().plus(age).toMillis(),
                null);
    }

    private boolean isStale(Duration age) {
        return age.compareTo(staleAfter) > 0;
    }

    /**
     * Returns the cluster's health. The cluster is available if any voter served a linearizable read, which proves a
     * quorum even if this node can reach only one voter. Any other problem makes it degraded.
     */
    ClusterHealth cluster(ClusterView view, AdditionalReasons additional) {
        MemberList list = view.members().orElse(null);
        if (list == null) {
            String noMemberList = "No member list is available from the local etcd or the cache: "
                    + view.alarmsFailure().orElse("unknown error") + ".";
            return new ClusterHealth(
                    null,
                    Verdict.UNKNOWN,
                    Stream.concat(Stream.of(noMemberList), additional.cluster().stream())
                            .toList(),
                    null);
        }
        List<String> reasons = new ArrayList<>(clusterWideFindings(view));
        boolean available = view.quorum() == Quorum.SERVING;
        if (!available && !view.isListUnconfirmed() && view.statusByMember().isEmpty()) {
            reasons.add("The cluster has a quorum, but no voter accepts new connections.");
        } else if (!available && !view.isMajorityFailingTls()) {
            reasons.add(view.quorum().describe());
        }
        // The cause of an outage comes before its effects, and a slow member after one that is down.
        reasons.addAll(describe(view, finding -> explainsOutage(finding, view)));
        list.members().stream()
                .filter(member -> !isExplained(member, view))
                .sorted(Comparator.comparing(member -> !view.rolledBackMembers().containsKey(member.id())))
                .forEach(member -> reasons.addAll(memberProblems(view, member)));
        list.members().forEach(member -> view.describeAbsence(member).ifPresent(reasons::add));
        reasons.addAll(
                describe(view, finding -> finding.is(Symptom.Category.IMPAIRMENT) && !explainsOutage(finding, view)));
        Map<Member, MemberStatus> statuses = view.statusByMember();
        addLeaderReasons(view, statuses, reasons);
        addAlarmReasons(view, statuses, reasons);
        list.members().stream()
                .filter(member -> member.learner() && view.isServing(member) && !view.isStandby(member))
                .forEach(member -> reasons.add(member.label() + " is a learner that has not caught up."));
        Map<String, String> versions = groupMembersBy(statuses, MemberStatus::version);
        if (versions.size() > 1 && !additional.upgrading()) {
            reasons.add("Members run different etcd versions: " + formatGroups(versions, " on ", version -> version)
                    + " To bring all members to one version, see: etcd-agentctl upgrade --help");
        }
        if (view.statuses().anyMatch(MemberStatus::downgradeEnabled)) {
            reasons.add("A downgrade is enabled, which keeps the cluster version at the previous minor version."
                    + " Unless the members are being downgraded, run: etcdctl downgrade cancel");
        }
        if (view.isListUnconfirmed()) {
            reasons.add(describeListAge(view));
        }
        additional.cluster().ifPresent(reasons::add);
        Verdict verdictIfAvailable = reasons.isEmpty() ? Verdict.HEALTHY : Verdict.DEGRADED;
        return new ClusterHealth(
                list.clusterId().hex(),
                available ? verdictIfAvailable : verdictWithoutResponse(view),
                List.copyOf(reasons),
                available ? view.failureTolerance() : null);
    }

    /**
     * Returns the most severe findings, worst first. They apply to both the cluster and this node, so they appear first
     * in the report regardless of which verdict is worse.
     */
    private static List<String> clusterWideFindings(ClusterView cluster) {
        List<String> reasons = new ArrayList<>();
        cluster.describeOtherClusters().ifPresent(reasons::add);
        cluster.dataLoss().cluster().ifPresent(reasons::add);
        return reasons;
    }

    /** An expired server certificate and a CA that etcd has not loaded shut out every new client, not only this agent. */
    private static Verdict verdictWithoutResponse(ClusterView view) {
        boolean serverFault = view.clientTlsFailures().containsValue(TlsFailure.SERVER_EXPIRED)
                || view.clientTlsFailures().containsValue(TlsFailure.STALE_CA);
        return view.quorum() == Quorum.UNKNOWN && !serverFault ? Verdict.UNKNOWN : Verdict.UNAVAILABLE;
    }

    private static boolean explainsOutage(Finding finding, ClusterView view) {
        return finding.is(Symptom.Category.FAULT)
                || (finding.is(Symptom.Category.CONNECTION) && !finding.isWarning(view))
                || view.slowLeader().equals(Optional.of(finding))
                || view.find(finding.member())
                        .filter(member -> !view.isServing(member) && finding.explainsOutageOf(member, view))
                        .isPresent();
    }

    /** Returns whether a finding says why the member is unhealthy, which makes the failed request a detail. */
    private static boolean isExplained(Member member, ClusterView view) {
        return view.findingsAbout(member).stream()
                .anyMatch(finding -> finding.source().clientPort()
                        || (finding.is(Symptom.Category.FAULT)
                                && (finding.id() == DiagnosisId.ROLLED_BACK
                                        || !view.rolledBackMembers().containsKey(member.id()))));
    }

    /** Describes the selected findings. Several agents may have made the same one. */
    private static List<String> describe(ClusterView view, Predicate<Finding> selection) {
        Map<String, String> sentences = new LinkedHashMap<>();
        view.findings().stream()
                .filter(selection)
                .forEach(finding -> sentences.putIfAbsent(finding.describe(view), finding.describeWithSource(view)));
        return List.copyOf(sentences.values());
    }

    private static String describeListAge(ClusterView view) {
        return "The member list is stale (cached " + view.listAge().toSeconds() + " s ago).";
    }

    private static void addLeaderReasons(ClusterView view, Map<Member, MemberStatus> statuses, List<String> reasons) {
        Map<MemberId, String> membersByLeader = groupMembersBy(statuses, MemberStatus::leader);
        String leaderless = membersByLeader.remove(MemberId.NONE);
        if (leaderless != null) {
            long count = statuses.values().stream()
                    .filter(status -> status.leader().equals(MemberId.NONE))
                    .count();
            reasons.add(leaderless + (count == 1 ? " has" : " have") + " no leader.");
        }
        if (membersByLeader.size() > 1) {
            reasons.add("Members disagree about the leader: "
                    + formatGroups(membersByLeader, " according to ", view::label));
        }
    }

    private static void addAlarmReasons(ClusterView view, Map<Member, MemberStatus> statuses, List<String> reasons) {
        for (Alarm alarm : view.alarms()) {
            reasons.add("Alarm " + alarm.kind() + " is active on " + view.label(alarm.member()) + ".");
        }
        if (Alarm.mayBeIncomplete(view.alarms())) {
            reasons.add("More alarms may be active. Any client of etcd can raise them.");
        }
        view.alarmsFailure().ifPresent(failure -> {
            reasons.add("Cannot read the alarms: " + failure + ".");
            // A member's status includes its alarms as errors, even without a quorum.
            statuses.forEach((member, status) -> {
                // A missing leader is reported separately.
                List<String> errors = status.errors().stream()
                        .filter(error -> !error.equals("etcdserver: no leader")
                                || !status.leader().equals(MemberId.NONE))
                        .toList();
                if (!errors.isEmpty()) {
                    reasons.add(member.label() + " reports errors: " + String.join("; ", errors));
                }
            });
        });
    }

    private static <K extends Comparable<K>> Map<K, String> groupMembersBy(
            Map<Member, MemberStatus> statuses, Function<MemberStatus, K> classifier) {
        Map<K, String> groups = new TreeMap<>();
        statuses.forEach(
                (member, status) -> groups.merge(classifier.apply(status), member.label(), (a, b) -> a + ", " + b));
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
        return view.isHealthy(member) ? MemberVerdict.HEALTHY : MemberVerdict.UNHEALTHY;
    }

    private NodeHealth nodeHealth(HealthObservation observation, Duration age, AdditionalReasons additional) {
        ClusterView view = observation.cluster();
        List<String> reasons = new ArrayList<>();
        if (isStale(age)) {
            reasons.add("This report is stale: the last health check was " + age.toSeconds() + " s ago.");
        }
        reasons.addAll(clusterWideFindings(view));
        List<String> localProblems = localMemberProblems(view);
        reasons.addAll(describe(
                view,
                finding -> !finding.isReported()
                        && explainsOutage(finding, view)
                        && (finding.is(Symptom.Category.CONNECTION)
                                || view.localId().equals(Optional.of(finding.member())))));
        unitProblem(observation).ifPresent(reasons::add);
        boolean explained = view.clusterMismatch().isEmpty()
                && view.localMember()
                        .filter(member -> isExplained(member, view))
                        .isPresent();
        if (!explained && !isUnavailableBecauseUnitIsDown(observation)) {
            reasons.addAll(localProblems);
        }
        reasons.addAll(additional.node());
        if (view.isListUnconfirmed()) {
            reasons.add(describeListAge(view));
        }
        Verdict verdictIfAvailable = reasons.isEmpty() ? Verdict.HEALTHY : Verdict.DEGRADED;
        Verdict verdictOtherwise = observation.unit().map(UnitState::isActive).orElse(true)
                ? verdictWithoutResponse(view)
                : Verdict.UNAVAILABLE;
        return new NodeHealth(
                view.localId().map(MemberId::hex).orElse(null),
                view.localMember().map(Member::name).orElse(""),
                node.host(),
                localProblems.isEmpty() ? verdictIfAvailable : verdictOtherwise,
                List.copyOf(reasons),
                toUnitView(observation.unit()),
                observation.observedAt().toString(),
                age.toMillis(),
                isStale(age),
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
        String restarts =
                unit.describeRestarts().map(description -> "; " + description).orElse("");

        return Optional.of(unit.describe(node.unitName()) + restarts + ". See: "
                + node.manualCommands().log());
    }

    private List<String> localMemberProblems(ClusterView view) {
        if (view.clusterMismatch().isPresent()) {
            return List.of(view.clusterMismatch().get().describe());
        }
        MemberId local = view.localId().orElse(null);
        if (local == null) {
            return List.of(view.originalId()
                    .flatMap(view::find)
                    .map(HostIdentity::describeCopyOf)
                    .orElse("The local etcd has not responded yet, so its member ID is unknown."));
        }
        MemberList list = view.members().orElse(null);
        if (list == null) {
            return List.of("The local member " + local.hex() + " returned no member list, and none is cached.");
        }
        if (view.confirmsAbsenceOf(local)) {
            return List.of("This host has left cluster " + list.clusterId().hex() + " or was removed from it.");
        }
        Member member = list.find(local).orElse(null);
        if (member == null) {
            return List.of("The local member " + local.hex() + " is not on the member list of cluster "
                    + list.clusterId().hex() + ": it was removed, or belongs to another cluster.");
        }
        return memberProblems(view, member);
    }

    private static List<String> memberProblems(ClusterView view, Member member) {
        return view.problems(member).stream().map(problem -> problem + ".").toList();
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
                        state.result()))
                .orElseGet(() ->
                        new UnitView(node.unitName(), node.unitKind(), "unknown", "unknown", null, null, 0, "unknown"));
    }
}
