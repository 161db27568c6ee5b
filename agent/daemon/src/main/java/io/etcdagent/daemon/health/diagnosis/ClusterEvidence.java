package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.view.ClusterSentences;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.health.advice.FindingSteps;
import io.etcdagent.daemon.health.diagnosis.Evidence.ConditionResult;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.Optional;

/** Conditions on the cluster as a whole. The health report shows the same findings and advice. */
final class ClusterEvidence {

    private ClusterEvidence() {}

    static ConditionResult twoClusters(Evidence evidence) {
        return ConditionResult.metIfPresent(ClusterSentences.describeOtherClusters(evidence.cluster())
                .filter(text -> evidence.cluster().isSplit()));
    }

    static ConditionResult lostWrites(Evidence evidence) {
        return ConditionResult.metIfPresent(evidence.cluster().dataLoss().cluster());
    }

    /** Met if the handshake fails for a reason that the agent's own settings cannot explain. */
    static ConditionResult serverTlsFault(Evidence evidence) {
        return ConditionResult.metIfPresent(connectionFailure(evidence)
                .filter(finding -> finding.symptom() == Symptom.CA_NOT_RELOADED
                        || finding.symptom() == Symptom.CERTIFICATE_UNUSABLE)
                .map(finding -> finding.describeWithSource(evidence.cluster())));
    }

    /** Returns the remedy for a failed connection as optional steps: the agent's settings are the likelier cause. */
    static List<Step> tlsRemedy(Evidence evidence) {
        return connectionFailure(evidence).stream()
                .flatMap(finding -> FindingSteps.of(
                        finding, evidence.cluster(), evidence.node().spelling().supervisor(), evidence.localConfig())
                        .stream())
                .map(Step::optional)
                .toList();
    }

    private static Optional<Finding> connectionFailure(Evidence evidence) {
        return evidence.cluster().findings().stream()
                .filter(finding -> finding.is(Symptom.Category.CONNECTION))
                .findFirst();
    }
}
