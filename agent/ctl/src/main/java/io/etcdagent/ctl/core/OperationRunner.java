package io.etcdagent.ctl.core;

import io.etcdagent.ctl.core.ProgressPrinter.Level;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.AgentUnreachableException;
import io.etcdagent.protocol.text.Color;
import java.io.IOException;
import java.time.Duration;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;

/** Starts operations and backups on one host, and prints their progress and their result. */
public final class OperationRunner {

    /** How long to wait for a restarting agent. It equals the start timeout of etcd-agent.service. */
    private static final Duration AGENT_RESTART_TIMEOUT = Duration.ofSeconds(60);

    private static final long BACKUP_POLL_MILLIS = 100;

    /** The phases before the point of no return. */
    private static final Set<Phase> CANCELABLE_PHASES =
            EnumSet.of(Phase.QUEUE, Phase.CHECK, Phase.MOVE_LEADER, Phase.RECORD, Phase.RESCUE_TIMER);

    private final EtcdAgentCtl ctl;
    private final AgentHost host;
    private final Terminal terminal;

    /** Creates the runner for a command that asks one agent. */
    public OperationRunner(EtcdAgentCtl ctl) throws CommandException {
        this(ctl, ctl.host());
    }

    public OperationRunner(EtcdAgentCtl ctl, AgentHost host) {
        this.host = host;
        this.ctl = ctl;
        this.terminal = ctl.terminal();
    }

    public ExitCode run(OperationRequest request) throws AgentException, CommandException, InterruptedException {
        return ExitCode.of(runToCompletion(request, /* prompting= */ false).state());
    }

    /** Creates or verifies backups, and returns the final state, which can take minutes for a large database. */
    public BackupTask runBackupTask(BackupRequest request)
            throws AgentException, CommandException, InterruptedException {
        BackupTask started = ctl.request(host, target -> target.client().startBackup(request))
                .task();
        Optional<BackupTask> task = Optional.ofNullable(started);
        try (ProgressLine progress = new ProgressLine(terminal)) {
            while (task.isPresent()) {
                if (task.get().state() != OperationState.RUNNING) {
                    return task.get();
                }
                progress.update(task.get()::message);
                // Each request to a remote agent is a handshake or a login.
                TimeUnit.MILLISECONDS.sleep(BACKUP_POLL_MILLIS * (host.address().isPresent() ? 10 : 1));
                task = host.client().backups().findTask(task.get().id());
            }
        }
        Notice notice = Notice.of("Result unknown: the agent was restarted.")
                .withNext(NextStep.here("To list the backups", Show.BACKUPS));
        throw CommandException.failed(ctl.steps(host).apply(notice));
    }

    /**
     * Runs an operation on all listed hosts at once, as is needed to start members whose quorum depends on each other.
     */
    public static ExitCode runOnAll(EtcdAgentCtl ctl, OperationRequest request)
            throws CommandException, InterruptedException {
        Map<AgentHost, OperationView> running = new LinkedHashMap<>();
        Set<ExitCode> results = EnumSet.noneOf(ExitCode.class);
        for (AgentHost host : ctl.hosts()) {
            try {
                running.put(host, new OperationRunner(ctl, host).submit(request));
            } catch (AgentException e) {
                results.add(reportNotStarted(ctl, host, Failure.of(e, ctl.steps(host))));
            } catch (CommandException e) {
                results.add(reportNotStarted(ctl, host, e.failure()));
            }
        }
        for (Map.Entry<AgentHost, OperationView> entry : running.entrySet()) {
            OperationRunner runner = new OperationRunner(ctl, entry.getKey());
            try {
                OperationView result =
                        runner.follow(entry.getValue(), Level.MAIN_STEPS, EventFollower.RECONNECT_TIMEOUT);
                runner.printResult(result);
                results.add(ExitCode.of(result.state()));
            } catch (AgentException e) {
                throw ctl.toException(entry.getKey(), e);
            }
        }
        return results.size() == 1 ? results.iterator().next() : ExitCode.FAILED;
    }

    private static ExitCode reportNotStarted(EtcdAgentCtl ctl, AgentHost host, Failure failure) {
        ctl.terminal().print(HostCommand.heading(host));
        return ctl.report(host, failure);
    }

    /**
     * Shows a dry run, and continues only if there is something to do and the operator confirms it. If data would be
     * given up, the consent to that loss replaces the given prompt.
     */
    public ExitCode runWithPrompt(OperationRequest request, Function<OperationView, String> prompt)
            throws AgentException, CommandException, IOException, InterruptedException {
        OperationView plan = runToCompletion(request.withDryRun(true), /* prompting= */ true);
        List<String> loss = GateView.missingConsent(plan.gates());
        if (plan.state() != (loss.isEmpty() ? OperationState.SUCCEEDED : OperationState.REFUSED)) {
            return ExitCode.REFUSED;
        }
        if (plan.skipped()) {
            return ExitCode.OK;
        }
        boolean confirmed = loss.isEmpty() ? terminal.confirm(prompt.apply(plan)) : ctl.confirmLoss(loss);
        if (!confirmed) {
            return ctl.reportNotConfirmed();
        }
        // The agent refuses a join if the endpoint no longer belongs to the cluster that was confirmed.
        return run(request.withCluster(plan.targetCluster()).withAcceptLoss(loss.isEmpty() ? null : loss));
    }

    /** Runs an operation and returns its final state. */
    private OperationView runToCompletion(OperationRequest request, boolean prompting)
            throws AgentException, CommandException, InterruptedException {
        OperationView accepted = submit(request);
        OperationView operation = accepted;
        if (operation.state() == OperationState.RUNNING) {
            try (ProgressPrinter printer = new ProgressPrinter(ctl, request.dryRun() ? Level.PLAN : Level.MAIN_STEPS)) {
                operation = newFollower(operation, printer::printStatus, EventFollower.RECONNECT_TIMEOUT)
                        .follow(terminal, () -> interruptNotice(printer.latest().orElse(accepted)), printer)
                        .operation();
            }
        }
        printResult(operation, request.dryRun() && !prompting, prompting);
        return operation;
    }

    /** Prints the result of a finished operation. */
    public void printResult(OperationView operation) {
        printResult(operation, false, false);
    }

    private void printResult(OperationView operation, boolean dryRun, boolean prompting) {
        ctl.setResult(host, operation);
        Notice notice = ctl.steps(host).apply(toNotice(operation));
        List<GateView> gates = ctl.steps(host).applyToGates(operation.gates());
        boolean promptFollows =
                prompting && !GateView.missingConsent(operation.gates()).isEmpty();
        if (operation.state() == OperationState.REFUSED && !promptFollows) {
            notice = ctl.withRetryStep(notice, operation.gates());
        }
        if (prompting) {
            notice = new Notice(summarizePlan(operation), notice.details(), notice.next());
        }
        if (promptFollows) {
            // The next step is to answer.
            gates = gates.stream().map(gate -> gate.withNext(List.of())).toList();
        }
        Color color = color(operation.state());
        if (dryRun) {
            terminal.print(NoticeLayout.formatWithAllGates(notice, color, NoticeLayout.selectNotable(gates)));
        } else if (operation.kind() == OperationKind.START && operation.state() == OperationState.REFUSED) {
            terminal.print(NoticeLayout.formatWithCause(notice, color, gates));
        } else {
            terminal.print(NoticeLayout.format(notice, color, gates));
        }
    }

    /** Returns the summary of the dry run before a prompt. It does not say "dry run", because none was asked for. */
    private static String summarizePlan(OperationView plan) {
        if (!GateView.missingConsent(plan.gates()).isEmpty()) {
            return "The operation can proceed only if you accept the loss.";
        }
        if (plan.state() == OperationState.REFUSED && !plan.gates().isEmpty()) {
            return plan.kind().displayName() + " refused. " + plan.kind().noChangeMessage();
        }
        return plan.state() == OperationState.SUCCEEDED && !plan.skipped()
                ? "The safety checks pass. Nothing was changed yet."
                : toNotice(plan).summary();
    }

    /**
     * Prints every step and the result of an operation. Waits for it if it is still running.
     *
     * @param latest whether no other operation has followed on its host. Otherwise its next steps are outdated, and left out
     */
    public void printInFull(OperationView operation, boolean latest)
            throws AgentException, CommandException, InterruptedException {
        terminal.print(formatTitle(operation));
        OperationView first = follow(operation, Level.EVERYTHING, EventFollower.RECONNECT_TIMEOUT);
        // The events end with the first result, which a boot or a later attempt may have replaced.
        boolean replaced = operation.state() != OperationState.RUNNING
                || (operation.kind().endsWithBoot() && operation.phase() == Phase.VERIFY);
        OperationView result = replaced ? operation : first;
        ctl.setResult(host, result);
        if (latest) {
            terminal.print(formatResult(result, ctl.steps(host)));
        } else {
            terminal.print(NoticeLayout.format(toNotice(result).withoutSteps(), color(result.state())));
            terminal.print(NoticeLayout.formatFailedGates(result.gates()));
        }
    }

    /** Returns the final state of an operation without printing anything. */
    public OperationView awaitQuietly(OperationView operation)
            throws AgentException, CommandException, InterruptedException {
        return operation.state() == OperationState.RUNNING
                ? newFollower(operation, terminal::printError, EventFollower.RECONNECT_TIMEOUT)
                        .follow(event -> {})
                        .operation()
                : operation;
    }

    /** Follows a step of a procedure to its final state. Only the output of programs stays on the screen. */
    public OperationView followBriefly(OperationView operation, Duration reconnectTimeout)
            throws AgentException, CommandException, InterruptedException {
        return follow(operation, Level.NOTHING, reconnectTimeout);
    }

    private OperationView follow(OperationView operation, Level level, Duration reconnectTimeout)
            throws AgentException, CommandException, InterruptedException {
        try (ProgressPrinter printer = new ProgressPrinter(ctl, level)) {
            return newFollower(operation, printer::printStatus, reconnectTimeout)
                    .follow(printer)
                    .operation();
        }
    }

    /** Submits the request. If the agent is restarting, retries with the same idempotency key. */
    private OperationView submit(OperationRequest request)
            throws AgentException, CommandException, InterruptedException {
        return submit(request, AGENT_RESTART_TIMEOUT, false);
    }

    /** Submits a request that must not be left out, waiting even for an agent that is unreachable or busy. */
    public OperationView submitPatiently(OperationRequest request, Duration timeout)
            throws AgentException, CommandException, InterruptedException {
        return submit(request, timeout, true);
    }

    private OperationView submit(OperationRequest request, Duration timeout, boolean patient)
            throws AgentException, CommandException, InterruptedException {
        String idempotencyKey = UUID.randomUUID().toString();
        return retry(() -> host.client().startOperation(request, idempotencyKey), timeout, patient);
    }

    /** A request that can be repeated. */
    @FunctionalInterface
    public interface Attempt<T> {
        T send() throws AgentException, CommandException;
    }

    /** Sends a request that precedes an operation, and repeats it if the agent is restarting. */
    public <T> T sendAfterRestart(Attempt<T> attempt) throws AgentException, CommandException, InterruptedException {
        return retry(attempt, AGENT_RESTART_TIMEOUT, false);
    }

    private <T> T retry(Attempt<T> attempt, Duration timeout, boolean patient)
            throws AgentException, CommandException, InterruptedException {
        long deadlineNanos = System.nanoTime() + timeout.toNanos();
        Backoff backoff = new Backoff();
        for (boolean first = true; ; first = false) {
            try {
                return attempt.send();
            } catch (AgentException e) {
                if (!isWorthRetrying(e, first, patient) || System.nanoTime() - deadlineNanos >= 0) {
                    throw ctl.translate(e, host);
                }
                if (first) {
                    terminal.printError(describeDelay(e) + " Waiting for the agent.");
                }
                Thread.sleep(backoff.next(e).toMillis());
            }
        }
    }

    private static String describeDelay(AgentException e) {
        if (e instanceof AgentProblemException problem) {
            return problem.kind() == AgentProblemException.Kind.CONFLICT
                    ? "Other work is under way."
                    : problem.problem().detail();
        }
        return e.getMessage() + ".";
    }

    private static boolean isWorthRetrying(AgentException e, boolean first, boolean patient) {
        // An agent that has announced its restart is then unreachable for a while, and then not ready.
        boolean absenceExpected = patient || !first;
        if (e instanceof AgentProblemException problem) {
            return switch (problem.kind()) {
                case RESTARTING -> true;
                case NOT_READY -> absenceExpected;
                case CONFLICT -> patient;
                default -> false;
            };
        }
        return e instanceof AgentUnreachableException && absenceExpected;
    }

    private EventFollower<OperationEvent> newFollower(
            OperationView operation, Consumer<String> statusListener, Duration reconnectTimeout) {
        AgentClient agent = host.client();
        return new EventFollower<>(
                () -> agent.followOperation(operation.id(), EtcdAgentCtl.IDLE_TIMEOUT),
                event -> event.operation().state() != OperationState.RUNNING,
                statusListener,
                reconnectTimeout,
                ctl.steps(host));
    }

    private static Notice interruptNotice(OperationView operation) {
        Notice notice = Notice.of("The operation continues in the background.")
                .withNext(NextStep.here("To check its progress", Show.PROGRESS));
        // A start cannot be canceled, because its member is already down.
        return operation.kind() != OperationKind.START && CANCELABLE_PHASES.contains(operation.phase())
                ? notice.withNext(NextStep.here("To cancel it", Call.of(Call.Kind.CANCEL, operation.id())))
                : notice;
    }

    /** Formats the result of an operation. */
    public static List<String> formatResult(OperationView operation, RemoteSteps steps) {
        return NoticeLayout.format(
                steps.apply(toNotice(operation)), color(operation.state()), steps.applyToGates(operation.gates()));
    }

    private static Notice toNotice(OperationView operation) {
        Notice notice = operation.notice();
        return notice != null
                ? notice
                : Notice.of(formatTitle(operation) + ": " + operation.state().wireName())
                        .withDetail(operation.message());
    }

    /** Returns a title such as {@code Operation 20261123-030000-0a1b2c3d (restart) on etcd-1}. */
    public static String formatTitle(OperationView operation) {
        return "Operation " + operation.id() + " (" + operation.kind().wireName() + ") on "
                + (operation.memberName().isEmpty() ? operation.memberId() : operation.memberName());
    }

    public static Color color(OperationState state) {
        return switch (state) {
            case RUNNING -> Color.PLAIN;
            case SUCCEEDED -> Color.GREEN;
            case REFUSED, CANCELED -> Color.YELLOW;
            case FAILED -> Color.RED;
        };
    }
}
