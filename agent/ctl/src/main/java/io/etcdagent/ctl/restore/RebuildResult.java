package io.etcdagent.ctl.restore;

import io.etcdagent.protocol.NextStep;
import java.util.List;
import java.util.Optional;

/**
 * How a run of the procedure has ended.
 *
 * @param obstacles why it did not complete, and the services that no longer run
 * @param clusterId the ID of the new cluster, once that is known to exist
 * @param remainingSteps what the agents have left to the operator, such as enabling a unit
 */
public record RebuildResult(
        Status status,
        RebuildPlan plan,
        List<Obstacle> obstacles,
        Optional<String> clusterId,
        List<NextStep> remainingSteps) {

    /** The state in which the run has left all hosts. */
    public enum Status {
        /** Nothing was changed, because of an obstacle or because the operator has canceled. */
        REFUSED,

        /** Nothing was changed, because the operator has not accepted the loss. */
        NOT_ACCEPTED,

        /** Nothing was changed, because this was a dry run. */
        WOULD_PROCEED,

        /** Members were stopped, and were started again with their old data. */
        UNDONE,

        /** Members may be stopped, and the new cluster is not known to exist. The operator can go on or back. */
        INTERRUPTED,

        /** The new cluster exists, and some hosts have not joined it. */
        JOINS_REMAIN,

        /** Every host that is not lost is in the new cluster. */
        COMPLETE
    }

    RebuildResult(Status status, RebuildPlan plan, List<Obstacle> obstacles) {
        this(status, plan, obstacles, Optional.empty(), List.of());
    }
}
