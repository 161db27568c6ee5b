package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Response.Subscriber;
import io.etcdagent.daemon.api.metrics.AgentMetrics;
import io.etcdagent.daemon.api.metrics.EventCounters;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.health.HealthMonitors;
import io.etcdagent.daemon.health.HealthReports;
import io.etcdagent.daemon.inspect.ClientDisconnectedException;
import io.etcdagent.daemon.inspect.DataReader;
import io.etcdagent.daemon.inspect.DataReader.Query;
import io.etcdagent.daemon.inspect.Output;
import io.etcdagent.daemon.inspect.ReadBudget;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.engine.DisruptionUnlocker;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.restore.RestorePreviews;
import io.etcdagent.daemon.restore.RestoreServices;
import io.etcdagent.daemon.restore.RollbackAcceptance;
import io.etcdagent.daemon.restore.Uploads;
import io.etcdagent.daemon.space.StorageLimits;
import io.etcdagent.daemon.undelete.UndeleteHistory;
import io.etcdagent.daemon.undelete.Undeletes;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.GuardResponse;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RestorePreview;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.UndeleteRequest;
import io.etcdagent.protocol.UndeleteResult;
import io.etcdagent.protocol.UnlockRequest;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The services behind the API routes, shared by all listeners. Methods may block for the duration of a few etcd calls.
 *
 * @param backups supplies the backups on this node without blocking
 * @param backupStarter starts a backup or a verification and returns immediately
 * @param metrics supplies the Prometheus metrics without blocking
 */
public record AgentApi(
        Health health,
        Operations operations,
        Rollouts rollouts,
        Locks locks,
        Data data,
        RollbackAcceptor rollbackAcceptor,
        JobGuard guard,
        Supplier<BackupsView> backups,
        BackupStarter backupStarter,
        Uploader uploader,
        RestorePreviewer previewer,
        Undeleter undeleter,
        Supplier<String> metrics) {

    /**
     * Connects the routes with the features.
     *
     * @param restartCheck refuses a request while the agent is about to restart itself
     */
    public static AgentApi create(
            HostContext host,
            ClusterServices cluster,
            OperationServices services,
            HealthMonitors monitors,
            HealthReports reports,
            RestoreServices restore,
            StorageLimits storage,
            EventCounters counters,
            RestartCheck restartCheck) {
        ClusterAccess access = cluster.access();
        Backups backups = reports.localChecks().backups();
        Coordination coordination = services.coordination();
        ReadBudget reads = storage.reads();
        UndeleteHistory undeletes = new UndeleteHistory(host.stateDirectory(), host.time());
        HealthApi health = new HealthApi(reports, monitors.registry(), services, undeletes, host.time());
        DisruptionUnlocker unlocker = new DisruptionUnlocker(
                services.localEtcd(),
                services.observer(),
                coordination.record(),
                services.lifecycle().starter(),
                reports.operations(),
                host.time());
        RollbackAcceptance acceptance = new RollbackAcceptance(
                services.localEtcd(),
                services.observer(),
                host.connections(),
                host.time(),
                cluster.otherClusters(),
                cluster.rollbacks(),
                reports.rollouts()::abortActive);
        AgentMetrics metrics = new AgentMetrics(host.identity().agentVersion(), counters, reports);
        Uploader uploader = (requestId, bytes, content) -> {
            // Otherwise the restore would cause that restart, which deletes the copy.
            restartCheck.refuseIfRestarting(OperationKind.RESTORE);
            return restore.uploads().receive(requestId, bytes, content);
        };
        return new AgentApi(
                health,
                new OperationsApi(reports.operations(), restartCheck),
                new RolloutsApi(reports.rollouts(), counters::recordRefusals),
                new LockApi(coordination, unlocker, access, host.time()),
                new DataApi(DataReader.create(host, access, cluster.damage(), health, reads)),
                acceptance::accept,
                reports.localChecks().guard()::decide,
                backups::view,
                backups::submit,
                uploader,
                new RestorePreviews(host, access, restore, reads)::preview,
                new Undeletes(host, access, storage.quota(), reads, undeletes)::run,
                metrics::render);
    }

    /** Accepts an intentional restore of the cluster. */
    @FunctionalInterface
    public interface RollbackAcceptor {
        AcceptedRollback accept(String requestedBy, String reason, @Nullable List<String> acceptLoss)
                throws RequestRefusedException;
    }

    /** Decides whether a pending systemd job may stop etcd. */
    @FunctionalInterface
    public interface JobGuard {
        GuardResponse decide(GuardRequest request, String requestedBy);
    }

    /** Starts a backup or a verification. */
    @FunctionalInterface
    public interface BackupStarter {
        BackupsView start(BackupRequest request) throws RequestRefusedException;
    }

    /** Receives the file for a restore, which can take hours. The caller must release the result. */
    @FunctionalInterface
    public interface Uploader {
        Uploads.Hold receive(String requestId, long bytes, InputStream content)
                throws ApiException, RequestRefusedException;
    }

    /** Says what a restore would do to the keys, which can take a minute. See {@link RestorePreviews#preview}. */
    @FunctionalInterface
    public interface RestorePreviewer {
        RestorePreview preview(OperationRequest request, Runnable heartbeat);
    }

    /** Creates absent keys while they arrive. See {@link Undeletes#run}. */
    @FunctionalInterface
    public interface Undeleter {
        UndeleteResult run(UndeleteRequest request, DataInputStream keys, String requestedBy) throws IOException;
    }

    /** Reports the health of this node and the cluster. Does not require a quorum. */
    public interface Health {

        HealthReport health();

        /**
         * Returns a report based on a check that started after this call, or the latest report if the check takes more
         * than a few seconds.
         */
        HealthReport freshHealth();

        MembersView members();

        HistoryView history();

        /** Diagnoses why the local member is down or unhealthy. */
        DiagnosisReport diagnosis() throws ApiException;
    }

    /** Manages operations on the local member. */
    public interface Operations {

        /**
         * Starts an operation and returns immediately.
         *
         * @param key the idempotency key. Repeating a request with the same key returns the same operation, even after
         *     an agent restart. Reusing the key for a different request fails
         */
        OperationView start(OperationRequest request, Optional<IdempotencyKey> key, Caller caller)
                throws ApiException, RequestRefusedException;

        /** Returns the recent operations on this node, latest first. */
        List<OperationView> operations();

        OperationView operation(String id) throws RequestRefusedException;

        /** Notes that the client of a request lives, until the returned action is run. */
        Runnable connectOwner(String requestId);

        /** Cancels an operation. Fails if the operation has already started to stop etcd. */
        OperationView cancel(String id) throws RequestRefusedException;

        /**
         * Sends all retained events to the subscriber, followed by new events until the operation finishes.
         *
         * @return an action that unsubscribes
         */
        Runnable followOperation(String id, Subscriber<? super OperationEvent> subscriber)
                throws RequestRefusedException;
    }

    /** Manages cluster-wide rollouts. */
    public interface Rollouts {

        /** Starts or plans a rollout and returns immediately. See {@link Operations#start} for the key. */
        RolloutView startRollout(RolloutRequest request, Optional<IdempotencyKey> key, Caller caller)
                throws RequestRefusedException;

        /** Returns the active rollout, or the most recent one. */
        RolloutView rollout() throws ApiException;

        /** Returns one of the last ten rollouts. */
        RolloutView rollout(String id) throws ApiException;

        /**
         * Pauses, resumes or aborts the current rollout.
         *
         * @param targetState {@code PAUSED}, {@code RUNNING} or {@code ABORTED}
         */
        RolloutView changeRollout(RolloutState targetState, RolloutChangeRequest request, Caller caller)
                throws RequestRefusedException;

        /** Notes the report of the client that runs the current rollout. */
        RolloutView reportRollout(RolloutReport report) throws RequestRefusedException;

        /**
         * Sends the current rollout and each change to the subscriber, until the rollout finishes or is paused.
         *
         * @return an action that unsubscribes
         */
        Runnable followRollout(Subscriber<? super RolloutView> subscriber) throws ApiException;
    }

    /** Accesses the coordination state in etcd. Requires a quorum. */
    public interface Locks {

        LockView lock() throws ApiException;

        /** Removes the disruption record of an abandoned operation. Fails if removing it may be unsafe. */
        LockView unlock(UnlockRequest request, Caller caller) throws ApiException, RequestRefusedException;

        AlarmsView alarms() throws ApiException;
    }

    /** Reads the data in etcd. */
    public interface Data {

        void execute(Query query, Output output) throws ApiException, ClientDisconnectedException;
    }
}
