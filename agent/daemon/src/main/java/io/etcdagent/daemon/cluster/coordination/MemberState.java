package io.etcdagent.daemon.cluster.coordination;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;

/**
 * What is going on with a member, as far as an agent has a hand in it. It says nothing about the member's health.
 * ARCHITECTURE.md draws the transitions.
 *
 * <p>An operation's kind says which state it is {@linkplain #plannedBy planned} to bring about, and its phase {@linkplain
 * #at how far it has come}. That is all that other hosts know. On the member's own host, {@code MemberStates} also
 * weighs the unit and the boot.
 */
public enum MemberState {
    /** No operation is unfinished. */
    IDLE,
    /** An operation has not touched etcd, so it can be dropped. */
    PREPARING,
    /** etcd runs, but may not respond. The agent starts it only if it crashes. */
    DEFRAGMENTING,
    /** The agent may have stopped etcd, and starts it until the member is healthy. */
    RESTARTING,
    /** Like {@link #RESTARTING}, at the end of a maintenance. */
    STARTING,
    /** Down until an operator starts it: a start is unsafe, or another program has stopped what the agent started. */
    HELD_DOWN,
    /** A stop for maintenance was requested, and may or may not have taken effect. */
    STOPPING,
    /** That stop has left etcd running, so it is taken back. */
    STOP_FAILED,
    /** Stopped by an operator, until a start. */
    STOPPED,
    /** Stopped while the caller's command runs, until a start or a boot. */
    STOPPED_FOR_COMMAND,
    /** Stopped for the caller's reboot, until the boot or a start. */
    STOPPED_FOR_REBOOT,
    /** Stopped and kept from starting while another host creates a new cluster. */
    STOPPED_FOR_REBUILD,
    /** The guard has let a job of systemd restart etcd. The agent neither stops nor starts it. */
    GUARDED_RESTART,
    /** The host may reboot, which stops etcd. Ends with the boot or a start. */
    REBOOTING,
    /** A change of the members, or of the member's data, can still be undone. */
    PREPARING_CHANGE,
    /** That change is past its point of no return, and is resumed until it is complete. */
    CHANGING_MEMBERS;

    /** Returns the state that an operation brings about once it is past its checks. */
    public static MemberState plannedBy(OperationKind kind) {
        return switch (kind) {
            case CHECK_JOIN, RELEASE -> IDLE;
            case DEFRAGMENT, CLEAR_ALARM -> DEFRAGMENTING;
            case RESTART -> RESTARTING;
            case START -> STARTING;
            case STOP -> STOPPED;
            case STOP_FOR_COMMAND, STOP_FOR_UPGRADE -> STOPPED_FOR_COMMAND;
            case STOP_FOR_REBOOT -> STOPPED_FOR_REBOOT;
            case STOP_FOR_REBUILD -> STOPPED_FOR_REBUILD;
            case GUARD -> GUARDED_RESTART;
            case REBOOT_LOCK -> REBOOTING;
            case RECOVER, JOIN, PREPARE_REBUILD, REBUILD, RESTORE, LEAVE, REMOVE -> CHANGING_MEMBERS;
        };
    }

    /** Returns the state in a phase of an operation that plans this one. A phase is recorded before it begins. */
    public MemberState at(Phase phase) {
        return switch (this) {
            case DEFRAGMENTING -> PhaseRules.hasReachedWork(phase) ? this : PREPARING;
            case RESTARTING, STARTING -> PhaseRules.hasReachedStop(phase) ? this : PREPARING;
            case STOPPED, STOPPED_FOR_COMMAND, STOPPED_FOR_REBOOT, STOPPED_FOR_REBUILD, REBOOTING ->
                phase == Phase.STOP ? STOPPING : inMaintenance(phase);
            case GUARDED_RESTART -> phase == Phase.STOP ? this : inMaintenance(phase);
            case CHANGING_MEMBERS -> PhaseRules.hasReachedChange(phase) ? this : PREPARING_CHANGE;
            case IDLE, PREPARING, HELD_DOWN, STOPPING, STOP_FAILED, PREPARING_CHANGE -> this;
        };
    }

    private MemberState inMaintenance(Phase phase) {
        return phase == Phase.STOPPED ? this : STARTING.at(phase);
    }

    /** Returns whether the member may stay down until somebody starts it, and the agent must not. */
    public boolean awaitsStart() {
        return switch (this) {
            case HELD_DOWN,
                    STOPPED,
                    STOPPED_FOR_COMMAND,
                    STOPPED_FOR_REBOOT,
                    STOPPED_FOR_REBUILD,
                    GUARDED_RESTART,
                    REBOOTING -> true;
            case IDLE,
                    PREPARING,
                    DEFRAGMENTING,
                    RESTARTING,
                    STARTING,
                    STOPPING,
                    STOP_FAILED,
                    PREPARING_CHANGE,
                    CHANGING_MEMBERS -> false;
        };
    }

    /** Returns whether a boot of the host takes the place of that start. */
    public boolean endsWithBoot() {
        return this == STOPPED_FOR_COMMAND || this == STOPPED_FOR_REBOOT || this == REBOOTING;
    }

    /** Returns whether another program stops etcd, which the guard has allowed. */
    public boolean isGuarded() {
        return this == GUARDED_RESTART || this == REBOOTING;
    }

    /** Returns whether the agent has stopped etcd for work on this host, which only the host's own start ends. */
    public boolean isStoppedForWork() {
        return this == STOPPED || this == STOPPED_FOR_COMMAND || this == STOPPED_FOR_REBOOT;
    }

    /** Returns whether the agent is waiting for etcd to become healthy, which an operator's stop ends. */
    public boolean yieldsToStop() {
        return this == RESTARTING || this == STARTING || this == DEFRAGMENTING || this == HELD_DOWN;
    }

    public boolean isChange() {
        return this == PREPARING_CHANGE || this == CHANGING_MEMBERS;
    }
}
