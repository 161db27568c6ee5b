package io.etcdagent.daemon.health.report;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Withholds the incidents that begin during a restore or a rebuild, and discards them if that goes as planned. It writes
 * no disruption record, so a host knows of it only through its own operations. It has not gone as planned if its last
 * step fails, the next one does not come in time, or another command has to take over. Does no I/O. Not thread-safe.
 */
final class RestoreWindow {

    /** How long the other hosts may take to stop, or the source to start the new cluster. */
    private static final Duration STEP_TIMEOUT = Duration.ofMinutes(2);

    /** How long a host may wait for its turn to join, while others copy a large database. */
    private static final Duration JOIN_TIMEOUT = Duration.ofMinutes(30);

    /** How long the members may take to serve after this host's last step. */
    private static final Duration SETTLE_TIMEOUT = Duration.ofSeconds(30);

    private final IncidentTracker tracker;

    /** This host's latest step, or null while no restore is under way. */
    private @Nullable OperationView step;

    private long stepNanos;

    RestoreWindow(IncidentTracker tracker) {
        this.tracker = tracker;
    }

    boolean isOpen() {
        return step != null;
    }

    /** Notes an event of a local operation. */
    void onOperation(OperationView operation, long nanos) {
        if (step != null && !step.requestKey().equals(operation.requestKey())) {
            if (awaitsClient(step) || !step.hasDoneItsWork()) {
                close(step);
            } else if (!operation.kind().isPartOfRebuild()) {
                // The restore is done, and the next health check has yet to see that.
                return;
            }
        }
        if (step == null) {
            if (!awaitsClient(operation) && !(operation.kind().isPartOfRebuild() && operation.phase() == Phase.STOP)) {
                return;
            }
            // The client may have stopped another member just before it has reached this host.
            Duration lead =
                    operation.kind() == OperationKind.STOP_FOR_REBUILD ? IncidentTracker.RECORD_DELAY : Duration.ZERO;
            tracker.withholdSince(nanos - lead.toNanos());
        }
        step = operation;
        stepNanos = nanos;
    }

    private static boolean awaitsClient(OperationView operation) {
        return operation.state() == OperationState.SUCCEEDED
                && (operation.kind() == OperationKind.PREPARE_REBUILD
                        || operation.kind() == OperationKind.STOP_FOR_REBUILD);
    }

    /**
     * Notes a health check that the tracker has processed.
     *
     * @param well whether the check has found nothing wrong
     */
    void onHealthCheck(ClusterView view, boolean well) {
        Duration age = Duration.ofNanos(view.observedAtNanos() - stepNanos);
        if (step == null || step.state() == OperationState.RUNNING || age.isNegative()) {
            return;
        }
        Duration timeout = view.successor().isPresent() ? JOIN_TIMEOUT : STEP_TIMEOUT;
        if (awaitsClient(step) ? age.compareTo(timeout) > 0 : well || age.compareTo(SETTLE_TIMEOUT) > 0) {
            close(step);
        }
    }

    private void close(OperationView last) {
        tracker.endWithholding(/* planned= */ last.hasDoneItsWork() && !awaitsClient(last));
        step = null;
    }
}
