package io.etcdagent.daemon.health.report;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.daemon.host.systemd.UnitState;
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
import io.etcdagent.protocol.Verdict;
import java.net.URI;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Derives the verdicts for the cluster, its members and this node from a health check and its {@link Concerns}.
 *
 * @param staleAfter the age of a health check beyond which the node is degraded
 */
public record Verdicts(NodeIdentity node, Duration staleAfter) {

    /** How long a check may take while its requests to the members time out, without the agent being at fault. */
    private static final Duration SLOW_CHECK = Duration.ofSeconds(30);

    /** Returns a report with only the verdicts and their reasons. If it is stale, that comes first: the rest may be outdated. */
    public HealthReport report(HealthCheck health, Duration age, Concerns concerns, List<Reason> matches) {
        ClusterView view = health.cluster();
        List<Reason> reasons = new ArrayList<>(concerns.toReasons(matches));
        List<String> nodeReasons = new ArrayList<>(messages(concerns.node()));
        if (isStale(view, age)) {
            String message = "This report is stale: the last health check was "
                    + Durations.format(age.truncatedTo(ChronoUnit.SECONDS)) + " ago.";
            reasons.add(
                    0,
                    Concern.of(DiagnosisId.STALE_REPORT, Rank.Harm.IMPAIRMENT, message)
                            .local()
                            .reason());
            nodeReasons.add(0, message);
        }
        return new HealthReport(
                        cluster(health.findings(), concerns),
                        members(health.findings()),
                        nodeHealth(health.observation(), age, nodeReasons),
                        null,
                        null)
                .withReasons(reasons);
    }

    /**
     * Returns the member list with the health of each member.
     *
     * @param age the age of the observation
     */
    public MembersView members(HealthCheck health, Duration age) {
        ClusterView view = health.cluster();
        return new MembersView(
                view.clusterId().map(ClusterId::hex).orElse(null),
                members(health.findings()),
                view.members().isEmpty() || view.isListUnconfirmed() || isStale(view, age),
                view.listAge().plus(age).toMillis(),
                null);
    }

    public boolean isStale(ClusterView view, Duration age) {
        boolean allRespond = view.observations().stream().allMatch(MemberObservation::isHealthy);
        return age.compareTo(allRespond ? staleAfter : staleAfter.plus(SLOW_CHECK)) > 0;
    }

    /**
     * Returns the cluster's health. The cluster is available if any voter served a linearizable read, which proves a
     * quorum even if this node can reach only one voter. Any other problem makes it degraded.
     */
    public static ClusterHealth cluster(Findings findings, Concerns concerns) {
        ClusterView view = findings.view();
        boolean available = view.quorum() == Quorum.SERVING;
        Verdict verdictIfAvailable = concerns.cluster().isEmpty() ? Verdict.HEALTHY : Verdict.DEGRADED;
        return new ClusterHealth(
                view.clusterId().map(ClusterId::hex).orElse(null),
                available || view.replacementCluster().isPresent() ? verdictIfAvailable : verdictWithoutResponse(view),
                messages(concerns.cluster()),
                available ? findings.failureTolerance() : null);
    }

    private static List<String> messages(List<Concern> concerns) {
        return concerns.stream().map(concern -> concern.reason().message()).toList();
    }

    /**
     * Returns the verdict if no read was served: unknown if only this agent may be shut out, or else
     * unavailable. An expired server certificate and a CA that etcd has not loaded shut out every new client.
     */
    private static Verdict verdictWithoutResponse(ClusterView view) {
        boolean serverFault = view.observations().stream()
                .flatMap(member -> member.tlsFailure().stream())
                .anyMatch(failure -> failure == TlsFailure.SERVER_EXPIRED
                        || failure == TlsFailure.SERVER_NOT_YET_VALID
                        || failure == TlsFailure.STALE_CA);
        return view.quorum() == Quorum.UNKNOWN && !serverFault && !ProbeConcerns.lacksQuorum(view)
                ? Verdict.UNKNOWN
                : Verdict.UNAVAILABLE;
    }

    private static List<MemberHealth> members(Findings findings) {
        return findings.view().observations().stream()
                .map(observation -> memberHealth(observation, findings))
                .toList();
    }

    private static MemberHealth memberHealth(MemberObservation observation, Findings findings) {
        Member member = observation.member();
        Optional<String> unhealthyReason = findings.view().unhealthyReason(member);
        Optional<MemberStatus> status = observation.status();
        return new MemberHealth(
                member.id().hex(),
                member.name(),
                observation.endpoint().map(URI::toString).orElse(null),
                verdict(observation, findings),
                status.map(MemberStatus::isLeader).orElse(false),
                member.learner(),
                status.map(MemberStatus::raftIndex).orElse(0L),
                status.map(MemberStatus::raftAppliedIndex).orElse(0L),
                status.map(MemberStatus::dbSize).orElse(0L),
                status.map(MemberStatus::dbSizeInUse).orElse(0L),
                status.map(MemberStatus::version).orElse(""),
                unhealthyReason.orElse(null),
                observation.statusFailure().orElse(null));
    }

    private static MemberVerdict verdict(MemberObservation observation, Findings findings) {
        ClusterView view = findings.view();
        Member member = observation.member();
        if (findings.isRolledBack(member)) {
            return MemberVerdict.ROLLED_BACK;
        }
        if (!member.isStarted()) {
            return MemberVerdict.UNSTARTED;
        }
        if (observation.status().isEmpty()) {
            boolean replaced = view.otherClusters().stream()
                    .anyMatch(other -> observation.endpoint().equals(Optional.of(other.endpoint())));
            return replaced ? MemberVerdict.OTHER_CLUSTER : MemberVerdict.UNREACHABLE;
        }
        return view.isHealthy(member) && !findings.lostFiles().includes(member)
                ? MemberVerdict.HEALTHY
                : MemberVerdict.UNHEALTHY;
    }

    /** Returns whether a health check would give this host another verdict than healthy. */
    public boolean isHostUnwell(HealthCheck health) {
        return health.hostDegraded() || !isAvailable(health.cluster());
    }

    private static boolean isAvailable(ClusterView view) {
        return view.clusterMismatch().isEmpty()
                && view.localMember()
                        .filter(member -> view.isServing(member)
                                && !view.rolledBackMembers().containsKey(member.id()))
                        .isPresent();
    }

    private NodeHealth nodeHealth(HealthObservation observation, Duration age, List<String> reasons) {
        ClusterView view = observation.cluster();
        Verdict verdictIfAvailable = reasons.isEmpty() ? Verdict.HEALTHY : Verdict.DEGRADED;
        Verdict verdictOtherwise = observation.unit().map(UnitState::isActive).orElse(true)
                ? verdictWithoutResponse(view)
                : Verdict.UNAVAILABLE;
        return new NodeHealth(
                view.localId().map(MemberId::hex).orElse(null),
                view.localMember().map(Member::name).orElse(""),
                node.host(),
                isAvailable(view) ? verdictIfAvailable : verdictOtherwise,
                reasons,
                toUnitView(observation.unit()),
                observation.observedAt().toString(),
                age.toMillis(),
                isStale(view, age),
                node.agentVersion());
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
