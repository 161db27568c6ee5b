package io.etcdagent.protocol;

/** What a {@link Reason} is about. */
public enum ReasonKind implements WireEnum {
    /** Another cluster is live at the addresses of this one. */
    OTHER_CLUSTER,
    LOST_WRITES,
    QUORUM,
    /** Why the local member is unhealthy, according to its data, its log and its settings. */
    DIAGNOSIS,
    /** What an agent has measured or diagnosed; see {@link HealthReport#findings}. */
    FINDING,
    /** The result of a request to a member. */
    MEMBER,
    LEADER,
    ALARM,
    VERSION,
    MEMBER_LIST,
    MAINTENANCE,
    /** The state of etcd's unit on this host. */
    UNIT,
    /** A critical one of the {@link HealthReport#checks}, or as a warning, a check of other hosts. */
    CHECK,
    /** The agent's own setup, keys and unfinished work. */
    AGENT
}
