package io.etcdagent.protocol;

/** The operation that a rollout runs on each member. */
public enum RolloutKind implements WireEnum {
    /** See {@link OperationKind#RESTART}. */
    RESTART,

    /** See {@link OperationKind#DEFRAGMENT}. */
    DEFRAGMENT;

    /** Returns the capitalized name for use in messages. */
    public String displayName() {
        return this == RESTART ? "Rolling restart" : "Rolling defragmentation";
    }
}
