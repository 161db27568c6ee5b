package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.recover.RecoverGates.DataState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.ShellWords;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Manages the data directory of the local member during a membership change. */
public class MemberData {

    private static final Logger log = LoggerFactory.getLogger(MemberData.class);

    /** The disk space needed besides the database: two WAL segments of 64 MB, and as much again as working space. */
    public static final long MARGIN_BYTES = 256L << 20;

    private static final String UNKNOWN_DIRECTORY = "cannot determine etcd's data directory";

    private final Optional<DataDirectory> directory;

    /**
     * Creates an instance without accessing the disk.
     *
     * @param directory etcd's data directory, or empty if etcd's settings are unavailable
     */
    public MemberData(Optional<DataDirectory> directory) {
        this.directory = directory;
    }

    /**
     * Checks whether the data can be moved aside and whether there is enough space for a new member. Changes nothing.
     *
     * @param maxDbSize the size of the largest database file of the other members, in bytes
     */
    public DataState check(long maxDbSize) {
        if (directory.isEmpty()) {
            return new DataState.Immovable(
                    UNKNOWN_DIRECTORY, "To see the detected settings, run 'etcd-agent --check-config'");
        }
        List<Path> paths;
        try {
            directory.get().checkReplaceable();
            paths = directory.get().findData();
        } catch (IOException e) {
            return new DataState.Immovable(String.valueOf(e.getMessage()), "After fixing this, retry the command.");
        }
        try {
            // Add 25% because the database keeps growing during the recovery.
            long requiredBytes = maxDbSize + maxDbSize / 4 + MARGIN_BYTES;
            return new DataState.Movable(paths, directory.get().usableSpace(), requiredBytes);
        } catch (IOException e) {
            return new DataState.Immovable(
                    "cannot determine the free disk space: " + e, "To check the disks, run 'df -h'");
        }
    }

    /**
     * Returns the data directory.
     *
     * @throws IOException if its location is unknown
     */
    public DataDirectory directory() throws IOException {
        return directory.orElseThrow(() -> new IOException(UNKNOWN_DIRECTORY));
    }

    /** Returns the directories with the data that an operation has moved aside. */
    public List<Path> findMovedAside(OperationCheckpoint checkpoint) {
        return directory
                .map(data -> data.findMovedAside(checkpoint.oldDataSuffix()))
                .orElse(List.of());
    }

    /**
     * Removes the start inhibitor if the operation created it. A failure is only logged, because the preflight reports
     * a leftover inhibitor.
     */
    void removeStartInhibitor(String operationId) {
        try {
            if (directory.isPresent() && directory.get().isStartBlockedBy(operationId)) {
                directory.get().unblockStart();
            }
        } catch (IOException e) {
            log.warn("Cannot remove the start inhibitor: {}", e.toString());
        }
    }

    /**
     * Completes an interrupted installation of the staged data. This requires no quorum. The staged data may be the
     * latest copy, so it must be available to a rebuild.
     */
    void completeInstallation(OperationCheckpoint checkpoint) {
        try {
            if (checkpoint.phase() == Phase.MOVE_ASIDE && directory().hasStagedData()) {
                directory().installStaged(checkpoint.oldDataSuffix());
                directory().deleteStaging();
            }
        } catch (IOException e) {
            log.warn("Cannot install the staged data: {}", e.toString());
        }
    }

    /** Returns a shell command that deletes the given directories. */
    public static String deleteCommand(List<Path> paths) {
        return "rm -r -- " + ShellWords.join(paths.stream().map(Path::toString).toList());
    }

    /** Returns the current size of the data including the staged data, or 0 if it cannot be read. */
    public long sizeBytes() {
        return measure(data -> data.sizeInBytes() + data.staging().sizeInBytes());
    }

    /** Returns how much of the database has been staged, in bytes, or 0 if that cannot be read. */
    long stagedDatabaseBytes() {
        return measure(data -> data.staging().databaseSizeInBytes());
    }

    private interface Measurement {
        long bytesIn(DataDirectory data) throws IOException;
    }

    private long measure(Measurement measurement) {
        try {
            return directory.isPresent() ? measurement.bytesIn(directory.get()) : 0;
        } catch (IOException | UncheckedIOException e) {
            // Files may disappear during the scan. The caller polls again shortly.
            log.debug("Cannot read the size of the data directory", e);
            return 0;
        }
    }
}
