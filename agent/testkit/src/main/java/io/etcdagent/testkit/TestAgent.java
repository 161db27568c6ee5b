package io.etcdagent.testkit;

import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.EventStream;
import io.etcdagent.protocol.client.UnixSocketTransport;
import io.etcdagent.testkit.AgentsSetup.EmbeddedAgent;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A real agent that runs a real etcd. The test finds this etcd by the data directory in its environment, and does not
 * rely on what the agent says about it.
 */
public final class TestAgent {

    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final Duration READY_TIMEOUT = Duration.ofMinutes(1);

    private final String name;
    private final Path directory;
    private final URI endpoint;
    private final Map<String, String> settings;
    private final List<String> jvmOptions;
    private final AgentProgram program;
    private final Optional<EmbeddedAgent> embedded;
    private @Nullable Process process;
    private @Nullable AutoCloseable embeddedAgent;

    TestAgent(
            Path directory,
            URI endpoint,
            Map<String, String> settings,
            List<String> jvmOptions,
            AgentProgram program,
            Optional<EmbeddedAgent> embedded) {
        this.name = directory.getFileName().toString();
        this.directory = directory;
        this.endpoint = endpoint;
        this.settings = settings;
        this.jvmOptions = jvmOptions;
        this.program = program;
        this.embedded = embedded;
    }

    public String name() {
        return name;
    }

    /** The client URL of its member. Tests use it directly, without a link. */
    public URI endpoint() {
        return endpoint;
    }

    public Path socket() {
        return directory.resolve("agent.sock");
    }

    public Path stateDirectory() {
        return directory.resolve("state");
    }

    public Path dataDirectory() {
        return directory.resolve("data");
    }

    /** The directory with the steps that run between stop and start. A test that needs it creates it. */
    public Path hookDirectory() {
        return directory.resolve("hooks.d");
    }

    Path logFile() {
        return directory.resolve("agent.log");
    }

    public Path etcdLog() {
        return directory.resolve("etcd.log");
    }

    /** From now on the agent starts another program instead of etcd. */
    public void replaceEtcdBinary(Path executable) {
        try {
            Path link = directory.resolve("etcd.new");
            Files.createSymbolicLink(link, executable);
            Files.move(link, directory.resolve("etcd"), StandardCopyOption.ATOMIC_MOVE);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Undoes {@link #replaceEtcdBinary}. */
    public void restoreEtcdBinary() {
        replaceEtcdBinary(EtcdBinaries.etcd());
    }

    /** Kills its etcd, and lets every start fail until {@link #restoreEtcdBinary}. */
    public void breakEtcd() {
        replaceEtcdBinary(Path.of("/bin/false"));
        destroyEtcd();
    }

    public String log() {
        try {
            return Files.readString(logFile(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Starts the agent as the setup says, and does not wait until it answers. */
    public void start() {
        start(Map.of());
    }

    /** Starts the agent with additional settings, which apply only until it ends. */
    public void start(Map<String, String> overrides) {
        if (embedded.isEmpty()) {
            start(new AgentProgram(program.mainClass(), merge(program.environment(), overrides), program.launcher()));
            return;
        }
        process = null;
        try {
            embeddedAgent = embedded.get().start(merge(settings, overrides));
        } catch (Exception e) {
            throw new IllegalStateException(name + " does not start", e);
        }
    }

    private static Map<String, String> merge(Map<String, String> settings, Map<String, String> overrides) {
        Map<String, String> merged = new HashMap<>(settings);
        merged.putAll(overrides);
        return merged;
    }

    /** Starts another program as the agent, in a process of its own. The next start uses the usual program again. */
    public void start(AgentProgram customProgram) {
        ProcessBuilder builder = new ProcessBuilder(customProgram.command(jvmOptions));
        builder.environment().keySet().removeIf(variable -> variable.startsWith("ETCD"));
        builder.environment().putAll(settings);
        builder.environment().putAll(customProgram.environment());
        builder.redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(logFile().toFile()));
        try {
            process = builder.start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public void awaitResponding() {
        Await.until(
                name + " answers", TIMEOUT, () -> client().health().node().memberName(), member -> !member.isEmpty());
    }

    /** Waits until the agent has nothing left to finish, and so accepts operations. */
    public void awaitReady() {
        Await.until(
                name + " has nothing left to do",
                READY_TIMEOUT,
                () -> Optional.ofNullable(client().node().coordinationWarning()),
                Optional::isEmpty);
    }

    /** Waits until the agent says these words about what is left to do on its node. */
    public void awaitPendingWork(String expected) {
        Await.until(
                name + " says: " + expected,
                READY_TIMEOUT,
                () -> String.valueOf(client().node().coordinationWarning()),
                pendingWork -> pendingWork.contains(expected));
    }

    public AgentClient client() {
        return new AgentClient(new UnixSocketTransport(socket()), TIMEOUT);
    }

    /** The sum of a metric of its member over all labels. The member must answer. */
    public double metric(String metric) throws IOException {
        return new MetricsClient(endpoint).sum(metric, "");
    }

    /** The metrics that the agent serves on its socket. */
    public Exposition metrics() {
        return Exposition.parse(
                Commands.run(List.of("curl", "-fsS", "--unix-socket", socket().toString(), "http://agent/metrics")));
    }

    /**
     * Starts an operation with a short settle time, and does not wait for it. A cluster of one or two members may be
     * down meanwhile.
     */
    public String submit(OperationKind kind) throws AgentException {
        return submit(OperationRequest.of(kind)
                .withReason("a test")
                .withSettleSeconds(0.2)
                .withAllowOutage(true));
    }

    /** Starts an operation and does not wait for it. Returns its id. */
    public String submit(OperationRequest request) throws AgentException {
        return client().startOperation(request, UUID.randomUUID().toString()).id();
    }

    /** Starts a rollout, or only plans it. */
    public RolloutView startRollout(RolloutRequest request) throws AgentException {
        return client().startRollout(request, UUID.randomUUID().toString());
    }

    /** Waits for the end of an operation, and returns all its events. */
    public List<OperationEvent> follow(String operation) throws AgentException {
        List<OperationEvent> events = new ArrayList<>();
        try (EventStream<OperationEvent> stream = client().followOperation(operation, TIMEOUT)) {
            for (Optional<OperationEvent> next = stream.next(); next.isPresent(); next = stream.next()) {
                events.add(next.get());
            }
        }
        return events;
    }

    /** Waits for the end of an operation, and returns its result. */
    public OperationView awaitResult(String operation) throws AgentException {
        List<OperationEvent> events = follow(operation);
        return events.get(events.size() - 1).operation();
    }

    /** Carries out an operation like {@link #submit(OperationKind)}. It must succeed. */
    public OperationView runToSuccess(OperationKind kind) throws AgentException {
        OperationView result = awaitResult(submit(kind));
        if (result.state() != OperationState.SUCCEEDED) {
            throw new AssertionError(
                    "the " + kind.wireName() + " of " + name + " did not succeed: " + result.message());
        }
        return result;
    }

    /** Kills the agent, without a chance to clean up; etcd keeps running. */
    public void kill() {
        requireProcess().destroyForcibly();
        awaitExit();
    }

    /** Ends the agent in an orderly way; etcd keeps running. */
    public void terminate() {
        if (embeddedAgent == null) {
            requireProcess().destroy();
            awaitExit();
            return;
        }
        try {
            embeddedAgent.close();
        } catch (Exception e) {
            throw new IllegalStateException(name + " does not end", e);
        }
        embeddedAgent = null;
    }

    /** Ends the agent in an orderly way, and starts it again as the setup says. Its etcd keeps running. */
    public void restart() {
        terminate();
        start();
    }

    /** Freezes the agent: it keeps its connections and does nothing. Its etcd keeps running. */
    public void freeze() {
        runningProcess().freeze();
    }

    /** Lets the agent continue after {@link #freeze}. */
    public void thaw() {
        runningProcess().thaw();
    }

    public long pid() {
        return requireProcess().pid();
    }

    private RunningProcess runningProcess() {
        return RunningProcess.of(requireProcess().pid())
                .orElseThrow(() -> new IllegalStateException(name + " has ended; it logged:\n" + log()));
    }

    /** Whether its member is the leader, as the member itself reports. */
    public boolean isLeader() {
        return new MetricsClient(endpoint).isLeader();
    }

    private void awaitExit() {
        Await.until(name + " has ended", TIMEOUT, () -> !requireProcess().isAlive());
    }

    private Process requireProcess() {
        if (process == null) {
            throw new IllegalStateException(name + " has no process of its own");
        }
        return process;
    }

    /** The etcd that is running on this agent's data directory. */
    public Optional<ProcessHandle> etcd() {
        return etcdProcess().flatMap(running -> ProcessHandle.of(running.pid()));
    }

    Optional<RunningProcess> etcdProcess() {
        List<RunningProcess> matches = RunningProcess.findByEnvironment("etcd", "ETCD_DATA_DIR=" + dataDirectory());
        if (matches.size() > 1) {
            throw new AssertionError("two etcds on one data directory: " + matches);
        }
        return matches.stream().findFirst();
    }

    /** Kills its etcd, as a crash does, and tells the observer that it was the test. */
    public void killEtcd(OutageObserver observer) {
        // The agent starts etcd with setsid(1), so for a moment the process is not etcd yet.
        ProcessHandle etcd = Await.until("etcd of " + name + " runs", TIMEOUT, this::etcd, Optional::isPresent)
                .orElseThrow();
        observer.expectKill(name);
        if (!etcd.destroyForcibly()) {
            throw new AssertionError("etcd of " + name + " ended before the test could end it");
        }
        awaitEtcdExit(etcd);
    }

    private void awaitEtcdExit(ProcessHandle etcd) {
        Await.until(
                "etcd of " + name + " is gone",
                TIMEOUT,
                () -> RunningProcess.of(etcd.pid()).isEmpty());
    }

    /** Ends the agent if it is running. */
    void shutDown() {
        if (embeddedAgent != null) {
            terminate();
        } else if (process != null) {
            kill();
        }
    }

    /** Kills its etcd. The agent starts it again only when it is told to, or when it is started itself. */
    public void destroyEtcd() {
        etcd().ifPresent(etcdProcess -> {
            if (!etcdProcess.destroyForcibly() && etcdProcess.isAlive()) {
                throw new AssertionError("etcd of " + name + " cannot be killed");
            }
            awaitEtcdExit(etcdProcess);
        });
    }
}
