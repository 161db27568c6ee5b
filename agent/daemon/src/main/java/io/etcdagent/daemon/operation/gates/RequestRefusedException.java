package io.etcdagent.daemon.operation.gates;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Problem.ConflictView;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Thrown when a request is refused before it has had any effect. */
public final class RequestRefusedException extends Exception {

    private static final long serialVersionUID = 1;

    public enum Reason {
        /** At least one gate failed. */
        GATE,
        /** Another operation or rollout is active, or has left pending work. */
        CONFLICT,
        /** The request is invalid, or this agent does not support it. */
        UNSUPPORTED,
        /** The agent is starting or shutting down, or cannot reach etcd. */
        NOT_READY,
        /** The operation or rollout does not exist. */
        NOT_FOUND,
        /** The idempotency key was used for a different request. */
        KEY_REUSED
    }

    private final Reason reason;
    private final transient Notice notice;
    private final transient @Nullable ConflictView conflict;
    private final transient List<GateView> failedGates;

    private RequestRefusedException(
            Reason reason, Notice notice, @Nullable ConflictView conflict, List<GateView> failedGates) {
        this.reason = reason;
        this.notice = notice;
        this.conflict = conflict;
        this.failedGates = failedGates;
    }

    public RequestRefusedException(Reason reason, String summary) {
        this(reason, Notice.of(summary));
    }

    public RequestRefusedException(Reason reason, CoordinationException cause) {
        this(reason, cause.getMessage());
        initCause(cause);
    }

    public RequestRefusedException(Reason reason, Notice notice) {
        this(reason, notice, null, List.of());
    }

    public RequestRefusedException(Reason reason, Notice notice, ConflictView conflict) {
        this(reason, notice, conflict, List.of());
    }

    public RequestRefusedException(String summary, List<GateView> failedGates) {
        this(Notice.of(summary), failedGates);
    }

    public RequestRefusedException(Notice notice, List<GateView> failedGates) {
        this(Reason.GATE, notice, null, failedGates);
    }

    @Override
    public String getMessage() {
        return notice.text();
    }

    public Reason reason() {
        return reason;
    }

    public Notice notice() {
        return notice;
    }

    /** Returns the conflicting operation or rollout, if there is one. */
    public Optional<ConflictView> conflict() {
        return Optional.ofNullable(conflict);
    }

    /** Returns the failed gates. The list is empty unless the reason is {@link Reason#GATE}. */
    public List<GateView> failedGates() {
        return failedGates;
    }
}
