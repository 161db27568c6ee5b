package io.etcdagent.testkit;

import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationField;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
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
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * An agent under test, with its etcd. The etcd process is located by the data directory in its environment,
 * independently of the agent.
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

    /** Returns the member's direct client URL, which bypasses the links. */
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

    Path logFile() {
        return directory.resolve("agent.log");
    }

    public Path etcdLog() {
        return directory.resolve("etcd.log");
    }

    /** Replaces the etcd binary with another executable, which takes effect the next time etcd starts. */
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

    /** Kills etcd and makes every start fail until {@link #restoreEtcdBinary}. */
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

    /** Starts the agent without waiting for it to respond. */
    public void start() {
        start(Map.of());
    }

    /** Starts the agent with additional settings that apply to this start only. */
    public void start(Map<String, String> overrides) {
        if (embedded.isEmpty()) {
            start(new AgentProgram(program.mainClass(), merge(program.environment(), overrides), program.launcher()));
            return;
        }
        process = null;
        try {
            embeddedAgent = embedded.get().start(merge(settings, overrides));
        } catch (Exception e) {
            throw new IllegalStateException(name + " failed to start", e);
        }
    }

    private static Map<String, String> merge(Map<String, String> settings, Map<String, String> overrides) {
        Map<String, String> merged = new HashMap<>(settings);
        merged.putAll(overrides);
        return merged;
    }

    /** Starts the agent as a separate process, using another program for this start only. */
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
                name + " responds", TIMEOUT, () -> client().health().node().memberName(), member -> !member.isEmpty());
    }

    /** Waits until the agent has no pending work and accepts operations. */
    public void awaitReady() {
        Await.until(
                name + " has no pending work",
                READY_TIMEOUT,
                () -> client().health(),
                health -> findPendingWork(health).isEmpty() && health.cluster().verdict() != Verdict.UNAVAILABLE);
    }

    /** Waits until the agent's description of its pending work contains the given text. */
    public void awaitPendingWork(String expected) {
        Await.until(
                name + " reports: " + expected,
                READY_TIMEOUT,
                () -> findPendingWork(client().health()).orElse(""),
                pendingWork -> pendingWork.contains(expected));
    }

    public AgentClient client() {
        return new AgentClient(new UnixSocketTransport(socket()), TIMEOUT);
    }

    /** Returns the sum of an etcd metric over all labels. */
    public double metric(String metric) throws IOException {
        return new MetricsClient(endpoint).sum(metric, "");
    }

    /** Returns the metrics that the agent exports. */
    public Exposition metrics() {
        return Exposition.parse(
                Commands.run(List.of("curl", "-fsS", "--unix-socket", socket().toString(), "http://agent/metrics")));
    }

    /**
     * Starts an operation without waiting for it. The request has a short settle time and allows an outage, which a
     * one- or two-member cluster requires.
     */
    public String submit(OperationKind kind) throws AgentException {
        return submit(OperationRequest.of(kind)
                .withReason("a test")
                .withSettleSeconds(0.2)
                .withAllowOutage(kind.allows(OperationField.ALLOW_OUTAGE)));
    }

    /** Starts an operation without waiting for it, and returns its ID. */
    public String submit(OperationRequest request) throws AgentException {
        return client().startOperation(request, UUID.randomUUID().toString()).id();
    }

    /** Starts a rollout or its dry run. */
    public RolloutView startRollout(RolloutRequest request) throws AgentException {
        return client().startRollout(request, UUID.randomUUID().toString());
    }

    /** Waits for an operation to finish and returns all its events. */
    public List<OperationEvent> follow(String operation) throws AgentException {
        List<OperationEvent> events = new ArrayList<>();
        try (EventStream<OperationEvent> stream = client().followOperation(operation, TIMEOUT)) {
            for (Optional<OperationEvent> next = stream.next(); next.isPresent(); next = stream.next()) {
                events.add(next.get());
            }
        }
        return events;
    }

    /** Waits for an operation to finish and returns its final state. */
    public OperationView awaitResult(String operation) throws AgentException {
        List<OperationEvent> events = follow(operation);
        return events.get(events.size() - 1).operation();
    }

    /** Returns the result of a dry run of a restart, which lists all stop gates. */
    public OperationView dryRunRestart() throws AgentException {
        return awaitResult(submit(OperationRequest.of(OperationKind.RESTART).withDryRun(true)));
    }

    /** Runs an operation like {@link #submit(OperationKind)} and asserts that it succeeds. */
    public OperationView runToSuccess(OperationKind kind) throws AgentException {
        OperationView result = awaitResult(submit(kind));
        if (result.state() != OperationState.SUCCEEDED) {
            throw new AssertionError(
                    "the " + kind.wireName() + " of " + name + " did not succeed: " + result.message());
        }
        return result;
    }

    /** Kills the agent with SIGKILL. etcd keeps running. */
    public void kill() {
        requireProcess().destroyForcibly();
        awaitExit();
    }

    /** Stops the agent gracefully. etcd keeps running. */
    public void terminate() {
        if (embeddedAgent == null) {
            requireProcess().destroy();
            awaitExit();
            return;
        }
        try {
            embeddedAgent.close();
        } catch (Exception e) {
            throw new IllegalStateException(name + " failed to stop", e);
        }
        embeddedAgent = null;
    }

    /** Restarts the agent gracefully. etcd keeps running. */
    public void restart() {
        terminate();
        start();
    }

    /** Pauses the agent with SIGSTOP. Its connections stay open, and etcd keeps running. */
    public void freeze() {
        runningProcess().freeze();
    }

    /** Resumes the agent after {@link #freeze}. */
    public void thaw() {
        runningProcess().thaw();
    }

    public long pid() {
        return requireProcess().pid();
    }

    private RunningProcess runningProcess() {
        return RunningProcess.of(requireProcess().pid())
                .orElseThrow(() -> new IllegalStateException(name + " has exited. Log:\n" + log()));
    }

    /** Returns whether the member reports that it is the leader. */
    public boolean isLeader() {
        return new MetricsClient(endpoint).isLeader();
    }

    private void awaitExit() {
        Await.until(name + " exits", TIMEOUT, () -> !requireProcess().isAlive());
    }

    private Process requireProcess() {
        if (process == null) {
            throw new IllegalStateException(name + " is not running as a separate process");
        }
        return process;
    }

    /** Returns the etcd process that uses this agent's data directory. */
    public Optional<ProcessHandle> etcd() {
        return etcdProcess().flatMap(running -> ProcessHandle.of(running.pid()));
    }

    Optional<RunningProcess> etcdProcess() {
        List<RunningProcess> matches = RunningProcess.findByEnvironment("etcd", "ETCD_DATA_DIR=" + dataDirectory());
        if (matches.size() > 1) {
            throw new AssertionError("multiple etcd processes share a data directory: " + matches);
        }
        return matches.stream().findFirst();
    }

    /** Copies the data of the running etcd as of one instant, as a snapshot of its disk would. */
    public DataDirectorySnapshot snapshotDisk() {
        DataDirectorySnapshot snapshot = new DataDirectorySnapshot(dataDirectory());
        RunningProcess etcd = etcdProcess().orElseThrow();
        etcd.freeze();
        try {
            snapshot.save();
        } finally {
            etcd.thaw();
        }
        return snapshot;
    }

    /** Kills etcd with SIGKILL, and tells the observer to attribute the outage to the test. */
    public void killEtcd(OutageObserver observer) {
        // The agent starts etcd through setsid(1), so the process is briefly not named etcd.
        ProcessHandle etcd = Await.until("etcd is running on " + name, TIMEOUT, this::etcd, Optional::isPresent)
                .orElseThrow();
        observer.expectKill(name);
        if (!etcd.destroyForcibly()) {
            throw new AssertionError("etcd on " + name + " exited before it could be killed");
        }
        awaitEtcdExit(etcd);
    }

    private void awaitEtcdExit(ProcessHandle etcd) {
        Await.until(
                "etcd exits on " + name,
                TIMEOUT,
                () -> RunningProcess.of(etcd.pid()).isEmpty());
    }

    /** Stops the agent if it is running. */
    void shutDown() {
        if (embeddedAgent != null) {
            terminate();
        } else if (process != null) {
            kill();
        }
    }

    /** Kills etcd if it is running. The agent restarts it only on request or when the agent itself starts. */
    public void destroyEtcd() {
        etcd().ifPresent(etcdProcess -> {
            if (!etcdProcess.destroyForcibly() && etcdProcess.isAlive()) {
                throw new AssertionError("cannot kill etcd on " + name);
            }
            awaitEtcdExit(etcdProcess);
        });
    }

    /** Waits until the agent has saved its member's present position, so that it would find a rollback behind that. */
    public void awaitHighWaterMark() {
        long index = findNumber("\"raftIndex\":(\\d+)", new Etcdctl(endpoint()).run("endpoint", "status", "-w=json"));
        Path file = stateDirectory().resolve("high-water.json");
        Await.until(
                name + " has saved its high-water mark",
                READY_TIMEOUT,
                () -> Files.exists(file)
                        && findNumber("(?s)\"localMark\".*?\"index\":\\s*(\\d+)", Files.readString(file)) >= index);
    }

    /** Returns the first group of the first match as a number. */
    public static long findNumber(String regex, String text) {
        return Long.parseLong(Pattern.compile(regex)
                .matcher(text)
                .results()
                .findFirst()
                .orElseThrow()
                .group(1));
    }

    /** Returns what the agent says about its unfinished work, if it has any. */
    public static Optional<String> findPendingWork(HealthReport health) {
        return health.reasons().stream()
                .filter(reason -> reason.is(DiagnosisId.PENDING_WORK))
                .map(Reason::message)
                .findFirst();
    }
}
