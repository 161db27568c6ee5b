package io.etcdagent.daemon.http;

import io.etcdagent.protocol.Problem;

/** Thrown when a request is refused or fails. The problem document becomes the response. */
public final class ApiException extends Exception {

    private static final long serialVersionUID = 1;

    private final transient Problem problem;

    public ApiException(Problem problem) {
        super(problem.title() + ": " + problem.detail());
        this.problem = problem;
    }

    public Problem problem() {
        return problem;
    }
}
