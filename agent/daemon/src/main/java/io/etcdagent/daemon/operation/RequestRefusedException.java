package io.etcdagent.daemon.operation;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Problem.ConflictView;
import java.util.List;
import java.util.Optional;

/** A request was refused before anything began. The message tells operators why. */
public final class RequestRefusedException extends Exception {

    private static final long serialVersionUID = 1;

    /** The kind of reason. */
    public enum Reason {
        /** A gate is closed. */
        GATE,
        /** Another operation or rollout is in the way, or left something that must be finished first. */
        CONFLICT,
        /** This agent cannot do that, or it is never possible. */
        UNSUPPORTED,
        /** The agent does not know enough yet, cannot ask etcd, or is shutting down. */
        NOT_READY,
        /** There is no such operation or rollout. */
        NOT_FOUND,
        /** The idempotency key belongs to another request. */
        KEY_REUSED
    }

    private final Reason reason;
    private final transient Notice notice;
    private final transient Optional<ConflictView> conflict;
    private final transient List<GateView> failedGates;

    private RequestRefusedException(
            Reason reason, Notice notice, Optional<ConflictView> conflict, List<GateView> failedGates) {
        super(notice.text());
        this.reason = reason;
        this.notice = notice;
        this.conflict = conflict;
        this.failedGates = failedGates;
    }

    public RequestRefusedException(Reason reason, String words) {
        this(reason, Notice.of(words));
    }

    public RequestRefusedException(Reason reason, Notice notice) {
        this(reason, notice, Optional.empty(), List.of());
    }

    /** Refused because of this operation or rollout. */
    public RequestRefusedException(Reason reason, String words, ConflictView conflict) {
        this(reason, Notice.of(words), conflict);
    }

    public RequestRefusedException(Reason reason, Notice notice, ConflictView conflict) {
        this(reason, notice, Optional.of(conflict), List.of());
    }

    /** Refused by these gates. */
    public RequestRefusedException(String words, List<GateView> failedGates) {
        this(Notice.of(words), failedGates);
    }

    public RequestRefusedException(Notice notice, List<GateView> failedGates) {
        this(Reason.GATE, notice, Optional.empty(), failedGates);
    }

    public Reason reason() {
        return reason;
    }

    public String words() {
        return notice.text();
    }

    public Notice notice() {
        return notice;
    }

    /** The operation or rollout that is in the way, if there is one. */
    public Optional<ConflictView> conflict() {
        return conflict;
    }

    /** The gates that refused it; empty if it was something else. */
    public List<GateView> failedGates() {
        return failedGates;
    }
}
