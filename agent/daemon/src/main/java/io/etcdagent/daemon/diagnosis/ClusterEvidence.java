package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.cluster.OtherClusters.Conflict;
import io.etcdagent.daemon.cluster.TlsAdvice;
import io.etcdagent.daemon.diagnosis.Evidence.Outcome;
import io.etcdagent.daemon.etcd.TlsFailure;
import java.util.List;
import java.util.Optional;

/** The findings about the whole cluster that lead a health report, with the same advice. */
final class ClusterEvidence {

    private ClusterEvidence() {}

    static Outcome twoClusters(Evidence evidence) {
        return Outcome.proof(split(evidence).map(Conflict::cause));
    }

    static List<String> keepOneCluster(Evidence evidence) {
        return split(evidence).map(Conflict::remedy).stream().toList();
    }

    private static Optional<Conflict> split(Evidence evidence) {
        return OtherClusters.conflict(evidence.cluster(), evidence.node().unitName())
                .filter(conflict -> evidence.cluster().isSplit());
    }

    static Outcome lostWrites(Evidence evidence) {
        return Outcome.proof(evidence.cluster().dataLoss().cluster());
    }

    static Outcome staleCa(Evidence evidence) {
        return Outcome.proof(staleCaAdvice(evidence).map(TlsAdvice::cause));
    }

    static List<String> reloadCa(Evidence evidence) {
        return staleCaAdvice(evidence)
                .map(advice -> advice.remedy(evidence.node().unitName()))
                .stream()
                .toList();
    }

    private static Optional<TlsAdvice> staleCaAdvice(Evidence evidence) {
        return TlsAdvice.forClients(evidence.cluster())
                .or(() -> TlsAdvice.forPeers(evidence.cluster()))
                .filter(advice -> advice.failure() == TlsFailure.STALE_CA);
    }
}
