package io.etcdagent.daemon.diagnosis;

/** What the agent is doing during a diagnosis, which determines whether a start or a stop can be suggested. */
public enum AgentActivity {
    /** The agent leaves the unit as it is, and accepts a start request. */
    IDLE,

    /** Crash recovery starts etcd whenever it fails. It refuses a start request, but respects a stop once etcd has been running. */
    CRASH_RECOVERY,

    /** An operation is running. During its verification, it refuses a start request and undoes a stop. */
    OPERATION
}
