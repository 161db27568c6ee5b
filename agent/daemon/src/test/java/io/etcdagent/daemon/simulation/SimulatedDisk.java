package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.operation.OperationStore;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * A node's journal, on a disk that outlives the agent. If an agent crashes during a write, the next one finds the old
 * or the new entry.
 */
final class SimulatedDisk implements OperationStore {

    private final Scheduler scheduler;
    private Optional<OperationCheckpoint> stored = Optional.empty();
    private long writtenAt;
    private Consumer<OperationCheckpoint> beforeWrite = checkpoint -> {};
    private int failuresLeft;

    SimulatedDisk(Scheduler scheduler) {
        this.scheduler = scheduler;
    }

    /** Gets each entry that an agent is about to write, on the agent's thread. */
    void beforeWrite(Consumer<OperationCheckpoint> listener) {
        beforeWrite = listener;
    }

    /** Rejects this many of the next writes, as a full disk does. */
    void failNextWrites(int writes) {
        failuresLeft = writes;
    }

    /** The present entry, for observers outside the agent. */
    Optional<OperationCheckpoint> storedCheckpoint() {
        return stored;
    }

    /** Whether an agent that finds this entry knows that etcd may be down because of a stop. */
    boolean isInStopPhase() {
        return stored.filter(
                        checkpoint -> checkpoint.state() == OperationState.RUNNING && checkpoint.phase() == Phase.STOP)
                .isPresent();
    }

    long writtenAt() {
        return writtenAt;
    }

    /** Loses everything that was written. */
    void wipe() {
        stored = Optional.empty();
    }

    @Override
    public Optional<OperationCheckpoint> read() {
        scheduler.record("reads its journal");
        return stored;
    }

    @Override
    public void write(OperationCheckpoint checkpoint) throws OperationStoreException {
        beforeWrite.accept(checkpoint);
        scheduler.yieldToOthers("writes its journal:", checkpoint);
        if (failuresLeft > 0) {
            failuresLeft--;
            IOException cause = new IOException("No space left on device");
            throw new OperationStoreException("the journal cannot be written: " + cause.getMessage(), cause);
        }
        stored = Optional.of(checkpoint);
        writtenAt = scheduler.nanos();
        scheduler.yieldToOthers("syncs its journal");
    }
}
