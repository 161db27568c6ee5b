package io.etcdagent.daemon.cluster.steps;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.protocol.NextStep;
import java.util.List;
import java.util.Optional;

/** Tells the operator what to do after an operation that was refused or has failed. It affects only what is printed. */
public interface Advisor {

    /**
     * Returns the steps of the plan for the last health check, without blocking.
     *
     * @param endedOperation an operation that has just removed its disruption record, which the cache may still show
     */
    List<NextStep> nextSteps(Intent intent, Optional<String> endedOperation);
}
