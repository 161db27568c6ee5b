package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** An unrelated single-member cluster that listens on the addresses of a stopped member. */
public final class UnrelatedCluster implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final Process process;
    private final MemberStatus status;

    private UnrelatedCluster(Process process, MemberStatus status) {
        this.process = process;
        this.status = status;
    }

    /**
     * Starts the cluster and waits until it is healthy.
     *
     * @param directory an empty directory for its data
     */
    public static UnrelatedCluster startAtAddressOf(EtcdProcess member, Path directory) {
        // The kernel kills the process when the test JVM exits.
        List<String> command = new ArrayList<>(List.of("setpriv", "--pdeathsig", "KILL"));
        command.addAll(member.command());
        // If a flag is given twice, etcd uses the last one.
        command.addAll(List.of(
                "--name=unrelated",
                "--data-dir=" + directory.resolve("data"),
                "--initial-cluster=unrelated=" + member.peerUrl(),
                "--initial-cluster-state=new",
                "--initial-cluster-token=unrelated"));
        Process process;
        try {
            process = new ProcessBuilder(command)
                    .redirectErrorStream(true)
                    .redirectOutput(directory.resolve("etcd.log").toFile())
                    .start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        Await.until("the unrelated cluster is healthy at " + member.clientUrl(), TIMEOUT, member::isHealthy);
        try (TestConnections connections = TestConnections.plain()) {
            return new UnrelatedCluster(process, connections.to(member).status(TIMEOUT));
        } catch (EtcdException e) {
            process.destroyForcibly();
            throw new AssertionError(e);
        }
    }

    public MemberId memberId() {
        return status.memberId();
    }

    public ClusterId clusterId() {
        return status.clusterId();
    }

    @Override
    public void close() {
        process.destroyForcibly();
        try {
            if (!process.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
                throw new AssertionError("the unrelated etcd did not exit");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError(e);
        }
    }
}
