package io.etcdagent.daemon.api;

import io.etcdagent.daemon.data.ClientDisconnectedException;
import io.etcdagent.daemon.data.DataReader.Query;
import io.etcdagent.daemon.data.Output;
import io.etcdagent.daemon.http.ApiException;
import io.etcdagent.daemon.http.Caller;
import io.etcdagent.daemon.http.Response.Subscriber;
import io.etcdagent.daemon.operation.IdempotencyKey;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.AgentsView;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.GatesReport;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NodeView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolesView;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutsView;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.UsersView;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Everything that the agent can be asked, by whichever listener the request came. Tests of the routes replace it. Each
 * method may block for as long as a few calls to etcd take, and throws an {@link ApiException} that says why it cannot
 * do what was requested.
 *
 * @param backups the backups on this node; does not block
 * @param backupStarter starts a backup or a verification, and returns at once
 * @param metrics the page for Prometheus; does not block
 */
public record AgentApi(
        Health health,
        Operations operations,
        Rollouts rollouts,
        Locks locks,
        Data data,
        RollbackAcceptor rollbackAcceptor,
        Supplier<BackupsView> backups,
        BackupStarter backupStarter,
        Supplier<String> metrics) {

    /** Declares that the cluster was restored on purpose. */
    @FunctionalInterface
    public interface RollbackAcceptor {
        AcceptedRollback accept(String requestedBy, String reason, boolean force) throws RequestRefusedException;
    }

    /** Starts a backup or a verification. */
    @FunctionalInterface
    public interface BackupStarter {
        BackupsView start(BackupRequest request) throws RequestRefusedException;
    }

    /** The health of this node and of the cluster. Works without a quorum. */
    public interface Health {

        HealthReport health();

        /**
         * The same report, but from a look at the cluster that began after this call, if one ends within a few seconds.
         */
        HealthReport freshHealth();

        NodeView node();

        MembersView members();

        GatesReport gates() throws ApiException;

        /** Why the local member is down or sick. */
        DiagnosisReport diagnosis();
    }

    /** Operations on this node's member. */
    public interface Operations {

        /**
         * Starts an operation and returns at once.
         *
         * @param key a second request with the same key gets the same operation, also after a restart of the agent; an
         *     {@link ApiException} if it asks for something else
         */
        OperationView start(OperationRequest request, Optional<IdempotencyKey> key, Caller caller) throws ApiException;

        /** The last operations of this node, newest first. */
        List<OperationView> operations();

        OperationView operation(String id) throws ApiException;

        /** Cancels an operation that has not stopped anything yet; an {@link ApiException} if it is too late. */
        OperationView cancel(String id, Caller caller) throws ApiException;

        /**
         * Sends the subscriber every event that is kept, and then each new one until the operation has ended.
         *
         * @return ends the subscription
         */
        Runnable followOperation(String id, Subscriber<? super OperationEvent> subscriber) throws ApiException;
    }

    /** Rollouts over all members of the cluster, one after the other. */
    public interface Rollouts {

        /** Starts a rollout and returns at once, or only plans it. The key works as in {@link Operations#start}. */
        RolloutView startRollout(RolloutRequest request, Optional<IdempotencyKey> key, Caller caller)
                throws ApiException;

        /** The last ten rollouts, newest first. */
        RolloutsView rollouts() throws ApiException;

        /** The rollout that runs or is paused, or the one that ended last. */
        RolloutView rollout() throws ApiException;

        /**
         * Pauses, resumes or aborts the current rollout.
         *
         * @param targetState {@code PAUSED}: no further member is stopped until somebody resumes it; {@code RUNNING}: members
         *     that failed are tried again; or {@code ABORTED}
         */
        RolloutView changeRollout(RolloutState targetState, RolloutChangeRequest request, Caller caller)
                throws ApiException;

        /**
         * Sends the subscriber the current rollout now and after each change, until it has ended or is paused.
         *
         * @return ends the subscription
         */
        Runnable followRollout(Subscriber<? super RolloutView> subscriber) throws ApiException;
    }

    /** What the agents of the cluster share in etcd. Without a quorum there is no answer. */
    public interface Locks {

        LockView lock() throws ApiException;

        /**
         * Removes the disruption record of an operation that will not remove it itself. An {@link ApiException} if that
         * may be unsafe.
         */
        LockView unlock(UnlockRequest request, Caller caller) throws ApiException;

        AgentsView agents() throws ApiException;

        /** The active alarms. */
        AlarmsView alarms() throws ApiException;
    }

    /** The data in etcd. Each line of an answer is an {@link io.etcdagent.protocol.InspectLine}. */
    public interface Data {

        void execute(Query query, Output output) throws ApiException, ClientDisconnectedException;

        UsersView users() throws ApiException;

        RolesView roles() throws ApiException;
    }
}
