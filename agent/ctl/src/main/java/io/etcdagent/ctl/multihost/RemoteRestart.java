package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Interruption;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.client.SshTransport;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Runs the local form of {@code restart -- COMMAND} on another host, through SSH. The process there stops and starts
 * etcd, so the start does not depend on the connection or on this machine.
 */
final class RemoteRestart {

    private static final Duration CHECK_TIMEOUT = Duration.ofMinutes(2);
    private static final int MAX_ERROR_BYTES = 2048;

    /** The exit status of ssh for its own errors (ssh(1)). */
    private static final int SSH_ERROR = 255;

    /** A process that a signal has ended exits with this status plus the number of the signal. */
    private static final int SIGNAL_BASE = 128;

    private final EtcdAgentCtl ctl;
    private final OperationRequest restart;
    private final List<String> command;

    /** The input for each host, or null if the processes can inherit it. */
    private final @Nullable RepeatedInput input;

    RemoteRestart(EtcdAgentCtl ctl, OperationRequest restart, List<String> command) throws CommandException {
        this.ctl = ctl;
        this.restart = restart;
        this.command = command;
        this.input = ctl.hosts().size() > 1
                ? ctl.terminal().pipedInput().map(RepeatedInput::startReading).orElse(null)
                : null;
    }

    /** Returns whether the caller has piped anything in for the hosts of a list. */
    boolean hasInput() {
        return input != null && !input.isEmpty();
    }

    /** Refuses if the command on this host would get only a part of the input. */
    private void requireWholeInput(AgentHost host) throws CommandException {
        if (input != null && !input.isRepeatable()) {
            Notice notice = Notice.of("Restart refused. " + host.name() + " was not stopped.")
                    .withDetail("The input cannot be repeated for each host: the limit is "
                            + FileSize.format(RepeatedInput.MAX_BYTES) + ".")
                    .withNext(NextStep.manual("Provide it on each host instead, as in -- sh -c 'COMMAND <FILE'"));
            throw CommandException.refused(notice, List.of());
        }
    }

    /** Refuses unless the host has the command and lets the caller run the local form. Its gates may still fail. */
    void check(AgentHost host) throws CommandException, IOException, InterruptedException {
        Process process = ssh(host)
                .ctlProcess(arguments(/* dryRun= */ true), /* withTerminal= */ false)
                .redirectOutput(Redirect.DISCARD)
                .start();
        process.getOutputStream().close();
        Notice refusal =
                Notice.of("Restart refused: the command cannot run on " + host.name() + ". Nothing was stopped.");
        if (!process.waitFor(CHECK_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
            process.destroy();
            throw CommandException.refused(refusal.withDetail("The dry run there timed out."), List.of());
        }
        int status = process.exitValue();
        if (status == ExitCode.OK.code() || status == ExitCode.REFUSED.code()) {
            requireWholeInput(host);
            return;
        }
        String errors = new String(process.getErrorStream().readNBytes(MAX_ERROR_BYTES), StandardCharsets.UTF_8);
        refusal = refusal.withDetails(errors.lines().limit(1).toList());
        if (status != ExitCode.USAGE.code() && status != SSH_ERROR) {
            refusal = refusal.withDetail("Log in as root, or as a user who may run 'sudo etcd-agentctl restart'.");
        }
        throw CommandException.refused(refusal, List.of());
    }

    /**
     * Runs the restart with this process's input and output. It has no timeout, because the caller's command has none.
     */
    ExitCode run(AgentHost host, Interruption interruption) throws CommandException, IOException, InterruptedException {
        requireWholeInput(host);
        ctl.terminal().printError(Color.BOLD.apply("On " + host.name() + ":"));
        // With a terminal, the command can prompt, and Ctrl-C goes to that host instead of this process.
        boolean withTerminal = ctl.terminal().interactive() && ctl.terminal().tty();
        Process process = ssh(host)
                .ctlProcess(arguments(/* dryRun= */ false), withTerminal)
                .inheritIO()
                .redirectInput(input == null ? Redirect.INHERIT : Redirect.PIPE)
                .start();
        interruption.setListener(() -> ctl.terminal()
                .printError("Interrupted. " + host.name() + " goes on, but no further member will be stopped."));
        int status = input == null ? process.waitFor() : input.feed(process);
        if (status == ExitCode.OK.code()) {
            return ExitCode.OK;
        }
        if (status == SSH_ERROR || (interruption.isRequested() && status > SIGNAL_BASE)) {
            Notice notice = Notice.of("Result unknown: the connection to " + host.name() + " has ended.")
                    .withDetail("That host starts etcd by itself once the command has ended.")
                    .withNext(NextStep.here("To check its progress", Show.PROGRESS));
            throw new CommandException(ExitCode.UNREACHABLE, ctl.steps(host).apply(notice));
        }
        ctl.terminal().printError("That output is from " + host.name() + ". Run its steps there, if it has any.");
        return status == ExitCode.REFUSED.code() ? ExitCode.REFUSED : ExitCode.FAILED;
    }

    private static SshTransport ssh(AgentHost host) {
        return host.ssh().orElseThrow();
    }

    private List<String> arguments(boolean dryRun) {
        List<String> arguments = new ArrayList<>(List.of("restart"));
        if (dryRun) {
            arguments.add("--dry-run");
        }
        if (ctl.isJson()) {
            arguments.add("--output=json");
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
        arguments.addAll(command);
        return arguments;
    }
}
