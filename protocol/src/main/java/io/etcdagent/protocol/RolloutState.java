package io.etcdagent.protocol;

/** The state of a rollout. */
public enum RolloutState implements WireEnum {
    /** The result of a dry run. Nothing was written, and nothing will be done. */
    PLANNED,

    /** The agents carry it out. */
    RUNNING,

    /** A member failed or somebody paused it; nothing more is stopped. */
    PAUSED,

    /** Every member was restarted or defragmented, and verified; or it was skipped. */
    SUCCEEDED,

    /** It is over, and some members failed, but not more than its failure budget allows. */
    FAILED,

    /** Somebody aborted it. */
    ABORTED
}
