package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.decision.gates.RecoverGates.DataState;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.keyspace.SnapshotException;
import io.etcdagent.daemon.etcd.keyspace.SnapshotFile;
import io.etcdagent.daemon.etcd.keyspace.SnapshotFile.VerifiedSnapshot;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.transfer.TransferProgress;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Manages the files involved in a membership change: the data directory of the local member, and the snapshot that is
 * taken beforehand.
 */
public class MemberData {

    private static final Logger log = LoggerFactory.getLogger(MemberData.class);

    /** The disk space needed besides the database: two WAL segments of 64 MB, and as much again as working space. */
    static final long MARGIN_BYTES = 256L << 20;

    private static final String UNKNOWN_DIRECTORY = "cannot determine etcd's data directory";

    private final Optional<DataDirectory> directory;
    private final Path stateDirectory;

    /**
     * Creates an instance without accessing the disk.
     *
     * @param directory etcd's data directory, or empty if etcd's settings are unavailable
     * @param stateDirectory the agent's state directory, which must exist; snapshots are stored below it
     */
    public MemberData(Optional<DataDirectory> directory, Path stateDirectory) {
        this.directory = directory;
        this.stateDirectory = stateDirectory;
    }

    /**
     * Checks whether the data can be moved aside and whether there is enough space for a new member. Changes nothing.
     *
     * @param maxDbSize the size of the largest database file of the other members, in bytes
     * @param snapshotBytes the size of the snapshot, or 0 if none is taken
     */
    public DataState check(long maxDbSize, long snapshotBytes) {
        if (directory.isEmpty()) {
            return new DataState.Immovable(
                    UNKNOWN_DIRECTORY, "To see the detected settings, run: etcd-agent --check-config");
        }
        List<Path> paths;
        try {
            directory.get().checkReplaceable();
            paths = directory.get().findData();
        } catch (IOException e) {
            return new DataState.Immovable(String.valueOf(e.getMessage()), "After fixing this, retry the command.");
        }
        try {
            long snapshotFree = Files.getFileStore(stateDirectory).getUsableSpace();
            long dataFree = directory.get().usableSpace();
            // Volumes in the same storage pool are different devices but share their free space.
            boolean sharedStorage = directory.get().isOnSameDevice(stateDirectory) || snapshotFree == dataFree;
            // Add 25% because the database keeps growing during the recovery.
            long requiredBytes = maxDbSize + maxDbSize / 4 + MARGIN_BYTES + (sharedStorage ? snapshotBytes : 0);
            return new DataState.Movable(
                    paths,
                    dataFree,
                    requiredBytes,
                    snapshotFree,
                    snapshotBytes == 0 ? 0 : snapshotBytes + (MARGIN_BYTES >> 4));
        } catch (IOException e) {
            return new DataState.Immovable(
                    "cannot determine the free disk space: " + e, "To check the disks, run: df -h");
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
        return "rm -r -- "
                + paths.stream().map(path -> ShellWords.quote(path.toString())).collect(Collectors.joining(" "));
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

    /**
     * Takes and verifies a snapshot of a member, and stores it where only the agent's user can read it.
     *
     * @param name the file name without its extension
     * @param onProgress called whenever data is received
     */
    public VerifiedSnapshot takeSnapshot(
            EtcdConnection member, String name, Time time, Consumer<TransferProgress> onProgress)
            throws SnapshotException {
        Path snapshots = stateDirectory.resolve("snapshots");
        try {
            if (!Files.isDirectory(snapshots)) {
                Files.createDirectory(
                        snapshots, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
            }
            deletePartialSnapshots(snapshots);
        } catch (IOException e) {
            throw new SnapshotException("Cannot save a snapshot in " + snapshots + ": " + e, e);
        }
        return new SnapshotFile(snapshotPath(name), time).take(member, onProgress);
    }

    /** Returns the file of a snapshot that was taken under this name. */
    Optional<Path> findSnapshot(String name) {
        return Optional.of(snapshotPath(name)).filter(Files::exists);
    }

    private Path snapshotPath(String name) {
        return stateDirectory.resolve("snapshots").resolve(name + ".db");
    }

    /**
     * Deletes partial snapshots left behind by a crash. Each operation uses its own file name, so they would otherwise
     * accumulate.
     */
    private static void deletePartialSnapshots(Path snapshots) throws IOException {
        try (DirectoryStream<Path> files = Files.newDirectoryStream(snapshots, "*.part")) {
            for (Path file : files) {
                Files.deleteIfExists(file);
            }
        }
    }
}
