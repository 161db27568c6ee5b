package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.host.systemd.ChildProcessUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.DataDirectorySnapshot;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.FileTree;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A cluster member that runs as a child process. While it is stopped, a test may change its settings, flags,
 * capabilities and data. {@link #reset} reverts all changes.
 */
final class FaultyMember implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    /** The capabilities that let root bypass file permissions. */
    private static final String DROPPED_CAPABILITIES = "-dac_override,-dac_read_search";

    private final EtcdProcess member;
    private final Path directory;
    private final Map<String, String> defaultSettings;
    private final Map<String, String> settings = new TreeMap<>();
    private final List<String> flags = new ArrayList<>();
    private final List<AutoCloseable> cleanups = new ArrayList<>();
    private final ExecutorService launcher;
    private boolean dropCapabilities;
    private long logOffset;
    private @Nullable ChildProcessUnit unit;

    /**
     * Takes over a member of a test cluster.
     *
     * @param member the member's original process, which must be stopped before {@link #start} is called
     * @param directory the directory for the agent's files
     */
    FaultyMember(EtcdProcess member, Path directory) {
        this.member = member;
        this.directory = directory;
        this.defaultSettings = variables(member.command());
        this.settings.putAll(defaultSettings);
        // The kernel kills etcd when its parent thread exits, so start etcd from a long-lived thread.
        this.launcher = Executors.newSingleThreadExecutor(task -> {
            Thread thread = new Thread(task, "faulty-member-launcher");
            thread.setDaemon(true);
            return thread;
        });
        try {
            Files.createDirectories(stateDirectory());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Map<String, String> variables(List<String> command) {
        Map<String, String> variables = new TreeMap<>();
        for (String flag : command.subList(1, command.size())) {
            String[] parts = flag.substring("--".length()).split("=", 2);
            variables.put(toVariableName(parts[0]), parts.length == 1 ? "true" : parts[1]);
        }
        return variables;
    }

    private static String toVariableName(String flag) {
        return "ETCD_" + flag.replace('-', '_').toUpperCase(Locale.ROOT);
    }

    EtcdProcess member() {
        return member;
    }

    String setting(String flag) {
        String value = settings.get(toVariableName(flag));
        if (value == null) {
            throw new IllegalStateException(member.name() + " has no " + flag);
        }
        return value;
    }

    /** Changes a setting for the next start. */
    void set(String flag, String value) {
        settings.put(toVariableName(flag), value);
    }

    /** Adds a command-line argument for the next start. */
    void addFlag(String flag) {
        flags.add(flag);
    }

    /** Makes file permissions apply to the next start, even if the tests run as root. */
    void enforceFilePermissions() {
        dropCapabilities = true;
    }

    void closeOnReset(AutoCloseable cleanup) {
        cleanups.add(cleanup);
    }

    Path stateDirectory() {
        return directory.resolve("state");
    }

    Path program() {
        return directory.resolve("etcd");
    }

    Path environmentFile() {
        return directory.resolve("etcd.env");
    }

    private Path logFile() {
        return directory.resolve("etcd.log");
    }

    Path dataDirectory() {
        return member.dataDirectory();
    }

    Path databaseFile() {
        return MemberFiles.databaseFile(dataDirectory());
    }

    /** Returns the WAL segments, oldest first. */
    List<Path> segments() {
        try (Stream<Path> files = Files.list(dataDirectory().resolve("member/wal"))) {
            return files.filter(file -> file.toString().endsWith(".wal"))
                    .sorted()
                    .toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Starts etcd without waiting for it to become ready. */
    void start() {
        try {
            Files.write(
                    environmentFile(),
                    settings.entrySet().stream()
                            .map(entry -> entry.getKey() + "=\"" + entry.getValue() + '"')
                            .toList(),
                    StandardCharsets.UTF_8);
            Files.writeString(program(), script(), StandardCharsets.UTF_8);
            Files.setPosixFilePermissions(program(), PosixFilePermissions.fromString("rwxr-xr-x"));
            logOffset = Files.exists(logFile()) ? Files.size(logFile()) : 0;
            ChildProcessUnit newUnit = new ChildProcessUnit(program(), settings, stateDirectory(), logFile());
            unit = newUnit;
            launcher.submit(() -> {
                        newUnit.start();
                        return newUnit;
                    })
                    .get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError("interrupted", e);
        } catch (UnitException | ExecutionException | TimeoutException e) {
            throw new AssertionError("cannot start " + member.name() + ": " + e.getMessage(), e);
        }
    }

    private String script() {
        List<String> command = new ArrayList<>(List.of("exec", "setpriv", "--pdeathsig", "KILL"));
        if (dropCapabilities && "root".equals(System.getProperty("user.name"))) {
            command.addAll(List.of("--bounding-set=" + DROPPED_CAPABILITIES, "--inh-caps=" + DROPPED_CAPABILITIES));
        }
        command.add(EtcdBinaries.etcd().toString());
        command.addAll(flags);
        return "#!/bin/sh\n" + String.join(" ", command) + "\n";
    }

    ChildProcessUnit unit() {
        ChildProcessUnit current = unit;
        if (current == null) {
            throw new IllegalStateException(member.name() + " was never started");
        }
        return current;
    }

    UnitState unitState() {
        try {
            return unit().state();
        } catch (UnitException e) {
            throw new AssertionError(e);
        }
    }

    /** Returns etcd's output since its last start. */
    String output() {
        try {
            byte[] bytes = Files.readAllBytes(logFile());
            return new String(bytes, (int) logOffset, bytes.length - (int) logOffset, StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    void awaitHealthy() {
        Await.until(member + " is healthy", TIMEOUT, member::isHealthy);
    }

    void stop() {
        try {
            unit().stop(TIMEOUT);
        } catch (UnitException e) {
            throw new AssertionError(e);
        }
    }

    Path copyData() {
        DataDirectorySnapshot copy =
                new DataDirectorySnapshot(dataDirectory(), dataDirectory().resolveSibling("data.copied"));
        copy.save();
        return copy.copyDirectory();
    }

    /** Saves the current data so that {@link #reset} can restore it. */
    void backUpData() {
        if (Files.exists(backupDirectory())) {
            throw new IllegalStateException("a backup already exists");
        }
        new DataDirectorySnapshot(dataDirectory(), backupDirectory()).save();
    }

    void replaceData(Path source) {
        deleteData();
        try {
            Files.move(source, dataDirectory());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    void deleteData() {
        if (Files.exists(dataDirectory())) {
            FileTree.delete(dataDirectory());
        }
    }

    /** Kills the member and restores its data, capabilities and settings. */
    void reset() {
        if (unit != null && unitState().mainPid() != 0) {
            ProcessHandle.of(unitState().mainPid()).ifPresent(ProcessHandle::destroyForcibly);
            Await.until(
                    member.name() + " has exited", TIMEOUT, () -> unitState().mainPid() == 0);
        }
        for (AutoCloseable cleanup : cleanups) {
            try {
                cleanup.close();
            } catch (Exception e) {
                throw new AssertionError("cleanup failed", e);
            }
        }
        cleanups.clear();
        settings.clear();
        settings.putAll(defaultSettings);
        flags.clear();
        dropCapabilities = false;
        if (Files.exists(backupDirectory())) {
            replaceData(backupDirectory());
        }
    }

    private Path backupDirectory() {
        return dataDirectory().resolveSibling("data.backup");
    }

    @Override
    public void close() {
        reset();
        launcher.shutdownNow();
    }
}
