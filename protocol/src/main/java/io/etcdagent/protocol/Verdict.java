package io.etcdagent.protocol;

/** The health of a cluster or a node, in order of increasing severity. */
public enum Verdict implements WireEnum {
    /** All checks passed. */
    HEALTHY,

    /** Working, but with problems. */
    DEGRADED,

    /** The agent cannot query etcd, which may be serving other clients. */
    UNKNOWN,

    /** Not working. For a cluster, this means that there is no quorum or no voter accepts connections. */
    UNAVAILABLE;

    public Verdict worst(Verdict other) {
        return compareTo(other) >= 0 ? this : other;
    }

    public boolean isWorking() {
        return this == HEALTHY || this == DEGRADED;
    }
}
