package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.grpc.EtcdLogin;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.inspect.SnapshotException;
import io.etcdagent.daemon.inspect.SnapshotFile;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.DataDirectorySnapshot;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FileTree;
import io.etcdagent.testkit.LoopbackAddresses;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;

/** A {@link Testbed} that runs real etcd processes on loopback addresses. */
final class RealTestbed implements Testbed, AutoCloseable {

    private final Path directory = FileTree.createTempDirectory("etcd-agent-test-");
    private final LoopbackAddresses addresses = LoopbackAddresses.reserve();
    private final Map<String, Process> processes = new HashMap<>();
    private TestConnections connections = TestConnections.plain();

    private Path dataDirectory(String host) {
        return directory.resolve(host).resolve("data");
    }

    private Path logFile(String host) {
        return directory.resolve(host + ".log");
    }

    private Process process(String host) {
        return Objects.requireNonNull(processes.get(host));
    }

    @Override
    public String host(int number) {
        return addresses.address(number);
    }

    @Override
    public void start(NodeSettings settings) throws IOException {
        String host = settings.peerUrl().getHost();
        // The kernel kills etcd when this thread exits, even if the JVM is killed.
        List<String> command = new ArrayList<>(
                List.of("setpriv", "--pdeathsig", "KILL", EtcdBinaries.etcd().toString()));
        command.addAll(identityFlags(settings));
        command.addAll(List.of(
                "--listen-peer-urls=" + settings.peerUrl(),
                "--listen-client-urls=" + settings.clientUrl(),
                "--advertise-client-urls=" + settings.clientUrl(),
                "--initial-cluster-state=" + (settings.existing() ? "existing" : "new"),
                "--force-new-cluster=" + settings.forceNewCluster(),
                "--quota-backend-bytes=" + settings.quotaBytes(),
                // Some scripts depend on the leader not changing, even on a busy machine.
                "--election-timeout=3000",
                "--bcrypt-cost=4",
                "--unsafe-no-fsync"));
        ProcessBuilder builder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(logFile(host).toFile());
        builder.environment().keySet().removeIf(variable -> variable.startsWith("ETCD"));
        processes.put(host, builder.start());
    }

    private List<String> identityFlags(NodeSettings settings) {
        return List.of(
                "--name=" + settings.name(),
                "--data-dir=" + dataDirectory(settings.peerUrl().getHost()),
                "--initial-advertise-peer-urls=" + settings.peerUrl(),
                "--initial-cluster=" + settings.initialCluster(),
                "--initial-cluster-token=" + settings.token());
    }

    @Override
    public void stop(String host) {
        process(host).destroy();
        awaitExit(process(host));
    }

    private static void awaitExit(Process process) {
        Await.until("etcd exits", Duration.ofMinutes(1), () -> !process.isAlive());
    }

    @Override
    public OptionalInt exitStatus(String host) {
        return process(host).isAlive()
                ? OptionalInt.empty()
                : OptionalInt.of(process(host).exitValue());
    }

    @Override
    public List<String> log(String host) throws IOException {
        return Files.readAllLines(logFile(host));
    }

    @Override
    public void wipe(String host) {
        FileTree.delete(dataDirectory(host));
    }

    @Override
    public void saveDisk(String host) {
        new DataDirectorySnapshot(dataDirectory(host)).save();
    }

    @Override
    public void rollBackDisk(String host) {
        new DataDirectorySnapshot(dataDirectory(host)).restore();
    }

    @Override
    public void blockStart(String host) throws IOException {
        Files.createDirectories(dataDirectory(host));
        new DataDirectory(dataDirectory(host), Optional.empty()).blockStart("test", "The test blocks the start.");
    }

    @Override
    public void restore(EtcdConnection source, NodeSettings target, long bump) throws SnapshotException {
        Path snapshot = directory.resolve("snapshot.db");
        new SnapshotFile(snapshot, new SystemTime()).take(source, progress -> {});
        List<String> command = new ArrayList<>(List.of(
                EtcdBinaries.etcd().resolveSibling("etcdutl").toString(),
                "snapshot",
                "restore",
                snapshot.toString(),
                "--bump-revision=" + bump,
                "--mark-compacted"));
        command.addAll(identityFlags(target));
        Commands.run(command);
    }

    @Override
    public void useWrongPassword(URI endpoint) throws IOException {
        Etcdctl etcdctl = new Etcdctl(endpoint);
        etcdctl.run("user", "add", "root:correct");
        etcdctl.run("user", "grant-role", "root", "root");
        etcdctl.run("auth", "enable");
        Path passwordFile = Files.writeString(Files.createTempFile(directory, "password", ""), "wrong");
        connections.close();
        connections = TestConnections.plain(new EtcdLogin("root", passwordFile));
    }

    @Override
    public EtcdConnections connections() {
        return connections;
    }

    @Override
    public void sleep(Duration duration) throws InterruptedException {
        Thread.sleep(duration.toMillis());
    }

    @Override
    public long nanos() {
        return System.nanoTime();
    }

    @Override
    public void close() {
        connections.close();
        processes.values().forEach(process -> awaitExit(process.destroyForcibly()));
        addresses.close();
        FileTree.delete(directory);
    }
}
