package io.etcdagent.protocol;

/** What an {@link Incident} was, most severe first. */
public enum IncidentKind implements WireEnum {
    /** The host reached no quorum. The members are those that did not respond. */
    NO_QUORUM,
    MEMBER_DOWN,
    /** The agent's process stood still, typically with its whole host. */
    PAUSE,
    /** The members served, but with a problem such as an alarm, or the agent could not query them. */
    DEGRADED,
    /** The member has lost the leadership without handing it over. */
    ELECTION,
    AGENT_DOWN
}
