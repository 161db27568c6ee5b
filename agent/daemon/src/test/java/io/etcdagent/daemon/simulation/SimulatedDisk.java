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
    private Optional<OperationCheckpoint> written = Optional.empty();
    private long writtenAt;
    private Consumer<OperationCheckpoint> beforeWrite = entry -> {};
    private int refusals;

    SimulatedDisk(Scheduler scheduler) {
        this.scheduler = scheduler;
    }

    /** Gets each entry that an agent is about to write, on the agent's thread. */
    void beforeWrite(Consumer<OperationCheckpoint> look) {
        beforeWrite = look;
    }

    /** Rejects this many of the next writes, as a full disk does. */
    void refuse(int writes) {
        refusals = writes;
    }

    /** The present entry, for observers outside the agent. */
    Optional<OperationCheckpoint> last() {
        return written;
    }

    /** Whether an agent that finds this entry knows that etcd may be down because of a stop. */
    boolean tellsOfStop() {
        return written.filter(entry -> entry.state() == OperationState.RUNNING && entry.phase() == Phase.STOP)
                .isPresent();
    }

    long writtenAt() {
        return writtenAt;
    }

    /** Loses everything that was written. */
    void lose() {
        written = Optional.empty();
    }

    @Override
    public Optional<OperationCheckpoint> read() {
        scheduler.note("reads its journal");
        return written;
    }

    @Override
    public void write(OperationCheckpoint entry) throws OperationStoreException {
        beforeWrite.accept(entry);
        scheduler.handOver("writes its journal:", entry);
        if (refusals > 0) {
            refusals--;
            IOException full = new IOException("No space left on device");
            throw new OperationStoreException("the journal cannot be written: " + full.getMessage(), full);
        }
        written = Optional.of(entry);
        writtenAt = scheduler.nanos();
        scheduler.handOver("syncs its journal");
    }
}
