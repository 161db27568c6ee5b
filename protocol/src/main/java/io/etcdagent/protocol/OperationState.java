package io.etcdagent.protocol;

/** The state of an operation. */
public enum OperationState implements WireEnum {
    RUNNING,

    /** Completed and verified. */
    SUCCEEDED,

    /** A gate failed before anything was stopped. */
    REFUSED,

    /** Canceled on request before anything was stopped. */
    CANCELED,

    /** Any other outcome. The message describes what remains to be done. */
    FAILED
}
