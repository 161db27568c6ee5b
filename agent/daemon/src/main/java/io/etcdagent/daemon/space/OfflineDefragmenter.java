package io.etcdagent.daemon.space;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.host.files.DatabaseSwap;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.systemd.EtcdTool;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.preflight.PendingRestart;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.files.PinnedPath;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Decides whether the local member is stopped for its defragmentation, and rewrites its database if it is. */
public record OfflineDefragmenter(OperationServices services, EtcdTool tool) {

    private static final Logger log = LoggerFactory.getLogger(OfflineDefragmenter.class);

    /** The size in use below which etcd rewrites its file within a second. A stop would gain nothing, and fails a few requests. */
    private static final long MIN_BYTES = 64L << 20;

    /** Chooses the method for a defragmentation that has not been submitted. Blocks like {@link #choose}. */
    public DefragmentMethod forecast() {
        return choose(new GateStage(OperationRequest.of(OperationKind.DEFRAGMENT), null, null, false));
    }

    /** Chooses the method. Blocks, because it may run the gates of a restart. */
    DefragmentMethod choose(GateStage stage) {
        LocalEtcd etcd = services.localEtcd();
        ClusterView cluster = services.observer().observeCluster();
        if (cluster.localStatus()
                .filter(status -> status.maxBytesInUse() < MIN_BYTES)
                .isPresent()) {
            return DefragmentMethod.SMALL_DATABASE;
        }
        if (cluster.members().filter(list -> !list.canSpareVoter()).isPresent()) {
            return DefragmentMethod.NO_SPARE_VOTER;
        }
        if (services.gates().checkControl(OperationKind.RESTART).isPresent()) {
            return DefragmentMethod.UNMANAGED;
        }
        try {
            if (tool.find().flatMap(tool.launcher()::blocker).isPresent()
                    || !tool.takesDataDirectory(List.of("defrag"))) {
                return DefragmentMethod.NO_TOOL;
            }
        } catch (IOException e) {
            return logged(DefragmentMethod.NO_TOOL, e);
        }
        try {
            swap().checkPossible();
        } catch (IOException e) {
            return logged(DefragmentMethod.FILE_NOT_REPLACEABLE, e);
        }
        if (etcd.checkPendingRestart().need() != PendingRestart.Need.NOT_REQUIRED) {
            return DefragmentMethod.PENDING_CHANGES;
        }
        return Gate.failed(checkStop(stage)).isEmpty() ? DefragmentMethod.OFFLINE : DefragmentMethod.STOP_REFUSED;
    }

    /** Evaluates the gates of a restart, without the consent to an outage that the defragmentation may have. */
    List<GateView> checkStop(GateStage stage) {
        OperationRequest restart = OperationRequest.of(OperationKind.RESTART)
                .withOverrides(stage.request().overrides());
        return services.gates().checkStop(new GateStage(restart, stage.run(), stage.claim(), stage.recordWritten()));
    }

    private static DefragmentMethod logged(DefragmentMethod method, IOException cause) {
        log.info("Cannot defragment offline: {}", FileErrors.describe(cause));
        return method;
    }

    private DatabaseSwap swap() throws IOException {
        return services.localEtcd()
                .databaseSwap()
                .orElseThrow(() -> new IOException("cannot determine etcd's data directory"));
    }

    /**
     * Rewrites the database of the stopped member. Blocks for up to the timeout, but gives up if the cluster needs the member.
     *
     * @throws EarlyStartException if another program has started etcd
     * @throws IOException if the file may not have been replaced. It is complete in any case
     */
    void rewrite(OperationRun run, Duration timeout) throws IOException, InterruptedException {
        DatabaseSwap swap = swap();
        try {
            requireStopped();
            try (PinnedPath staging = swap.stage()) {
                run.callWithHeartbeat(
                        "defragment", () -> tool.defragment(staging.path(), timeout), this::isMemberNeeded);
            } catch (IOException e) {
                // The tool times out if an etcd has locked the file first.
                requireStopped();
                throw isMemberNeeded() ? new IOException("the quorum needed this member", e) : e;
            }
            // This is never interrupted, which could leave the rename unsynced.
            run.callWithHeartbeat(
                    "swap",
                    () -> swap.install((current, result) -> {
                        requireStopped();
                        requireSameState(current, result);
                    }));
        } finally {
            swap.discard();
        }
    }

    private boolean isMemberNeeded() {
        ClusterView cluster = services.localEtcd().latestView();
        return cluster.quorum() != Quorum.SERVING
                && RemainingQuorum.of(cluster).without(cluster::isLocal).answer() == RemainingQuorum.Answer.NO;
    }

    /** etcd opens its ports before it looks for the start inhibitor (embed/etcd.go), so this also sees one outside the unit. */
    private void requireStopped() throws IOException {
        try {
            if (!services.localEtcd().unit().state().isDown()
                    || services.lifecycle().mayBeListening()) {
                throw new EarlyStartException();
            }
        } catch (UnitException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    /** Also detects an etcd that has been started, has applied writes, and has been stopped again. */
    private static void requireSameState(Path current, Path result) throws IOException {
        try {
            MvccStore.Info before = MvccStore.read(current, MvccStore::info).value();
            MvccStore.Info after = MvccStore.read(result, MvccStore::info).value();
            if (before.revision() != after.revision()
                    || !before.consistentIndex().equals(after.consistentIndex())) {
                throw new IOException("the database has changed meanwhile");
            }
        } catch (CorruptionException e) {
            throw new IOException(e.getMessage(), e);
        }
    }
}
