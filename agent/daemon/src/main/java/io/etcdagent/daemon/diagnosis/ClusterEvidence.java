package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.MemberAdvice;
import io.etcdagent.daemon.cluster.OtherClusterDetector;
import io.etcdagent.daemon.cluster.OtherClusterDetector.Conflict;
import io.etcdagent.daemon.cluster.TlsAdvice;
import io.etcdagent.daemon.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.TlsFailure;
import io.etcdagent.protocol.NextStep;
import java.util.List;
import java.util.Optional;
import java.util.function.BiFunction;

/** Conditions on the cluster as a whole. The health report shows the same findings and advice. */
final class ClusterEvidence {

    private ClusterEvidence() {}

    static ConditionResult twoClusters(Evidence evidence) {
        return ConditionResult.metIfPresent(findSplit(evidence).map(Conflict::cause));
    }

    static List<NextStep> splitRemedy(Evidence evidence) {
        return findSplit(evidence).map(Conflict::nextSteps).orElse(List.of());
    }

    private static Optional<Conflict> findSplit(Evidence evidence) {
        return OtherClusterDetector.findConflict(
                        evidence.cluster(), evidence.node().unitName())
                .filter(conflict -> evidence.cluster().isSplit());
    }

    static ConditionResult lostWrites(Evidence evidence) {
        return ConditionResult.metIfPresent(evidence.cluster().dataLoss().cluster());
    }

    static ConditionResult memberFlapping(Evidence evidence) {
        return describeMembers(evidence, MemberAdvice::describeFlapping);
    }

    static List<NextStep> flappingRemedy(Evidence evidence) {
        return collectSteps(evidence, MemberAdvice::flappingSteps);
    }

    static ConditionResult memberAbsent(Evidence evidence) {
        return describeMembers(evidence, MemberAdvice::describeAbsence);
    }

    static List<NextStep> absenceRemedy(Evidence evidence) {
        return collectSteps(evidence, MemberAdvice::unreachableMemberSteps);
    }

    private static ConditionResult describeMembers(
            Evidence evidence, BiFunction<ClusterView, Member, Optional<String>> describer) {
        return ConditionResult.metIfPresent(evidence.members().stream()
                .flatMap(member -> describer.apply(evidence.cluster(), member).stream())
                .reduce((first, second) -> first + " " + second));
    }

    private static List<NextStep> collectSteps(
            Evidence evidence, BiFunction<ClusterView, Member, List<NextStep>> advisor) {
        return evidence.members().stream()
                .flatMap(member -> advisor.apply(evidence.cluster(), member).stream())
                .toList();
    }

    static ConditionResult staleCa(Evidence evidence) {
        return ConditionResult.metIfPresent(staleCaAdvice(evidence).map(TlsAdvice::cause));
    }

    static List<NextStep> staleCaRemedy(Evidence evidence) {
        return staleCaAdvice(evidence)
                .map(advice -> NextStep.manual(advice.remedy(evidence.node().unitName())))
                .stream()
                .toList();
    }

    private static Optional<TlsAdvice> staleCaAdvice(Evidence evidence) {
        return TlsAdvice.forClients(evidence.cluster())
                .or(() -> TlsAdvice.forPeers(evidence.cluster()))
                .filter(advice -> advice.failure() == TlsFailure.STALE_CA);
    }
}
