package io.etcdagent.daemon.api.http;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.Problem.ConflictView;
import io.etcdagent.protocol.WireEnum;
import java.util.List;
import java.util.Optional;

/**
 * The RFC 9457 problem types of the API. Clients depend on the type URI, so the names and meanings of these constants
 * must not change.
 */
public enum ProblemType implements WireEnum {
    BAD_REQUEST(400, "Bad request"),
    FORBIDDEN(403, "Forbidden"),
    DENIED_BY_ETCD(403, "Permission denied by etcd"),
    NOT_FOUND(404, "Not found"),
    METHOD_NOT_ALLOWED(405, "Method not allowed"),
    CONFLICT(409, "Refused"),
    REFUSED_BY_GATE(409, "Refused by a gate"),
    COMPACTED(410, "Revision compacted"),
    BODY_TOO_LARGE(413, "Request body too large"),
    UNSUPPORTED_MEDIA_TYPE(415, "Unsupported media type"),
    MISDIRECTED(421, "Misdirected request"),
    IDEMPOTENCY_KEY_REUSED(422, "Idempotency key reused"),
    INTERNAL_ERROR(500, "Internal error"),
    BUSY(503, "Agent busy"),
    NOT_READY(503, "Node not ready"),
    RESTARTING(503, "Agent restarting"),
    UNAVAILABLE(503, "etcd unavailable");

    private final int status;
    private final String title;

    ProblemType(int status, String title) {
        this.status = status;
        this.title = title;
    }

    /** Returns the type URI, relative to the API root. */
    public String uri() {
        return "/problems/" + wireName();
    }

    public int status() {
        return status;
    }

    public Problem toProblem(String detail) {
        return Problem.of(uri(), title, status, detail, null);
    }

    /** Returns a problem that carries the notice and uses its text as the detail. */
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

    public ApiException toException(String detail) {
        return new ApiException(toProblem(detail));
    }

    public ApiException toException(Notice notice, Throwable cause) {
        return new ApiException(toProblem(notice, List.of(), Optional.empty()), cause);
    }
}
