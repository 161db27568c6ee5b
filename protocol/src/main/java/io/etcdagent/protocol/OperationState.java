package io.etcdagent.protocol;

/** The state of an operation. */
public enum OperationState implements WireEnum {
    /** Not ended yet. */
    RUNNING,

    /** It was carried out and verified. */
    SUCCEEDED,

    /** A gate was closed, and nothing was stopped. */
    REFUSED,

    /** Somebody cancelled it before anything was stopped. */
    CANCELED,

    /** It ended in any other way; its message says what is left to do. */
    FAILED
}
