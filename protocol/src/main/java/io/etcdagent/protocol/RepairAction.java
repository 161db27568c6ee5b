package io.etcdagent.protocol;

/** What a plan does next. Its {@link NextStep}s say how, and on which host. */
public enum RepairAction implements WireEnum {
    NONE,
    /** An agent is at work. */
    WAIT,
    /** The evidence or the next step is on another host, or on a disk that has not been read yet. */
    DIAGNOSE,
    /** The agent has no operation for this: settings, certificates, disks and the network are the operator's. */
    FIX_MANUALLY,
    /** Two histories exist, and only the operator can decide which one to keep. */
    CHOOSE_CLUSTER,
    START,
    STOP,
    RECOVER,
    JOIN,
    REBUILD,
    ACCEPT_ROLLBACK,
    REMOVE,
    CLEAR_ALARM
}
