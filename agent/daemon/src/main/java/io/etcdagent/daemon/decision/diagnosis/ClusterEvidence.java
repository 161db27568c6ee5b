package io.etcdagent.daemon.decision.diagnosis;

import io.etcdagent.daemon.decision.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.TlsFailure;
import io.etcdagent.daemon.observation.cluster.Connectivity;
import io.etcdagent.daemon.observation.cluster.TlsAdvice;
import io.etcdagent.protocol.NextStep;
import java.util.List;
import java.util.Optional;
import java.util.function.BiFunction;

/** Conditions on the cluster as a whole. The health report shows the same findings and advice. */
final class ClusterEvidence {

    private ClusterEvidence() {}

    static ConditionResult twoClusters(Evidence evidence) {
        return ConditionResult.metIfPresent(evidence.cluster()
                .describeOtherClusters()
                .filter(text -> evidence.cluster().isSplit()));
    }

    static ConditionResult lostWrites(Evidence evidence) {
        return ConditionResult.metIfPresent(evidence.cluster().dataLoss().cluster());
    }

    static ConditionResult memberFlapping(Evidence evidence) {
        return describeMembers(evidence, Connectivity::describeFlapping);
    }

    /**
     * Without pre-vote, a disconnected member increases its term and forces an election when it reconnects. Pre-vote is
     * disabled by default before etcd 3.5.
     */
    static List<NextStep> flappingRemedy(Evidence evidence) {
        List<String> hosts = evidence.members().stream()
                .filter(evidence.cluster()::isFlapping)
                .map(Member::hostName)
                .toList();
        NextStep check = new NextStep(
                        "To check the network link and the load", "ip -s link; journalctl -k -n 50; uptime")
                .on(hosts);
        NextStep preVote = new NextStep(
                "To prevent the elections, enable pre-vote (ETCD_PRE_VOTE=true). To apply it", "etcd-agentctl restart");
        return evidence.cluster().connectivity().flapping().values().stream()
                        .anyMatch(Connectivity.Flapping::causesElections)
                ? List.of(check, preVote.on(hosts).optional())
                : List.of(check);
    }

    static ConditionResult memberAbsent(Evidence evidence) {
        return describeMembers(evidence, Connectivity::describeAbsence);
    }

    private static ConditionResult describeMembers(
            Evidence evidence, BiFunction<Connectivity, Member, Optional<String>> describer) {
        return ConditionResult.metIfPresent(evidence.members().stream()
                .flatMap(member -> describer.apply(evidence.cluster().connectivity(), member).stream())
                .reduce((first, second) -> first + " " + second));
    }

    static ConditionResult staleCa(Evidence evidence) {
        return ConditionResult.metIfPresent(tlsAdvice(evidence)
                .filter(advice -> advice.failure() == TlsFailure.STALE_CA)
                .map(TlsAdvice::cause));
    }

    static List<NextStep> tlsRemedy(Evidence evidence) {
        return tlsAdvice(evidence)
                .map(advice -> NextStep.manual(advice.remedy(evidence.node().unitName())))
                .stream()
                .toList();
    }

    private static Optional<TlsAdvice> tlsAdvice(Evidence evidence) {
        return TlsAdvice.forClients(evidence.cluster()).or(() -> TlsAdvice.forPeers(evidence.cluster()));
    }

    static ConditionResult handshakeFails(Evidence evidence) {
        return ConditionResult.metIfPresent(tlsAdvice(evidence).map(TlsAdvice::cause));
    }
}
