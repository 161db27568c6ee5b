package io.etcdagent.daemon.operation;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Problem.ConflictView;
import java.util.List;
import java.util.Optional;

/** A request was refused before anything began. The message tells operators why. */
public final class RequestRefused extends Exception {

    private static final long serialVersionUID = 1;

    /** The kind of reason. */
    public enum Why {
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

    private final Why why;
    private final transient Notice notice;
    private final transient Optional<ConflictView> inTheWay;
    private final transient List<GateView> closedGates;

    private RequestRefused(Why why, Notice notice, Optional<ConflictView> inTheWay, List<GateView> closedGates) {
        super(notice.text());
        this.why = why;
        this.notice = notice;
        this.inTheWay = inTheWay;
        this.closedGates = closedGates;
    }

    public RequestRefused(Why why, String words) {
        this(why, Notice.of(words));
    }

    public RequestRefused(Why why, Notice notice) {
        this(why, notice, Optional.empty(), List.of());
    }

    /** Refused because of this operation or rollout. */
    public RequestRefused(Why why, String words, ConflictView inTheWay) {
        this(why, Notice.of(words), inTheWay);
    }

    public RequestRefused(Why why, Notice notice, ConflictView inTheWay) {
        this(why, notice, Optional.of(inTheWay), List.of());
    }

    /** Refused by these gates. */
    public RequestRefused(String words, List<GateView> closedGates) {
        this(Notice.of(words), closedGates);
    }

    public RequestRefused(Notice notice, List<GateView> closedGates) {
        this(Why.GATE, notice, Optional.empty(), closedGates);
    }

    public Why why() {
        return why;
    }

    public String words() {
        return notice.text();
    }

    public Notice notice() {
        return notice;
    }

    /** The operation or rollout that is in the way, if there is one. */
    public Optional<ConflictView> inTheWay() {
        return inTheWay;
    }

    /** The gates that refused it; empty if it was something else. */
    public List<GateView> closedGates() {
        return closedGates;
    }
}
