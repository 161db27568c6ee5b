package io.etcdagent.protocol.client;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.Problem.ConflictView;
import io.etcdagent.protocol.WireEnum;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** The agent received the request, and answered with a problem. */
public final class AgentProblemException extends AgentException {

    private static final long serialVersionUID = 1;

    /** The kinds of problems that a client may want to distinguish. All others are {@link #OTHER}. */
    public enum Kind implements WireEnum {
        DENIED_BY_ETCD,
        /** Something is in the way; {@link #conflict} may name it. */
        CONFLICT,
        /** The requested changes of the data have been compacted. */
        COMPACTED,
        IDEMPOTENCY_KEY_REUSED,
        NOT_READY,
        /** etcd has no quorum, or does not answer. */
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

    /** The kind of the problem, by the last part of its type. */
    public Kind kind() {
        return Stream.of(Kind.values())
                .filter(kind -> problem.type().equals("/problems/" + kind.wireName()))
                .findFirst()
                .orElse(Kind.OTHER);
    }

    /** The operation or the rollout that is in the way; empty if it is something else. */
    public Optional<ConflictView> conflict() {
        return Optional.ofNullable(problem.conflict());
    }

    /** The gates that refused the request; empty if it failed for another reason. */
    public List<GateView> gates() {
        List<GateView> gates = problem.gates();
        return gates == null ? List.of() : gates;
    }
}
