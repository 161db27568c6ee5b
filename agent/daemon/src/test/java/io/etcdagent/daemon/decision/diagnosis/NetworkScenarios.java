package io.etcdagent.daemon.decision.diagnosis;

import static io.etcdagent.daemon.decision.diagnosis.ExpectedOutcome.exits;
import static io.etcdagent.daemon.decision.diagnosis.ExpectedOutcome.keepsRunning;

import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.testkit.EtcdProcess;
import java.util.List;

/** Scenarios with unreachable peers. */
final class NetworkScenarios {

    private NetworkScenarios() {}

    static List<FailureScenario> all() {
        return List.of(
                FailureScenario.of(
                        "one-peer-unreachable",
                        NetworkScenarios::stopOnePeer,
                        keepsRunning("prober detected unhealthy status|health check for peer \\w+ could not connect")
                                .diagnosedAs(DiagnosisId.PEER_UNREACHABLE)),
                FailureScenario.of(
                        "no-peer-to-join",
                        NetworkScenarios::joinWithAllPeersDown,
                        exits(1, "cannot fetch cluster info from peer urls")
                                .diagnosedAs(DiagnosisId.BOOTSTRAP_PEERS_UNREACHABLE)));
    }

    private static void stopOnePeer(FaultyCluster cluster) {
        cluster.healthyMembers().stream()
                .filter(member -> member != cluster.healthyMember())
                .forEach(EtcdProcess::stop);
        cluster.faultyMember().start();
    }

    private static void joinWithAllPeersDown(FaultyCluster cluster) {
        cluster.healthyMembers().forEach(EtcdProcess::stop);
        cluster.faultyMember().backUpData();
        cluster.faultyMember().deleteData();
        cluster.faultyMember().set("initial-cluster-state", "existing");
        cluster.faultyMember().start();
    }
}
