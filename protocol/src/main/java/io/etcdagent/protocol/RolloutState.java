package io.etcdagent.protocol;

/** The state of a rollout. */
public enum RolloutState implements WireEnum {
    /** The result of a dry run. Nothing was written to etcd. */
    PLANNED,

    /** The agents or a client are executing the rollout. */
    RUNNING,

    /** Paused on request or by a failure. No further member is stopped. */
    PAUSED,

    /** The operation succeeded or was skipped on every member. */
    SUCCEEDED,

    /** The rollout cannot be completed, and there is nothing to resume. */
    FAILED,

    /** Aborted on request. */
    ABORTED,

    /** Its client has gone before the end. Another rollout can be started. */
    INTERRUPTED
}
