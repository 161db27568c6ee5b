package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.request.Retention;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.OperationView;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The operations that this agent remembers. Those that {@link Retention} selects are listed and saved. The others, and
 * dry runs, stay in memory for a while, for the callers that follow them or repeat a request. Thread-safe.
 */
final class OperationRegistry {

    private static final int MAX_UNLISTED = 50;

    /**
     * An operation with its events.
     *
     * @param operation null if a previous agent process accepted the operation
     */
    record TrackedOperation(
            OperationEvents events,
            @Nullable IdempotencyKey key,
            @Nullable Operation operation) {

        OperationView view() {
            return events.view();
        }

        boolean hasId(String id) {
            return HistoryEntry.matches(view().id(), id);
        }
    }

    private final OperationHistory history;

    // Oldest first. Guarded by "this".
    private final List<TrackedOperation> saved = new ArrayList<>();
    private final Deque<TrackedOperation> unlisted = new ArrayDeque<>();

    /** Loads the saved operations. */
    OperationRegistry(OperationHistory history, Heartbeat heartbeat, Time time) {
        this.history = history;
        for (OperationHistory.SavedOperation operation : history.read()) {
            OperationEvents events = new OperationEvents(operation.events(), heartbeat, time);
            history.saveFutureEvents(events, operation.key());
            saved.add(0, new TrackedOperation(events, operation.key(), null));
        }
        prune();
    }

    /** Adds an operation, in place of any with the same ID. */
    synchronized void add(TrackedOperation tracked) {
        saved.removeIf(entry -> entry.hasId(tracked.view().id()));
        saved.add(tracked);
    }

    synchronized void addUnlisted(TrackedOperation tracked) {
        unlisted.add(tracked);
        if (unlisted.size() > MAX_UNLISTED) {
            unlisted.remove();
        }
    }

    /** Publishes the result of an operation, and forgets what is no longer worth keeping. */
    void complete(TrackedOperation tracked, OperationResult result) {
        List<OperationView> listed = new ArrayList<>(list());
        if (listed.remove(tracked.view())) {
            OperationView ended = tracked.view().toBuilder()
                    .state(result.state())
                    .gates(result.gates())
                    .build();
            Retention.findEarlierAttempt(listed, ended).ifPresent(tracked.events()::repeat);
        }
        tracked.events().complete(result);
        prune();
    }

    private synchronized void prune() {
        Set<String> kept = list().stream().map(OperationView::id).collect(Collectors.toSet());
        for (TrackedOperation tracked : List.copyOf(saved)) {
            if (!kept.contains(tracked.view().id())) {
                saved.remove(tracked);
                history.remove(tracked.view().id());
                addUnlisted(tracked);
            }
        }
    }

    /** Returns the operations of the history, oldest first. A caller that has just seen a result may be ahead of {@link #prune}. */
    synchronized List<OperationView> list() {
        return Retention.select(saved.stream().map(TrackedOperation::view).toList());
    }

    /** Returns the listed and the unlisted operations. */
    synchronized List<TrackedOperation> all() {
        return Stream.concat(saved.stream(), unlisted.stream()).toList();
    }

    Optional<TrackedOperation> find(String id) {
        return all().stream().filter(tracked -> tracked.hasId(id)).findFirst();
    }
}
