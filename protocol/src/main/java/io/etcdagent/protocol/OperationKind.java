package io.etcdagent.protocol;

/** The kinds of operations on the member of this node. */
public enum OperationKind implements WireEnum {
    /** Stop etcd, start it again, wait until it has caught up. */
    RESTART,

    /** Stop etcd and keep it down until a start. The disruption record stays meanwhile. */
    STOP,

    /** Start etcd after a stop, wait until it has caught up. */
    START,

    /** Let other tools reboot the host. The disruption record stays until it has rebooted, or until a start. */
    REBOOT_LOCK,

    /** Rewrite the backend file without its free pages. etcd keeps running, but does not answer meanwhile. */
    DEFRAGMENT,

    /** Replace this node's member, whose data cannot be used, by a new one that copies the data of the others. */
    RECOVER,

    /**
     * Make a new cluster with this node as its only member, from its own data or a backup, when the quorum is lost for
     * good.
     */
    REBUILD,

    /** Clear the alarm NOSPACE: compact, defragment one member after the other, disarm. */
    CLEAR_ALARM;

    /** Whether its effect lasts until a start ends it. */
    public boolean lastsUntilStart() {
        return this == STOP || this == REBOOT_LOCK;
    }

    /** Whether it never stops etcd. If etcd is down meanwhile, the agent did not stop it. */
    public boolean leavesEtcdRunning() {
        return this == DEFRAGMENT || this == CLEAR_ALARM;
    }

    /** Whether this node has a new member afterwards. The old one may be dead, and its id need not be known. */
    public boolean makesNewMember() {
        return this == RECOVER || this == REBUILD;
    }

    /** Returns the name with which a sentence about the operation begins. */
    public String displayName() {
        return switch (this) {
            case RESTART -> "Restart";
            case STOP -> "Stop";
            case START -> "Start";
            case REBOOT_LOCK -> "Reboot lock";
            case DEFRAGMENT -> "Defragmentation";
            case RECOVER -> "Recovery";
            case REBUILD -> "Rebuild";
            case CLEAR_ALARM -> "NOSPACE cleanup";
        };
    }

    /** Returns the sentence that tells the operator that the operation had no effect. */
    public String noChangeMessage() {
        return switch (this) {
            case RESTART, STOP, REBOOT_LOCK -> "Nothing was stopped.";
            case START, DEFRAGMENT, CLEAR_ALARM, RECOVER, REBUILD -> "Nothing was changed.";
        };
    }

    /** What to say if it ends before its point of no return. */
    public String nothingDone() {
        return switch (this) {
            case RESTART, STOP, REBOOT_LOCK -> "nothing was stopped";
            case START, DEFRAGMENT, CLEAR_ALARM -> "nothing was done";
            case RECOVER, REBUILD -> "nothing was changed";
        };
    }
}
