package io.etcdagent.protocol;

/** The operations that an agent can run on its local member. */
public enum OperationKind implements WireEnum {
    /** Stops etcd, starts it and waits until it has caught up. */
    RESTART,

    /** Stops etcd and keeps it down, retaining the disruption record until the next start. */
    STOP,

    /** Like {@link #STOP}, while the caller runs a command. A boot ends it too, because that ends the command. */
    STOP_FOR_COMMAND,
    /**
     * Stops etcd so that the caller can reboot the host, and retains the record until the member is healthy after the
     * boot. Can follow a {@link #STOP_FOR_COMMAND} with the same request ID.
     */
    STOP_FOR_REBOOT,
    /** Starts etcd after a stop and waits until it has caught up. */
    START,

    /** Like {@link #GUARD}, for a reboot. Retains the record until the reboot or the next start. Cannot be requested. */
    REBOOT_LOCK,

    /** Allows a systemd job to restart etcd, retaining the disruption record until the member is healthy or dead. */
    GUARD,

    /** Rewrites the database file without its free pages. etcd keeps running but does not respond. */
    DEFRAGMENT,

    /** Replaces the failed local member with a new one that replicates its data from the other members. */
    RECOVER,

    /** Creates a new single-member cluster from the local data or a backup after a permanent loss of quorum. */
    REBUILD,

    /** Clears the NOSPACE alarm by compacting, defragmenting each member in turn and disarming the alarm. */
    CLEAR_ALARM,

    /** Adds this host to an existing cluster as a new member. */
    JOIN,

    /** Removes the local member from the cluster, stops etcd and moves its data aside. */
    LEAVE,

    /** Removes another member, which must be dead, from the cluster. The local etcd keeps running. */
    REMOVE;

    /** Returns whether the agent stops etcd and leaves it down for the caller's work. */
    public boolean isStop() {
        return this == STOP || this == STOP_FOR_COMMAND || this == STOP_FOR_REBOOT;
    }

    /** Returns whether this is a restart, or the stop with which a caller begins one. These have the same gates. */
    public boolean beginsRestart() {
        return this == RESTART || this == STOP_FOR_COMMAND || this == STOP_FOR_REBOOT;
    }

    /** Returns whether a boot of the host takes the place of the explicit start. */
    public boolean endsWithBoot() {
        return this == STOP_FOR_COMMAND || this == STOP_FOR_REBOOT || this == REBOOT_LOCK;
    }

    /** Returns the kind that the other agents see in etcd. Those of version 0.4.0 reject a kind that they lack. */
    public OperationKind recordedAs() {
        return switch (this) {
            case STOP_FOR_COMMAND -> STOP;
            case STOP_FOR_REBOOT -> REBOOT_LOCK;
            default -> this;
        };
    }

    /** Returns whether the operation stays in effect until etcd is explicitly started. */
    public boolean needsExplicitStart() {
        return isStop() || this == REBOOT_LOCK || this == GUARD;
    }

    /** Returns whether etcd may stay down indefinitely after the operation. */
    public boolean isMaintenanceStop() {
        return isStop() || this == GUARD;
    }

    /** Returns whether the agent itself stops etcd in this operation, rather than permitting another program's job. */
    public boolean stopsEtcd() {
        return this == RESTART || isStop() || changesLocalMember();
    }

    /** Returns whether the operation never stops etcd. Any downtime during such an operation has another cause. */
    public boolean leavesEtcdRunning() {
        return this == DEFRAGMENT || this == CLEAR_ALARM || this == REMOVE;
    }

    /** Returns whether the operation creates a new local member. The old member may be down and its ID unknown. */
    public boolean createsNewMember() {
        return this == RECOVER || this == REBUILD || this == JOIN;
    }

    /** Returns whether the operation changes the local member's entry in the member list. The member may be down. */
    public boolean changesLocalMember() {
        return createsNewMember() || this == LEAVE;
    }

    /** Returns whether the operation changes the member list, in which case it is resumed after an interruption. */
    public boolean changesMembership() {
        return changesLocalMember() || this == REMOVE;
    }

    /** Returns the capitalized name for use in messages. */
    public String displayName() {
        return switch (this) {
            case RESTART, STOP_FOR_COMMAND -> "Restart";
            case STOP_FOR_REBOOT -> "Reboot";
            case STOP -> "Stop";
            case START -> "Start";
            case REBOOT_LOCK -> "Reboot lock";
            case GUARD -> "Guarded stop";
            case DEFRAGMENT -> "Defragmentation";
            case RECOVER -> "Recovery";
            case REBUILD -> "Rebuild";
            case CLEAR_ALARM -> "NOSPACE cleanup";
            case JOIN -> "Join";
            case LEAVE -> "Leave operation";
            case REMOVE -> "Removal";
        };
    }

    /** Returns the message stating that the operation had no effect. */
    public String noChangeMessage() {
        return switch (this) {
            case RESTART, STOP, STOP_FOR_COMMAND, STOP_FOR_REBOOT, REBOOT_LOCK, GUARD -> "Nothing was stopped.";
            case START, DEFRAGMENT, CLEAR_ALARM, RECOVER, REBUILD, JOIN, LEAVE, REMOVE -> "Nothing was changed.";
        };
    }
}
