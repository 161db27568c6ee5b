package io.etcdagent.protocol;

/** What a plan does next. Its {@link NextStep}s say how, and on which host. */
public enum RepairAction implements WireEnum {
    NONE,
    /** Wait, because an agent is at work. */
    WAIT,
    /** Look further: the evidence or the next step is on another host, or on a disk that has not been read yet. */
    DIAGNOSE,
    /** Repair by hand what the agent has no operation for: settings, certificates, disks and the network. */
    FIX_MANUALLY,
    /** Choose which of two histories to keep, which only the operator can decide. */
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
