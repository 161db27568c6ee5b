package io.etcdagent.daemon.cluster.steps;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.protocol.NextStep;
import java.util.List;
import java.util.Optional;

/** What the operations need of the diagnosis. Implemented by {@code DiagnosisMonitor}. */
public interface Advisor {

    /** Assesses this host for the running operation. Reads etcd's log, and may read the whole WAL. */
    Assessment assess(HealthObservation observation);

    /**
     * Returns the steps of the plan for the last health check, without blocking.
     *
     * @param endedOperation an operation that has just removed its disruption record, which the cache may still show
     */
    List<NextStep> nextSteps(Intent intent, Optional<String> endedOperation);
}
