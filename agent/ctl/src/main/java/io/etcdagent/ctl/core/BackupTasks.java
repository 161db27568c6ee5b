package io.etcdagent.ctl.core;

import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.client.AgentException;
import java.util.concurrent.TimeUnit;

/** Has an agent create or verify backups. */
public final class BackupTasks {
    private static final long POLL_INTERVAL_MILLIS = 100;

    private BackupTasks() {}

    /** Starts a task and returns its final state, which can take minutes for a large database. */
    public static BackupTask run(EtcdAgentCtl ctl, AgentHost host, BackupRequest request)
            throws AgentException, CommandException, InterruptedException {
        BackupTask started = ctl.request(host, target -> target.client().startBackup(request))
                .task();
        BackupTask task = started;
        try (ProgressLine progress = new ProgressLine(ctl.terminal())) {
            while (started != null && task != null && task.id().equals(started.id())) {
                if (task.state() != OperationState.RUNNING) {
                    return task;
                }
                progress.update(task::message);
                // Each request to a remote agent is a handshake or a login.
                TimeUnit.MILLISECONDS.sleep(
                        POLL_INTERVAL_MILLIS * (host.address().isPresent() ? 10 : 1));
                task = host.client().backups().task();
            }
        }
        Notice notice = Notice.of("Result unknown: the agent was restarted.")
                .withNext(NextStep.here("To list the backups", Show.BACKUPS));
        throw CommandException.failed(ctl.steps(host).apply(notice));
    }
}
