package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One fact of a {@link HealthReport}. A client selects reasons by their kind, impact and members, and never by their
 * message.
 *
 * @param kind the wire name of a {@link ReasonKind}. A later version may add kinds
 * @param memberIds the members that it is about; empty if it is about the cluster or the agent
 * @param message one or more complete sentences
 * @param logLine the line of etcd's log that shows it, if any. Withheld from callers that may not read the log
 */
@Json
public record Reason(
        String kind,
        Impact impact,
        List<String> memberIds,
        String message,
        @Nullable String logLine) {

    /** How a reason affects the verdicts. */
    public enum Impact implements WireEnum {
        /** The cluster or the node is not healthy because of it. */
        PROBLEM,
        /** It follows from a problem in the same report. */
        CONSEQUENCE,
        /** It does not affect the verdicts. */
        WARNING
    }

    public static Reason problem(ReasonKind kind, String message) {
        return new Reason(kind.wireName(), Impact.PROBLEM, List.of(), message, null);
    }

    public static Reason warning(ReasonKind kind, String message) {
        return new Reason(kind.wireName(), Impact.WARNING, List.of(), message, null);
    }

    public boolean is(ReasonKind candidate) {
        return kind.equals(candidate.wireName());
    }

    public Reason about(List<String> ids) {
        return new Reason(kind, impact, ids, message, logLine);
    }

    /** Returns this reason, as a consequence if the condition holds. */
    public Reason consequenceIf(boolean condition) {
        return condition ? new Reason(kind, Impact.CONSEQUENCE, memberIds, message, logLine) : this;
    }

    public Reason withLogLine(@Nullable String line) {
        return new Reason(kind, impact, memberIds, message, line);
    }
}
