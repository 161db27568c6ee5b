package io.etcdagent.daemon.diagnosis;

import static io.etcdagent.daemon.diagnosis.Outcome.ends;
import static io.etcdagent.daemon.diagnosis.Outcome.runs;

import io.etcdagent.testkit.EtcdProcess;
import java.util.List;

/** Other members that cannot be reached. */
final class NetworkProvocations {

    private NetworkProvocations() {}

    static List<Provocation> all() {
        return List.of(
                Provocation.of(
                        "one-peer-unreachable",
                        NetworkProvocations::loseOnePeer,
                        runs("prober detected unhealthy status|health check for peer \\w+ could not connect")
                                .means("peer-unreachable")),
                Provocation.of(
                        "no-peer-to-join",
                        NetworkProvocations::joinNobody,
                        ends(1, "cannot fetch cluster info from peer urls").means("bootstrap-peers-unreachable")));
    }

    private static void loseOnePeer(BreakableCluster cluster) {
        cluster.others().stream().filter(member -> member != cluster.other()).forEach(EtcdProcess::stop);
        cluster.broken().start();
    }

    private static void joinNobody(BreakableCluster cluster) {
        cluster.others().forEach(EtcdProcess::stop);
        cluster.broken().keepData();
        cluster.broken().deleteData();
        cluster.broken().set("initial-cluster-state", "existing");
        cluster.broken().start();
    }
}
