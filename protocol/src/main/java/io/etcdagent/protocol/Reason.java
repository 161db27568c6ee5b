package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One entry in the list of what is wrong. A client selects reasons by their ID, impact and members, and never by their
 * message.
 *
 * @param id the wire name of a {@link DiagnosisId}. A later version may add IDs
 * @param rank orders the reasons of one impact, also those of several agents: the lower, the more urgent
 * @param local whether the agent says this about its own host. What it says of others may have been read from etcd
 * @param memberIds the members that it is about; empty if it is about the cluster or the agent
 * @param message one or more complete sentences
 * @param namedHosts the hosts that the message names, so that a reader of several hosts needs no word on whose it is
 * @param summary for a warning that several hosts can have, a sentence that lacks only "on" and their names
 * @param measurement the value that goes with the summary, with its unit
 * @param logLine the line of etcd's log that shows it, if any. Withheld from callers that may not read the log
 * @param details the observations that support it
 * @param caution what to avoid. Present only if a diagnosis has found it, as is {@code recovery}
 * @param next the steps for this reason alone. The plan of the report comes first
 */
@Json
@RecordBuilder
@RecordBuilder.Options(defaultNotNull = true, addStaticBuilder = false, enableGetters = false)
public record Reason(
        String id,
        Impact impact,
        int rank,
        boolean local,
        List<String> memberIds,
        String message,
        @Nullable List<String> namedHosts,
        @Nullable String summary,
        @Nullable String measurement,
        @Nullable String logLine,
        List<String> details,
        @Nullable String caution,
        @Nullable RecoveryAdvice recovery,
        List<NextStep> next)
        implements ReasonBuilder.With {

    /** How a reason affects the verdicts. */
    public enum Impact implements WireEnum {
        /** The cluster or the node is not healthy because of it. */
        PROBLEM,
        /** It follows from a problem in the same report, or adds little to it. */
        CONSEQUENCE,
        /** It does not affect the verdicts. */
        WARNING
    }

    /** Creates a problem that has no rank yet. */
    public static Reason of(DiagnosisId id, String message) {
        return ReasonBuilder.builder()
                .id(id.wireName())
                .impact(Impact.PROBLEM)
                .memberIds(List.of())
                .message(message)
                .details(List.of())
                .next(List.of())
                .build();
    }

    /** Returns a value that is equal for the reasons that a screen shows as one, whichever hosts they are from. */
    public List<String> statement() {
        return List.of(id, summary == null ? message : summary);
    }

    /** Says which hosts this is from, unless it names them. */
    public Reason fromHosts(List<String> hosts) {
        return namedHosts != null && namedHosts.containsAll(hosts)
                ? this
                : withMessage("On " + String.join(", ", hosts) + ": " + message);
    }

    public boolean is(DiagnosisId candidate) {
        return id.equals(candidate.wireName());
    }

    public boolean is(Impact candidate) {
        return impact == candidate;
    }
}
