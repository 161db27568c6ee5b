package io.etcdagent.daemon.restore;

import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationField;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/**
 * Takes this host out of a rebuild that has not happened; see {@link OperationKind#RELEASE}. Its success on the source is
 * the client's proof that the old members may be started again. Can be repeated after a crash.
 */
public final class RebuildReleaseOperation extends Operation {

    private final RestoreServices restore;

    public RebuildReleaseOperation(OperationRun run, OperationServices services, RestoreServices restore) {
        super(run, services);
        this.restore = restore;
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        OperationStore store = services.coordination().store();
        try {
            if (store.mayHaveCommittedRebuild() || hasNewCluster()) {
                return OperationResult.refused(
                        OperationKind.RELEASE,
                        List.of(GateView.fail(
                                GateId.NOT_REBUILT, "The rebuild on this host is past its point of no return.")));
            }
            endRestartLoop();
            restore.replacement().participant().release();
            Optional<OperationCheckpoint> stored = store.read();
            if (stored.flatMap(OperationCheckpoint::findUnfinished)
                    .filter(OperationCheckpoint::isCommittedMembershipChange)
                    .isEmpty()) {
                // An agent that has restarted since the preparation no longer knows that the staged data is of that.
                restore.restoredData().deleteStaged();
            }
            if (OperationField.START_ETCD.isSetIn(run.request())) {
                lifecycle.starter().startOrFail();
            }
            if (stored.isPresent() && stored.get().isStopForRebuild()) {
                store.write(stored.get().afterUndo(OperationState.CANCELED));
            }
            return OperationResult.of(OperationState.SUCCEEDED, run.node().memberName() + " keeps its old data.");
        } catch (IOException | UnitException | OperationStoreException e) {
            return OperationResult.of(
                    OperationState.FAILED,
                    Notice.of("Cannot go back to the old data.").withDetail(FileErrors.describe(e)));
        }
    }

    /**
     * Stops the unit of a host without data if something has started it since the rebuild stopped it. Without the
     * inhibitor, systemd's next attempt would succeed, and a majority of such hosts would form an empty cluster.
     */
    private void endRestartLoop() throws IOException, UnitException, InterruptedException {
        if (restore.replacement().participant().holdsBackEmptyMember()) {
            UnitState unit = localEtcd.unit().state();
            // An etcd that still runs on deleted files may have the only copy of its data.
            if (!unit.isDown()
                    && (!lifecycle.mayBeListening() || observer.observe().isInRestartLoop())) {
                lifecycle.stopEtcd(run);
            }
        }
    }

    private boolean hasNewCluster() throws IOException {
        return restore.restoredData()
                .findInstalledRecord()
                .filter(record -> !record.clusterId().equals(run.request().cluster()))
                .isPresent();
    }
}
