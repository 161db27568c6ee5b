package io.etcdagent.testkit;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** An etcd member running as a child process. Its data is kept across restarts until the cluster is closed. */
public final class EtcdProcess {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private final String name;
    private final Path directory;
    private final URI clientUrl;
    private final URI peerUrl;
    private final MetricsClient metrics;
    private final List<String> command;
    private final ExecutorService launcher;
    private @Nullable Process process;

    EtcdProcess(
            Path directory,
            URI clientUrl,
            URI peerUrl,
            MetricsClient metrics,
            List<String> command,
            ExecutorService launcher) {
        this.name = directory.getFileName().toString();
        this.directory = directory;
        this.clientUrl = clientUrl;
        this.peerUrl = peerUrl;
        this.metrics = metrics;
        this.command = List.copyOf(command);
        this.launcher = launcher;
    }

    public String name() {
        return name;
    }

    public URI clientUrl() {
        return clientUrl;
    }

    public URI peerUrl() {
        return peerUrl;
    }

    /** Returns the data directory, which etcd creates on its first start. */
    public Path dataDirectory() {
        return directory.resolve("data");
    }

    /** Returns the file with the output of all invocations of etcd. */
    public Path logFile() {
        return directory.resolve("etcd.log");
    }

    /** Returns the etcd command line. */
    public List<String> command() {
        return command;
    }

    /** Starts the process without waiting for it to become healthy. */
    public void start() {
        if (isRunning()) {
            throw new IllegalStateException(name + " is already running");
        }
        // Have the kernel kill etcd when the launcher thread exits, even if this JVM is killed.
        List<String> wrappedCommand = new ArrayList<>(List.of("setpriv", "--pdeathsig", "KILL"));
        wrappedCommand.addAll(command);
        ProcessBuilder builder = new ProcessBuilder(wrappedCommand)
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(logFile().toFile()));
        builder.environment().keySet().removeIf(variable -> variable.startsWith("ETCD"));
        try {
            process = launcher.submit(builder::start).get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(name + ": interrupted", e);
        } catch (ExecutionException | TimeoutException e) {
            throw new IllegalStateException(name + " failed to start", e);
        }
    }

    /** Sends SIGTERM and waits for the process to exit. */
    public void stop() {
        terminate(Process::destroy);
    }

    /** Sends SIGKILL and waits for the process to exit. */
    public void kill() {
        terminate(Process::destroyForcibly);
    }

    private void terminate(Consumer<Process> signal) {
        if (isRunning()) {
            signal.accept(requireProcess());
            Await.until(name + " exits", TIMEOUT, () -> !isRunning());
        }
    }

    /** Sends SIGSTOP. Connections stay open, but etcd stops responding. */
    public void pause() {
        RunningProcess.of(pid()).orElseThrow().freeze();
    }

    /** Resumes etcd after {@link #pause}. */
    public void resume() {
        RunningProcess.of(pid()).orElseThrow().thaw();
    }

    public boolean isRunning() {
        Process current = process;
        return current != null && current.isAlive();
    }

    public long pid() {
        return requireProcess().pid();
    }

    /** Returns the unsigned member ID, waiting until the member reports it. */
    public long id() {
        return Await.until(name + " reports its ID", TIMEOUT, metrics::id, OptionalLong::isPresent)
                .getAsLong();
    }

    /** Returns whether /health reports a quorum and no alarms. Returns false if the member is unreachable. */
    public boolean isHealthy() {
        return metrics.isHealthy();
    }

    /** Returns whether the member is the leader. Returns false if it is unreachable. */
    public boolean isLeader() {
        return metrics.isLeader();
    }

    /**
     * Returns the sum of a metric's samples.
     *
     * @param label a label filter such as {@code grpc_method="Range"}, or empty for all samples
     */
    public double metric(String name, String label) throws IOException {
        return metrics.sum(name, label);
    }

    private Process requireProcess() {
        Process current = process;
        if (current == null) {
            throw new IllegalStateException(name + " was never started");
        }
        return current;
    }

    @Override
    public String toString() {
        return name + " at " + clientUrl + (isRunning() ? "" : " (not running)");
    }
}
