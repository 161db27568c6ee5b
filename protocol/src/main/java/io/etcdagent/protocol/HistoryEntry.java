package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * One request of an operator, however many operations it took. An agent knows its own part of a request, and the whole
 * of a rollout. Times are ISO 8601 instants.
 *
 * @param id that of the rollout, the {@link OperationRequest#requestId}, or else that of the first operation
 * @param subject the program, the backup, the version, the other member or the prefix that the request names
 * @param endedAt null while the request is ongoing or paused
 * @param count how often the request was made, if it has changed nothing each time; otherwise 1
 * @param parts oldest first
 */
@Json
@RecordBuilder
@RecordBuilder.Options(defaultNotNull = true, addStaticBuilder = false, enableGetters = false)
public record HistoryEntry(
        String id,
        RequestKind kind,
        @Nullable String subject,
        RequestOutcome outcome,
        String reason,
        String requestedBy,
        String startedAt,
        @Nullable String endedAt,
        int count,
        List<Part> parts)
        implements HistoryEntryBuilder.With {

    /** The length of the random end of an ID, which is accepted in place of the whole. */
    private static final int SHORT_ID_LENGTH = 8;

    /**
     * What was done to one member.
     *
     * @param operationId null if only a rollout tells of it, because another agent has the operation
     * @param requestId may differ from the entry's ID if the command was repeated after an interruption
     * @param message the result, or the current activity
     */
    @Json
    public record Part(
            @Nullable String operationId,
            @Nullable String requestId,
            String member,
            String startedAt,
            @Nullable String endedAt,
            String requestedBy,
            String message) {

        /** Returns the message with the member's name. A stored result is only text, and may begin with that name. */
        public String describe() {
            return (message.startsWith(member + " ") ? "" : member + ": ") + message;
        }
    }

    public static String shorten(String id) {
        return id.substring(Math.max(0, id.length() - SHORT_ID_LENGTH));
    }

    /** Returns whether the text is the ID, or its {@linkplain #shorten short form}. */
    public static boolean matches(String id, String text) {
        return text.equals(id) || text.equals(shorten(id));
    }

    /** Returns the IDs of the request and of its parts. */
    public Stream<String> ids() {
        return Stream.concat(
                Stream.of(id),
                parts.stream()
                        .flatMap(part ->
                                Stream.concat(Stream.ofNullable(part.operationId), Stream.ofNullable(part.requestId))));
    }

    /** Returns the names of the members, in the order of their turns. */
    public List<String> members() {
        return parts.stream().map(Part::member).distinct().toList();
    }

    /** Joins the entries that share an ID, and returns the result, latest first. */
    public static List<HistoryEntry> merge(List<HistoryEntry> entries) {
        List<HistoryEntry> merged = new ArrayList<>();
        for (HistoryEntry entry : entries) {
            Set<String> ids = entry.ids().collect(Collectors.toSet());
            List<HistoryEntry> related = merged.stream()
                    .filter(other -> other.ids().anyMatch(ids::contains))
                    .toList();
            merged.removeAll(related);
            merged.add(related.stream().reduce(entry, HistoryEntry::join));
        }
        merged.sort(Comparator.comparing(HistoryEntry::start).reversed());
        return merged;
    }

    private Instant start() {
        return Instant.parse(startedAt);
    }

    private Instant end() {
        return endedAt == null ? Instant.MAX : Instant.parse(endedAt);
    }

    private HistoryEntry join(HistoryEntry other) {
        List<HistoryEntry> both = List.of(this, other);
        // An agent that was cut off has an earlier state of a rollout.
        HistoryEntry whole = Collections.max(
                both,
                Comparator.comparing(HistoryEntry::kind)
                        .thenComparing(HistoryEntry::outcome, Comparator.reverseOrder()));
        if (whole.kind.isRollout()) {
            return whole.withParts(joinParts(both, whole));
        }
        HistoryEntry first = Collections.min(both, Comparator.comparing(HistoryEntry::start));
        return first.withKind(whole.kind)
                .withSubject(whole.subject)
                .withOutcome(joinOutcomes(other))
                .withEndedAt(Collections.max(both, Comparator.comparing(HistoryEntry::end)).endedAt)
                .withCount(1)
                .withParts(joinParts(both, whole));
    }

    private RequestOutcome joinOutcomes(HistoryEntry other) {
        List<RequestOutcome> both = List.of(outcome, other.outcome);
        RequestOutcome last = Collections.max(both);
        // These two say that nothing was changed.
        boolean partial = both.contains(RequestOutcome.SUCCEEDED)
                && (last == RequestOutcome.REFUSED || last == RequestOutcome.CANCELED);
        return partial ? RequestOutcome.UNFINISHED : last;
    }

    /** Returns all operations, and what a rollout says of the members whose operations are not among them. */
    private static List<Part> joinParts(List<HistoryEntry> entries, HistoryEntry whole) {
        List<Part> operations = entries.stream()
                .flatMap(entry -> entry.parts.stream())
                .filter(part -> part.operationId != null)
                .distinct()
                .toList();
        Stream<Part> others = whole.parts.stream()
                .filter(part -> operations.stream().noneMatch(operation -> operation.member.equals(part.member)));
        return Stream.concat(operations.stream(), others)
                .sorted(Comparator.comparing(part -> Instant.parse(part.startedAt)))
                .toList();
    }
}
