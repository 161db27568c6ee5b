package io.etcdagent.daemon.operation;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.PhaseRules;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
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
 * Keeps this node's operations and their idempotency keys on disk, one file each, so that the agent still knows them
 * after a restart. This only serves to list them and to recognize repeated requests. What has to be finished is in the
 * {@link OperationStore}.
 *
 * <p>A separate thread writes the events, so that neither an operation nor its followers wait for a disk that hangs. If
 * they cannot be written, that is only logged.
 */
public final class OperationHistory implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(OperationHistory.class);

    private static final String SUFFIX = ".json";
    private static final Duration IDLE = Duration.ofHours(1);
    private static final Duration LAST_WRITES_TIMEOUT = Duration.ofSeconds(2);

    /**
     * What is kept of an operation.
     *
     * @param key the key of its request; null if there was none
     * @param events the newest events, in order; never empty
     */
    @Json
    public record SavedOperation(@Nullable IdempotencyKey key, List<OperationEvent> events) {}

    private final Path directory;
    private final Time time;

    /** The pending change for each operation: saves its latest state, or removes it. */
    private final Map<String, Runnable> changes = new ConcurrentHashMap<>();

    private final Time.Signal news;
    private Optional<Time.Worker> writer = Optional.empty();
    private volatile boolean closed;
    private volatile boolean failing;

    /** @param directory an absolute path; created with the first operation */
    public OperationHistory(Path directory, Time time) {
        this.directory = directory;
        this.time = time;
        this.news = time.signal();
    }

    /** Starts the thread that writes the events. */
    void start() {
        writer = Optional.of(time.start("history", this::writeChanges));
    }

    /** The operations that can be read, newest first; the others are logged. */
    List<SavedOperation> read() {
        if (!Files.isDirectory(directory)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(directory)) {
            // An ID begins with the time at which it was made.
            return files.filter(file -> file.toString().endsWith(SUFFIX))
                    .sorted(Comparator.reverseOrder())
                    .flatMap(file -> read(file).stream())
                    .toList();
        } catch (IOException | UncheckedIOException e) {
            log.warn("earlier operations of this node are not known: {} cannot be read: {}", directory, e.getMessage());
            return List.of();
        }
    }

    private Optional<SavedOperation> read(Path file) {
        try {
            return Optional.of(VersionedJson.read(Files.readString(file), SavedOperation.class, file.toString()));
        } catch (IOException | CoordinationException e) {
            log.warn("an earlier operation is skipped: {}: {}", file, e.getMessage());
            return Optional.empty();
        }
    }

    /**
     * Saves an operation before it begins, and returns when it has reached the disk. Later events are saved in the
     * background.
     */
    void add(OperationEvents events, Optional<IdempotencyKey> key) {
        write(events, key);
        saveFutureEvents(events, key);
    }

    /** Saves the future events of an operation that is already saved. */
    void saveFutureEvents(OperationEvents events, Optional<IdempotencyKey> key) {
        String id = events.view().id();
        events.subscribe(events.latestSequence(), event -> change(id, () -> write(events, key)));
    }

    void remove(String operation) {
        change(operation, () -> {
            try {
                Files.deleteIfExists(file(operation));
            } catch (IOException e) {
                log.info("an old operation is kept: {}", e.toString());
            }
        });
    }

    private void change(String operation, Runnable change) {
        changes.put(operation, change);
        news.raise();
    }

    private void writeChanges() {
        try {
            boolean last;
            do {
                news.await(IDLE);
                last = closed;
                for (String operation : List.copyOf(changes.keySet())) {
                    // Removed from the list first, so that what changes meanwhile is saved the next time.
                    Optional.ofNullable(changes.remove(operation)).ifPresent(Runnable::run);
                }
            } while (!last);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private Path file(String operation) {
        return directory.resolve(operation + SUFFIX);
    }

    private void write(OperationEvents events, Optional<IdempotencyKey> key) {
        Path file = file(events.view().id());
        try {
            Files.createDirectories(directory);
            new AtomicFile(file)
                    .write(VersionedJson.write(new SavedOperation(key.orElse(null), events.retainedEvents())));
            failing = false;
        } catch (IOException e) {
            if (!failing) {
                log.warn(
                        "an operation cannot be saved in {} ({}); after a restart this agent will not know it, and a"
                                + " repeated request would start another one",
                        file,
                        e.toString());
            }
            failing = true;
        }
    }

    /** Waits briefly until the last events are saved. */
    @Override
    public void close() {
        closed = true;
        news.raise();
        try {
            if (writer.isPresent() && !writer.get().join(LAST_WRITES_TIMEOUT)) {
                log.warn("the newest events of operations were not saved in time in {}", directory);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * The outcome of an operation that a restart of the agent interrupted, after the first pass of crash recovery.
     *
     * @param operation the state that was saved last, still running
     * @return {@link OperationState#RUNNING} while it is not finished
     */
    static OperationResult resultAfterAgentRestart(
            OperationView operation, Optional<OperationCheckpoint> entry, PendingWork pending) {
        if (entry.filter(last -> last.operationId().equals(operation.id())).isEmpty()) {
            return OperationResult.of(
                    OperationState.FAILED,
                    "the agent was restarted, and the result could not be saved; see: journalctl -u etcd-agent | grep "
                            + operation.id());
        }
        OperationCheckpoint last = entry.get();
        if (last.hasFailedVerification()) {
            return OperationResult.of(
                    OperationState.FAILED,
                    last.isRunning()
                            ? pending.words()
                            : "the member came back to other members or with older data than it left; run: etcd-agentctl diagnose");
        }
        if (last.isRunning()) {
            return last.kind().needsExplicitStart() && pending instanceof PendingWork.Maintenance stopped
                    ? OperationResult.of(OperationState.SUCCEEDED, stopped.words())
                    : OperationResult.of(
                            OperationState.RUNNING,
                            "the agent was restarted in phase " + last.phase().wireName()
                                    + " and is finishing the operation; see: etcd-agentctl status");
        }
        if (last.state() != OperationState.FAILED) {
            return OperationResult.of(
                    last.state(),
                    last.isReboot() && last.state() == OperationState.SUCCEEDED
                            ? "the host was rebooted, and " + operation.memberName() + " (" + operation.memberId()
                                    + ") is healthy again"
                            : "it ended before the agent was restarted");
        }
        return OperationResult.of(
                OperationState.FAILED,
                "the agent was restarted in phase " + last.phase().wireName() + "; "
                        + (PhaseRules.mayHaveAffectedEtcd(last.kind(), last.phase())
                                ? "what was left to do is done"
                                : operation.kind().nothingDone()));
    }
}
