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
 * An operation store that survives agent crashes. Writes are atomic: after a crash, either the old or the new
 * checkpoint is found.
 */
final class SimulatedDisk implements OperationStore {

    private final Scheduler scheduler;
    private Optional<OperationCheckpoint> storedCheckpoint = Optional.empty();
    private long lastWriteNanos;
    private Consumer<OperationCheckpoint> beforeWrite = checkpoint -> {};
    private int remainingFailures;

    SimulatedDisk(Scheduler scheduler) {
        this.scheduler = scheduler;
    }

    /** Sets a listener that is called on the agent's thread before each write. */
    void beforeWrite(Consumer<OperationCheckpoint> listener) {
        beforeWrite = listener;
    }

    /** Fails the given number of writes, as a full disk would. */
    void failNextWrites(int writes) {
        remainingFailures = writes;
    }

    /** Returns the stored checkpoint without adding to the trace. */
    Optional<OperationCheckpoint> storedCheckpoint() {
        return storedCheckpoint;
    }

    /**
     * Returns whether the stored checkpoint is in the stop phase, from which a restarted agent concludes that etcd may
     * have been stopped.
     */
    boolean isInStopPhase() {
        return storedCheckpoint
                .filter(checkpoint -> checkpoint.state() == OperationState.RUNNING && checkpoint.phase() == Phase.STOP)
                .isPresent();
    }

    long lastWriteNanos() {
        return lastWriteNanos;
    }

    void wipe() {
        storedCheckpoint = Optional.empty();
    }

    @Override
    public Optional<OperationCheckpoint> read() {
        scheduler.record("read checkpoint");
        return storedCheckpoint;
    }

    @Override
    public void write(OperationCheckpoint checkpoint) throws OperationStoreException {
        beforeWrite.accept(checkpoint);
        scheduler.yieldToOthers("write checkpoint:", checkpoint);
        if (remainingFailures > 0) {
            remainingFailures--;
            IOException cause = new IOException("No space left on device");
            throw new OperationStoreException("Cannot write the checkpoint: " + cause.getMessage(), cause);
        }
        storedCheckpoint = Optional.of(checkpoint);
        lastWriteNanos = scheduler.nanos();
        scheduler.yieldToOthers("fsync checkpoint");
    }
}
