package io.etcdagent.protocol;

/** What a rollout does to each member. */
public enum RolloutKind implements WireEnum {
    /** Restart it, as {@link OperationKind#RESTART}. */
    RESTART,

    /** Shrink its backend file, as {@link OperationKind#DEFRAGMENT}. */
    DEFRAGMENT
}
