package io.etcdagent.protocol;

/** The health of a cluster or of a node. */
public enum Verdict implements WireEnum {
    /** Everything checked is as it should be. */
    HEALTHY,

    /** It works, but something is wrong; the reasons say what. */
    DEGRADED,

    /** It does not work. For a cluster: there is no quorum, or no voter accepts connections. */
    UNAVAILABLE;

    public Verdict worst(Verdict other) {
        return compareTo(other) >= 0 ? this : other;
    }
}
