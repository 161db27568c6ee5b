package io.etcdagent.daemon.http;

import io.etcdagent.protocol.Problem;

/** A request is refused or has failed. The problem document is the answer; see {@link ProblemType#toException}. */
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
