package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.unit.UnitState;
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
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Decides the verdicts on the cluster, its members and this node, with the reasons for each verdict that is not
 * healthy, the worst first. It makes no requests. No other class decides or changes a verdict: what other classes know in addition comes
 * in as {@link AdditionalReasons}.
 */
public final class HealthReporter {

    private final NodeIdentity node;
    private final Duration staleAfter;

    /**
     * Reasons that no check of the members and the unit shows, each in a sentence. With any of them, the cluster or the
     * node is at best degraded.
     *
     * @param cluster says that a member is, or may be, down on purpose
     * @param node what is wrong on this node, for example in its settings and files, with what to do
     */
    public record AdditionalReasons(Optional<String> cluster, List<String> node) {

        static final AdditionalReasons NONE = new AdditionalReasons(Optional.empty(), List.of());
    }

    /**
     * Creates a reporter for one node.
     *
     * @param staleAfter how old a check may be before the node counts as degraded because of that
     */
    public HealthReporter(NodeIdentity node, Duration staleAfter) {
        this.node = node;
        this.staleAfter = staleAfter;
    }

    /**
     * The answer to {@code health}, without the parts that do not affect the verdicts.
     *
     * @param age how long ago the check was, by the monotonic clock
     */
    HealthReport report(HealthObservation observation, Duration age, AdditionalReasons additional) {
        return new HealthReport(
                cluster(observation.cluster(), additional),
                members(observation.cluster()),
                node(observation, age, additional),
                null,
                null);
    }

    /**
     * The answer to {@code members}.
     *
     * @param age how long ago the check was, by the monotonic clock
     */
    public MembersView members(HealthObservation observation, Duration age) {
        ClusterView view = observation.cluster();
        return new MembersView(
                view.members().map(list -> list.clusterId().hex()).orElse(null),
                members(view),
                view.members().isEmpty() || view.isListStale() || isStale(age),
                view.listAge().plus(age).toMillis());
    }

    private boolean isStale(Duration age) {
        return age.compareTo(staleAfter) > 0;
    }

    /**
     * The cluster is available if a linearizable read through any voter succeeded. That takes a quorum, even if this
     * node can reach only one voter. Anything else that is wrong makes the cluster degraded.
     */
    ClusterHealth cluster(ClusterView view, AdditionalReasons additional) {
        MemberList list = view.members().orElse(null);
        if (list == null) {
            String noMemberList = "No member list: the local member returned none ("
                    + view.alarmsFailure().orElse("no reason was given")
                    + "), and none is cached. See: "
                    + node.manualCommands().status() + "; etcd-agent --check-config";
            return new ClusterHealth(
                    null,
                    Verdict.UNAVAILABLE,
                    Stream.concat(Stream.of(noMemberList), additional.cluster().stream())
                            .toList());
        }
        List<String> reasons = new ArrayList<>(clusterWideFindings(view));
        boolean available = !view.servingVoters().isEmpty();
        if (!available && !view.isListStale() && view.statusByMember().isEmpty()) {
            reasons.add("The cluster has a quorum, but no voter accepts new connections.");
        } else if (!available && !view.isQuorumHiddenByTls()) {
            reasons.add("None of the " + list.voters().size()
                    + " voters serves linearizable reads: there is no quorum of "
                    + list.quorum() + ", or this node cannot reach it.");
        }
        list.members().stream()
                .sorted(Comparator.comparing(member -> !view.rolledBack().containsKey(member.id())))
                .forEach(member -> reasons.addAll(memberProblems(view, member)));
        Map<Member, MemberStatus> statuses = view.statusByMember();
        addLeaderReasons(view, statuses, reasons);
        addAlarmReasons(view, statuses, reasons);
        list.members().stream()
                .filter(Member::learner)
                .forEach(member -> reasons.add(member.label()
                        + " is a learner: it is still joining, and has no vote. If it stays one: etcdctl member promote "
                        + member.id().hex() + "; if it is not needed: etcdctl member remove "
                        + member.id().hex()));
        Map<String, String> versions = groupMembersBy(statuses, MemberStatus::version);
        if (versions.size() > 1) {
            reasons.add("The members run different versions of etcd: " + joined(versions, " at ", version -> version)
                    + " To finish an upgrade, install the newer version everywhere, then: etcd-agentctl rolling-restart"
                    + " --if-version-older-than VERSION");
        }
        if (view.isListStale()) {
            reasons.add("The member list is not confirmed by a quorum; it is "
                    + view.listAge().toSeconds() + " s old.");
        }
        additional.cluster().ifPresent(reasons::add);
        Verdict verdictIfAvailable = reasons.isEmpty() ? Verdict.HEALTHY : Verdict.DEGRADED;
        return new ClusterHealth(
                list.clusterId().hex(), available ? verdictIfAvailable : Verdict.UNAVAILABLE, List.copyOf(reasons));
    }

    /**
     * The findings that outrank all others, the worst first. They count against the cluster and against this node, so
     * they are the headline whichever of the two has the worse verdict.
     */
    private List<String> clusterWideFindings(ClusterView cluster) {
        List<String> reasons = new ArrayList<>();
        OtherClusters.conflict(cluster, node.unitName())
                .ifPresent(conflict -> reasons.addAll(List.of(conflict.cause(), "Next: " + conflict.remedy())));
        cluster.dataLoss().cluster().ifPresent(reasons::add);
        TlsAdvice.forClients(cluster)
                .or(() -> TlsAdvice.forPeers(cluster))
                .ifPresent(
                        advice -> reasons.addAll(List.of(advice.cause(), "Next: " + advice.remedy(node.unitName()))));
        return reasons;
    }

    private static void addLeaderReasons(ClusterView view, Map<Member, MemberStatus> statuses, List<String> reasons) {
        Map<MemberId, String> membersByLeader = groupMembersBy(statuses, MemberStatus::leader);
        String leaderless = membersByLeader.remove(MemberId.NONE);
        if (leaderless != null) {
            reasons.add("No leader is known to " + leaderless + ".");
        }
        if (membersByLeader.size() > 1) {
            reasons.add("The members name different leaders: " + joined(membersByLeader, " is named by ", view::label));
        }
    }

    private static void addAlarmReasons(ClusterView view, Map<Member, MemberStatus> statuses, List<String> reasons) {
        for (Alarm alarm : view.alarms()) {
            reasons.add("Alarm " + alarm.kind() + " at " + view.label(alarm.member()) + "; see: etcd-agentctl alarms.");
        }
        view.alarmsFailure().ifPresent(failure -> {
            reasons.add("The alarms could not be read: " + failure + ".");
            // A member also reports the alarms that it knows among its own errors, with or without a quorum.
            statuses.forEach((member, status) -> {
                if (!status.errors().isEmpty()) {
                    reasons.add(member.label() + " reports errors: " + String.join("; ", status.errors()));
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

    private static <K> String joined(Map<K, String> groups, String by, Function<K, String> words) {
        return groups.entrySet().stream()
                .map(entry -> words.apply(entry.getKey()) + by + entry.getValue())
                .collect(Collectors.joining("; ", "", "."));
    }

    private static List<MemberHealth> members(ClusterView view) {
        return view.observations().stream()
                .map(observation -> member(observation, view))
                .toList();
    }

    private static MemberHealth member(MemberObservation observation, ClusterView view) {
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

    private static MemberVerdict verdict(MemberObservation observation, ClusterView view) {
        Member member = observation.member();
        if (view.rolledBack().containsKey(member.id())) {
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

    /** This node: its unit, its member, and the age of what is known about them. */
    private NodeHealth node(HealthObservation observation, Duration age, AdditionalReasons additional) {
        ClusterView view = observation.cluster();
        List<String> reasons = new ArrayList<>();
        if (isStale(age)) {
            reasons.add(
                    "The last check is " + age.toSeconds() + " s old, so this report cannot be trusted. See: journalctl"
                            + " -u etcd-agent -n 50; then: systemctl restart etcd-agent");
        }
        reasons.addAll(clusterWideFindings(view));
        unitProblem(observation).ifPresent(reasons::add);
        List<String> localProblems = localMemberProblems(view);
        reasons.addAll(localProblems);
        reasons.addAll(additional.node());
        if (view.isListStale()) {
            reasons.add("The member list is " + view.listAge().toSeconds() + " s old.");
        }
        Verdict verdictIfAvailable = reasons.isEmpty() ? Verdict.HEALTHY : Verdict.DEGRADED;
        return new NodeHealth(
                view.localId().map(MemberId::hex).orElse(null),
                view.localMember().map(Member::name).orElse(""),
                node.host(),
                localProblems.isEmpty() ? verdictIfAvailable : Verdict.UNAVAILABLE,
                List.copyOf(reasons),
                unit(observation.unit()),
                observation.observedAt().toString(),
                age.toMillis(),
                isStale(age),
                node.agentVersion(),
                observation.externalChange().orElse(null));
    }

    private Optional<String> unitProblem(HealthObservation observation) {
        UnitState unit = observation.unit().orElse(null);
        if (unit == null) {
            return Optional.of(
                    "The state of " + node.unitName() + " could not be read: " + observation.unitFailureMessage());
        }
        if (unit.isActive()) {
            return Optional.empty();
        }
        String history =
                unit.describeRestarts().map(description -> "; " + description).orElse("");

        return Optional.of(node.unitName() + " is " + unit.describe() + ", result " + unit.result() + history
                + "; see: " + node.manualCommands().log());
    }

    private List<String> localMemberProblems(ClusterView view) {
        if (view.clusterMismatch().isPresent()) {
            ClusterMismatch mismatch = view.clusterMismatch().get();
            return List.of(mismatch.describe()
                    + (view.otherClusters().isEmpty() ? " " + mismatch.remedy(node.unitName()) : ""));
        }
        MemberId local = view.localId().orElse(null);
        if (local == null) {
            return List.of("The local etcd has not responded yet, so its member ID is unknown.");
        }
        MemberList list = view.members().orElse(null);
        if (list == null) {
            return List.of("The local member " + local.hex() + " returned no member list, and none is cached.");
        }
        Member member = list.find(local).orElse(null);
        if (member == null) {
            return List.of("The local member " + local.hex() + " is not on the member list of cluster "
                    + list.clusterId().hex() + ": it was removed, or belongs to another cluster.");
        }
        return memberProblems(view, member);
    }

    private static List<String> memberProblems(ClusterView view, Member member) {
        List<String> reasons = new ArrayList<>();
        view.problems(member).forEach(problem -> reasons.add(problem + "."));
        if (view.rolledBack().containsKey(member.id())) {
            reasons.add("Next: " + RollbackDetector.remedy(member.name()));
        }
        return reasons;
    }

    private UnitView unit(Optional<UnitState> unit) {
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
