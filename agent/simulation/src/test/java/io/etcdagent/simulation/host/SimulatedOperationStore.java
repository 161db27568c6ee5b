package io.etcdagent.simulation.host;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.operation.state.FileOperationStore;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.simulation.filesystem.Content;
import io.etcdagent.simulation.filesystem.Inode;
import io.etcdagent.simulation.kernel.Scheduler;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.function.Consumer;

/** Wraps the production operation store on a simulated disk, to inject failures and to let invariants read it. */
public final class SimulatedOperationStore implements OperationStore {

    private static final String FILE = SimulatedDisk.STATE_DIRECTORY + "/" + FILE_NAME;

    private final Scheduler scheduler;
    private final SimulatedDisk disk;
    private final OperationStore delegate;
    private long lastWriteNanos;
    private Consumer<OperationCheckpoint> beforeWrite = checkpoint -> {};
    private Consumer<OperationCheckpoint> afterWrite = checkpoint -> {};
    private Consumer<OperationCheckpoint> observer = checkpoint -> {};
    private int remainingFailures;

    // Invariants and health checks read the checkpoint far more often than it changes.
    private Content parsedContent = Content.EMPTY;
    private Optional<OperationCheckpoint> parsedCheckpoint = Optional.empty();

    SimulatedOperationStore(Scheduler scheduler, SimulatedDisk disk) {
        this.scheduler = scheduler;
        this.disk = disk;
        this.delegate = new FileOperationStore(new AtomicFile(disk.path(FILE)));
    }

    /** Sets a listener that is called on the agent's thread before each write. */
    public void beforeWrite(Consumer<OperationCheckpoint> listener) {
        beforeWrite = listener;
    }

    /** Sets a listener that is called on the agent's thread once a write is durable. */
    public void afterWrite(Consumer<OperationCheckpoint> listener) {
        afterWrite = listener;
    }

    /** Sets a listener for invariants, which is called before each write and is not replaced by fault injection. */
    public void observeWrites(Consumer<OperationCheckpoint> listener) {
        observer = listener;
    }

    /** Fails the given number of writes, as a full disk would. */
    public void failNextWrites(int writes) {
        remainingFailures = writes;
    }

    /** Returns the stored checkpoint without adding to the trace. */
    public Optional<OperationCheckpoint> storedCheckpoint() {
        Content content = disk.find(FILE).map(Inode::content).orElse(Content.EMPTY);
        if (content != parsedContent) {
            parsedContent = content;
            parsedCheckpoint = content == Content.EMPTY ? Optional.empty() : Optional.of(parse(content));
        }
        return parsedCheckpoint;
    }

    private static OperationCheckpoint parse(Content content) {
        try {
            return VersionedJson.read(
                    new String(content.bytes(), StandardCharsets.UTF_8),
                    StoredFormat.CHECKPOINT,
                    OperationCheckpoint.class,
                    FILE);
        } catch (CoordinationException e) {
            throw new IllegalStateException("the checkpoint was not written atomically", e);
        }
    }

    /**
     * Returns whether the stored checkpoint is in the stop phase, from which a restarted agent concludes that etcd may
     * have been stopped.
     */
    public boolean isInStopPhase() {
        return storedCheckpoint()
                .filter(checkpoint -> checkpoint.state() == OperationState.RUNNING && checkpoint.phase() == Phase.STOP)
                .isPresent();
    }

    public long lastWriteNanos() {
        return lastWriteNanos;
    }

    /** Deletes the checkpoint. */
    public void wipe() {
        disk.delete(SimulatedDisk.STATE_DIRECTORY, FILE_NAME);
    }

    @Override
    public Optional<OperationCheckpoint> read() throws OperationStoreException {
        // An empty file can only be the result of a missing sync, which the production store reports.
        return storedCheckpoint().isEmpty() ? delegate.read() : storedCheckpoint();
    }

    @Override
    public void write(OperationCheckpoint checkpoint) throws OperationStoreException {
        observer.accept(checkpoint);
        beforeWrite.accept(checkpoint);
        scheduler.yieldToOthers("write checkpoint:", checkpoint);
        if (remainingFailures > 0) {
            remainingFailures--;
            IOException cause = new IOException("No space left on device");
            throw new OperationStoreException("Cannot write the checkpoint: " + cause.getMessage(), cause);
        }
        delegate.write(checkpoint);
        lastWriteNanos = scheduler.nanos();
        afterWrite.accept(checkpoint);
        scheduler.yieldToOthers("fsync checkpoint");
    }
}
