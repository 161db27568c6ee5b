package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.EventFollower;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Interruption;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * {@code restart -- COMMAND}: a stop, the caller's command, and a start, on each selected host in turn. The agent only
 * sees the stop and the start, so if this process is killed, the member stays under maintenance.
 *
 * <p>Invariant: the command runs on the host of the stopped member. This class does not start etcd while it runs, and
 * starts it once it has ended, however it has. If something else has started etcd meanwhile, the command's changes
 * still take effect. For another host, this class only waits for the turn; see {@link RemoteRestart}.
 */
public final class RestartAroundCommand {

    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

    /** How long to wait for gates, which may fail briefly after the previous restart. A rollout waits as long. */
    private static final Duration GATE_TIMEOUT = Duration.ofSeconds(60);

    private final EtcdAgentCtl ctl;
    private final Terminal terminal;

    private final OperationRequest restart;
    private final List<String> command;
    private final Interruption interruption;
    private final RemoteRestart remote;

    /** The {@link System#nanoTime} until which failing gates are waited for. */
    private long patienceEnd = System.nanoTime();

    /**
     * Creates the procedure.
     *
     * @param restart the options, as those of an ordinary restart
     */
    public RestartAroundCommand(EtcdAgentCtl ctl, OperationRequest restart, List<String> command)
            throws CommandException {
        this.ctl = ctl;
        this.terminal = ctl.terminal();

        this.restart = restart;
        this.command = command;
        this.interruption = ctl.delayExit();
        this.remote = new RemoteRestart(ctl, restart, command);
    }

    public ExitCode run() throws CommandException, IOException, InterruptedException {
        interruption.setListener(() -> terminal.printError("Interrupted. No further member will be stopped."));
        // systemd starts nothing during a shutdown, and another host starts its member by itself.
        interruption.exitOnShutdown(this::reportShutdown);
        requireUsableHosts();
        Survey survey = Survey.of(ctl.hosts());
        survey.requireAll();
        requireOneCluster(survey);
        for (AgentHost host : ctl.hosts()) {
            if (host.ssh().isPresent() && !interruption.isRequested()) {
                remote.check(host);
            }
        }
        List<AgentHost> remaining = new ArrayList<>(ctl.hosts());
        while (!remaining.isEmpty()) {
            AgentHost host = remaining.get(0);
            ExitCode result = ExitCode.FAILED;
            try {
                host = chooseNext(remaining, survey);
                result = restart.dryRun() ? runner(host).run(restart) : restart(host, node(host, survey));
            } catch (AgentException e) {
                throw new CommandException.AgentFailed(host, e);
            } finally {
                if (result != ExitCode.OK && ctl.hosts().size() > 1) {
                    reportRemaining(host, remaining);
                }
            }
            if (result != ExitCode.OK) {
                return result;
            }
            remaining.remove(host);
        }
        return ExitCode.OK;
    }

    private void reportShutdown() {
        Notice notice = Notice.of("The restart is not finished, because this host is shutting down.")
                .withNext(NextStep.findCause().withPurpose("To see what remains after the boot"));
        NoticeLayout.format(notice, Color.RED).forEach(terminal::printError);
    }

    private OperationRunner runner(AgentHost host) {
        return new OperationRunner(ctl, host);
    }

    private void requireUsableHosts() throws CommandException {
        ctl.agentOptions.requireExplicitHosts();
        for (AgentHost host : ctl.hosts()) {
            if (host.address().isPresent() && host.ssh().isEmpty()) {
                Notice notice = Notice.of("A command cannot run on " + host.name() + " over TLS. Nothing was stopped.")
                        .withDetail("Use ssh:// in --host, or do your work between these steps, one host at a time.")
                        .withNext(NextStep.forUnit(Place.HERE, "To stop the member", Operate.STOP))
                        .withNext(NextStep.forUnit(Place.HERE, "To start it afterward", Operate.START));
                throw new CommandException(ExitCode.USAGE, ctl.steps(host).apply(notice));
            }
            if (host.address().isEmpty() && !ctl.isExecutable(command.get(0))) {
                throw CommandException.usage("Command not found: " + command.get(0) + ". Nothing was stopped.");
            }
        }
    }

    private static NodeHealth node(AgentHost host, Survey survey) {
        return Objects.requireNonNull(survey.reports().get(host)).node();
    }

    private static void requireOneCluster(Survey survey) throws CommandException {
        List<String> ids = survey.reports().values().stream()
                .map(report -> report.node().memberId())
                .filter(Objects::nonNull)
                .toList();
        if (survey.hostsByCluster().size() > 1 || Set.copyOf(ids).size() < ids.size()) {
            throw CommandException.refused(
                    Notice.of("Restart refused. Nothing was stopped.")
                            .withDetail(
                                    survey.hostsByCluster().size() > 1
                                            ? survey.describeClusters()
                                            : "Two of the hosts have the same member."),
                    List.of());
        }
    }

    /** Returns the next host, leaving the leader for last. It asks each time, because the leader may change. */
    private static AgentHost chooseNext(List<AgentHost> remaining, Survey survey) throws AgentException {
        if (remaining.size() == 1) {
            return remaining.get(0);
        }
        String firstId = node(remaining.get(0), survey).memberId();
        boolean leads = remaining.get(0).checkHealth().members().stream()
                .anyMatch(member -> member.leader() && member.id().equals(firstId));
        return remaining.get(leads ? 1 : 0);
    }

    private void reportRemaining(AgentHost failed, List<AgentHost> remaining) throws CommandException {
        Notice notice = Notice.of(
                        "Ended at " + failed.name() + ", after " + (ctl.hosts().size() - remaining.size()) + " of "
                                + ctl.hosts().size() + " hosts.")
                .withNext(stepToContinue(remaining));
        NoticeLayout.format(notice, Color.RED).forEach(terminal::printError);
    }

    private NextStep stepToContinue(List<AgentHost> remaining) {
        if (remote.hasInput()) {
            // A pasted command would run without its input.
            String addresses =
                    remaining.stream().flatMap(host -> host.address().stream()).collect(Collectors.joining(","));
            return NextStep.manual("Once it is healthy, repeat the command with its input and --host " + addresses);
        }
        return NextStep.forCaller(
                "To continue once it is healthy",
                ctl.commandLine().withHosts(remaining).toString());
    }

    private ExitCode restart(AgentHost host, NodeHealth node)
            throws AgentException, CommandException, IOException, InterruptedException {
        OperationView stop = stopInTurn(host, node).orElse(null);
        if (stop == null) {
            terminal.printError(host.name() + " was not stopped.");
            return ExitCode.FAILED;
        }
        if (stop.state() != OperationState.SUCCEEDED) {
            runner(host).printResult(stop);
            return ExitCode.of(stop.state());
        }

        ExitCode result = host.ssh().isPresent() ? remote.run(host, interruption) : runCommandAndStart(host, node);
        patienceEnd = System.nanoTime() + GATE_TIMEOUT.toNanos();
        return result;
    }

    private ExitCode runCommandAndStart(AgentHost host, NodeHealth node)
            throws AgentException, CommandException, InterruptedException {
        Optional<String> failure =
                interruption.isRequested() ? Optional.of("The command was not run.") : runCommand(node);
        interruption.setListener(() -> terminal.printError("Exiting once etcd has been started."));
        boolean startedEarly = isEtcdRunning(host);
        OperationView start = start(host, node);
        interruption.setListener(() -> {});
        runner(host).printResult(start);
        failure.ifPresent(message -> terminal.printError(Color.RED.apply(message)));
        if (start.state() != OperationState.SUCCEEDED || failure.isPresent()) {
            return ExitCode.FAILED;
        }
        if (!startedEarly) {
            return ExitCode.OK;
        }
        terminal.printError(
                "Warning: etcd was started while the command ran, by the command or by a service that needs etcd.");
        return isRestartPending(host) ? restartAgain(host, node) : ExitCode.OK;
    }

    private boolean isEtcdRunning(AgentHost host) {
        try {
            return host.checkHealth().node().unit().mainPid() != 0;
        } catch (AgentException ignored) {
            // The command is restarting the agent. If a restart is still pending, health will show it.
            return false;
        }
    }

    /** Returns whether etcd's binary or settings have changed since it started. */
    private boolean isRestartPending(AgentHost host) throws AgentException, CommandException, InterruptedException {
        return !runner(host)
                .runQuietly(restart.withIfRequired(true).withDryRun(true))
                .skipped();
    }

    /** Restarts etcd once more, in turn, because it has started too early and may lack the command's changes. */
    private ExitCode restartAgain(AgentHost host, NodeHealth node)
            throws AgentException, CommandException, InterruptedException {
        terminal.printError("It may not have the command's changes yet, so it is restarted once more.");
        OperationView result = stopInTurn(host, node).orElse(null);
        if (result == null) {
            return ExitCode.FAILED;
        }
        if (result.state() == OperationState.SUCCEEDED) {
            result = start(host, node);
        }
        runner(host).printResult(result);
        return result.state() == OperationState.SUCCEEDED ? ExitCode.OK : ExitCode.FAILED;
    }

    /**
     * Returns the stop, or the dry run that has refused it. Returns empty after an interruption. The waiting is done
     * here, because a request that was queued in the agent would stop etcd even after this process has died.
     * Another host stops its member itself, so for that host the dry run is returned once it passes.
     */
    private Optional<OperationView> stopInTurn(AgentHost host, NodeHealth node)
            throws AgentException, CommandException, InterruptedException {
        boolean retried = false;
        while (true) {
            awaitTurn(host, node);
            if (interruption.isRequested()) {
                return Optional.empty();
            }
            // Unlike a stop, a restart is refused if etcd would not start again.
            OperationView result = runner(host).runQuietly(restart.withDryRun(true));
            if (result.state() == OperationState.SUCCEEDED && !interruption.isRequested()) {
                result = host.ssh().isPresent() ? result : stop(host, node);
                if (result.state() != OperationState.REFUSED) {
                    return Optional.of(result);
                }
            }
            if (!retried && isContended(result)) {
                retried = true;
                patienceEnd = System.nanoTime() + GATE_TIMEOUT.toNanos();
            }
            if (System.nanoTime() - patienceEnd >= 0 && !interruption.isRequested()) {
                return Optional.of(result);
            }
            interruption.sleep(POLL_INTERVAL);
        }
    }

    /** Stops the local member. Ctrl-C cancels the stop if that is still possible. */
    private OperationView stop(AgentHost host, NodeHealth node) throws CommandException, InterruptedException {
        try {
            OperationView stop = runner(host)
                    .submitPatiently(
                            restart.derive(OperationKind.STOP).withAllowOutage(restart.allowOutage()), GATE_TIMEOUT);
            interruption.setListener(() -> cancel(host, stop));
            return runner(host).follow(stop);
        } catch (AgentException e) {
            throw mayBeStopped(host, node, e);
        } finally {
            interruption.setListener(() -> {});
        }
    }

    /**
     * Returns whether other maintenance caused the refusal. Only root causes count, because these gates also fail
     * without a quorum.
     */
    private static boolean isContended(OperationView refusal) {
        return GateView.rootCauses(refusal.gates()).stream()
                .anyMatch(gate ->
                        !gate.passed() && (gate.is(GateId.NO_OTHER_DISRUPTION) || gate.is(GateId.LOCK_AVAILABLE)));
    }

    private void awaitTurn(AgentHost host, NodeHealth node) throws AgentException, InterruptedException {
        String reported = "";
        for (Optional<String> other = findPredecessor(host, node);
                other.isPresent() && !interruption.isRequested();
                other = findPredecessor(host, node)) {
            if (!other.get().equals(reported)) {
                reported = other.get();
                terminal.printError("Waiting for its turn: " + reported);
            }
            interruption.sleep(POLL_INTERVAL);
            patienceEnd = System.nanoTime() + GATE_TIMEOUT.toNanos();
        }
    }

    /**
     * Describes the maintenance or the lock holder to wait for, if any. This member's own maintenance does not count:
     * it does not end by itself, and the agent refuses because of it.
     */
    private static Optional<String> findPredecessor(AgentHost host, NodeHealth node) throws AgentException {
        LockView lock;
        try {
            lock = host.client().lock();
        } catch (AgentProblemException e) {
            // The gates explain it better.
            return Optional.empty();
        }
        DisruptionView record = lock.disruption();
        if (record == null) {
            return Optional.ofNullable(lock.holder())
                    .map(holder -> "the restart lock is held by " + holder.description() + ".");
        }
        return record.memberId().equals(node.memberId())
                ? Optional.empty()
                : Optional.of(
                        record.memberName() + " is under maintenance, requested by " + record.requestedBy() + ".");
    }

    private void cancel(AgentHost host, OperationView stop) {
        terminal.printError("Interrupted. Canceling the stop.");
        try {
            host.client().cancelOperation(stop.id());
        } catch (AgentException ignored) {
            // It is too late, so the stop is followed by the start.
        }
    }

    /** Returns the failure, if any. */
    private Optional<String> runCommand(NodeHealth node) throws InterruptedException {
        String line = command.stream().map(ShellWords::quote).collect(Collectors.joining(" "));
        terminal.printError(
                Color.BOLD.apply(node.memberName() + " is stopped. Running on " + node.host() + ": " + line));
        ProcessBuilder builder = new ProcessBuilder(command).inheritIO();
        // etcd and the agent would take a variable that begins with ETCD_ for a setting.
        builder.environment().put("MEMBER_NAME", node.memberName());
        builder.environment().put("MEMBER_HOST", node.host());
        // systemd may kill the command as soon as this process has exited (KillMode=mixed).
        interruption.delayShutdown();
        try {
            Process process = builder.start();
            // The terminal signals the command too. One that goes on, such as a package manager, is not killed halfway.
            interruption.setListener(() -> terminal.printError(
                    "Interrupted. Waiting for the command (process " + process.pid() + ") to end."));
            int status = process.waitFor();
            return status == 0 ? Optional.empty() : Optional.of("The command failed with exit status " + status + ".");
        } catch (IOException e) {
            return Optional.of(e.getMessage() + ".");
        } finally {
            interruption.exitOnShutdown(this::reportShutdown);
        }
    }

    /** Starts the local member. Waits for the agent, which the command may have restarted. */
    private OperationView start(AgentHost host, NodeHealth node) throws CommandException, InterruptedException {
        try {
            return runner(host)
                    .follow(runner(host)
                            .submitPatiently(restart.derive(OperationKind.START), EventFollower.RECONNECT_TIMEOUT));
        } catch (AgentException e) {
            throw mayBeStopped(host, node, e);
        }
    }

    private CommandException mayBeStopped(AgentHost host, NodeHealth node, AgentException cause) {
        Notice notice = Notice.of(node.memberName() + " may still be stopped.")
                .withDetail(String.valueOf(cause.getMessage()))
                .withNext(NextStep.forUnit(Place.HERE, "To start the member", Operate.START));
        return new CommandException(ExitCode.FAILED, ctl.steps(host).apply(notice), cause);
    }
}
