package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.core.FollowUpCommand;
import io.etcdagent.ctl.core.Interruption;
import io.etcdagent.ctl.restart.Agent;
import io.etcdagent.ctl.restart.ClusterRestart;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.SshTransport;
import io.etcdagent.protocol.client.StdioBridge;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Runs the local form of {@code restart} on another host, through SSH. The process there stops and starts
 * etcd, so the start does not depend on the connection or on this machine.
 */
final class RemoteRestart implements ClusterRestart.Login {

    private static final Duration CHECK_TIMEOUT = Duration.ofMinutes(2);
    private static final int MAX_ERROR_BYTES = 2048;
    private static final int MAX_OUTPUT_BYTES = 64 * 1024;

    /** The exit status of ssh for its own errors (ssh(1)). */
    private static final int SSH_ERROR = 255;

    /** The exit status after SIGINT. */
    private static final int INTERRUPTED = Interruption.SIGNAL_BASE + 2;

    private final EtcdAgentCtl ctl;
    private final RestartTask task;
    private final List<ConnectedAgent> agents;
    private final Interruption interruption;
    private final CommandFiles files;

    /** The input for each host, or null if the processes can inherit it. */
    private final @Nullable RepeatedInput input;

    RemoteRestart(EtcdAgentCtl ctl, RestartTask task, List<ConnectedAgent> agents, Interruption interruption) {
        this.ctl = ctl;
        this.task = task;
        this.agents = agents;
        this.interruption = interruption;
        this.files = new CommandFiles(task.command());
        this.input = agents.size() > 1 && !task.command().isEmpty()
                ? ctl.terminal().pipedInput().map(RepeatedInput::startReading).orElse(null)
                : null;
    }

    @Override
    public boolean isOwnHost(Agent agent) {
        return LocalMachine.findHostName().equals(Optional.of(agent.node().host()));
    }

    /** Returns the command for the hosts that are left. An upgrade skips the members that are done by itself. */
    NextStep stepToContinue(List<Agent> remaining, List<ConnectedAgent> listed) throws CommandException {
        FollowUpCommand command = ctl.commandLine();
        String option = "--host";
        String value = AgentHost.joinAddresses(ctl.hosts());
        if (!task.isUpgrade() && remaining.size() < ctl.hosts().size()) {
            option = command.accepts(RestartScreen.MEMBERS) ? RestartScreen.MEMBERS : option;
            value = option.equals(RestartScreen.MEMBERS)
                    ? remaining.stream().map(agent -> selectorOf(agent, listed)).collect(Collectors.joining(","))
                    : AgentHost.joinAddresses(
                            remaining.stream().map(ConnectedAgent::hostOf).toList());
            command.removeOption(option).addOption(option, value);
        }
        // A pasted command would run without its input.
        return input != null && !input.isEmpty()
                ? NextStep.manual("Once all are healthy, repeat the command with its input and " + option + " " + value)
                : NextStep.forCaller("To continue", command.toString());
    }

    private static String selectorOf(Agent agent, List<? extends Agent> listed) {
        String name = agent.node().memberName();
        return RolloutView.selectorOf(
                name,
                Objects.requireNonNullElse(agent.node().memberId(), name),
                listed.stream().map(other -> other.node().memberName()).toList());
    }

    /** Refuses if the command on this host would get only a part of the input. */
    private void requireWholeInput(AgentHost host) throws CommandException {
        if (input != null && !input.isRepeatable()) {
            Notice notice = Notice.of(task.name() + " refused. " + host.name() + " was not stopped.")
                    .withDetail("The input cannot be repeated for each host: the limit is "
                            + FileSize.format(RepeatedInput.MAX_BYTES) + ".")
                    .withNext(NextStep.manual("Provide it on each host instead, as in -- sh -c 'COMMAND <FILE'"));
            throw CommandException.refused(notice);
        }
    }

    /** Refuses unless each host has the command and lets the caller run the local form. Its gates may still fail. */
    void checkHosts() throws CommandException, IOException, InterruptedException {
        Map<ConnectedAgent, Process> dryRuns = new LinkedHashMap<>();
        try {
            for (ConnectedAgent agent : agents) {
                if (agent.host().ssh().isPresent()) {
                    dryRuns.put(agent, startDryRun(agent.host()));
                }
            }
            for (Map.Entry<ConnectedAgent, Process> dryRun : dryRuns.entrySet()) {
                if (!interruption.isRequested()) {
                    check(dryRun.getKey(), dryRun.getValue());
                }
            }
        } finally {
            dryRuns.values().forEach(Process::destroy);
        }
    }

    /**
     * Returns a failed gate for each file that the command names, and that one of the remaining hosts lacks. A host that is done may
     * have files that the command has made, so only an upgrade compares with those.
     */
    Map<Agent, List<GateView>> findMissingFiles(List<Agent> remaining, List<ConnectedAgent> listed)
            throws IOException, InterruptedException {
        List<String> overrides = task.options().overrides();
        if (files.isEmpty() || (overrides != null && overrides.contains(GateId.SAME_FILES.wireName()))) {
            return Map.of();
        }
        if (!task.isUpgrade()) {
            return files.findMissing(remaining, remaining);
        }
        for (ConnectedAgent agent : listed) {
            if (!agents.contains(agent)) {
                Process process = startDryRun(agent.host());
                if (process.waitFor(CHECK_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
                    files.addAnswer(agent, readOutput(process));
                }
                process.destroy();
            }
        }
        return files.findMissing(remaining, listed);
    }

    private Process startDryRun(AgentHost host) throws IOException {
        Process process = ssh(host)
                .ctlProcess(arguments(task, /* dryRun= */ true), /* withTerminal= */ false)
                .start();
        process.getOutputStream().close();
        return process;
    }

    private static String readOutput(Process process) throws IOException {
        return new String(process.getInputStream().readNBytes(MAX_OUTPUT_BYTES), StandardCharsets.UTF_8);
    }

    private void check(ConnectedAgent agent, Process process)
            throws CommandException, IOException, InterruptedException {
        AgentHost host = agent.host();
        Notice refusal = Notice.of(task.name() + " refused because of " + host.name() + ". Nothing was stopped.");
        if (!process.waitFor(CHECK_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
            throw CommandException.refused(refusal.withDetail("The dry run there timed out."));
        }
        String output = readOutput(process);
        files.addAnswer(agent, output);
        // The bridge exits with 0 too, which would pass for a restart.
        if (StdioBridge.hasGreeted(output)) {
            throw CommandException.refused(refusal.withDetail("sshd forces the command 'etcd-agentctl "
                    + StdioBridge.COMMAND + "' for this login. Use one that may run others."));
        }
        int status = process.exitValue();
        if (status == ExitCode.OK.code() || status == ExitCode.REFUSED.code()) {
            requireWholeInput(host);
            return;
        }
        String errors = new String(process.getErrorStream().readNBytes(MAX_ERROR_BYTES), StandardCharsets.UTF_8);
        refusal = refusal.withDetails(errors.lines()
                .limit(1)
                .map(line -> line.replace(Failure.PREFIX, ""))
                .toList());
        // A usage error is otherwise about the command, which a plain reboot lacks.
        if (status != SSH_ERROR
                && (status != ExitCode.USAGE.code() || task.command().isEmpty())) {
            refusal = refusal.withDetail(
                    "Log in as root, or as a user who may run 'sudo etcd-agentctl restart' with any arguments.");
        }
        if (status == ExitCode.USAGE.code()
                && !task.command().isEmpty()
                && CommandFiles.isCallersFile(task.command().get(0))) {
            refusal = refusal.withDetail("The command runs on each member's host.")
                    .withNext(CommandFiles.stepToCopy(
                            task.command().get(0),
                            agents.stream().map(ConnectedAgent::host).toList()));
        }
        throw CommandException.refused(refusal);
    }

    /**
     * Runs the restart with this process's input and output. It has no timeout, because the caller's command has none.
     */
    @Override
    public ExitCode restart(Agent agent, RestartTask recorded)
            throws CommandException, IOException, InterruptedException {
        AgentHost host = ConnectedAgent.hostOf(agent);
        requireWholeInput(host);

        // With a terminal, the command can prompt, and Ctrl-C goes to that host instead of this process.
        boolean withTerminal = ctl.terminal().interactive() && ctl.terminal().tty();
        Process process = ctl.terminal()
                .attach(ssh(host).ctlProcess(arguments(recorded, /* dryRun= */ false), withTerminal))
                .redirectInput(input == null ? Redirect.INHERIT : Redirect.PIPE)
                .start();
        interruption.setListener(() -> ctl.terminal()
                .printError("Interrupted. " + host.name() + " goes on, but no further member will be stopped."));
        int status = input == null ? process.waitFor() : input.feed(process);
        interruption.setListener(() -> {});
        if (status == ExitCode.OK.code()) {
            return ExitCode.OK;
        }
        // A shutdown sends SIGTERM or SIGHUP. With a terminal, SIGINT is the operator's, and that host has dealt with
        // it.
        if (status > Interruption.SIGNAL_BASE && (status != INTERRUPTED || interruption.isRequested())) {
            return ExitCode.UNREACHABLE;
        }

        ctl.terminal()
                .printError(
                        "That output is from " + host.name() + ", so any command that it suggests is for that host.");
        ExitCode result = status == ExitCode.REFUSED.code() ? ExitCode.REFUSED : ExitCode.FAILED;
        ctl.json()
                .setFailure(Failure.of(
                        result,
                        Notice.of(task.name() + " of " + host.name() + " has not succeeded.")
                                .withDetail("Standard error has that host's output.")));
        return result;
    }

    private static SshTransport ssh(AgentHost host) {
        return host.ssh().orElseThrow();
    }

    private List<String> arguments(RestartTask recorded, boolean dryRun) {
        OperationRequest restart = recorded.options();
        List<String> arguments = new ArrayList<>(List.of("restart"));
        if (task.reboot()) {
            arguments.addAll(List.of("--reboot", "--yes"));
        }
        arguments.add("--request-id=" + restart.requestId());
        if (task.isUpgrade()) {
            arguments.add("--target-version=" + restart.targetVersion());
        }
        if (restart.ifRequired()) {
            arguments.add("--if-required");
        }
        if (dryRun) {
            arguments.add("--dry-run");
        }
        if (dryRun && !files.isEmpty()) {
            arguments.add(CommandFiles.OPTION);
        }
        if (restart.allowOutage()) {
            arguments.add("--allow-outage");
        }
        if (restart.reason() != null) {
            arguments.add("--reason=" + restart.reason());
        }
        if (restart.settleSeconds() != null) {
            arguments.add("--settle=" + Math.round(restart.settleSeconds() * 1000) + "ms");
        }
        for (String gate : Objects.requireNonNullElse(restart.overrides(), List.<String>of())) {
            arguments.add("--override=" + gate);
        }
        arguments.add("--");
        arguments.addAll(task.command());
        return arguments;
    }
}
