package io.etcdagent.protocol;

/**
 * A part of a rebuild that a client coordinates on several hosts. The client checks the joins, prepares the source,
 * stops the other members, and commits. If it cannot commit, it releases the source and then the others.
 */
public enum RebuildStep implements WireEnum {
    /** Checks whether this host could join a cluster with the given {@link SourceContents}. Always a dry run. */
    CHECK_JOIN,

    /** Checks the gates, and stages and tests a backup. etcd keeps running. */
    PREPARE,

    /** Rebuilds with what was prepared. Refused if the host was released or its agent has restarted since. */
    COMMIT,

    /** Discards what was prepared, and allows etcd to start again. Refused if this host has been rebuilt. */
    RELEASE,

    /** Like {@link #RELEASE}, and starts etcd without waiting for a quorum. */
    RELEASE_AND_START
}
