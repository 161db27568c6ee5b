package io.etcdagent.simulation.scenarios;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EventFollower;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.restart.Agent;
import io.etcdagent.ctl.restart.ClusterRestart;
import io.etcdagent.ctl.restart.Console;
import io.etcdagent.ctl.restart.MemberRestart;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.SimulatedTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;

/** Runs the shipped {@link ClusterRestart} on a workstation, and {@link MemberRestart} as a process on each host. */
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
        Optional<Duration> timeUntilShutdown(SimulatedHost host);
    }

    private final Scheduler scheduler;
    private final RestartTask task;
    private final Work work;
    private final ClientProcess workstation = new ClientProcess();
    private final List<Connection> connections = new ArrayList<>();
    private final ClusterRestart procedure;
    private ClientProcess onHost = new ClientProcess();
    private boolean connected;
    private int requests;

    /** Everything that was shown to the operator. */
    final List<String> screen = new ArrayList<>();

    /** The host on which the workstation's process runs, if any. */
    Optional<SimulatedHost> ownHost = Optional.empty();

    SimulatedRestartClient(Scheduler scheduler, List<SimulatedHost> hosts, RestartTask task, Work work)
            throws Exception {
        this.scheduler = scheduler;
        this.task = task;
        this.work = work;
        for (SimulatedHost host : hosts) {
            connections.add(new Connection(
                    host,
                    host.call(api -> api.health().freshHealth()).orElseThrow().node(),
                    workstation));
        }
        procedure = new ClusterRestart(task, connections, this, workstation);
    }

    void start() {
        workstation.start(procedure::run, ownHost);
    }

    boolean hasEnded() {
        return !workstation.isRunning() && !onHost.isRunning();
    }

    /** Returns the exit status, or empty if the workstation's process was killed. */
    Optional<ExitCode> result() {
        return workstation.result;
    }

    List<String> done() {
        return names(procedure.done());
    }

    List<String> remaining() {
        return names(procedure.remaining());
    }

    private static List<String> names(List<Agent> agents) {
        return agents.stream().map(agent -> agent.node().memberName()).toList();
    }

    void killWorkstation() {
        workstation.kill();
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
    public ExitCode restart(Agent agent) {
        SimulatedHost host = ((Connection) agent).host;
        if (!host.isPoweredOn()) {
            return ExitCode.UNREACHABLE;
        }
        ClientProcess process = new ClientProcess();
        Connection local = new Connection(host, agent.node(), process);
        onHost = process;
        connected = true;
        process.start(new MemberRestart(task, local, local, process)::run, Optional.of(host));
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
                    show(e.notice().text());
                    result = Optional.of(e.exitCode());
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
        public boolean isInterrupted() {
            return interrupted;
        }

        @Override
        public void sleep(Duration duration) {
            scheduler.sleep(duration, "ctl waits");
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
            } catch (ApiException | RequestRefusedException e) {
                return Optional.empty();
            }
        }

        @Override
        public List<OperationView> operations() throws CommandException {
            return call(Duration.ZERO, api -> api.operations().operations());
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

        private <T> T call(Duration timeout, SimulatedHost.ApiCall<T> call) throws CommandException {
            long deadline = scheduler.deadlineAfter(timeout);
            while (true) {
                String error = "no response";
                try {
                    Optional<T> response = host.call(call);
                    if (response.isPresent()) {
                        return response.get();
                    }
                } catch (ApiException | RequestRefusedException e) {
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
            return false;
        }

        @Override
        public Optional<Duration> timeUntilShutdown() {
            return work.timeUntilShutdown(host);
        }
    }
}
