package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.assessment.AssessmentSource;
import io.etcdagent.daemon.cluster.assessment.DataInspector;
import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.probe.OtherClusterDetector;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.operation.preflight.Preflight;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/** Collects what the agent knows about its cluster, and assesses this host against it. */
public record HostAssessor(
        EvidenceCollector collector,
        ClusterAccess cluster,
        OtherClusterDetector otherClusters,
        DataInspector inspector,
        Preflight preflight,
        Supplier<PreflightReport> latestPreflight,
        Supplier<Optional<RebuildSource>> rebuildSource,
        Supplier<Optional<LocalMember>> settings)
        implements AssessmentSource {

    @Override
    public Assessment assess(HealthObservation observation) {
        // An operation decides on this, so it has nothing that another agent has published.
        Findings findings = Findings.of(observation.cluster())
                .with(cluster.health().latestCheck().findings().conclusions());
        return assess(new HealthCheck(observation, findings), Intent.OPERATING);
    }

    public Assessment assess(HealthCheck check, Intent intent) {
        return FailureMatcher.assess(collector.collect(check.observation(), readContext(check, intent)));
    }

    /** Like {@link #assess}, but with the plan. */
    Recommendation examine(HealthCheck check, Intent intent) {
        return collector.examine(check.observation(), readContext(check, intent));
    }

    private Context readContext(HealthCheck check, Intent intent) {
        ClusterView view = check.cluster();
        ClusterView target = view.successor()
                .filter(successor -> !view.isSplit())
                .map(successor -> otherClusters.preview(successor.members()))
                .orElse(view);
        return new Context(
                intent,
                check.findings(),
                target,
                inspector.compare(check.observation(), target),
                preflight.check(target),
                view.members().equals(target.members()) ? cachedDisruption() : readDisruption(target),
                target.servingVoters().stream()
                        .filter(voter -> view.successor().isPresent()
                                ? otherClusters.refusesPeers(voter)
                                : view.refusesPeers(voter))
                        .toList(),
                target.localMember()
                        .filter(target::hasForeignAddress)
                        .filter(otherClusters::acceptsPeers)
                        .isPresent(),
                mayNeedRebuild(target) ? rebuildSource.get() : Optional.empty());
    }

    private static boolean mayNeedRebuild(ClusterView cluster) {
        return cluster.quorum() != Quorum.SERVING
                || cluster.dataLoss().cluster().isPresent()
                || cluster.servingVoters().stream()
                        .anyMatch(voter -> cluster.rolledBackMembers().containsKey(voter.id()));
    }

    /** Plans without reading etcd's data and log. Does not block. See {@code Advisor.nextSteps}. */
    Recommendation recommendUnexamined(HealthCheck check, Intent intent, Optional<String> endedOperation) {
        HealthObservation observation = check.observation();
        // That preflight has not judged this host against a successor.
        PreflightReport report =
                observation.cluster().successor().isPresent() ? PreflightReport.PASSED : latestPreflight.get();
        Context context = new Context(
                intent,
                check.findings(),
                observation.cluster(),
                UniqueWrites.NONE,
                report,
                cachedDisruption().filter(record -> !endedOperation.equals(Optional.of(record.operation()))),
                List.of(),
                false,
                Optional.empty());
        return collector.recommendUnexamined(observation, settings.get(), context);
    }

    private Optional<Disruption> readDisruption(ClusterView otherCluster) {
        try {
            return cluster.disruptionRecordOf(otherCluster).read().map(StoredDisruption::disruption);
        } catch (CoordinationException e) {
            // The join's own gate reports a record that cannot be read.
            return Optional.empty();
        }
    }

    private Optional<Disruption> cachedDisruption() {
        return cluster.sharedState().disruption().state().record().map(StoredDisruption::disruption);
    }
}
