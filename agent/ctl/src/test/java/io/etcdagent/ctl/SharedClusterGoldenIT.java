package io.etcdagent.ctl;

import static io.etcdagent.ctl.GoldenCluster.TIMEOUT;

import io.etcdagent.ctl.GoldenCluster.Node;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.TestAgent;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Transcripts of commands that leave a three-member cluster healthy. The tests share one cluster and may run in any
 * order.
 */
@Tag("ci")
final class SharedClusterGoldenIT {

    private static GoldenCluster cluster;
    private static Node leader;
    private static Node follower;
    private static Node otherFollower;

    @BeforeAll
    static void startCluster() throws Exception {
        cluster = new GoldenCluster(3);
        leader = cluster.node(1);
        follower = cluster.node(2);
        otherFollower = cluster.node(3);
    }

    @AfterAll
    static void stopCluster() throws IOException {
        cluster.close();
    }

    @Test
    @Tag("sample")
    void inspect_healthyCluster_matchesGoldenFile() throws Exception {
        cluster.beginTranscript("healthy-cluster");
        cluster.run(follower, "health");
        cluster.run(follower, "health -o classic");
        cluster.run(follower, "members");
        cluster.run(follower, "diagnose");
        cluster.run(follower, "alarms");
        cluster.run(follower, "alarms list");
        cluster.run(follower, "lock");
        cluster.run(follower, "lock -o json");
        cluster.run(follower, "unlock");
        cluster.comment("On a healthy cluster, repair commands are refused or change nothing.");
        cluster.run(follower, "start --settle 0s");
        cluster.run(follower, "recover -y");
        cluster.run(follower, "rebuild --accept-loss etcd-1,etcd-2,etcd-3");
        cluster.run(follower, "alarms clear -y");
        cluster.run(follower, "unlock no-such-operation --reason test");
        cluster.run(follower, "cancel no-such-operation");
        cluster.verify();
    }

    @Test
    void restart_matchesGoldenFile() throws Exception {
        cluster.beginTranscript("restart");
        cluster.run(follower, "restart --dry-run");
        cluster.run(leader, "restart --settle 0s --reason 'new certificates'");
        cluster.awaitIdle();
        cluster.comment("The command fails.");
        cluster.run(follower, "restart --settle 0s -- sh -c 'exit 100'");
        cluster.awaitIdle();
        cluster.comment("Invalid requests.");
        cluster.run(follower, "restart -- no-such-program");
        cluster.run(follower, "restart --override no-such-gate --reason test");
        cluster.run(follower, "restart --override others-healthy --reason test");
        cluster.run(follower, "defragment --dry-run");
        cluster.run(follower, "defragment --if-required");
        cluster.run(follower, "defragment");
        cluster.verify();
    }

    @Test
    void restart_lockHeld_matchesGoldenFile() throws Exception {
        cluster.beginTranscript("lock-held");
        FaultPoints faultPoints = FaultPoints.of(follower.agent());
        faultPoints.arm("check.before");
        CtlRun holder = cluster.start(follower, "restart --reason 'new certificates'");
        faultPoints.awaitReached();
        CtlRun waiter = cluster.start(otherFollower, "restart --reason 'new kernel'");
        Await.until(
                "the second restart is queued",
                TIMEOUT,
                () -> !leader.agent().client().lock().queue().isEmpty());
        waiter.awaitOutput("queue position 1");
        cluster.comment("etcd-2 holds the restart lock, and etcd-3 is waiting for it.");
        cluster.run(leader, "lock");
        cluster.run(otherFollower, "health");
        cluster.run(leader, "restart --dry-run");
        cluster.run(follower, "stop");
        cluster.run(otherFollower, "cancel " + latestOperationId(otherFollower));
        cluster.comment("The output of the canceled restart.");
        cluster.await(otherFollower, waiter);
        faultPoints.releaseUntil("etcd-start.after");
        faultPoints.awaitReached();
        cluster.comment("etcd-2 has already been stopped.");
        cluster.run(follower, "cancel " + latestOperationId(follower));
        faultPoints.disarm();
        holder.awaitExit();
        cluster.verify();
    }

    @Test
    void stopAndStart_matchesGoldenFile() throws Exception {
        cluster.beginTranscript("maintenance");
        cluster.run(follower, "stop --dry-run");
        cluster.run(follower, "stop --reason 'memory upgrade'");
        String operationId = latestOperationId(follower);
        awaitDisruption();
        cluster.run(leader, "health");
        Await.until(
                "the agent reports the stop",
                TIMEOUT,
                () -> TestAgent.findPendingWork(follower.agent().client().health())
                        .isPresent());
        cluster.run(follower, "health");
        cluster.run(follower, "diagnose");
        cluster.run(leader, "lock");
        cluster.run(leader, "restart");
        cluster.run(leader, "rolling-restart -y");
        cluster.run(leader, "unlock");
        cluster.run(leader, "unlock " + operationId + " --reason test");
        cluster.run(follower, "unlock " + operationId + " --reason test");
        cluster.run(leader, "unlock " + operationId + " --force --reason test", "y");
        cluster.run(follower, "start --settle 0s");
        cluster.verify();
    }

    @Test
    void guard_matchesGoldenFile() throws Exception {
        cluster.beginTranscript("guard");
        cluster.comment("No job is pending, so the agent removes the disruption record.");
        cluster.run(follower, "reboot-lock guard --job restart --timeout 60s");
        cluster.awaitIdle();
        cluster.run(follower, "reboot-lock guard --job reboot --timeout 60s");
        awaitDisruption();
        cluster.run(otherFollower, "reboot-lock guard --job restart");
        cluster.start(follower, "start --settle 0s").awaitExit();
        cluster.verify();
    }

    @Test
    void rebootLock_matchesGoldenFile() throws Exception {
        cluster.beginTranscript("reboot-lock");
        cluster.run(follower, "reboot-lock guard --job reboot --timeout 60s");
        awaitDisruption();
        cluster.run(otherFollower, "restart");
        cluster.run(follower, "start --settle 0s");
        cluster.awaitIdle();
        cluster.comment("The host acquires the lock again and is then permanently lost.");
        cluster.start(follower, "reboot-lock guard --job reboot --timeout 60s").awaitExit();
        String operationId = latestOperationId(follower);
        cluster.run(leader, "unlock " + operationId + " --force --reason 'host lost'", operationId);
        cluster.start(follower, "start --settle 0s").awaitExit();
        cluster.verify();
    }

    @Test
    @Tag("sample")
    void rollout_matchesGoldenFile() throws Exception {
        cluster.beginTranscript("rollout");
        cluster.comment("A defragmentation that has nothing to do asks nothing, and leaves no rollout behind.");
        cluster.run(follower, "defragment --cluster --if-required --yes");
        cluster.run(follower, "defragment --cluster --if-required", "n");
        cluster.run(follower, "rollout");

        cluster.run(follower, "rolling-restart", "n");
        cluster.run(follower, "rolling-restart -y --members no-such-member");
        cluster.run(follower, "rolling-restart -y --settle 0s --reason 'new certificates'");
        cluster.awaitIdle();
        cluster.run(follower, "rollout watch");
        cluster.run(follower, "rollout abort");

        cluster.comment("The first member loses its disk while it is stopped.");
        Path data = follower.agent().dataDirectory().resolve("member");
        Path unmounted = cluster.directory().resolve("unmounted");
        FaultPoints faultPoints = FaultPoints.of(follower.agent());
        faultPoints.arm("etcd-stop.after");
        CtlRun failing = cluster.start(follower, "rolling-restart -y --settle 0s --reason 'security update'");
        faultPoints.awaitReached();
        Files.move(data, unmounted);
        faultPoints.disarm();
        cluster.await(follower, failing);
        cluster.comment("The disk is back.");
        Files.move(unmounted, data);
        cluster.run(follower, "start --settle 0s");
        cluster.awaitIdle();
        cluster.run(leader, "rollout status");
        cluster.run(leader, "health");
        cluster.run(leader, "rolling-restart -y");
        faultPoints.arm("etcd-stop.after");
        cluster.run(leader, "rollout resume");
        faultPoints.awaitReached();
        Await.until(
                "the rollout reports the stop",
                TIMEOUT,
                () -> leader.agent().client().rollout().members().get(0).phase() == Phase.STOP);
        cluster.run(leader, "rollout pause --reason 'disk alert'");
        faultPoints.disarm();
        Await.until(
                "the rollout is idle",
                TIMEOUT,
                () -> leader.agent().client().rollout().isIdle());
        cluster.run(leader, "rollout watch");
        cluster.run(leader, "rollout abort --reason 'wrong patch'");
        cluster.run(leader, "rollout resume");
        cluster.run(leader, "rollout pause");
        cluster.run(leader, "defragment --cluster -y --reason 'after compaction'");
        cluster.verify();
    }

    private static void awaitDisruption() {
        cluster.agents()
                .all()
                .forEach(agent -> Await.until(
                        agent.name() + " reports the disruption record",
                        TIMEOUT,
                        () -> agent.client().freshHealth().disruption() != null));
    }

    private static String latestOperationId(Node node) throws Exception {
        return node.agent().client().operations().operations().get(0).id();
    }
}
