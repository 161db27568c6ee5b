package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.health.advice.Plan;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.util.List;
import java.util.Optional;

/**
 * A health check, the assessment that is based on it, and the plan for that assessment.
 *
 * @param report has only the matching failures as its reasons, the cause first
 */
public record Recommendation(HealthCheck check, Assessment assessment, Plan plan, DiagnosisReport report) {

    /** Returns the plan as it is spelled for this host. */
    public List<NextStep> nextSteps() {
        return report.next();
    }

    /** Applies this to a later health check that shows the same circumstances. */
    Recommendation forCheck(HealthCheck later) {
        return new Recommendation(later, assessment, plan, report);
    }

    /**
     * Returns why the local member is unwell, for publishing to the other agents. Empty if they can see the cause for themselves, as
     * with a fault of the whole cluster or a maintenance.
     */
    public Optional<DiagnosisId> localCause() {
        boolean healthy = assessment.process() == Assessment.ProcessState.SERVING && !assessment.needsNewData();
        return assessment
                .failure()
                .filter(id -> assessment.examined()
                        && !healthy
                        && !id.isOfCluster()
                        && id != DiagnosisId.STOPPED_FOR_MAINTENANCE);
    }

    /** Says why this host may have writes that the plan would give up, and how to look at them. */
    public Optional<Notice> writesAtStake() {
        boolean compared = assessment.uniqueWrites().level() != UniqueWrites.Level.NONE;
        if (assessment.target().quorum() != Quorum.SERVING
                || assessment.data() == Assessment.Data.ABSENT
                || !(compared || assessment.failure().equals(Optional.of(DiagnosisId.MEMBER_STALLED)))
                || plan.steps().stream().noneMatch(step -> step.condition() == NextStep.Condition.LOSS_ACCEPTED)) {
            return Optional.empty();
        }
        // Once the leader has compacted its log, it sends a snapshot to a member that does not follow.
        String purpose = assessment.process() == Assessment.ProcessState.RUNNING
                ? "To look at its keys before etcd overwrites them"
                : "To look at its keys";
        return Optional.of(new Notice(
                compared
                        ? assessment.uniqueWrites().evidence()
                        : "If its history differs from the others', as after disks were restored, it may have writes that the cluster lacks.",
                List.of(),
                assessment.host().config().stream()
                        .map(config -> config.settings().databaseFile())
                        .map(file -> NextStep.here(purpose, new Action.ReadDatabase("keys", file)))
                        .toList()));
    }
}
