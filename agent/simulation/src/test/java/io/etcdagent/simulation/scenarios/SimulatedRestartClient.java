package io.etcdagent.simulation.scenarios;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EventFollower;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.restart.Agent;
import io.etcdagent.ctl.restart.ClientRollout;
import io.etcdagent.ctl.restart.ClusterRestart;
import io.etcdagent.ctl.restart.ClusterUpgrade;
import io.etcdagent.ctl.restart.Console;
import io.etcdagent.ctl.restart.Hooks;
import io.etcdagent.ctl.restart.MemberRestart;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.SimulatedTime;
import java.net.HttpURLConnection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;

/**
 * Runs the shipped {@link ClientRollout} on a workstation, and {@link MemberRestart} as a
 * process on each host. It takes the place of {@code RestartScreen}, and so must call them in the same order.
 */
final class SimulatedRestartClient implements ClusterRestart.Login {

    private static final Caller CALLER = new Caller("op", Role.OPERATE);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

    /** What the caller does on a host. */
    interface Work {
        /** Runs the command, and returns whether it has succeeded. */
        boolean runCommand(SimulatedHost host);

        /** Returns false if systemd refuses. */
        boolean requestReboot(SimulatedHost host);

        /** Returns the time until the shutdown that the command has scheduled, if any. */
        default Optional<Duration> timeUntilShutdown(SimulatedHost host) {
            return Optional.empty();
        }

        /** Runs a line of {@code --before} or {@code --after}, and returns whether it has succeeded. */
        default boolean runHook(String line, String member) {
            throw new IllegalStateException("the task has no hooks");
        }

        /** Returns whether the command has begun a shutdown. */
        default boolean isShuttingDown(SimulatedHost host) {
            return false;
        }
    }

    private final Scheduler scheduler;
    private final RestartTask task;
    private final Work work;
    private final ClientProcess workstation = new ClientProcess();
    private final List<SimulatedHost> hosts;
    private Optional<ClusterRestart> procedure = Optional.empty();
    private ClientProcess onHost = new ClientProcess();
    private boolean local;
    private boolean connected;
    private int requests;

    /** Everything that was shown to the operator. */
    final List<String> screen = new ArrayList<>();

    /** The gates because of which the checks have refused the task, each as "host: gate". */
    final List<String> refusals = new ArrayList<>();

    /** When the workstation has asked a host for its operations in vain, in nanoseconds. Over SSH, each is a new login. */
    final List<Long> failedLogins = new ArrayList<>();

    boolean hasAskedForRollout;

    /** The host on which the workstation's process runs, if any. */
    Optional<SimulatedHost> ownHost = Optional.empty();

    /** The names in {@code --members}, or empty for all. */
    List<String> members = List.of();

    Hooks hooks = Hooks.NONE;

    SimulatedRestartClient(Scheduler scheduler, List<SimulatedHost> hosts, RestartTask task, Work work) {
        this.scheduler = scheduler;
        this.hosts = hosts;
        this.task = task;
        this.work = work;
    }

    /** Runs the command with the hosts in {@code --host}. */
    void start() {
        workstation.start(this::runOnList, ownHost);
    }

    /** Runs the command without {@code --host}, on the only host of the list. */
    void startLocally() {
        SimulatedHost host = hosts.get(0);
        local = true;
        workstation.start(
                () -> {
                    Connection own = new Connection(host, survey(host).node(), workstation);
                    return new MemberRestart(task, own, own, workstation).run();
                },
                Optional.of(host));
    }

    private ExitCode runOnList() throws Exception {
        Map<Connection, HealthReport> reports = new LinkedHashMap<>();
        for (SimulatedHost host : hosts) {
            HealthReport report = survey(host);
            reports.put(new Connection(host, report.node(), workstation), report);
        }
        if (!isUsableList(List.copyOf(reports.values()))) {
            show("The list is refused.");
            return ExitCode.REFUSED;
        }
        List<Connection> listed = List.copyOf(reports.keySet());
        List<Connection> selected = listed.stream()
                .filter(agent ->
                        members.isEmpty() || members.contains(agent.node().memberName()))
                .toList();
        ClusterRestart restart = new ClusterRestart(task, selected, this, workstation);
        procedure = Optional.of(restart);
        if (hosts.size() == 1 && !task.isUpgrade()) {
            return restart.check().isEmpty() ? ExitCode.REFUSED : restart.runOnSingleHost();
        }
        ClientRollout rollout = new ClientRollout(restart, listed, hooks, workstation);
        Optional<List<OperationView>> checks = rollout.check();
        if (checks.isEmpty()) {
            return ExitCode.REFUSED;
        }
        ClusterUpgrade.findPrecautions(checks.get()).ifPresent(this::show);
        if (task.options().dryRun()) {
            return ExitCode.OK;
        }
        return rollout.run();
    }

    private static HealthReport survey(SimulatedHost host) throws Exception {
        return host.call(api -> api.health().freshHealth())
                .orElseThrow(() ->
                        new CommandException(ExitCode.UNREACHABLE, Notice.of(host.name() + " does not respond.")));
    }

    /** Returns whether the hosts are of one cluster, and include every member that an upgrade has to change. */
    private boolean isUsableList(List<HealthReport> reports) {
        List<String> listed =
                reports.stream().map(report -> report.node().memberId()).toList();
        List<MemberHealth> unlisted = reports.get(0).members().stream()
                .filter(member -> !listed.contains(member.id()))
                .toList();
        return reports.stream()
                                .map(report -> report.cluster().id())
                                .filter(Objects::nonNull)
                                .distinct()
                                .count()
                        <= 1
                && ClusterUpgrade.findOutdated(task, unlisted).isEmpty();
    }

    /** Returns whether there is only one process, which runs on the member's host. */
    boolean isLocal() {
        return local;
    }

    boolean isWorkstationRunning() {
        return workstation.isRunning();
    }

    /** Returns how many operations and dry runs the processes have requested. */
    int requestCount() {
        return requests;
    }

    boolean hasEnded() {
        return !workstation.isRunning() && !onHost.isRunning();
    }

    /** Returns the exit status, or empty if the workstation's process was killed. */
    Optional<ExitCode> result() {
        return workstation.result;
    }

    /** Returns the ID that the operations on the hosts have. */
    String requestId() {
        return String.valueOf(
                procedure.map(ClusterRestart::task).orElse(task).options().requestId());
    }

    boolean isRecorded() {
        return !requestId().equals(task.options().requestId());
    }

    List<String> done() {
        return names(procedure.map(ClusterRestart::done).orElse(List.of()));
    }

    List<String> remaining() {
        return procedure
                .map(restart -> names(restart.remaining()))
                .orElseGet(() -> hosts.stream().map(SimulatedHost::name).toList());
    }

    private static List<String> names(List<Agent> agents) {
        return agents.stream().map(agent -> agent.node().memberName()).toList();
    }

    void killWorkstation() {
        workstation.kill();
    }

    void freezeWorkstation(Duration duration) {
        workstation.process.orElseThrow().freeze(duration);
    }

    void killOnHost() {
        onHost.kill();
    }

    void dropConnection() {
        connected = false;
    }

    void signal() {
        workstation.interrupted = true;
        onHost.interrupted = true;
    }

    @Override
    public boolean isOwnHost(Agent agent) {
        return ownHost.equals(Optional.of(((Connection) agent).host));
    }

    @Override
    public ExitCode restart(Agent agent, RestartTask recorded) {
        SimulatedHost host = ((Connection) agent).host;
        if (!host.isPoweredOn()) {
            return ExitCode.UNREACHABLE;
        }
        ClientProcess process = new ClientProcess();
        Connection own = new Connection(host, agent.node(), process);
        onHost = process;
        connected = true;
        process.start(
                task.command().isEmpty() && !task.reboot()
                        ? () -> ExitCode.of(own.run(recorded.options()).state())
                        : new MemberRestart(recorded, own, own, process)::run,
                Optional.of(host));
        scheduler.waitUntil(() -> !process.isRunning() || !connected, Scheduler.FOREVER, "ssh");
        return process.result.filter(result -> connected).orElse(ExitCode.UNREACHABLE);
    }

    private void show(String line) {
        screen.add(line);
        scheduler.record("ctl:", line);
    }

    private final class ClientProcess implements Console {
        private Optional<SimulatedTime> process = Optional.empty();
        private Optional<ExitCode> result = Optional.empty();
        private boolean interrupted;

        void start(Callable<ExitCode> main, Optional<SimulatedHost> host) {
            SimulatedTime started =
                    host.map(SimulatedHost::newUserProcess).orElseGet(() -> scheduler.newProcess("workstation"));
            process = Optional.of(started);
            started.start("ctl", () -> {
                try {
                    result = Optional.of(main.call());
                } catch (CommandException e) {
                    show(e.failure().notice().text());
                    result = Optional.of(e.failure().exitCode());
                } catch (Exception e) {
                    throw new IllegalStateException(e);
                }
            });
        }

        boolean isRunning() {
            return result.isEmpty()
                    && process.filter(started -> !started.hasCrashed()).isPresent();
        }

        void kill() {
            process.ifPresent(SimulatedTime::kill);
        }

        @Override
        public void showProgress(String message) {
            show(message);
        }

        @Override
        public void showRefusal(Map<Agent, List<GateView>> failedGates) {
            failedGates.forEach((agent, gates) -> {
                for (GateView gate : GateView.rootCauses(gates)) {
                    String finding = agent.node().memberName() + ": " + gate.name();
                    refusals.add(finding);
                    show(finding + ": " + gate.evidence());
                }
            });
        }

        @Override
        public boolean isInterrupted() {
            return interrupted;
        }

        @Override
        public void sleep(Duration duration) {
            scheduler.sleep(duration, "ctl waits");
        }

        @Override
        public Runnable repeat(Duration interval, Runnable action) {
            AtomicBoolean stopped = new AtomicBoolean();
            process.orElseThrow().start("heartbeat", () -> {
                while (!scheduler.waitUntil(stopped::get, interval, "heartbeat")) {
                    action.run();
                }
            });
            return () -> stopped.set(true);
        }

        @Override
        public int runHook(String line, NodeHealth node) {
            return work.runHook(line, node.memberName()) ? 0 : 1;
        }

        @Override
        public Optional<String> hostName() {
            return Optional.of("workstation");
        }

        @Override
        public Duration elapsed() {
            return Duration.ofNanos(scheduler.nanos());
        }
    }

    private final class Connection implements Agent, MemberRestart.Machine {
        private final SimulatedHost host;
        private final NodeHealth node;
        private final ClientProcess process;

        Connection(SimulatedHost host, NodeHealth node, ClientProcess process) {
            this.host = host;
            this.node = node;
            this.process = process;
        }

        @Override
        public NodeHealth node() {
            return node;
        }

        @Override
        public HealthReport health() throws CommandException {
            return call(Duration.ZERO, api -> api.health().freshHealth());
        }

        @Override
        public Optional<LockView> lock() throws CommandException {
            try {
                return Optional.of(host.call(api -> api.locks().lock()).orElseThrow(() -> failure("no response")));
            } catch (ApiException e) {
                return Optional.empty();
            }
        }

        @Override
        public List<OperationView> operations() throws CommandException {
            try {
                return call(Duration.ZERO, api -> api.operations().operations());
            } catch (CommandException e) {
                failedLogins.add(scheduler.nanos());
                throw e;
            }
        }

        @Override
        public OperationView run(OperationRequest request) throws CommandException {
            return run(request, Duration.ofSeconds(10));
        }

        @Override
        public OperationView runPatiently(OperationRequest request) throws CommandException {
            return run(request, EventFollower.RECONNECT_TIMEOUT);
        }

        private OperationView run(OperationRequest request, Duration patience) throws CommandException {
            Optional<IdempotencyKey> key =
                    Optional.of(new IdempotencyKey(task.options().requestId() + "-" + ++requests, "digest"));
            OperationView view = call(patience, api -> api.operations().start(request, key, CALLER));
            String id = view.id();
            while (view.state() == OperationState.RUNNING) {
                if (process.interrupted) {
                    host.send("cancel", agent -> agent.operations().cancel(id));
                }
                process.sleep(POLL_INTERVAL);
                view = call(
                        EventFollower.RECONNECT_TIMEOUT, api -> api.operations().operation(id));
            }
            return view;
        }

        /** Like the kernel, closes the connection when the process dies. */
        @Override
        public Runnable connectAsOwner(String requestId) {
            AtomicBoolean closed = new AtomicBoolean();
            BooleanSupplier ended = () -> closed.get() || !process.isRunning();
            scheduler.newProcess("kernel").start("owner", () -> {
                while (!ended.getAsBoolean()) {
                    Optional<SimulatedAgent> agent = host.agent();
                    Optional<Runnable> disconnect =
                            agent.map(target -> target.operations().connectOwner(requestId));
                    scheduler.waitUntil(
                            () -> ended.getAsBoolean() || !host.agent().equals(agent), Scheduler.FOREVER, "owner");
                    disconnect.ifPresent(Runnable::run);
                }
            });
            return () -> closed.set(true);
        }

        @Override
        public RolloutView startRollout(RolloutRequest request) throws CommandException {
            hasAskedForRollout = true;
            return callOnce(api -> api.rollouts().startRollout(request, Optional.empty(), CALLER));
        }

        @Override
        public RolloutView report(RolloutReport report) throws CommandException {
            return callOnce(api -> api.rollouts().reportRollout(report));
        }

        private <T> T callOnce(SimulatedHost.ApiCall<T> call) throws CommandException {
            if (!process.isRunning()) {
                // Unlike a real process, a killed one runs its finally blocks.
                throw failure("killed");
            }
            try {
                return host.call(call).orElseThrow(() -> failure("no response"));
            } catch (ApiException e) {
                throw new CommandException(
                        e.problem().status() == HttpURLConnection.HTTP_CONFLICT ? ExitCode.REFUSED : ExitCode.FAILED,
                        Notice.of(String.valueOf(e.getMessage())));
            }
        }

        @Override
        public String backUp(String version) throws CommandException {
            BackupTask started = Objects.requireNonNull(call(
                            Duration.ZERO, api -> api.backupStarter().start(new BackupRequest(false, version)))
                    .task());
            BackupTask backup = started;
            while (backup.state() == OperationState.RUNNING) {
                process.sleep(POLL_INTERVAL);
                backup = call(Duration.ZERO, api -> api.backups().get())
                        .findTask(started.id())
                        .orElseThrow(() -> failure("Result unknown: the agent was restarted."));
            }
            String file = backup.file();
            if (file == null || !backup.verified()) {
                throw failure("The backup has failed: " + backup.message());
            }
            return file;
        }

        private <T> T call(Duration timeout, SimulatedHost.ApiCall<T> call) throws CommandException {
            long deadline = scheduler.deadlineAfter(timeout);
            while (true) {
                String error = "no response";
                try {
                    Optional<T> response = host.call(call);
                    if (response.isPresent()) {
                        return response.get();
                    }
                } catch (ApiException e) {
                    error = String.valueOf(e.getMessage());
                }
                if (scheduler.nanos() >= deadline) {
                    throw failure(error);
                }
                process.sleep(POLL_INTERVAL);
            }
        }

        private static CommandException failure(String message) {
            return new CommandException(ExitCode.FAILED, Notice.of(message));
        }

        @Override
        public void showResult(OperationView operation) {
            show(operation.message() + " " + Gate.summary(Gate.failed(operation.gates())));
        }

        @Override
        public void showFailure(Notice notice) {
            show(notice.text());
        }

        @Override
        public Optional<String> run(List<String> command) {
            return work.runCommand(host) ? Optional.empty() : Optional.of("The command failed.");
        }

        @Override
        public Optional<String> reboot() {
            if (!work.requestReboot(host)) {
                return Optional.of("systemd refuses.");
            }
            connected &= scheduler.random().nextBoolean();
            return Optional.empty();
        }

        @Override
        public boolean isShuttingDown() {
            return work.isShuttingDown(host);
        }

        @Override
        public Optional<Duration> timeUntilShutdown() {
            return work.timeUntilShutdown(host);
        }
    }
}
