package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * What a health report says of an {@link Incident} that is over.
 *
 * @param ageMillis the time since its end
 */
@Json
public record LastIncident(IncidentKind kind, List<String> members, long durationMillis, int count, long ageMillis) {

    /** How long after an incident a lesser one counts as its consequence, such as the election after an outage. */
    private static final long CONSEQUENCE_MILLIS = 60_000;

    /** Returns the most severe of the incidents that have ended last. The agent's own downtime hides no other one. */
    public static Optional<LastIncident> select(List<LastIncident> incidents) {
        long latest = incidents.stream()
                .filter(incident -> incident.kind != IncidentKind.AGENT_DOWN)
                .mapToLong(LastIncident::ageMillis)
                .min()
                .orElse(Long.MAX_VALUE);
        return incidents.stream()
                .filter(incident -> incident.ageMillis - latest <= CONSEQUENCE_MILLIS)
                .min(Comparator.comparing(LastIncident::kind).thenComparingLong(LastIncident::ageMillis));
    }
}
