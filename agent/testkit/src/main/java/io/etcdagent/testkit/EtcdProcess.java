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

/** An etcd member in a process of its own. Its data survives stops and kills until the cluster is closed. */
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

    /** The data directory, which etcd creates at its first start. */
    public Path dataDirectory() {
        return directory.resolve("data");
    }

    /** The output of etcd, from all its starts. */
    public Path logFile() {
        return directory.resolve("etcd.log");
    }

    /** The command line of etcd, to run it in another way. */
    public List<String> command() {
        return command;
    }

    /** Starts the process, and does not wait until the member is healthy. */
    public void start() {
        if (isRunning()) {
            throw new IllegalStateException(name + " runs already");
        }
        // The kernel kills the member when the thread that started it ends, even if that is because this process was
        // killed.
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
            throw new IllegalStateException(name + " does not start", e);
        }
    }

    /** Ends etcd as systemd does, with SIGTERM, and waits until it is gone. */
    public void stop() {
        terminate(Process::destroy);
    }

    /** Ends etcd as a crash does, with SIGKILL, and waits until it is gone. */
    public void kill() {
        terminate(Process::destroyForcibly);
    }

    private void terminate(Consumer<Process> signal) {
        if (isRunning()) {
            signal.accept(requireProcess());
            Await.until(name + " is gone", TIMEOUT, () -> !isRunning());
        }
    }

    /** Freezes etcd: it keeps its connections and answers nothing. */
    public void pause() {
        RunningProcess.of(pid()).orElseThrow().freeze();
    }

    /** Lets etcd continue after {@link #pause}. */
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

    /** The member's id, unsigned. Waits until the running member reports it. */
    public long id() {
        return Await.until(name + " tells its id", TIMEOUT, metrics::id, OptionalLong::isPresent)
                .getAsLong();
    }

    /** Whether the member reads through a quorum and sees no alarm; also false if it does not answer. */
    public boolean isHealthy() {
        return metrics.isHealthy();
    }

    /** Whether the member is the leader; also false if it does not answer. */
    public boolean isLeader() {
        return metrics.isLeader();
    }

    /**
     * The sum of a metric's samples; the member must answer.
     *
     * @param label as on the metrics page, {@code grpc_method="Range"}, or empty for all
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
