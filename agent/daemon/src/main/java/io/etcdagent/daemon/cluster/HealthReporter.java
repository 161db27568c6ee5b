package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.ClusterView.ForeignCluster;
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
 * in as {@link OtherReasons}.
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
    public record OtherReasons(Optional<String> cluster, List<String> node) {

        static final OtherReasons NONE = new OtherReasons(Optional.empty(), List.of());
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
    HealthReport report(HealthObservation check, Duration age, OtherReasons others) {
        return new HealthReport(
                cluster(check.cluster(), others), members(check.cluster()), node(check, age, others), null, null);
    }

    /**
     * The answer to {@code members}.
     *
     * @param age how long ago the check was, by the monotonic clock
     */
    public MembersView members(HealthObservation check, Duration age) {
        ClusterView seen = check.cluster();
        return new MembersView(
                seen.members().map(list -> list.clusterId().hex()).orElse(null),
                members(seen),
                seen.members().isEmpty() || seen.listStale() || isStale(age),
                seen.listAge().plus(age).toMillis());
    }

    private boolean isStale(Duration age) {
        return age.compareTo(staleAfter) > 0;
    }

    /**
     * The cluster is available if a linearizable read through any voter succeeded. That takes a quorum, even if this
     * node can reach only one voter. Anything else that is wrong makes the cluster degraded.
     */
    ClusterHealth cluster(ClusterView seen, OtherReasons others) {
        MemberList list = seen.members().orElse(null);
        if (list == null) {
            String missing = "No member list: the local member returned none ("
                    + seen.alarmsFailure().orElse("no reason was given")
                    + "), and none is cached. See: "
                    + node.manualCommands().status() + "; etcd-agent --check-config";
            return new ClusterHealth(
                    null,
                    Verdict.UNAVAILABLE,
                    Stream.concat(Stream.of(missing), others.cluster().stream()).toList());
        }
        List<String> reasons = new ArrayList<>(clusterWideFindings(seen));
        boolean available = !seen.servingVoters().isEmpty();
        if (!available && !seen.listStale() && seen.answers().isEmpty()) {
            reasons.add("The cluster has a quorum, but no voter accepts new connections.");
        } else if (!available && !seen.isQuorumHiddenByTls()) {
            reasons.add("None of the " + list.voters().size()
                    + " voters serves linearizable reads: there is no quorum of "
                    + list.quorum() + ", or this node cannot reach it.");
        }
        list.members().stream()
                .sorted(Comparator.comparing(member -> !seen.rolledBack().containsKey(member.id())))
                .forEach(member -> reasons.addAll(memberProblems(seen, member)));
        Map<Member, MemberStatus> answers = seen.answers();
        leaders(seen, answers, reasons);
        alarms(seen, answers, reasons);
        list.members().stream()
                .filter(Member::learner)
                .forEach(member -> reasons.add(member.label()
                        + " is a learner: it is still joining, and has no vote. If it stays one: etcdctl member promote "
                        + member.id().hex() + "; if it is not needed: etcdctl member remove "
                        + member.id().hex()));
        Map<String, String> versions = whoSays(answers, MemberStatus::version);
        if (versions.size() > 1) {
            reasons.add("The members run different versions of etcd: " + joined(versions, " at ", version -> version)
                    + " To finish an upgrade, install the newer version everywhere, then: etcd-agentctl rolling-restart"
                    + " --if-version-older-than VERSION");
        }
        if (seen.listStale()) {
            reasons.add("The member list is not confirmed by a quorum; it is "
                    + seen.listAge().toSeconds() + " s old.");
        }
        others.cluster().ifPresent(reasons::add);
        Verdict works = reasons.isEmpty() ? Verdict.HEALTHY : Verdict.DEGRADED;
        return new ClusterHealth(list.clusterId().hex(), available ? works : Verdict.UNAVAILABLE, List.copyOf(reasons));
    }

    /**
     * The findings that outrank all others, the worst first. They count against the cluster and against this node, so
     * they are the headline whichever of the two has the worse verdict.
     */
    private List<String> clusterWideFindings(ClusterView cluster) {
        List<String> reasons = new ArrayList<>();
        OtherClusters.conflict(cluster, node.unitName())
                .ifPresent(conflict -> reasons.addAll(List.of(conflict.cause(), "Next: " + conflict.remedy())));
        cluster.loss().cluster().ifPresent(reasons::add);
        TlsAdvice.forClients(cluster)
                .or(() -> TlsAdvice.forPeers(cluster))
                .ifPresent(
                        advice -> reasons.addAll(List.of(advice.cause(), "Next: " + advice.remedy(node.unitName()))));
        return reasons;
    }

    private static void leaders(ClusterView seen, Map<Member, MemberStatus> answers, List<String> reasons) {
        Map<MemberId, String> namedBy = whoSays(answers, MemberStatus::leader);
        String without = namedBy.remove(MemberId.NONE);
        if (without != null) {
            reasons.add("No leader is known to " + without + ".");
        }
        if (namedBy.size() > 1) {
            reasons.add("The members name different leaders: " + joined(namedBy, " is named by ", seen::label));
        }
    }

    private static void alarms(ClusterView seen, Map<Member, MemberStatus> answers, List<String> reasons) {
        for (Alarm alarm : seen.alarms()) {
            reasons.add("Alarm " + alarm.kind() + " at " + seen.label(alarm.member()) + "; see: etcd-agentctl alarms.");
        }
        seen.alarmsFailure().ifPresent(failure -> {
            reasons.add("The alarms could not be read: " + failure + ".");
            // A member also reports the alarms that it knows among its own errors, with or without a quorum.
            answers.forEach((member, status) -> {
                if (!status.errors().isEmpty()) {
                    reasons.add(member.label() + " reports errors: " + String.join("; ", status.errors()));
                }
            });
        });
    }

    private static <K extends Comparable<K>> Map<K, String> whoSays(
            Map<Member, MemberStatus> answers, Function<MemberStatus, K> what) {
        Map<K, String> said = new TreeMap<>();
        answers.forEach((member, status) -> said.merge(what.apply(status), member.label(), (a, b) -> a + ", " + b));
        return said;
    }

    private static <K> String joined(Map<K, String> said, String by, Function<K, String> words) {
        return said.entrySet().stream()
                .map(entry -> words.apply(entry.getKey()) + by + entry.getValue())
                .collect(Collectors.joining("; ", "", "."));
    }

    private static List<MemberHealth> members(ClusterView seen) {
        return seen.observations().stream().map(each -> member(each, seen)).toList();
    }

    private static MemberHealth member(MemberObservation observation, ClusterView seen) {
        Member member = observation.member();
        Optional<String> illness = seen.unhealthyReason(member);
        Optional<MemberStatus> status = observation.status();
        return new MemberHealth(
                member.id().hex(),
                member.name(),
                observation.endpoint().map(URI::toString).orElse(null),
                verdict(observation, seen),
                status.map(MemberStatus::isLeader).orElse(false),
                member.learner(),
                status.map(MemberStatus::raftIndex).orElse(0L),
                status.map(MemberStatus::raftAppliedIndex).orElse(0L),
                status.map(MemberStatus::dbSize).orElse(0L),
                status.map(MemberStatus::dbSizeInUse).orElse(0L),
                status.map(MemberStatus::version).orElse(""),
                illness.orElse(null));
    }

    private static MemberVerdict verdict(MemberObservation observation, ClusterView seen) {
        Member member = observation.member();
        if (seen.rolledBack().containsKey(member.id())) {
            return MemberVerdict.ROLLED_BACK;
        }
        if (!member.started()) {
            return MemberVerdict.UNSTARTED;
        }
        if (observation.status().isEmpty()) {
            return MemberVerdict.UNREACHABLE;
        }
        return seen.isHealthy(member) ? MemberVerdict.HEALTHY : MemberVerdict.UNHEALTHY;
    }

    /** This node: its unit, its member, and the age of what is known about them. */
    private NodeHealth node(HealthObservation check, Duration age, OtherReasons others) {
        ClusterView seen = check.cluster();
        List<String> reasons = new ArrayList<>();
        if (isStale(age)) {
            reasons.add(
                    "The last check is " + age.toSeconds() + " s old, so this report cannot be trusted. See: journalctl"
                            + " -u etcd-agent -n 50; then: systemctl restart etcd-agent");
        }
        reasons.addAll(clusterWideFindings(seen));
        unitTrouble(check).ifPresent(reasons::add);
        List<String> localProblems = localMemberProblems(seen);
        reasons.addAll(localProblems);
        reasons.addAll(others.node());
        if (seen.listStale()) {
            reasons.add("The member list is " + seen.listAge().toSeconds() + " s old.");
        }
        Verdict works = reasons.isEmpty() ? Verdict.HEALTHY : Verdict.DEGRADED;
        return new NodeHealth(
                seen.local().map(MemberId::hex).orElse(null),
                seen.localMember().map(Member::name).orElse(""),
                node.host(),
                localProblems.isEmpty() ? works : Verdict.UNAVAILABLE,
                List.copyOf(reasons),
                unit(check.unit()),
                check.at().toString(),
                age.toMillis(),
                isStale(age),
                node.agentVersion(),
                check.foreign().orElse(null));
    }

    private Optional<String> unitTrouble(HealthObservation check) {
        UnitState unit = check.unit().orElse(null);
        if (unit == null) {
            return Optional.of("The state of " + node.unitName() + " could not be read: "
                    + check.unitFailure().orElse("no reason was given"));
        }
        if (unit.isActive()) {
            return Optional.empty();
        }
        String history = unit.restartSummary().isEmpty() ? "" : "; " + unit.restartSummary();

        return Optional.of(node.unitName() + " is " + unit.describe() + ", result " + unit.result() + history
                + "; see: " + node.manualCommands().log());
    }

    private List<String> localMemberProblems(ClusterView seen) {
        if (seen.foreign().isPresent()) {
            ForeignCluster foreign = seen.foreign().get();
            return List.of(
                    foreign.describe() + (seen.otherClusters().isEmpty() ? " " + foreign.remedy(node.unitName()) : ""));
        }
        MemberId local = seen.local().orElse(null);
        if (local == null) {
            return List.of("The local etcd has not responded yet, so its member ID is unknown.");
        }
        MemberList list = seen.members().orElse(null);
        if (list == null) {
            return List.of("The local member " + local.hex() + " returned no member list, and none is cached.");
        }
        Member member = list.find(local).orElse(null);
        if (member == null) {
            return List.of("The local member " + local.hex() + " is not on the member list of cluster "
                    + list.clusterId().hex() + ": it was removed, or belongs to another cluster.");
        }
        return memberProblems(seen, member);
    }

    private static List<String> memberProblems(ClusterView seen, Member member) {
        List<String> reasons = new ArrayList<>();
        seen.problems(member).forEach(problem -> reasons.add(problem + "."));
        if (seen.rolledBack().containsKey(member.id())) {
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
