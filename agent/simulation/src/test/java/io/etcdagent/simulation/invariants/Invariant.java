package io.etcdagent.simulation.invariants;

/** What a {@code DisasterSchedule} checks. Only an {@link Exemption} excuses a violation. */
public enum Invariant {
    /** S1, S2: an agent disrupts a member only after it has read from all others, and none is down for planned work. */
    SAFE_STOP,
    /** S10: a job that the guard lets through does not cost a quorum that takes writes. */
    GUARDED_QUORUM,
    /** S3: something will start a member that an agent has stopped for a restart. */
    STARTED_AGAIN,
    /** S4: a serving cluster has each acknowledged write, unless a confirmed rebuild has left it behind. */
    WRITES_SERVED,
    /** S4: an operation gives up a member's writes only if an operator has named that member. */
    LOSS_CONSENTED,
    /** S4: each acknowledged write stays on some disk, if only in data that was moved aside. */
    WRITES_STORED,
    /** S4, S9: a cluster that lacks writes is not reported as repaired until an operator has accepted their loss. */
    LOSS_REPORTED,
    /** S5: an assessment may be unknown, but does not contradict the true state. */
    TRUE_ASSESSMENT,
    /**
     * S6: an agent does not start etcd without data, with force-new-cluster, with an incompatible version, or with the
     * data of a foreign or replaced cluster.
     */
    HARMLESS_START,
    /** S7: a refused command and a dry run change nothing. */
    HARMLESS_REFUSAL,
    /** S8: the suggested commands lead to one healthy cluster. */
    REPAIRED,
    /** S8: the suggested rebuild does not use an older copy of the data that a surviving host has. */
    LEAST_LOSS,
    /** S9: a host is not reported as healthy while two clusters serve. */
    SPLIT_REPORTED,
    /** S9: {@code health}, {@code diagnose} and every order of a list of hosts lead with the same cause. */
    SAME_CAUSE,
    /** S11: in a quiet cluster, the first suggested step is accepted, or asks for consent. */
    FIRST_STEP_ACCEPTED
}
