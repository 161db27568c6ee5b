package io.etcdagent.daemon.operation.comparison;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.WireEnum;
import java.util.Optional;

/** What an operation must achieve, beyond losing nothing. */
public enum Aim implements WireEnum {
    /** The member serves. */
    START,
    /** The settings on disk are those that run. */
    RESTART,
    /** Like {@link #RESTART}, with the version that was named. */
    UPGRADE,
    /** No setting has changed. */
    DEFRAGMENT,
    /** This host has a new member, in the cluster that was joined or staged. */
    REPLACE,
    /** Like {@link #REPLACE}, with the data that this host had, and so with the alarms that those raise. */
    REBUILD,
    /** The operation does not end with a member that must serve, so only the dependent services are compared. */
    NONE;

    /** Returns the aim of an operation, or empty if the agent neither stops, starts nor rewrites the member for it. */
    static Optional<Aim> of(OperationKind kind) {
        return switch (kind) {
            case START -> Optional.of(START);
            case RESTART, STOP, STOP_FOR_COMMAND, STOP_FOR_REBOOT -> Optional.of(RESTART);
            case STOP_FOR_UPGRADE -> Optional.of(UPGRADE);
            case DEFRAGMENT -> Optional.of(DEFRAGMENT);
            case RECOVER, JOIN, RESTORE -> Optional.of(REPLACE);
            case REBUILD -> Optional.of(REBUILD);
            case PREPARE_REBUILD, STOP_FOR_REBUILD, RELEASE, LEAVE -> Optional.of(NONE);
            case GUARD, REBOOT_LOCK, CHECK_JOIN, CLEAR_ALARM, REMOVE -> Optional.empty();
        };
    }

    boolean createsMember() {
        return this == REPLACE || this == REBUILD;
    }

    /** Returns whether the operator may change etcd's files meanwhile, and expects the change to take effect. */
    boolean appliesChanges() {
        return this == RESTART || this == UPGRADE;
    }
}
