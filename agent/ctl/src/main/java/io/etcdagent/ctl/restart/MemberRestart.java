package io.etcdagent.ctl.restart;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import java.util.List;
import java.util.Optional;

/**
 * Stops the local member, runs the command, and then starts the member or reboots the host. The command and the reboot
 * have the caller's privileges. If this process is killed, the member stays under maintenance until a start or a boot.
 *
 * <p>Invariants: the host is rebooted only right after the agent has allowed that. etcd is never started from here while the
 * command runs or a shutdown may be under way, because the start ends the disruption record. In every other case it is.
 */
public record MemberRestart(RestartTask task, Agent agent, Machine machine, Console console) {

    private static final int MAX_START_ATTEMPTS = 3;

    /** The host on which this process runs. */
    public interface Machine {

        /** Runs the command to its end, and returns the failure, if any. */
        Optional<String> run(List<String> command) throws InterruptedException;

        /** Asks for a reboot. Returns a failure only if it is certain that none will follow. */
        Optional<String> reboot() throws InterruptedException;

        boolean isShuttingDown() throws InterruptedException;
    }

    /** Returns {@link ExitCode#OK} if the member is healthy again, or the host is about to reboot. */
    public ExitCode run() throws CommandException, InterruptedException {
        OperationKind first = task.command().isEmpty() ? OperationKind.STOP_FOR_REBOOT : OperationKind.STOP_FOR_COMMAND;
        OperationView stop = new Turn(console)
                .take(agent, List.of(task.dryRun(), task.request(first)))
                .orElse(null);
        if (stop == null) {
            console.showProgress(name() + " was not stopped.");
            return ExitCode.FAILED;
        }
        if (stop.state() != OperationState.SUCCEEDED || stop.skipped()) {
            agent.showResult(stop);
            return ExitCode.of(stop.state());
        }
        return task.command().isEmpty() ? reboot() : runCommand();
    }

    private ExitCode runCommand() throws CommandException, InterruptedException {
        if (console.isInterrupted()) {
            return fail("The command was not run.");
        }
        Optional<String> failure = machine.run(task.command());
        if (machine.isShuttingDown()) {
            console.showProgress(name() + " is shutting down. Its maintenance ends after the boot.");
            return failure.isPresent() ? ExitCode.FAILED : ExitCode.OK;
        }
        if (failure.isPresent()) {
            return fail(failure.get());
        }
        if (!task.reboot()) {
            return start();
        }
        OperationView permission = agent.runPatiently(task.request(OperationKind.STOP_FOR_REBOOT));
        if (permission.state() == OperationState.SUCCEEDED && !permission.skipped()) {
            return reboot();
        }
        if (start() != ExitCode.OK) {
            // The result of the start has the cause.
            agent.showFailure(Notice.of(name() + " was not rebooted."));
            return ExitCode.FAILED;
        }
        agent.showResult(permission);
        return permission.skipped() ? ExitCode.OK : ExitCode.FAILED;
    }

    private ExitCode reboot() throws CommandException, InterruptedException {
        if (console.isInterrupted()) {
            return fail("The restart was interrupted.");
        }
        console.showProgress("Rebooting " + name() + ". Its maintenance ends once it is healthy after the boot.");
        Optional<String> failure = machine.reboot();
        return failure.isEmpty() || machine.isShuttingDown() ? ExitCode.OK : fail(failure.get());
    }

    private ExitCode fail(String failure) throws CommandException, InterruptedException {
        // The agent would reject a control character, such as one in the program's path, and with it the start.
        start(task.request(OperationKind.START).withFailure(failure.replaceAll("\\p{Cc}", "?")));
        agent.showFailure(Notice.of(task.reboot() ? failure + " " + name() + " was not rebooted." : failure));
        return ExitCode.FAILED;
    }

    private ExitCode start() throws CommandException, InterruptedException {
        return start(task.request(OperationKind.START));
    }

    private ExitCode start(OperationRequest request) throws CommandException, InterruptedException {
        OperationView start = agent.runPatiently(request);
        // An agent that restarts right after it has accepted the request, as after an upgrade, keeps the member
        // stopped.
        for (int attempt = 1;
                attempt < MAX_START_ATTEMPTS && start.state() == OperationState.FAILED && start.phase() == Phase.QUEUE;
                attempt++) {
            start = agent.runPatiently(request);
        }
        agent.showResult(start);
        return start.state() == OperationState.SUCCEEDED ? ExitCode.OK : ExitCode.FAILED;
    }

    private String name() {
        return agent.node().memberName();
    }
}
