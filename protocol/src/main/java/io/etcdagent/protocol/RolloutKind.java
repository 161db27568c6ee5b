package io.etcdagent.protocol;

/** The operation that a rollout runs on each member. */
public enum RolloutKind implements WireEnum {
    /** See {@link OperationKind#RESTART}. */
    RESTART,

    /** See {@link OperationKind#DEFRAGMENT}. */
    DEFRAGMENT,
    /** A restart whose hook installs another version of etcd, with checks before and after. */
    UPGRADE;

    /** Returns the capitalized name for use in messages. */
    public String displayName() {
        return switch (this) {
            case RESTART -> "Rolling restart";
            case DEFRAGMENT -> "Rolling defragmentation";
            case UPGRADE -> "Upgrade";
        };
    }

    /** Returns the status label for a member that is in progress, such as "restarting". */
    public String presentParticiple() {
        return this == UPGRADE ? "upgrading" : wireName() + "ing";
    }

    /** Returns the status label for a member whose operation succeeded, such as "restarted". */
    public String pastParticiple() {
        return this == UPGRADE ? "upgraded" : wireName() + "ed";
    }

    /** Returns the operation that runs on each member. */
    public OperationKind operation() {
        return this == DEFRAGMENT ? OperationKind.DEFRAGMENT : OperationKind.RESTART;
    }
}
