package io.etcdagent.daemon.operation.state;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.ShellWords;
import java.io.IOException;
import java.util.Optional;

/** An {@link OperationStore} backed by one JSON file. */
public final class FileOperationStore implements OperationStore {

    private final AtomicFile file;

    public FileOperationStore(AtomicFile file) {
        this.file = file;
    }

    @Override
    public Optional<OperationCheckpoint> read() throws OperationStoreException {
        try {
            Optional<String> json = file.read();
            return json.isEmpty()
                    ? Optional.empty()
                    : Optional.of(VersionedJson.read(
                            json.get(),
                            StoredFormat.CHECKPOINT,
                            OperationCheckpoint.class,
                            "the checkpoint " + file.path()));
        } catch (IOException | CoordinationException e) {
            Notice notice = Notice.of("Cannot read the checkpoint " + file.path() + ": " + e.getMessage())
                    .withDetail(
                            "Operations on this node are blocked until the file is moved aside and the agent is restarted.")
                    .withNext(NextStep.here(
                            "To move it aside",
                            new Shell("mv " + ShellWords.quote(file.path()) + " "
                                    + ShellWords.quote(file.path() + ".corrupt"))));
            throw new OperationStoreException(notice, e);
        }
    }

    @Override
    public void write(OperationCheckpoint checkpoint) throws OperationStoreException {
        try {
            file.write(VersionedJson.write(StoredFormat.CHECKPOINT, checkpoint));
        } catch (IOException e) {
            throw new OperationStoreException("Cannot write the checkpoint " + file.path() + ": " + e.getMessage(), e);
        }
    }
}
