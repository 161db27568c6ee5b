package io.etcdagent.daemon.cluster.view;

/** Whether the cluster has a quorum. {@link ClusterView#quorum} is the only place that decides it. */
public enum Quorum {
    /** A voter has served a linearizable read. */
    SERVING("The cluster has a quorum."),
    /** So many voters are provably dead that the others cannot form a quorum. */
    LOST("The cluster has lost its quorum."),
    /** No voter serves reads as seen from this host. A majority may be serving behind a network partition. */
    UNREACHABLE("The cluster has no quorum, or this node cannot reach it."),
    /** The agent cannot ask: it knows no members, or they reject it. */
    UNKNOWN("This agent cannot query the cluster, which may be serving other clients.");

    private final String description;

    Quorum(String description) {
        this.description = description;
    }

    public String describe() {
        return description;
    }
}
