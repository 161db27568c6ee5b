package io.etcdagent.ctl;

import io.etcdagent.ctl.GoldenCluster.Node;
import io.etcdagent.testkit.Await;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A transcript of a cluster that shrinks from three members to one. */
final class MembershipGoldenIT {

    @Test
    @Tag("long")
    void removeAndLeave_matchGoldenFile() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(3)) {
            Node leader = cluster.node(1);
            Node survivor = cluster.node(2);
            Node failedNode = cluster.node(3);
            cluster.beginTranscript("membership");

            cluster.run(survivor, "remove -y " + failedNode.agent().name());
            cluster.run(survivor, "remove -y " + survivor.agent().name());
            cluster.run(survivor, "remove -y etcd-9");
            failedNode.agent().destroyEtcd();
            cluster.awaitFinding(failedNode, leader);
            cluster.comment("The etcd process of etcd-3 was killed.");
            cluster.run(leader, "leave -y");
            cluster.run(survivor, "remove " + failedNode.agent().name(), "y");
            awaitNoDisruption(failedNode);
            cluster.run(failedNode, "health");
            cluster.run(failedNode, "leave -y");

            cluster.run(leader, "leave", "y");
            awaitNoDisruption(leader);
            cluster.run(leader, "health");
            cluster.run(leader, "diagnose");
            cluster.run(leader, "start");
            cluster.run(survivor, "leave -y");
            cluster.verify();
        }
    }

    /** Waits for the agent's cached copy of the record, which lags while its watch moves to another member. */
    private static void awaitNoDisruption(Node node) {
        Await.until(
                "the disruption record is deleted",
                GoldenCluster.TIMEOUT,
                () -> node.agent().client().health().disruption() == null);
    }
}
