package io.etcdagent.simulation.host;

import io.etcdagent.daemon.testing.TrustingLauncher;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.systemd.Command;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/** The programs that the agent runs on a simulated host: etcd, to validate settings or to join, and etcdutl. */
public final class SimulatedPrograms extends TrustingLauncher {

    private static final Duration MAX_RESTORE_TIME = Duration.ofSeconds(20);
    private static final Duration MAX_STOP_TIME = Duration.ofSeconds(2);

    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final String host;
    private final SimulatedDisk disk;
    private final Supplier<NodeSettings> installedSettings;
    private final List<StagingProcess> processes = new ArrayList<>();
    private final SimulatedDefragmentTool defragmentTool;

    SimulatedPrograms(
            Scheduler scheduler,
            SimulatedEtcd etcd,
            String host,
            SimulatedDisk disk,
            Supplier<NodeSettings> installedSettings) {
        this.scheduler = scheduler;
        this.etcd = etcd;
        this.host = host;
        this.disk = disk;
        this.installedSettings = installedSettings;
        defragmentTool = new SimulatedDefragmentTool(scheduler, disk);
    }

    public SimulatedDefragmentTool defragmentTool() {
        return defragmentTool;
    }

    /** Kills the agent's child processes, as systemd does when the agent exits. */
    void killAll() {
        processes.forEach(StagingProcess::kill);
        processes.clear();
        defragmentTool.kill();
    }

    public boolean isStagingEtcdRunning() {
        return processes.stream().anyMatch(StagingProcess::isAlive);
    }

    /** Runs a command. Commands issued by the preflight must not wait, because the preflight holds a monitor. */
    @Override
    public Command.Result run(Command command) throws IOException {
        if (command.argv().contains("iflag=nocache")) {
            // The page cache is not simulated.
            return new Command.Result(0, "", "");
        }
        scheduler.currentTask();
        List<String> argv = command.argv();
        if (argv.contains("--version")) {
            return new Command.Result(
                    0, "etcd Version: " + installedSettings.get().version() + "\n", "");
        }
        if (argv.contains("--help")) {
            return new Command.Result(0, "--bump-revision uint\n--mark-compacted\n", "");
        }
        if (argv.contains("defrag")) {
            SimulatedDataDirectory target = new SimulatedDataDirectory(disk, option(argv, "data-dir"));
            if (target.read().isEmpty()) {
                return defragmentTool.run(option(argv, "data-dir"), command.timeout());
            }
            // This is the staged data of a restore, which no other process can open.
            target.write(target.read().orElseThrow().defragmented());
            return new Command.Result(0, "", "");
        }
        if (argv.contains("restore")) {
            return restore(argv);
        }
        // The settings are valid, so etcd gets as far as the data directory, which the preflight has replaced.
        String directory = command.environment().orElseThrow().get("ETCD_DATA_DIR");
        return new Command.Result(1, "", "cannot access data directory: mkdir " + directory + ": permission denied\n");
    }

    private Command.Result restore(List<String> argv) throws IOException {
        String directory = option(argv, "data-dir");
        Optional<EtcdData> source = disk.find(argv.get(argv.indexOf("restore") + 1))
                .flatMap(file -> etcd.snapshots().decode(file.content()));
        if (source.isEmpty()) {
            return new Command.Result(1, "", "Error: invalid database\n");
        }
        if (disk.find(directory + "/member").isPresent()) {
            return new Command.Result(1, "", "Error: data-dir \"" + directory + "\" not empty or could not be read\n");
        }
        try {
            Files.createDirectories(disk.path(directory + "/member/snap"));
        } catch (IOException e) {
            return new Command.Result(1, "", "Error: " + e.getMessage() + "\n");
        }
        EtcdData data = source.get()
                .restore(
                        option(argv, "name"),
                        URI.create(option(argv, "initial-advertise-peer-urls")),
                        option(argv, "initial-cluster-token"),
                        Long.parseLong(option(argv, "bump-revision")));
        SimulatedDataDirectory target = new SimulatedDataDirectory(disk, directory);
        target.writeDatabase(data);
        scheduler.sleep(scheduler.randomLogDuration(MAX_RESTORE_TIME), "etcdutl snapshot restore");
        if (Thread.currentThread().isInterrupted()) {
            throw new InterruptedIOException("etcdutl was interrupted");
        }
        target.write(data);
        return new Command.Result(0, "", "");
    }

    private static String option(List<String> argv, String name) {
        String prefix = "--" + name + "=";
        return argv.stream()
                .filter(argument -> argument.startsWith(prefix))
                .findFirst()
                .orElseThrow()
                .substring(prefix.length());
    }

    @Override
    public Process start(List<String> argv, Map<String, String> environment, Path directory, Path logFile) {
        scheduler.yieldToOthers("start the staging etcd");
        if (environment.getOrDefault("ETCD_LISTEN_PEER_URLS", "").startsWith("unix:")) {
            return startIsolated(option(argv, "data-dir"), logFile);
        }
        NodeSettings settings = installedSettings
                .get()
                .withName(variable(environment, "ETCD_NAME"))
                .withPeerUrl(URI.create(variable(environment, "ETCD_INITIAL_ADVERTISE_PEER_URLS")))
                .forStaging(variable(environment, "ETCD_INITIAL_CLUSTER"))
                .withExisting(
                        variable(environment, "ETCD_INITIAL_CLUSTER_STATE").equals("existing"));
        return start(etcd.newNode(host), settings, option(argv, "data-dir"), logFile);
    }

    /** Starts an etcd without ports. It is in a network of its own, so it does not count as a serving cluster. */
    private Process startIsolated(String dataDirectory, Path logFile) {
        return start(
                new SimulatedEtcd(scheduler).newNode(host),
                installedSettings.get().forStaging(""),
                dataDirectory,
                logFile);
    }

    private Process start(EtcdNode node, NodeSettings settings, String dataDirectory, Path logFile) {
        node.configure(settings, new SimulatedDataDirectory(disk, dataDirectory));
        disk.find(logFile.toString())
                .ifPresent(file -> file.write(() -> node.appendOnlyLog().stream()
                        .map(line -> line + "\n")
                        .collect(Collectors.joining())
                        .getBytes(StandardCharsets.UTF_8)));
        node.start();
        StagingProcess process = new StagingProcess(node);
        processes.add(process);
        return process;
    }

    private static String variable(Map<String, String> environment, String name) {
        return Objects.requireNonNull(environment.get(name), name);
    }

    private final class StagingProcess extends Process {
        private final EtcdNode node;

        private StagingProcess(EtcdNode node) {
            this.node = node;
        }

        private void kill() {
            if (isAlive()) {
                node.kill();
            }
        }

        @Override
        public boolean isAlive() {
            return node.phase() != EtcdNode.Phase.DOWN;
        }

        @Override
        public void destroy() {
            scheduler.schedule(scheduler.randomLogDuration(MAX_STOP_TIME), () -> {
                if (isAlive()) {
                    node.stop();
                }
            });
        }

        @Override
        public Process destroyForcibly() {
            kill();
            return this;
        }

        @Override
        public boolean waitFor(long timeout, TimeUnit unit) {
            return scheduler.waitUntil(
                    () -> !isAlive(), Duration.of(timeout, unit.toChronoUnit()), "await exit of the staging etcd");
        }

        @Override
        public int waitFor() {
            throw new UnsupportedOperationException("every wait needs a timeout");
        }

        @Override
        public int exitValue() {
            return node.exitStatus();
        }

        @Override
        public OutputStream getOutputStream() {
            return OutputStream.nullOutputStream();
        }

        @Override
        public InputStream getInputStream() {
            return InputStream.nullInputStream();
        }

        @Override
        public InputStream getErrorStream() {
            return InputStream.nullInputStream();
        }
    }
}
