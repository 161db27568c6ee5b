package io.etcdagent.ctl;

import io.etcdagent.ctl.GoldenCluster.Node;
import io.etcdagent.daemon.etcd.grpc.RawStubs;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.FileTree;
import java.nio.file.Path;
import java.util.Map;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Transcripts of outages and recovery. Each test has its own three-member cluster. */
@Tag("ci")
final class FailureGoldenIT {

    @Test
    void memberDown_matchesGoldenFile() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(3)) {
            Node survivor = cluster.node(2);
            Node failedNode = cluster.node(3);
            cluster.beginTranscript("member-down");

            failedNode.agent().destroyEtcd();
            cluster.awaitVerdict(survivor, Verdict.DEGRADED);
            cluster.awaitFinding(failedNode, survivor);
            cluster.comment("The etcd process of etcd-3 was killed.");
            cluster.run(survivor, "health");
            cluster.run(survivor, "health -o classic");
            cluster.run(survivor, "restart");
            cluster.run(survivor, "stop --dry-run");
            cluster.run(survivor, "defragment");
            cluster.run(survivor, "rolling-restart", "y");
            cluster.run(survivor, "defragment --cluster -y");
            cluster.run(failedNode, "health");
            cluster.run(failedNode, "diagnose");
            cluster.run(failedNode, "recover -y");
            cluster.run(failedNode, "snapshot " + cluster.directory().resolve("etcd.db"));
            cluster.run(failedNode, "backup now");
            cluster.verify();
        }
    }

    @Test
    @Tag("long")
    void restart_memberFailsToStart_matchesGoldenFile() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(3)) {
            Node node = cluster.node(3);
            Path data = node.agent().dataDirectory().resolve("member");
            Path unmountedPath = cluster.directory().resolve("unmounted");
            cluster.beginTranscript("restart-failed");
            cluster.comment("The command makes the data unavailable, so etcd must not be started.");
            cluster.run(node, "restart -- mv " + data + " " + unmountedPath);
            cluster.run(cluster.node(2), "restart");
            cluster.verify();
        }
    }

    @Test
    @Tag("long")
    void restart_verificationTimesOut_matchesGoldenFile() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(AgentsSetup.of(3), Map.of("ETCD_AGENT_VERIFY_TIMEOUT", "15"));
                RawStubs leader = new RawStubs(cluster.node(1).agent().endpoint())) {
            Node node = cluster.node(3);
            cluster.beginTranscript("verification-timeout");
            FaultPoints faultPoints = FaultPoints.of(node.agent());
            faultPoints.arm("etcd-start.after");
            CtlRun restart = cluster.start(node, "restart");
            faultPoints.awaitReached();
            leader.raise(new Alarm(MemberId.parse(cluster.node(1).memberId()), "CORRUPT"));
            faultPoints.disarm();
            cluster.comment("An alarm is raised while the member is starting.");
            cluster.await(node, restart);
            cluster.verify();
        }
    }

    @Test
    @Tag("long")
    void recover_diskLost_matchesGoldenFile() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(3)) {
            Node failedNode = cluster.node(3);
            cluster.beginTranscript("recover");
            failedNode.agent().destroyEtcd();
            FileTree.delete(failedNode.agent().dataDirectory().resolve("member"));
            cluster.awaitUnitDown(failedNode);
            cluster.comment("etcd-3 has lost its data.");
            cluster.run(failedNode, "diagnose");
            cluster.run(failedNode, "start");
            cluster.run(failedNode, "recover --settle 0s --reason 'disk replaced'", "y");
            cluster.verify();
        }
    }

    @Test
    @Tag("long")
    void quorumLostAndRebuilt_matchesGoldenFiles() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(3)) {
            Node survivor = cluster.node(1);
            String second = cluster.node(2).agent().name();
            String third = cluster.node(3).agent().name();
            // Lists of hosts are sorted by their real names, which are unrelated to the node numbers.
            UnaryOperator<String> inNodeOrder =
                    text -> text.replaceAll(third + "(, | and )" + second, second + "$1" + third);
            cluster.beginTranscript("no-quorum");
            survivor.etcdctl().run("put", "/app/config", "v1");
            // The health report has an additional reason if the cached record is too old.
            cluster.awaitRecordRead(survivor);
            cluster.node(2).agent().destroyEtcd();
            cluster.node(3).agent().destroyEtcd();
            cluster.awaitQuorumLost(survivor);
            cluster.comment("Only etcd-1 is running.");
            // These commands block until they time out, so run them concurrently. The agent serves at most three data
            // reads at a time.
            cluster.runConcurrently(survivor, "health", "health -o classic", "lock", "alarms list", "keys", "leases");
            cluster.runConcurrently(survivor, "rollout status", "rollout watch", "get /app/config");
            cluster.run(survivor, "get /app/config --consistency=s");
            cluster.run(survivor, "prefixes /app/");
            cluster.run(cluster.node(3), "backup now");
            cluster.run(survivor, "accept-rollback");
            cluster.run(survivor, "restart");
            cluster.run(cluster.node(3), "recover --dry-run");
            cluster.run(survivor, "rebuild --accept-loss " + second);
            cluster.verify(inNodeOrder);

            // Older versions of etcd cannot bump the revision.
            cluster.beginTranscriptImmediately(EtcdBinaries.minorVersion() < 5 ? "rebuild-without-bump" : "rebuild");
            cluster.comment("The hosts of etcd-2 and etcd-3 are permanently lost.");
            cluster.run(survivor, "rebuild --dry-run");
            cluster.run(survivor, "rebuild --settle 0s", second + ", " + third);
            cluster.verify(inNodeOrder);
        }
    }
}
