package io.etcdagent.daemon.operation.engine;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Persists the operations of this node and their idempotency keys, one file per operation. The history is used only to
 * list operations and to recognize retries after an agent restart. Crash recovery relies on the {@code OperationStore}.
 *
 * <p>Events are written by a separate thread, so that a slow disk delays neither the operation nor its subscribers.
 * Write failures are only logged. The same thread saves the {@link IncidentLog}.
 */
public final class OperationHistory implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(OperationHistory.class);

    private static final String SUFFIX = ".json";
    private static final Duration FLUSH_TIMEOUT = Duration.ofSeconds(2);

    /**
     * The content of a history file.
     *
     * @param key the idempotency key of the request, if it had one
     * @param events the latest events, oldest first; never empty
     */
    @Json
    public record SavedOperation(@Nullable IdempotencyKey key, List<OperationEvent> events) {
        private OperationView view() {
            return events.get(events.size() - 1).operation();
        }
    }

    private final Path directory;
    private final IncidentLog incidents;
    private final Time time;

    /** The latest pending write or delete for each operation ID. */
    private final Map<String, Runnable> pendingChanges = new ConcurrentHashMap<>();

    private final Time.Signal wakeUp;
    private Time.@Nullable Worker writer;
    private volatile boolean closed;
    private volatile boolean lastWriteFailed;

    /** Creates a history in the given absolute directory, which is created when the first operation is saved. */
    public OperationHistory(Path directory, IncidentLog incidents, Time time) {
        this.incidents = incidents;
        this.directory = directory;
        this.time = time;
        this.wakeUp = time.signal();
    }

    /** Starts the writer thread. */
    void start() {
        writer = time.start("history", this::runWriter);
    }

    /** Returns the saved operations, latest first. Unreadable files are logged and skipped. */
    List<SavedOperation> read() {
        if (!Files.isDirectory(directory)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(directory)) {
            // An ID has only the second of the start, and the order of a stop and a start matters.
            return files.filter(file -> file.toString().endsWith(SUFFIX))
                    .sorted(Comparator.reverseOrder())
                    .flatMap(file -> read(file).stream())
                    .sorted(Comparator.comparing((SavedOperation saved) ->
                                    Instant.parse(saved.view().startedAt()))
                            .reversed())
                    .toList();
        } catch (IOException | UncheckedIOException | DateTimeException e) {
            log.warn("Cannot read the operation history in {}: {}", directory, e.getMessage());
            return List.of();
        }
    }

    private Optional<SavedOperation> read(Path file) {
        try {
            return Optional.of(VersionedJson.read(
                    Files.readString(file), StoredFormat.OPERATION_HISTORY, SavedOperation.class, file.toString()));
        } catch (IOException | CoordinationException e) {
            log.warn("Skipping unreadable history file {}: {}", file, e.getMessage());
            return Optional.empty();
        }
    }

    /** Saves a new operation synchronously, and its later events in the background. */
    void add(OperationEvents events, @Nullable IdempotencyKey key) {
        write(events, key);
        saveFutureEvents(events, key);
    }

    /** Saves the future events of an operation that is already in the history. */
    void saveFutureEvents(OperationEvents events, @Nullable IdempotencyKey key) {
        String operationId = events.view().id();
        events.subscribe(events.latestSequence(), event -> {
            incidents.onOperation(event.operation());
            enqueue(operationId, () -> write(events, key));
        });
    }

    void remove(String operationId) {
        enqueue(operationId, () -> {
            try {
                Files.deleteIfExists(file(operationId));
            } catch (IOException e) {
                log.info("Cannot delete an old history file: {}", e.toString());
            }
        });
    }

    private void enqueue(String operationId, Runnable change) {
        pendingChanges.put(operationId, change);
        wakeUp.raise();
    }

    private void runWriter() {
        try {
            boolean finalPass;
            do {
                incidents.await(wakeUp);
                finalPass = closed;
                for (String operationId : List.copyOf(pendingChanges.keySet())) {
                    // Remove the change before running it, so that a concurrent change is written in the next pass.
                    Runnable change = pendingChanges.remove(operationId);
                    if (change != null) {
                        change.run();
                    }
                }
                incidents.flush(finalPass);
            } while (!finalPass);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private Path file(String operationId) {
        return directory.resolve(operationId + SUFFIX);
    }

    private void write(OperationEvents events, @Nullable IdempotencyKey key) {
        Path file = file(events.view().id());
        try {
            Files.createDirectories(directory);
            new AtomicFile(file)
                    .write(VersionedJson.write(
                            StoredFormat.OPERATION_HISTORY, new SavedOperation(key, events.retainedEvents())));
            lastWriteFailed = false;
        } catch (IOException e) {
            if (!lastWriteFailed) {
                log.warn(
                        "Cannot write {}: {}. After an agent restart, a retry of the request would start a new operation.",
                        file,
                        e.toString());
            }
            lastWriteFailed = true;
        }
    }

    /** Waits briefly for the pending changes to be written. */
    @Override
    public void close() {
        closed = true;
        wakeUp.raise();
        try {
            if (writer != null && !writer.join(FLUSH_TIMEOUT)) {
                log.warn("Timed out writing the latest operation events to {}", directory);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * Describes the result of an operation that an agent restart interrupted, after a pass of crash recovery.
     *
     * @param operation the last saved state of the operation
     * @return a result in the state {@link OperationState#RUNNING} if crash recovery has not finished yet
     */
    static OperationResult resultAfterAgentRestart(
            OperationView operation, @Nullable OperationCheckpoint checkpoint, PendingWork pending) {
        String name = operation.kind().displayName();
        if (checkpoint == null || !checkpoint.operationId().equals(operation.id())) {
            return OperationResult.of(
                    OperationState.FAILED,
                    Notice.of(name + " was interrupted by an agent restart, and its result is unknown.")
                            .withNext(NextStep.here(
                                    "To read its log",
                                    new Shell("journalctl -u etcd-agent | grep " + operation.id()))));
        }
        String interruption =
                "The agent was restarted in phase " + checkpoint.phase().wireName();
        OperationOutcome outcome = checkpoint.findOutcome().orElse(null);
        if (outcome == null) {
            if (checkpoint.holdDownReason() != null) {
                return OperationResult.of(OperationState.FAILED, pending.notice());
            }
            return checkpoint.plannedState().awaitsStart() && pending.intent().keepsStopped()
                    ? OperationResult.of(OperationState.SUCCEEDED, pending.notice())
                    : OperationResult.of(
                            OperationState.RUNNING,
                            Notice.of(interruption + " and is finishing the operation.")
                                    .withNext(NextCommands.STATUS));
        }
        String label = operation.memberName();
        Notice notice = switch (outcome) {
            case NO_EFFECT ->
                Notice.of(OperationResult.abortSummary(operation.kind(), checkpoint.state()))
                        .withDetail(interruption + ".");
            case RESTARTED ->
                Notice.of(name + " was interrupted, but " + label + " was restarted and is healthy.")
                        .withDetail(interruption + " and has completed the cleanup.");
            case COMPLETED -> Notice.of(describeCompletion(operation, checkpoint));
            case FAILED_VERIFICATION ->
                Notice.of(label + " is running but failed its verification.").withNext(NextStep.findCause());
            case UNKNOWN ->
                Notice.of(name + " was interrupted.").withDetail(interruption + " and has completed the cleanup.");
        };
        if (outcome == OperationOutcome.COMPLETED && checkpoint.plannedState() == MemberState.STOPPED_FOR_COMMAND) {
            notice = notice.withDetail("The boot has ended the command, which may not have finished.");
        }
        return OperationResult.of(checkpoint.state(), notice);
    }

    private static String describeCompletion(OperationView operation, OperationCheckpoint checkpoint) {
        if (checkpoint.plannedState().endsWithBoot()) {
            return operation.memberName() + " was rebooted and is healthy.";
        }
        return checkpoint.plannedState() == MemberState.GUARDED_RESTART
                ? "systemd's job for " + operation.memberName() + " has ended."
                : operation.kind().displayName() + " succeeded before the agent was restarted.";
    }
}
