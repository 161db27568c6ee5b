package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** A cluster of one member with its own data, which serves the addresses of a member that was stopped. */
public final class UnrelatedCluster implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final Process process;
    private final MemberStatus status;

    private UnrelatedCluster(Process process, MemberStatus status) {
        this.process = process;
        this.status = status;
    }

    /**
     * Starts the cluster, and waits until it serves.
     *
     * @param directory an empty directory for its data
     */
    public static UnrelatedCluster startAtAddressOf(EtcdProcess member, Path directory) {
        // As at the member's own start: the kernel kills it with this test.
        List<String> command = new ArrayList<>(List.of("setpriv", "--pdeathsig", "KILL"));
        command.addAll(member.command());
        // If a flag is given twice, etcd uses the last one.
        command.addAll(List.of(
                "--name=stranger",
                "--data-dir=" + directory.resolve("data"),
                "--initial-cluster=stranger=" + member.peerUrl(),
                "--initial-cluster-state=new",
                "--initial-cluster-token=stranger"));
        Process process;
        try {
            process = new ProcessBuilder(command)
                    .redirectErrorStream(true)
                    .redirectOutput(directory.resolve("etcd.log").toFile())
                    .start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        Await.until("the stranger serves at " + member.clientUrl(), TIMEOUT, member::isHealthy);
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
                throw new AssertionError("the stranger does not end");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError(e);
        }
    }
}
