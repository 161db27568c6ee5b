package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An unplanned event as one agent has seen it, or several in a row with the same cause.
 *
 * @param members the names of the members concerned
 * @param endedAt the end of the last occurrence, or null while it lasts
 * @param durationMillis the total of all occurrences
 * @param count the number of occurrences
 * @param diagnosis the wire name of a {@link DiagnosisId}, or null if only the symptom is known
 * @param terms for elections, the latest Raft terms that they have ended, which tell whether two hosts saw the same ones
 */
@Json
public record Incident(
        IncidentKind kind,
        List<String> members,
        String startedAt,
        @Nullable String endedAt,
        long durationMillis,
        int count,
        String cause,
        @Nullable String diagnosis,
        @Nullable List<Long> terms) {}
