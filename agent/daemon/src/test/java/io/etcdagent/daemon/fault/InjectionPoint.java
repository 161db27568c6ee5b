package io.etcdagent.daemon.fault;

import java.util.Locale;

/** Where a restart is held when the fault happens, in the order in which it gets there. */
enum InjectionPoint {
    QUEUE_AFTER(Stage.RUNNING),
    CHECK_AFTER(Stage.RUNNING),
    MOVE_LEADER_AFTER(Stage.RUNNING),
    RECORD_AFTER(Stage.RUNNING),
    ARM_TIMER_AFTER(Stage.RUNNING),
    STOP_AFTER(Stage.RUNNING),
    ETCD_STOP_BEFORE(Stage.PAST_RECHECK),
    ETCD_STOP_AFTER(Stage.DOWN),
    /** Only for a restart with a step. */
    HOOK_AFTER(Stage.DOWN),
    START_AFTER(Stage.STARTED),
    VERIFY_AFTER(Stage.STARTED),
    CLEANUP_AFTER(Stage.VERIFIED);

    /** The state of the member at that point. */
    enum Stage {
        /** It is running, and the agent will check the others again before it stops it. */
        RUNNING,
        /** It is running, and the agent stops it without another check. */
        PAST_RECHECK,
        DOWN,
        STARTED,
        /** It has passed the start gates, so the operation does not start it again. */
        VERIFIED
    }

    private final Stage stage;

    InjectionPoint(Stage stage) {
        this.stage = stage;
    }

    /** Its name among the fault points, such as {@code etcd-stop.before}. */
    String id() {
        String kebabCase = name().toLowerCase(Locale.ROOT).replace('_', '-');
        int lastDash = kebabCase.lastIndexOf('-');
        return kebabCase.substring(0, lastDash) + "." + kebabCase.substring(lastDash + 1);
    }

    Stage stage() {
        return stage;
    }

    /** Whether the operation can still be given up. */
    boolean isBeforeRecheck() {
        return stage == Stage.RUNNING;
    }

    /** Whether the operation has a place in the queue of the restart lock. */
    boolean isInLockQueue() {
        return this != QUEUE_AFTER;
    }

    /** Whether the disruption record exists. */
    boolean hasDisruptionRecord() {
        return compareTo(RECORD_AFTER) > 0;
    }
}
