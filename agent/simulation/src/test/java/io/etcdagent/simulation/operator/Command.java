package io.etcdagent.simulation.operator;

import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.UnlockRequest;

/** What an {@link Invocation} does. */
public sealed interface Command {

    /** Returns whether the command can change the state of a host or of the cluster. */
    default boolean isMutating() {
        return true;
    }

    /** The commands that print a report with next steps. */
    enum Report implements Command {
        HEALTH,
        DIAGNOSE,
        /** The command {@code lock}. */
        LOCK,
        /** The command {@code unlock} without an operation ID. */
        UNLOCK_OPTIONS,
        /** A purely informational command, such as {@code journalctl}. */
        OTHER;

        @Override
        public boolean isMutating() {
            return false;
        }
    }

    /**
     * A command that starts an operation.
     *
     * @param requiresConfirmation whether etcd-agentctl shows a dry run and asks for confirmation
     */
    record Operation(OperationRequest request, boolean requiresConfirmation) implements Command {
        @Override
        public boolean isMutating() {
            return !request.dryRun();
        }
    }

    record Unlock(UnlockRequest request) implements Command {}

    record AcceptRollback(AcceptRollbackRequest request) implements Command {}

    record Cancel(String operation) implements Command {}

    record Backup() implements Command {}

    /** The systemctl commands that change a unit. */
    enum Systemctl implements Command {
        START_ETCD,
        STOP_ETCD,
        RESTART_ETCD,
        ENABLE_ETCD,
        START_AGENT,
        RESTART_AGENT
    }

    /** The command {@code etcdctl member remove}. */
    record RemoveMember(String id) implements Command {}

    /** The command {@code etcdctl alarm disarm}, after the compaction and defragmentation that its step asks for. */
    record DisarmAlarms() implements Command {}

    /** The command {@code etcdctl defrag}. */
    record Defragment() implements Command {}

    /** The command {@code etcdctl member update}. */
    record UpdateMember(String id, String peerUrl) implements Command {}

    /** The command {@code etcdctl member promote}. */
    record PromoteMember(String id) implements Command {}
}
