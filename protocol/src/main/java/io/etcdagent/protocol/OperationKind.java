package io.etcdagent.protocol;

/** The operations that an agent can run on its local member. */
public enum OperationKind implements WireEnum {
    /** Stops etcd, starts it and waits until it has caught up. */
    RESTART,

    /** Stops etcd and keeps it down, retaining the disruption record until the next start. */
    STOP,

    /** Starts etcd after a stop and waits until it has caught up. */
    START,

    /** Allows another tool to reboot the host, retaining the disruption record until the reboot or the next start. */
    REBOOT_LOCK,

    /** Rewrites the database file without its free pages. etcd keeps running but does not respond. */
    DEFRAGMENT,

    /** Replaces the failed local member with a new one that replicates its data from the others. */
    RECOVER,

    /** Creates a new single-member cluster from the local data or a backup after a permanent loss of quorum. */
    REBUILD,

    /** Clears the NOSPACE alarm by compacting, defragmenting each member in turn and disarming the alarm. */
    CLEAR_ALARM;

    /** Returns whether the operation remains in effect until a start ends it. */
    public boolean needsExplicitStart() {
        return this == STOP || this == REBOOT_LOCK;
    }

    /** Returns whether the operation never stops etcd, so that any downtime during it has another cause. */
    public boolean leavesEtcdRunning() {
        return this == DEFRAGMENT || this == CLEAR_ALARM;
    }

    /** Returns whether the operation creates a new local member. The old member may be down and its ID unknown. */
    public boolean createsNewMember() {
        return this == RECOVER || this == REBUILD;
    }

    /** Returns the capitalized name for use in messages. */
    public String displayName() {
        return switch (this) {
            case RESTART -> "Restart";
            case STOP -> "Stop";
            case START -> "Start";
            case REBOOT_LOCK -> "Reboot lock";
            case DEFRAGMENT -> "Defragmentation";
            case RECOVER -> "Recovery";
            case REBUILD -> "Rebuild";
            case CLEAR_ALARM -> "Alarm clearing";
        };
    }

    /** Returns the message stating that the operation had no effect. */
    public String noChangeMessage() {
        return switch (this) {
            case RESTART, STOP, REBOOT_LOCK -> "Nothing was stopped.";
            case START, DEFRAGMENT, CLEAR_ALARM, RECOVER, REBUILD -> "Nothing was changed.";
        };
    }
}
