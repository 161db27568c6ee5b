package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.WireEnum;

/** What can be done to a member. These are the columns of the {@link FactTable}. */
public enum Procedure implements WireEnum {
    /** A plain restart, alone or in a rollout. */
    RESTART,
    /** A restart with the caller's command in between, which an upgrade is too. */
    COMMAND,
    REBOOT,
    /** A stop until further notice. */
    STOP,
    /** The start with which the agent or the rescue timer completes an operation whose gates have passed. */
    START,
    /** An operator's start, or the one after the caller's command. It must also pass as a {@link #START}. */
    REQUESTED_START,
    /** Alone or in a rollout. If it stops etcd, it must also pass as a {@link #RESTART}. */
    DEFRAGMENT,
    RECOVER,
    JOIN,
    /** A rebuild or a restore. */
    REBUILD,
    /** The removal of this member or of another. */
    REMOVE,
    BACKUP,
    /** Another program's restart, which the guard can cancel. It cannot cancel a stop or a reboot. */
    GUARD,
    CLEAR_ALARM;

    /** Returns the procedure that an operation is, or is a step of. Has no default, so that a new kind must choose. */
    public static Procedure of(OperationKind kind) {
        return switch (kind) {
            case RESTART -> RESTART;
            case STOP_FOR_COMMAND, STOP_FOR_UPGRADE -> COMMAND;
            case STOP_FOR_REBOOT -> REBOOT;
            case STOP -> STOP;
            case START -> REQUESTED_START;
            case DEFRAGMENT -> DEFRAGMENT;
            case RECOVER -> RECOVER;
            case JOIN -> JOIN;
            case REBUILD, RESTORE, PREPARE_REBUILD, STOP_FOR_REBUILD, CHECK_JOIN, RELEASE -> REBUILD;
            case LEAVE, REMOVE -> REMOVE;
            case GUARD, REBOOT_LOCK -> GUARD;
            case CLEAR_ALARM -> CLEAR_ALARM;
        };
    }
}
