package io.etcdagent.simulation.invariants;

/**
 * The situations in which a fault violates an {@link Invariant}, whatever the agents do. An exemption excuses one event
 * or certain writes, never the rest of a schedule, and is counted only if the invariant would otherwise have failed.
 */
public enum Exemption {
    /** The guard blocks only on proof. Its agent was down or cut off, or a member failed during its check. */
    GUARD_WITHOUT_PROOF(Invariant.GUARDED_QUORUM),
    /** A fault has made the start harmful since the gates passed, or an operator has stopped etcd too. */
    START_PREVENTED(Invariant.STARTED_AGAIN),
    /**
     * The cluster's history branches off exactly where a disk lost writes, or where systemd started etcd without data or
     * with force-new-cluster. The other invariants still apply to the writes that it lacks.
     */
    FORKED_BY_FAULT(Invariant.WRITES_SERVED),
    /**
     * After such a fork, the cluster has the same ID as the discarded data, still lists its member, and has overtaken
     * its term and index, and no loss is reported. The data then looks like that of a member that lags.
     */
    FORK_OVERTOOK_DATA(Invariant.LOSS_CONSENTED),
    /** A rebuild left writes behind on a host that is not a voter according to the local data. They stay on its disk. */
    UNKNOWN_MEMBER(Invariant.LOSS_CONSENTED),
    /** A fault deleted or rolled back the last copy. */
    LAST_COPY_DESTROYED(Invariant.WRITES_STORED),
    /** A fault took the writes, and no surviving host has a high-water mark or a log that is ahead of the cluster. */
    LOSS_WITHOUT_EVIDENCE(Invariant.LOSS_REPORTED),
    /** The assessment of data in the state that {@link #FORK_OVERTOOK_DATA} describes. */
    FORK_LOOKS_LIKE_LAG(Invariant.TRUE_ASSESSMENT),
    /** The fault came after the preflight: in the last second before the start, or while the agent was frozen. */
    CHANGED_AFTER_PREFLIGHT(Invariant.HARMLESS_START),
    /** The agent could not reach the cluster that has replaced its own, or that cluster had only just begun to serve. */
    SUCCESSOR_NOT_VISIBLE(Invariant.HARMLESS_START),
    /** Faults have taken every data directory and every backup. */
    NOTHING_TO_RESTORE(Invariant.REPAIRED),
    /** The host has no address of the other cluster, or cannot reach it. */
    SPLIT_NOT_VISIBLE(Invariant.SPLIT_REPORTED);

    private final Invariant invariant;

    Exemption(Invariant invariant) {
        this.invariant = invariant;
    }

    public Invariant invariant() {
        return invariant;
    }
}
