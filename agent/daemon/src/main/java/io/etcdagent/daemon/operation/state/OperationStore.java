package io.etcdagent.daemon.operation.state;

import io.etcdagent.daemon.cluster.view.LastOperation;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import java.util.Optional;
import java.util.Set;
import org.slf4j.LoggerFactory;

/** Stores the checkpoint of the latest operation on the local disk. Each phase is written before it starts. */
public interface OperationStore {

    /** The name of the checkpoint file in the state directory. */
    String FILE_NAME = "operation.json";

    /**
     * Returns the checkpoint, or empty if none was ever written.
     *
     * @throws OperationStoreException if the checkpoint cannot be read or parsed; assuming a default could leave a
     *     member down
     */
    Optional<OperationCheckpoint> read() throws OperationStoreException;

    /** Writes the checkpoint durably. */
    void write(OperationCheckpoint checkpoint) throws OperationStoreException;

    /**
     * Writes the checkpoint. A failure is logged and ignored, because a stopped etcd must be started even if the disk
     * is full.
     */
    default void tryWrite(OperationCheckpoint checkpoint) {
        try {
            write(checkpoint);
        } catch (OperationStoreException e) {
            LoggerFactory.getLogger(OperationStore.class).warn("Continuing without a checkpoint: {}", e.getMessage());
        }
    }

    /** Returns a summary of the checkpoint, or empty if it is missing or unreadable. */
    default Optional<LastOperation> lastOperation() {
        return find().map(checkpoint -> new LastOperation(
                checkpoint.plannedState(),
                checkpoint.state(),
                checkpoint.phase(),
                Optional.ofNullable(checkpoint.previousInvocationId())));
    }

    /** Returns the checkpoint, or empty if it is missing or unreadable. Crash recovery reports the latter. */
    default Optional<OperationCheckpoint> find() {
        try {
            return read();
        } catch (OperationStoreException e) {
            LoggerFactory.getLogger(OperationStore.class).debug("{}", e.getMessage());
            return Optional.empty();
        }
    }

    /**
     * Returns whether an unfinished rebuild may be past its point of no return. True if the checkpoint is unreadable.
     */
    default boolean mayHaveCommittedRebuild() {
        try {
            return read().flatMap(OperationCheckpoint::findUnfinished)
                    .filter(OperationCheckpoint::isCommittedRebuild)
                    .isPresent();
        } catch (OperationStoreException ignored) {
            return true;
        }
    }

    /** Returns the report without the findings that are expected while a recovery or a rebuild is running. */
    default PreflightReport withoutExpectedFindings(PreflightReport report) {
        OperationCheckpoint operation = report.findings().isEmpty() ? null : find().orElse(null);
        if (operation == null || !operation.isCommittedReplacement()) {
            return report;
        }
        // The new data has new IDs. A rebuilt cluster replaces the old one, and its backup may be of any version.
        return report.excluding(
                operation.isCommittedRebuild()
                        ? Set.of(Kind.WRONG_DATA, Kind.START_BLOCKED, Kind.VERSION_SKEW, Kind.CLUSTER_REPLACED)
                        : Set.of(Kind.WRONG_DATA, Kind.START_BLOCKED));
    }
}
