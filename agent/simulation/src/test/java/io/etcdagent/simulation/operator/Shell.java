package io.etcdagent.simulation.operator;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.Reason;
import io.etcdagent.simulation.etcd.SimulatedConnection;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedUnit;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import io.etcdagent.simulation.operator.Command.Report;
import io.etcdagent.simulation.operator.Command.Systemctl;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;

/** Runs command lines on the simulated hosts. Like etcd-agentctl, it reaches an agent only through its API. */
public final class Shell {

    private static final Caller OPERATOR = new Caller("op", Role.OPERATE);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration AGENT_RESTART_TIME = Duration.ofSeconds(10);
    private static final Duration AGENT_RESTART_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

    /** After this time the operator presses Ctrl-C, and the operation continues in the background. */
    private static final Duration FOLLOW_TIMEOUT = Duration.ofSeconds(90);

    /**
     * The output of a command.
     *
     * @param summary the text for the transcript; not used for decisions
     * @param asksForConsent whether the command was refused only for lack of the operator's word, which the last step adds
     */
    public record Output(Outcome outcome, String summary, List<NextStep> steps, boolean asksForConsent) {

        private Output(Outcome outcome, String summary, List<NextStep> steps) {
            this(outcome, summary, steps, false);
        }

        private static Output succeeded(String summary, List<NextStep> steps) {
            return new Output(Outcome.SUCCEEDED, summary, steps);
        }
    }

    /** Observes the requests that can change something. */
    public interface Listener {
        /** Called before a request is sent. Returns the action to run when its outcome is known. */
        OutcomeListener beforeCommand(SimulatedHost host, Command command);
    }

    public interface OutcomeListener {
        void onOutcome(Outcome outcome);
    }

    private static final class AgentUnreachableException extends Exception {
        private static final long serialVersionUID = 1;
    }

    private interface Action {
        Output run() throws ApiException, EtcdException, AgentUnreachableException;
    }

    private String lastOperationId = "";
    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final Listener listener;

    public Shell(Scheduler scheduler, SimulatedEtcd etcd, Listener listener) {
        this.scheduler = scheduler;
        this.etcd = etcd;
        this.listener = listener;
    }

    SimulatedEtcd etcd() {
        return etcd;
    }

    /** Runs a typed command, and answers its prompts. */
    public Output run(SimulatedHost host, String typed) {
        return run(host, typed, List.of(CommandParser.parse(typed)));
    }

    /** Runs the actions of a step until one fails, and returns the output of the last. */
    public Output run(SimulatedHost host, NextStep step) {
        return run(host, String.valueOf(step.command()), Invocation.of(step));
    }

    private Output run(SimulatedHost host, String text, List<Invocation> parts) {
        scheduler.record(host.name(), "$", text);
        Output output = Output.succeeded("", List.of());
        for (Invocation part : parts) {
            if (output.outcome() == Outcome.SUCCEEDED) {
                output = run(host, part, part.command());
            }
        }
        scheduler.record(host.name(), ">", output.outcome(), output.summary());
        return output;
    }

    /** Runs {@code etcd-agentctl health}. Returns empty if the agent does not respond. */
    public Optional<HealthReport> health(SimulatedHost host) {
        try {
            return host.call(api -> api.health().freshHealth());
        } catch (ApiException e) {
            throw new IllegalStateException("health must not fail", e);
        }
    }

    public static String summarize(HealthReport report) {
        return "cluster " + report.cluster().id() + " is "
                + report.cluster().verdict().wireName() + " " + report.cluster().reasons() + ", node is "
                + report.node().verdict().wireName() + " " + report.node().reasons();
    }

    private Output run(SimulatedHost host, Invocation invocation, Command command) {
        if (command instanceof Report report) {
            return attempt(invocation, () -> report(host, report));
        }
        if (command instanceof Command.Operation operation && operation.requiresConfirmation()) {
            return attempt(invocation, () -> runIfConfirmed(host, invocation, operation.request()));
        }
        OutcomeListener outcomeListener = listener.beforeCommand(host, command);
        Output output = attempt(invocation, () -> execute(host, invocation, command));
        outcomeListener.onOutcome(output.outcome());
        return output;
    }

    private static Output attempt(Invocation invocation, Action action) {
        try {
            return action.run();
        } catch (ApiException e) {
            Problem problem = e.problem();
            return format(
                    Outcome.REFUSED,
                    invocation,
                    Objects.requireNonNullElse(problem.notice(), Notice.of(problem.detail())),
                    Objects.requireNonNullElse(problem.gates(), List.of()));
        } catch (EtcdException e) {
            return new Output(Outcome.FAILED, e.getMessage(), List.of());
        } catch (AgentUnreachableException e) {
            return new Output(Outcome.UNKNOWN, "The agent does not respond.", List.of());
        }
    }

    private static Output format(Outcome outcome, Invocation invocation, Notice notice, List<GateView> gates) {
        List<GateView> causes = GateView.rootCauses(gates).stream()
                .filter(gate -> !gate.passed())
                .toList();
        List<NextStep> steps = new ArrayList<>();
        causes.forEach(gate -> steps.addAll(gate.next()));
        steps.addAll(notice.next());
        Optional<NextStep> retry = outcome == Outcome.REFUSED && !causes.isEmpty()
                ? RetryNextSteps.find(invocation, gates)
                : Optional.empty();
        retry.ifPresent(steps::add);
        String summary = notice.summary() + " " + String.join(" ", notice.details())
                + causes.stream()
                        .map(gate -> " [" + gate.name() + ": " + gate.evidence() + "]")
                        .collect(Collectors.joining());
        return new Output(
                outcome,
                summary,
                steps,
                retry.isPresent()
                        && causes.stream()
                                .allMatch(gate -> gate.is(GateId.LOSS_ACCEPTED) || gate.is(GateId.HOST_LOST)));
    }

    private static <T> T call(SimulatedHost host, SimulatedHost.ApiCall<T> call)
            throws ApiException, AgentUnreachableException {
        return host.call(call).orElseThrow(AgentUnreachableException::new);
    }

    private static Output report(SimulatedHost host, Report report) throws ApiException, AgentUnreachableException {
        return switch (report) {
            case HEALTH -> {
                HealthReport health = call(host, api -> api.health().freshHealth());
                yield Output.succeeded(summarize(health), health.next());
            }
            case DIAGNOSE -> {
                DiagnosisReport diagnosis = call(host, api -> api.health().diagnosis());
                yield Output.succeeded(
                        diagnosis.reasons().stream().map(Reason::id).toList() + " " + diagnosis.summary(),
                        diagnosis.next());
            }
            case LOCK, UNLOCK_OPTIONS -> {
                LockView lock = call(host, api -> api.locks().lock());
                LockView.DisruptionView record = lock.disruption();
                yield Output.succeeded(
                        String.valueOf(record),
                        report == Report.LOCK && record != null ? record.releaseSteps() : lock.next());
            }
            case OTHER -> Output.succeeded("", List.of());
        };
    }

    /** Shows the plan and confirms it.  */
    private Output runIfConfirmed(SimulatedHost host, Invocation invocation, OperationRequest request)
            throws ApiException, AgentUnreachableException {
        OperationView plan = runOperation(host, request.withDryRun(true));
        if (plan.state() != OperationState.SUCCEEDED || plan.skipped()) {
            Output output = format(invocation, plan);
            listener.beforeCommand(host, new Command.Operation(request.withDryRun(true), false))
                    .onOutcome(output.outcome());
            return output;
        }
        return run(host, invocation, new Command.Operation(request.withCluster(plan.targetCluster()), false));
    }

    private Output execute(SimulatedHost host, Invocation invocation, Command command)
            throws ApiException, EtcdException, AgentUnreachableException {
        if (command instanceof Command.Operation operation) {
            return format(invocation, runOperation(host, operation.request()));
        }
        if (command instanceof Command.AcceptRollback accept) {
            AcceptedRollback result = call(
                    host,
                    api -> api.rollbackAcceptor()
                            .accept(
                                    OPERATOR.name(),
                                    Objects.requireNonNullElse(accept.request().reason(), ""),
                                    accept.request().acceptLoss()));
            return Output.succeeded("Accepted.", result.next());
        }
        if (command instanceof Command.Backup) {
            return backUp(host);
        }
        if (command instanceof Command.Unlock unlock) {
            call(host, api -> api.locks().unlock(unlock.request(), OPERATOR));
        } else if (command instanceof Command.Cancel cancel) {
            call(host, api -> api.operations().cancel(cancel.operation()));
        } else if (command instanceof Command.RemoveMember remove) {
            etcdctl(host, invocation).removeMember(MemberId.parse(remove.id()), CALL_TIMEOUT);
        } else if (command instanceof Command.Defragment) {
            etcdctl(host, invocation).defragment(FOLLOW_TIMEOUT);
        } else if (command instanceof Command.DisarmAlarms) {
            disarmAlarms(host, etcdctl(host, invocation));
        } else if (command instanceof Command.UpdateMember update) {
            etcdctl(host, invocation)
                    .updateMember(MemberId.parse(update.id()), URI.create(update.peerUrl()), CALL_TIMEOUT);
        } else if (command instanceof Command.PromoteMember promote) {
            etcdctl(host, invocation).promoteMember(MemberId.parse(promote.id()), CALL_TIMEOUT);
        } else {
            systemctl(host, (Systemctl) command);
        }
        return Output.succeeded("", List.of());
    }

    /** Submits a request. Like etcd-agentctl, waits for an agent that restarts to reload etcd's settings. */
    private OperationView submit(SimulatedHost host, OperationRequest request)
            throws ApiException, AgentUnreachableException {
        boolean restarting = false;
        for (long deadline = scheduler.deadlineAfter(AGENT_RESTART_TIMEOUT); ; ) {
            try {
                return call(host, api -> api.operations().start(request, Optional.empty(), OPERATOR));
            } catch (ApiException e) {
                restarting = e.problem().type().equals(ProblemType.RESTARTING.uri())
                        || (restarting && e.problem().type().equals(ProblemType.NOT_READY.uri()));
                if (!restarting || scheduler.nanos() >= deadline) {
                    throw e;
                }
            } catch (AgentUnreachableException e) {
                if (!restarting || scheduler.nanos() >= deadline) {
                    throw e;
                }
            }
            scheduler.sleep(AGENT_RESTART_TIME, "await the agent on", host.name());
        }
    }

    private OperationView runOperation(SimulatedHost host, OperationRequest request)
            throws ApiException, AgentUnreachableException {
        OperationView operation = submit(host, request);
        String id = operation.id();
        lastOperationId = id;
        long deadline = scheduler.deadlineAfter(FOLLOW_TIMEOUT);
        while (operation.state() == OperationState.RUNNING && scheduler.nanos() < deadline) {
            scheduler.sleep(POLL_INTERVAL, "follow", id);
            try {
                operation = call(host, api -> api.operations().operation(id));
            } catch (ApiException e) {
                // The agent has restarted and has no record of the operation. This is not a refusal.
                throw new AgentUnreachableException();
            }
        }
        return operation;
    }

    /** Returns the ID of the latest operation that this shell has run. The agent does not list a dry run. */
    public String lastOperationId() {
        return lastOperationId;
    }

    private static Output format(Invocation invocation, OperationView operation) {
        Outcome outcome = switch (operation.state()) {
            case SUCCEEDED -> Outcome.SUCCEEDED;
            case REFUSED -> Outcome.REFUSED;
            case CANCELED, FAILED -> Outcome.FAILED;
            case RUNNING -> Outcome.UNKNOWN;
        };
        return format(
                outcome,
                invocation,
                Objects.requireNonNullElse(operation.notice(), Notice.of(operation.message())),
                operation.gates());
    }

    private Output backUp(SimulatedHost host) throws ApiException, AgentUnreachableException {
        BackupTask task = call(host, api -> api.backupStarter().start(BackupRequest.CREATE))
                .task();
        while (task != null && task.state() == OperationState.RUNNING) {
            scheduler.sleep(POLL_INTERVAL, "await the backup");
            task = call(host, api -> api.backups().get()).task();
        }
        boolean succeeded = task != null && task.state() == OperationState.SUCCEEDED;
        return new Output(succeeded ? Outcome.SUCCEEDED : Outcome.FAILED, String.valueOf(task), List.of());
    }

    /**
     * Connects to the endpoint of the command, to a member that the host's agent reports as healthy, or else to the
     * local one.
     */
    private SimulatedConnection etcdctl(SimulatedHost host, Invocation invocation) {
        if (invocation.endpoint().isPresent()) {
            return connect(host, invocation.endpoint().get());
        }
        String endpoint = health(host).stream()
                .flatMap(report -> report.members().stream())
                .filter(member -> member.verdict() == HealthReport.MemberVerdict.HEALTHY && !member.learner())
                .findFirst()
                .map(HealthReport.MemberHealth::endpoint)
                .orElse(host.agentEndpoint().toString());
        return connect(host, endpoint);
    }

    private void disarmAlarms(SimulatedHost host, EtcdConnection connection) throws EtcdException {
        connection.compact(connection.revision(CALL_TIMEOUT), CALL_TIMEOUT);
        for (Member member : connection.members(CALL_TIMEOUT).members()) {
            for (URI url : member.clientUrls()) {
                connect(host, url.toString()).defragment(FOLLOW_TIMEOUT);
            }
        }
        for (Alarm alarm : connection.alarms(CALL_TIMEOUT)) {
            connection.disarm(alarm, CALL_TIMEOUT);
        }
    }

    private SimulatedConnection connect(SimulatedHost host, String endpoint) {
        return new SimulatedConnection(
                URI.create(endpoint), host.name(), etcd, scheduler, scheduler.newProcess("etcdctl"));
    }

    private void systemctl(SimulatedHost host, Systemctl command) {
        SimulatedUnit unit = host.unit();
        switch (command) {
            case START_ETCD -> unit.startManually();
            case STOP_ETCD -> {
                unit.stopManually();
                scheduler.waitUntil(() -> !unit.isStopping(), FOLLOW_TIMEOUT, "await stop");
            }
            case RESTART_ETCD -> {
                systemctl(host, Systemctl.STOP_ETCD);
                unit.startManually();
            }
            case ENABLE_ETCD -> unit.setEnabled(true);
            case RESTART_AGENT -> host.restartAgent();
            // systemd restarts a simulated agent by itself.
            case START_AGENT -> {}
        }
    }
}
