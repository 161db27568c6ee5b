package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.EventFollower;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.core.Interruption;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.restart.Agent;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.text.Color;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/** An {@link Agent} that is reached through its socket or over SSH. */
record ConnectedAgent(EtcdAgentCtl ctl, AgentHost host, NodeHealth node, Interruption interruption) implements Agent {

    /** How long a first stop waits for an agent that is busy, as with the dry run of another caller. */
    private static final Duration BUSY_TIMEOUT = Duration.ofSeconds(10);

    /** Returns the host of an agent that a procedure has handed back. */
    static AgentHost hostOf(Agent agent) {
        return ((ConnectedAgent) agent).host();
    }

    @Override
    public HealthReport health() throws CommandException {
        return ask(AgentHost::checkHealth);
    }

    @Override
    public Optional<LockView> lock() throws CommandException {
        try {
            return Optional.of(host.client().lock());
        } catch (AgentProblemException e) {
            // The gates explain it better.
            return Optional.empty();
        } catch (AgentException e) {
            throw ctl.toException(host, e);
        }
    }

    @Override
    public List<OperationView> operations() throws CommandException {
        return ask(target -> target.client().operations().operations());
    }

    @Override
    public Runnable connectAsOwner(String requestId) {
        return OwnerConnection.open(host.client(), requestId)::close;
    }

    @Override
    public RolloutView startRollout(RolloutRequest request) throws CommandException {
        return ask(target ->
                target.client().startRollout(request, UUID.randomUUID().toString()));
    }

    @Override
    public RolloutView report(RolloutReport report) throws CommandException {
        return ask(target -> target.client().reportRollout(report));
    }

    private <T> T ask(AgentHost.Request<T> query) throws CommandException {
        try {
            return ctl.request(host, query);
        } catch (AgentException e) {
            throw ctl.toException(host, e);
        }
    }

    @Override
    public OperationView run(OperationRequest request) throws CommandException, InterruptedException {
        return run(request, BUSY_TIMEOUT);
    }

    @Override
    public OperationView runPatiently(OperationRequest request) throws CommandException, InterruptedException {
        return run(request, EventFollower.RECONNECT_TIMEOUT);
    }

    private OperationView run(OperationRequest request, Duration patience)
            throws CommandException, InterruptedException {
        try {
            return request.dryRun()
                    ? runner().awaitQuietly(runner().submitPatiently(request, patience))
                    : change(request, patience);
        } catch (AgentException e) {
            if (request.dryRun()) {
                throw ctl.toException(host, e);
            }
            Notice notice = Notice.of(node.memberName() + " may still be stopped.")
                    .withDetail(String.valueOf(e.getMessage()))
                    .withNext(NextStep.forUnit(Place.HERE, "To start the member", Operate.START));
            throw new CommandException(ExitCode.FAILED, ctl.steps(host).apply(notice), e);
        }
    }

    private OperationView change(OperationRequest request, Duration patience)
            throws AgentException, CommandException, InterruptedException {
        boolean starts = request.kind() == OperationKind.START;
        try {
            if (starts) {
                interruption.setListener(() -> ctl.terminal().printError("Exiting once etcd has been started."));
            }
            OperationView operation = runner().submitPatiently(request, patience);
            if (!starts) {
                interruption.setListener(() -> cancel(operation));
            }
            OperationView result = runner().followBriefly(operation, EventFollower.RECONNECT_TIMEOUT);
            // A reboot has no later result.
            ctl.setResult(host, result);
            return result;
        } finally {
            interruption.setListener(() -> {});
        }
    }

    private void cancel(OperationView stop) {
        ctl.terminal().printError("Interrupted. Canceling the stop.");
        try {
            host.client().cancelOperation(stop.id());
        } catch (AgentException ignored) {
            // It is too late, so the stop is followed by the start.
        }
    }

    @Override
    public String backUp(String version) throws CommandException, InterruptedException {
        // Nothing is stopped yet, so a signal need not wait for a large database.
        interruption.setDelaysExit(false);
        try {
            BackupTask task = runner().runBackupTask(new BackupRequest(/* verify= */ false, version));
            String file = task.file();
            if (file == null || !task.verified()) {
                throw CommandException.failed(
                        Notice.of("Nothing was stopped, because the backup on " + node.memberName() + " has failed.")
                                .withDetail(task.message()));
            }
            return file;
        } catch (AgentException e) {
            throw ctl.toException(host, e);
        } finally {
            interruption.setDelaysExit(true);
        }
    }

    @Override
    public void showResult(OperationView operation) {
        runner().printResult(operation);
    }

    @Override
    public void showFailure(Notice notice) {
        Notice shown = ctl.steps(host).apply(notice);
        NoticeLayout.format(shown, Color.RED).forEach(ctl.terminal()::printError);
        ctl.json().setFailure(Failure.of(ExitCode.FAILED, shown));
    }

    private OperationRunner runner() {
        return new OperationRunner(ctl, host);
    }
}
