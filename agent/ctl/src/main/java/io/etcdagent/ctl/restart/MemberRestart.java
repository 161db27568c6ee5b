package io.etcdagent.ctl.restart;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Place;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * Stops the local member, runs the command, and then starts the member or reboots the host. The command and the reboot
 * have the caller's privileges. If this process is killed, the member stays under maintenance until a start or a boot.
 *
 * <p>Invariants: the host is rebooted only right after the agent has allowed that. etcd is never started from here while the
 * command runs or a shutdown is under way or imminent, because the start ends the disruption record. In every other case it is.
 */
public record MemberRestart(RestartTask task, Agent agent, Machine machine, Console console) {

    private static final int MAX_START_ATTEMPTS = 3;

    /** How soon a scheduled shutdown must be for the member to stay stopped. Covers {@code shutdown -r +5}. */
    private static final Duration IMMINENT_SHUTDOWN_DELAY = Duration.ofMinutes(5);

    /** The host on which this process runs. */
    public interface Machine {

        /** Runs the command to its end, and returns the failure, if any. */
        Optional<String> run(List<String> command) throws InterruptedException;

        /** Asks for a reboot. Returns a failure only if it is certain that none will follow. */
        Optional<String> reboot() throws InterruptedException;

        boolean isShuttingDown() throws InterruptedException;

        /** Returns the time until a scheduled shutdown, such as that of {@code shutdown -r}, which returns at once. */
        Optional<Duration> timeUntilShutdown();
    }

    /** Returns {@link ExitCode#OK} if the member is healthy again, or the host is about to reboot. */
    public ExitCode run() throws CommandException, InterruptedException {
        Runnable disconnect =
                agent.connectAsOwner(Objects.requireNonNull(task.options().requestId()));
        try {
            return takeTurn();
        } finally {
            disconnect.run();
        }
    }

    private ExitCode takeTurn() throws CommandException, InterruptedException {
        OperationView stop = new Turn(console)
                .take(agent, List.of(task.dryRun(), task.request(task.stopKind())))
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
        OperationView permission = failure.isEmpty() && task.reboot()
                ? agent.runPatiently(task.request(OperationKind.STOP_FOR_REBOOT))
                : null;
        if (permission != null && permission.state() == OperationState.SUCCEEDED && !permission.skipped()) {
            // This takes the place of any scheduled shutdown.
            return reboot();
        }
        Optional<Duration> shutdown = machine.timeUntilShutdown();
        if (shutdown.isPresent()) {
            return failBeforeShutdown(shutdown.get(), failure);
        }
        if (permission == null) {
            return failure.isPresent() ? fail(failure.get()) : start();
        }
        if (start() != ExitCode.OK) {
            // The result of the start has the cause.
            agent.showFailure(Notice.of(name() + " was not rebooted."));
            return ExitCode.FAILED;
        }
        agent.showResult(permission);
        return permission.skipped() ? ExitCode.OK : ExitCode.FAILED;
    }

    /**
     * Ends the task on a host that will go down without taking turns. If that is soon, the member keeps its record until
     * after the boot, so that no other is stopped meanwhile, as by a playbook that runs on all hosts at once.
     */
    private ExitCode failBeforeShutdown(Duration delay, Optional<String> commandFailure)
            throws CommandException, InterruptedException {
        String cause = "A shutdown of " + name() + " is scheduled in " + Durations.format(delay) + ".";
        Notice notice = Notice.of(cause)
                .withDetails(commandFailure.stream().toList())
                .withDetail(
                        task.reboot()
                                ? "Leave the reboot to --reboot alone."
                                : "To have the reboots take turns, use "
                                        + (task.isUpgrade()
                                                ? "'rolling-restart --reboot' afterward."
                                                : "--reboot instead."));
        if (delay.compareTo(IMMINENT_SHUTDOWN_DELAY) <= 0 && !task.options().allowOutage()) {
            agent.showFailure(notice.withDetail("The member stays stopped, and its maintenance ends after the boot.")
                    .withNext(NextStep.forUnit(
                                    Place.HERE,
                                    "To cancel the shutdown instead",
                                    new Shell("shutdown -c"),
                                    Operate.START)
                            .optional()));
        } else {
            start(task.request(OperationKind.START).withFailure(cause));
            agent.showFailure(notice.withNext(NextStep.here("To cancel the shutdown", new Shell("shutdown -c"))));
        }
        return ExitCode.FAILED;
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
