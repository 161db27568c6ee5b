package io.etcdagent.daemon.decision.diagnosis;

import io.etcdagent.daemon.decision.advice.Plan;
import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** A health check, the assessment that is based on it, and the plan for that assessment. */
public record Recommendation(HealthObservation observation, Assessment assessment, Plan plan) {

    /** The diagnoses that are not about the local member. */
    private static final Set<DiagnosisId> NOT_LOCAL = Set.of(
            DiagnosisId.TWO_CLUSTERS,
            DiagnosisId.LOST_WRITES,
            DiagnosisId.MEMBER_NOT_STARTED,
            DiagnosisId.MEMBER_ABSENT,
            DiagnosisId.NO_QUORUM,
            DiagnosisId.QUORUM_UNKNOWN,
            DiagnosisId.CORRUPT,
            DiagnosisId.NO_SPACE);

    /** Returns the plan as it is spelled for this host. */
    public List<NextStep> nextSteps() {
        return plan.spell(assessment.host().node().spelling());
    }

    /** Applies this to a later health check that shows the same circumstances. */
    Recommendation forCheck(HealthObservation later) {
        return new Recommendation(later, assessment, plan);
    }

    /** Returns the cause of the local member's failure, if only this host can know it. All know of a maintenance. */
    public Optional<DiagnosisId> localCause() {
        boolean healthy = assessment.process() == Assessment.ProcessState.SERVING && !assessment.needsNewData();
        return assessment
                .failure()
                .filter(id -> assessment.examined()
                        && !healthy
                        && !isAboutCluster(id)
                        && id != DiagnosisId.STOPPED_FOR_MAINTENANCE);
    }

    static boolean isAboutCluster(DiagnosisId id) {
        return NOT_LOCAL.contains(id);
    }
}
