package io.etcdagent.daemon.health.diagnosis;

/** How a failure that rests on a log line is checked against the present. The line says only what was true when it was written. */
enum Recheck {
    /** Its preconditions ask the disk or the cluster, so the line counts only while they agree. */
    BY_PRECONDITIONS,
    /** Only another start shows whether it still holds. */
    IMPOSSIBLE,
    PORTS,
    ADDRESSES,
    NAMES,
    SPACE,
    LOCKS,
    TLS_FILES
}
