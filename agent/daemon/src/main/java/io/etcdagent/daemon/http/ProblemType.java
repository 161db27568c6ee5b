package io.etcdagent.daemon.http;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.Problem.ConflictView;
import io.etcdagent.protocol.WireEnum;
import java.util.List;
import java.util.Optional;

/**
 * Every kind of problem that the API answers with (RFC 9457). Clients decide by the type's URI, so a constant is never
 * renamed, and its meaning never changes.
 */
public enum ProblemType implements WireEnum {
    BAD_REQUEST(400, "The request cannot be carried out"),
    FORBIDDEN(403, "Your role may not do this"),
    DENIED_BY_ETCD(403, "etcd does not let the agent do this"),
    NOT_FOUND(404, "Not found"),
    METHOD_NOT_ALLOWED(405, "This path does not support this method"),
    CONFLICT(409, "Refused"),
    REFUSED_BY_GATE(409, "A gate refused"),
    COMPACTED(410, "The revision is gone"),
    BODY_TOO_LARGE(413, "The request body is too large"),
    UNSUPPORTED_MEDIA_TYPE(415, "The type of the request body is not supported"),
    MISDIRECTED(421, "That host is not served here"),
    IDEMPOTENCY_KEY_REUSED(422, "The idempotency key belongs to another request"),
    INTERNAL_ERROR(500, "The agent had an internal error"),
    BUSY(503, "The agent is too busy"),
    NOT_READY(503, "This node is not ready"),
    UNAVAILABLE(503, "etcd does not answer");

    private final int status;
    private final String title;

    ProblemType(int status, String title) {
        this.status = status;
        this.title = title;
    }

    /** The URI reference that names this type, relative to the root of the API. */
    public String uri() {
        return "/problems/" + wireName();
    }

    public int status() {
        return status;
    }

    public Problem toProblem(String detail) {
        return Problem.of(uri(), title, status, detail, null);
    }

    public Problem toProblem(String detail, List<GateView> gates) {
        return Problem.of(uri(), title, status, detail, List.copyOf(gates));
    }

    /** Returns a problem that carries the notice, and has its text as the detail. */
    public Problem toProblem(Notice notice, List<GateView> failedGates, Optional<ConflictView> conflict) {
        return new Problem(
                uri(),
                title,
                status,
                notice.text(),
                failedGates.isEmpty() ? null : failedGates,
                conflict.orElse(null),
                notice);
    }

    /** A problem of this type, as an exception to throw. */
    public ApiException toException(String detail) {
        return new ApiException(toProblem(detail));
    }
}
