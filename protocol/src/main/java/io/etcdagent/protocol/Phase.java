package io.etcdagent.protocol;

import java.util.Optional;

/** The phases of an operation. Each {@link OperationKind} uses a subset of them. */
public enum Phase implements WireEnum {
    /** Wait for the restart lock. */
    QUEUE,

    /** Check the stop gates. */
    CHECK,

    /** Transfer leadership to another member. */
    MOVE_LEADER,

    /** Write the disruption record to etcd. */
    RECORD,

    /** Compact old revisions (only when clearing NOSPACE). */
    COMPACT,

    /** Defragment the database while etcd runs. This replaces the phases from {@link #RESCUE_TIMER} to {@link #START}. */
    DEFRAGMENT,

    /** Arm the rescue timer, which starts etcd if the agent dies. */
    RESCUE_TIMER,

    /** Stop etcd. */
    STOP,

    /** The last phase of a stop or a guarded job, in which etcd may stay down until it is started explicitly. */
    STOPPED,

    /** Remove a member from the cluster. */
    REMOVE,

    /** Add this node to the cluster as a new member (recovery and join only). */
    ADD,

    /** Copy the cluster's data into a staging directory with a temporary etcd (recovery and join only). */
    BOOTSTRAP,

    /** Move the old data aside, and install the staged data if there is any. */
    MOVE_ASIDE,

    /** Start etcd. */
    START,

    /** Wait until the new member has caught up with the leader's commit index (recovery and join only). */
    CATCH_UP,

    /** Promote the new member to a voter (recovery and join only). */
    PROMOTE,

    /** Wait for the start gates. */
    VERIFY,

    /** Compare the new member's data with another member's (recovery and join only). */
    COMPARE,

    /**
     * Disarm the rescue timer, remove the disruption record and release the restart lock. When clearing NOSPACE, disarm
     * the alarms.
     */
    CLEANUP;

    /** Version 0.5.0 writes this name to the disruption record and the checkpoint while etcd is down for other work. */
    @Override
    public Optional<String> formerWireName() {
        return this == STOPPED ? Optional.of("hook") : Optional.empty();
    }
}
