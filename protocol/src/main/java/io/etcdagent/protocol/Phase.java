package io.etcdagent.protocol;

/**
 * The phases of an operation in their order. No kind of operation has all of them. What a phase means for etcd depends
 * on the kind: see {@link OperationKind}.
 */
public enum Phase implements WireEnum {
    /** Wait for the restart lock. */
    QUEUE,

    /** Check the stop gates. */
    CHECK,

    /** Make another member the leader. */
    MOVE_LEADER,

    /** In a recovery only: take a snapshot of a healthy member and verify it. */
    SNAPSHOT,

    /** Write the disruption record into etcd. */
    RECORD,

    /** To clear NOSPACE only: have etcd delete old revisions. */
    COMPACT,

    /** Have etcd rewrite its backend file. etcd is not stopped for it, so the phases from arm to start are left out. */
    DEFRAGMENT,

    /** Arm the rescue timer, which starts etcd if the agent dies. */
    ARM_TIMER,

    /** Stop etcd. */
    STOP,

    /** Run the operator's own step while etcd is down. */
    HOOK,

    /** In a recovery only: remove the dead member from the cluster. */
    REMOVE,

    /** In a recovery or a rebuild only: move the old data aside. */
    MOVE_ASIDE,

    /** In a recovery only: add this node to the cluster as a new member. */
    ADD,

    /** Start etcd. */
    START,

    /** In a recovery only: wait until the new member has applied what the leader had committed. */
    CATCH_UP,

    /** In a recovery only: make the new member a voter. */
    PROMOTE,

    /** Wait for the start gates. */
    VERIFY,

    /** In a recovery only: compare the new member's data with that of another one. */
    COMPARE,

    /** Remove the rescue timer, the disruption record and the restart lock. To clear NOSPACE: disarm the alarms. */
    CLEANUP
}
