package io.etcdagent.daemon.undelete;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.RequestOutcome;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** The undeletes that this agent has carried out. No decision depends on them. Thread-safe. */
public final class UndeleteHistory {

    private static final int MAX_ENTRIES = 50;

    /** The content of the file, latest first. */
    @Json
    public record SavedUndeletes(List<HistoryEntry> undeletes) {}

    private final StateFile<SavedUndeletes> file;
    private final Time.Mutex mutex;
    private volatile List<HistoryEntry> entries;

    /** Loads the file. What was going on has ended with the previous agent process. */
    public UndeleteHistory(Path stateDirectory, Time time) {
        this.mutex = time.mutex();
        this.file = new StateFile<>(
                stateDirectory.resolve("undeletes.json"), StoredFormat.UNDELETE_HISTORY, SavedUndeletes.class);
        this.entries = file.read(SavedUndeletes::undeletes).orElse(List.of()).stream()
                .map(entry -> entry.endedAt() == null
                        ? end(entry, RequestOutcome.UNFINISHED, entry.startedAt(), "The agent was restarted meanwhile.")
                        : entry)
                .toList();
    }

    static HistoryEntry end(HistoryEntry entry, RequestOutcome outcome, String time, String message) {
        return entry.withOutcome(outcome)
                .withEndedAt(time)
                .withParts(entry.parts().stream()
                        .map(part -> new HistoryEntry.Part(
                                null, null, part.member(), part.startedAt(), time, part.requestedBy(), message))
                        .toList());
    }

    public List<HistoryEntry> entries() {
        return entries;
    }

    /** Adds the entry, or replaces its earlier state. */
    void record(HistoryEntry entry) {
        mutex.run(() -> {
            entries = Stream.concat(
                            Stream.of(entry),
                            entries.stream().filter(other -> !other.id().equals(entry.id())))
                    .limit(MAX_ENTRIES)
                    .toList();
            file.write(new SavedUndeletes(entries), "The history may lack an undelete after the agent restarts.");
        });
    }
}
