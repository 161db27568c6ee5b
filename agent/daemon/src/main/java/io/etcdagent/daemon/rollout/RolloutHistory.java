package io.etcdagent.daemon.rollout;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * This host's copy of what the rollouts have done. etcd has only the last ten, needs a quorum to show them, and loses
 * them in a restore. No decision depends on the copy. One thread records, and any may read.
 */
public final class RolloutHistory {

    private static final int MAX_ROLLOUTS = 50;

    /** Bounds on what is kept of a rollout, which any client of etcd can write. */
    private static final int MAX_PARTS = 16;

    private static final int MAX_MESSAGE_LENGTH = 300;
    private static final Instant MAX_TIME = Instant.parse("9999-01-01T00:00:00Z");

    /** The content of the file, latest first. */
    @Json
    public record SavedRollouts(List<HistoryEntry> rollouts) {}

    private final StateFile<SavedRollouts> file;
    private volatile List<HistoryEntry> entries;

    /** Loads the file. */
    public RolloutHistory(Path path) {
        this.file = new StateFile<>(path, StoredFormat.ROLLOUT_HISTORY, SavedRollouts.class);
        this.entries = file.read(SavedRollouts::rollouts).orElse(List.of());
    }

    List<HistoryEntry> entries() {
        return entries;
    }

    /**
     * Notes the state of the cluster's rollouts, and saves the file if one has begun, paused or ended.
     *
     * @param rollouts includes the current one, so any other that has not ended never will
     */
    void record(List<RolloutView> rollouts) {
        Map<String, HistoryEntry> updated = new HashMap<>();
        entries.forEach(entry -> updated.put(entry.id(), entry.endedAt() == null ? abandon(entry) : entry));
        for (RolloutView rollout : rollouts) {
            HistoryEntry known = updated.get(rollout.id());
            // A restored disk can bring back an earlier state of a rollout that has succeeded.
            if (known == null || known.outcome() != RequestOutcome.SUCCEEDED) {
                toEntry(rollout).ifPresent(entry -> updated.put(entry.id(), entry));
            }
        }
        List<String> before = outcomes();
        entries = updated.values().stream()
                .filter(entry -> !hasSkippedAll(entry))
                .sorted(Comparator.comparing(HistoryEntry::id).reversed())
                .limit(MAX_ROLLOUTS)
                .toList();
        if (!before.equals(outcomes())) {
            file.write(new SavedRollouts(entries), "The history may lack a rollout after the agent restarts.");
        }
    }

    private List<String> outcomes() {
        return entries.stream().map(entry -> entry.id() + " " + entry.outcome()).toList();
    }

    private static boolean hasSkippedAll(HistoryEntry entry) {
        return entry.outcome() == RequestOutcome.SUCCEEDED && entry.parts().isEmpty();
    }

    private static HistoryEntry abandon(HistoryEntry entry) {
        String lastActivity = entry.parts().stream()
                .map(part -> Objects.requireNonNullElse(part.endedAt(), part.startedAt()))
                .reduce(entry.startedAt(), (earlier, later) -> later);
        return entry.withOutcome(RequestOutcome.UNFINISHED).withEndedAt(lastActivity);
    }

    /** Returns empty for a rollout with an invalid time. */
    private static Optional<HistoryEntry> toEntry(RolloutView rollout) {
        List<HistoryEntry.Part> parts = rollout.members().stream()
                .filter(member ->
                        member.state() != RolloutMemberState.PENDING && member.state() != RolloutMemberState.SKIPPED)
                .limit(MAX_PARTS)
                .map(member -> toPart(rollout, member))
                .toList();
        if (!isPeriod(rollout.createdAt(), rollout.endedAt())
                || !parts.stream().allMatch(part -> isPeriod(part.startedAt(), part.endedAt()))) {
            return Optional.empty();
        }

        return Optional.of(new HistoryEntry(
                rollout.id(),
                rollout.kind().request(),
                rollout.subject(),
                outcomeOf(rollout),
                rollout.reason(),
                rollout.requestedBy(),
                rollout.createdAt(),
                rollout.endedAt(),
                1,
                parts));
    }

    private static boolean isPeriod(String start, @Nullable String end) {
        try {
            return Stream.concat(Stream.of(start), Stream.ofNullable(end))
                    .map(Instant::parse)
                    .allMatch(time -> time.isAfter(Instant.EPOCH) && time.isBefore(MAX_TIME));
        } catch (DateTimeException e) {
            return false;
        }
    }

    private static HistoryEntry.Part toPart(RolloutView rollout, RolloutMemberView member) {
        Notice notice = member.notice();
        String message = notice == null ? member.message() : notice.brief(member.state() == RolloutMemberState.FAILED);
        if (message.isEmpty()) {
            message = member.state().wireName();
        }
        return new HistoryEntry.Part(
                null,
                null,
                member.name(),
                Objects.requireNonNullElse(member.startedAt(), rollout.createdAt()),
                member.endedAt(),
                rollout.requestedBy(),
                message.substring(0, Math.min(message.length(), MAX_MESSAGE_LENGTH)));
    }

    private static RequestOutcome outcomeOf(RolloutView rollout) {
        return switch (rollout.state()) {
            case PLANNED, RUNNING -> RequestOutcome.ONGOING;
            case PAUSED -> RequestOutcome.PAUSED;
            case SUCCEEDED -> RequestOutcome.SUCCEEDED;
            case FAILED -> RequestOutcome.FAILED;
            case ABORTED -> RequestOutcome.ABORTED;
            case INTERRUPTED -> RequestOutcome.UNFINISHED;
        };
    }
}
