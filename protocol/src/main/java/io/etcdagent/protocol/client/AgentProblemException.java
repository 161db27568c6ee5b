package io.etcdagent.protocol.client;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.WireEnum;
import java.util.List;
import java.util.stream.Stream;

/** Thrown when the agent responds with a problem document. */
public final class AgentProblemException extends AgentException {

    private static final long serialVersionUID = 1;

    /** The problem types that clients commonly distinguish. All others map to {@link #OTHER}. */
    public enum Kind implements WireEnum {
        DENIED_BY_ETCD,
        /** The request conflicts with the current state. See {@link Problem#conflict}. */
        CONFLICT,
        /** The requested revision has been compacted. */
        COMPACTED,
        IDEMPOTENCY_KEY_REUSED,
        NOT_READY,
        /** The agent is restarting to reload etcd's settings. The request can be retried in a few seconds. */
        RESTARTING,
        /** etcd has no quorum or is unreachable. */
        UNAVAILABLE,
        OTHER
    }

    private final transient Problem problem;

    AgentProblemException(Problem problem) {
        super(problem.title() + ": " + problem.detail(), null);
        this.problem = problem;
    }

    public Problem problem() {
        return problem;
    }

    public Kind kind() {
        return Stream.of(Kind.values())
                .filter(kind -> problem.type().equals("/problems/" + kind.wireName()))
                .findFirst()
                .orElse(Kind.OTHER);
    }

    /** Returns the failed gates, or an empty list if the request failed for another reason. */
    public List<GateView> gates() {
        List<GateView> gates = problem.gates();
        return gates == null ? List.of() : gates;
    }
}
