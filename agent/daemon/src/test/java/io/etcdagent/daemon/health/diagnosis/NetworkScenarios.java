package io.etcdagent.daemon.health.diagnosis;

import static io.etcdagent.daemon.health.diagnosis.ExpectedOutcome.exits;

import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.testkit.EtcdProcess;
import java.util.List;

/** Scenarios with unreachable peers. */
final class NetworkScenarios {

    private NetworkScenarios() {}

    static List<FailureScenario> all() {
        return List.of(FailureScenario.of(
                "no-peer-to-join",
                NetworkScenarios::joinWithAllPeersDown,
                exits(1, "cannot fetch cluster info from peer urls")
                        .diagnosedAs(DiagnosisId.BOOTSTRAP_PEERS_UNREACHABLE)));
    }

    private static void joinWithAllPeersDown(FaultyCluster cluster) {
        cluster.healthyMembers().forEach(EtcdProcess::stop);
        cluster.faultyMember().backUpData();
        cluster.faultyMember().deleteData();
        cluster.faultyMember().set("initial-cluster-state", "existing");
        cluster.faultyMember().start();
    }
}
