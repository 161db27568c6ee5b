package io.etcdagent.protocol;

/** The operation that a rollout runs on each member. */
public enum RolloutKind implements WireEnum {
    /** See {@link OperationKind#RESTART}. */
    RESTART,

    /** See {@link OperationKind#DEFRAGMENT}. */
    DEFRAGMENT;

    /** Returns the capitalized name for use in messages. */
    public String displayName() {
        return switch (this) {
            case RESTART -> "Rolling restart";
            case DEFRAGMENT -> "Rolling defragmentation";
        };
    }

    /** Returns the status label for a member that is in progress, such as "restarting". */
    public String presentParticiple() {
        return wireName() + "ing";
    }

    /** Returns the status label for a member whose operation succeeded, such as "restarted". */
    public String pastParticiple() {
        return wireName() + "ed";
    }

    /** Returns the operation that runs on each member. */
    public OperationKind operation() {
        return this == DEFRAGMENT ? OperationKind.DEFRAGMENT : OperationKind.RESTART;
    }
}
