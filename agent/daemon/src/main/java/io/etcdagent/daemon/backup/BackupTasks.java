package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The backups and verifications that callers have requested, of which one runs at a time. Thread-safe. */
final class BackupTasks {

    /** How many are remembered, so that a caller who polls finds its own. */
    private static final int MAX_TASKS = 8;

    private static final class Task {
        private final String id;
        private BackupRequest request;
        private BackupTask view;
        private boolean started;

        Task(String id, BackupRequest request, String message) {
            this.id = id;
            this.request = request;
            this.view = running(message);
        }

        BackupTask running(String message) {
            return new BackupTask(id, OperationState.RUNNING, message, null, false, null);
        }

        boolean isUnfinished() {
            return view.state() == OperationState.RUNNING;
        }
    }

    private final Time time;

    /** Latest first. At most the first two are unfinished. */
    private final Deque<Task> tasks = new ArrayDeque<>();

    BackupTasks(Time time) {
        this.time = time;
    }

    /**
     * Adds a request, and returns all tasks, with the caller's first. A backup that has begun may lack the caller's writes,
     * so only one that still waits is shared.
     *
     * @throws RequestRefusedException if a task of the other type is unfinished
     */
    synchronized List<BackupTask> submit(BackupRequest request) throws RequestRefusedException {
        Task unfinished = tasks.stream().filter(Task::isUnfinished).findFirst().orElse(null);
        if (unfinished != null && unfinished.request.verify() != request.verify()) {
            throw new RequestRefusedException(
                    RequestRefusedException.Reason.CONFLICT,
                    request.verify()
                            ? "A backup is being created. Try again later."
                            : "The backups are being verified. Try again later.");
        }
        if (unfinished == null || (unfinished.started && !request.verify())) {
            String message = request.verify() ? "Verifying the backups." : "Creating a backup.";
            tasks.addFirst(new Task(time.now().toString(), request, message));
            if (tasks.size() > MAX_TASKS) {
                tasks.removeLast();
            }
        } else if (request.beforeUpgradeTo() != null) {
            unfinished.request = request;
        }
        return list();
    }

    synchronized List<BackupTask> list() {
        return tasks.stream().map(task -> task.view).toList();
    }

    /** Starts the task that waits, if any. The caller must {@link #finish} it before it starts another. */
    synchronized Optional<BackupRequest> start() {
        Optional<Task> waiting = tasks.stream().filter(task -> !task.started).findFirst();
        waiting.ifPresent(task -> task.started = true);
        return waiting.map(task -> task.request);
    }

    /** Sets the message of the running task. Does nothing during a scheduled backup. */
    synchronized void report(String message) {
        running().ifPresent(task -> task.view = task.running(message));
    }

    /** Ends the running task. See {@link BackupTask} for the parameters. */
    synchronized void finish(OperationState state, Notice notice, @Nullable String file, boolean verified) {
        running().ifPresent(task -> task.view = new BackupTask(task.id, state, notice.text(), file, verified, notice));
    }

    private Optional<Task> running() {
        return tasks.stream()
                .filter(task -> task.started && task.isUnfinished())
                .findFirst();
    }
}
