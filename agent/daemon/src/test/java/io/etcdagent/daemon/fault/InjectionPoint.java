package io.etcdagent.daemon.fault;

import java.util.Locale;

/** The points at which a restart can be suspended to inject a fault, in execution order. */
enum InjectionPoint {
    QUEUE_AFTER(Stage.RUNNING),
    CHECK_AFTER(Stage.RUNNING),
    MOVE_LEADER_AFTER(Stage.RUNNING),
    RECORD_AFTER(Stage.RUNNING),
    RESCUE_TIMER_AFTER(Stage.RUNNING),
    STOP_AFTER(Stage.RUNNING),
    ETCD_STOP_BEFORE(Stage.PAST_RECHECK),
    ETCD_STOP_AFTER(Stage.DOWN),
    START_AFTER(Stage.STARTED),
    VERIFY_AFTER(Stage.STARTED),
    CLEANUP_AFTER(Stage.VERIFIED);

    /** The state of the member at an injection point. */
    enum Stage {
        /** The member is running, and the agent will recheck the gates before stopping it. */
        RUNNING,
        /** The member is running, and the agent will stop it without another check. */
        PAST_RECHECK,
        DOWN,
        STARTED,
        /** The start gates have passed, so the operation will not start the member again. */
        VERIFIED
    }

    private final Stage stage;

    InjectionPoint(Stage stage) {
        this.stage = stage;
    }

    /** Returns the name of the fault point, such as {@code etcd-stop.before}. */
    String id() {
        String kebabCase = name().toLowerCase(Locale.ROOT).replace('_', '-');
        int lastDash = kebabCase.lastIndexOf('-');
        return kebabCase.substring(0, lastDash) + "." + kebabCase.substring(lastDash + 1);
    }

    Stage stage() {
        return stage;
    }

    /** Returns whether the operation can still be aborted. */
    boolean isBeforeRecheck() {
        return stage == Stage.RUNNING;
    }

    boolean isInLockQueue() {
        return this != QUEUE_AFTER;
    }

    boolean hasDisruptionRecord() {
        return compareTo(RECORD_AFTER) > 0;
    }
}
