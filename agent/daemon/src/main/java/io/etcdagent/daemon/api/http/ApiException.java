package io.etcdagent.daemon.api.http;

import io.etcdagent.protocol.Problem;
import org.jspecify.annotations.Nullable;

/** Thrown when a request is refused or fails. Carries the RFC 9457 problem that is sent as the response. */
public final class ApiException extends Exception {

    private static final long serialVersionUID = 1;

    private final transient Problem problem;

    public ApiException(Problem problem) {
        this(problem, null);
    }

    public ApiException(Problem problem, @Nullable Throwable cause) {
        super(problem.title() + ": " + problem.detail(), cause);
        this.problem = problem;
    }

    public Problem problem() {
        return problem;
    }
}
