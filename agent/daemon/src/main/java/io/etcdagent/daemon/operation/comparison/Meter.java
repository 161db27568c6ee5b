package io.etcdagent.daemon.operation.comparison;

/** Takes the measurements of the local member. Both methods block, and every request has a timeout. */
public interface Meter {
    /** Measures right after an operation's gates, whose view of the cluster is still fresh. */
    Measurement measureBefore(Aim aim);

    /** Measures a member that has passed its start gates. */
    Measurement measureAfter(Aim aim, Measurement before);
}
