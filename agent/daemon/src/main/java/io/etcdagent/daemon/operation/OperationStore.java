package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.UnitHistory.LastOperation;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.PhaseRules;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import java.io.IOException;
import java.util.Optional;
import java.util.Set;
import org.slf4j.LoggerFactory;

/** Records on this node's disk what the agent is about to do, before it does it. */
public interface OperationStore {

    /** The name of its file in the state directory. */
    String FILE_NAME = "operation.json";

    /** The last entry. A journal that cannot be understood is an error: guessing could leave a member down. */
    Optional<OperationCheckpoint> read() throws OperationStoreException;

    /** What this agent did to etcd last; empty if that cannot be read. */
    default Optional<LastOperation> lastOperation() {
        try {
            return read().map(last -> new LastOperation(
                    last.operationId(),
                    last.kind(),
                    last.state(),
                    last.phase(),
                    Optional.ofNullable(last.previousInvocationId())));
        } catch (OperationStoreException e) {
            LoggerFactory.getLogger(OperationStore.class).debug("{}", e.getMessage());
            return Optional.empty();
        }
    }

    /** The report without the findings that a running recovery or rebuild has caused deliberately. */
    default PreflightReport withoutExpectedFindings(PreflightReport report) {
        Optional<LastOperation> last = report.findings().isEmpty() ? Optional.empty() : lastOperation();
        if (last.isEmpty()
                || last.get().state() != OperationState.RUNNING
                || !PhaseRules.isCommittedReplacement(
                        last.get().kind(), last.get().phase())) {
            return report;
        }
        // The new data has new IDs. A rebuilt cluster has no other member, and may come from a backup of any version.
        return report.excluding(
                last.get().kind() == OperationKind.REBUILD
                        ? Set.of(Kind.WRONG_DATA, Kind.VERSION_SKEW)
                        : Set.of(Kind.WRONG_DATA));
    }

    /** Writes the entry and returns when it has reached the disk. */
    void write(OperationCheckpoint checkpoint) throws OperationStoreException;

    /**
     * Writes the entry, and only logs a failure. For steps that must not depend on the disk: an etcd that is down is
     * started even if nothing can be written.
     */
    default void tryWrite(OperationCheckpoint checkpoint) {
        try {
            write(checkpoint);
        } catch (OperationStoreException e) {
            LoggerFactory.getLogger(OperationStore.class).warn("continuing without the journal: {}", e.getMessage());
        }
    }

    /** A journal in one file, which is replaced as a whole. */
    static OperationStore of(AtomicFile file) {
        return new OperationStore() {
            @Override
            public Optional<OperationCheckpoint> read() throws OperationStoreException {
                try {
                    Optional<String> text = file.read();
                    return text.isEmpty()
                            ? Optional.empty()
                            : Optional.of(VersionedJson.read(
                                    text.get(), OperationCheckpoint.class, "the journal " + file.path()));
                } catch (IOException | CoordinationException e) {
                    throw new OperationStoreException(
                            "the journal " + file.path() + " cannot be read: " + e.getMessage()
                                    + "; nothing is stopped on this node until it is moved aside and the agent"
                                    + " restarted: mv "
                                    + file.path() + " " + file.path() + ".aside",
                            e);
                }
            }

            @Override
            public void write(OperationCheckpoint checkpoint) throws OperationStoreException {
                try {
                    file.write(VersionedJson.write(checkpoint));
                } catch (IOException e) {
                    throw new OperationStoreException(
                            "the journal " + file.path() + " cannot be written: " + e.getMessage(), e);
                }
            }
        };
    }
}
