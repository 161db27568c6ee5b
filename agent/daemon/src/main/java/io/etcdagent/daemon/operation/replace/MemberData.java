package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.data.SnapshotException;
import io.etcdagent.daemon.data.SnapshotFile;
import io.etcdagent.daemon.data.SnapshotFile.VerifiedSnapshot;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.gates.RecoverGates.DataState;
import io.etcdagent.daemon.storage.DataDirectory;
import io.etcdagent.daemon.storage.DataDirectory.Rename;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.ShellWords;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The data of this node's member, which a recovery moves aside and never deletes, and the snapshots that a recovery
 * takes first and keeps.
 */
public class MemberData {

    private static final Logger log = LoggerFactory.getLogger(MemberData.class);

    /** Room for two segments of the WAL, for which etcd reserves 64 MB each, and as much again to work in. */
    static final long MARGIN_BYTES = 256L << 20;

    private final Optional<DataDirectory> directory;
    private final Path stateDirectory;
    private final Time time;

    /**
     * Changes nothing yet.
     *
     * @param directory empty if etcd's settings are not known
     * @param stateDirectory an existing directory; snapshots are kept in {@code snapshots} there
     */
    public MemberData(Optional<DataDirectory> directory, Path stateDirectory, Time time) {
        this.directory = directory;
        this.stateDirectory = stateDirectory;
        this.time = time;
    }

    /**
     * Whether the data can be moved aside, and whether there is room for the data of a new member. Changes nothing.
     *
     * @param deadId the member whose data it is, in hexadecimal
     * @param maxDbSize the size of the largest backend file of the others, in bytes
     */
    public DataState check(String deadId, long maxDbSize) {
        if (directory.isEmpty()) {
            return new DataState.Immovable(
                    "the data directory of this node's etcd is not known",
                    "See what was found: etcd-agent --check-config");
        }
        String plan;
        try {
            plan = directory.get().plan(deadId, time.now()).stream()
                    .map(rename -> rename.from() + " to " + rename.to())
                    .collect(Collectors.joining(", "));
        } catch (IOException e) {
            return new DataState.Immovable(
                    String.valueOf(e.getMessage()), "Once that is fixed, check again: etcd-agentctl recover --dry-run");
        }
        try {
            long snapshotFree = Files.getFileStore(stateDirectory).getUsableSpace();
            long dataFree = directory.get().usableSpace();
            // Volumes of one pool are different devices and still share their free space.
            boolean shared = directory.get().isOnSameDevice(stateDirectory) || snapshotFree == dataFree;
            // A quarter more, because the others keep growing meanwhile.
            long needed = maxDbSize + maxDbSize / 4 + MARGIN_BYTES + (shared ? maxDbSize : 0);
            return new DataState.Movable(
                    plan.isEmpty() ? "no data" : plan, dataFree, needed, snapshotFree, maxDbSize + (MARGIN_BYTES >> 4));
        } catch (IOException e) {
            return new DataState.Immovable("the free space could not be read: " + e, "See: df -h");
        }
    }

    /**
     * Moves the data aside. What was moved already for the same member and time stays as it is.
     *
     * @return the directories that are kept; none if there was no data
     * @throws IOException with a message for operators
     */
    public List<Path> moveAside(String deadId, Instant timestamp) throws IOException {
        DataDirectory dataDirectory =
                directory.orElseThrow(() -> new IOException("the data directory of this node's etcd is not known"));
        List<Rename> plan = dataDirectory.plan(deadId, timestamp);
        dataDirectory.moveAside(plan);
        return existingTargets(plan);
    }

    /** What was moved aside for that member and time. */
    public List<Path> findMovedAside(String deadId, Instant timestamp) {
        try {
            return directory.isPresent() ? existingTargets(directory.get().plan(deadId, timestamp)) : List.of();
        } catch (IOException e) {
            return List.of();
        }
    }

    private static List<Path> existingTargets(List<Rename> renames) {
        return renames.stream().map(Rename::to).filter(Files::exists).toList();
    }

    /** The command that deletes the old data, for an operator to copy. */
    static String deleteCommand(List<Path> paths) {
        return "rm -r -- "
                + paths.stream().map(path -> ShellWords.quote(path.toString())).collect(Collectors.joining(" "));
    }

    /** The current size of the data in bytes, as far as it can be read. It grows while a new member copies its data. */
    public long sizeBytes() {
        try {
            return directory.isPresent() ? directory.get().sizeInBytes() : 0;
        } catch (IOException | UncheckedIOException e) {
            // Files may disappear while they are counted; the next count is soon.
            log.debug("the size of the data could not be read", e);
            return 0;
        }
    }

    /**
     * Takes a snapshot of a member, verifies it, and keeps it where only the agent's user can read it.
     *
     * @param name of its file, without the extension
     * @param onProgress called whenever more data has arrived
     */
    public VerifiedSnapshot takeSnapshot(EtcdConnection member, String name, Runnable onProgress)
            throws SnapshotException {
        Path snapshots = stateDirectory.resolve("snapshots");
        try {
            if (!Files.isDirectory(snapshots)) {
                Files.createDirectory(
                        snapshots, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
            }
            deletePartialSnapshots(snapshots);
        } catch (IOException e) {
            throw new SnapshotException("no snapshot can be saved in " + snapshots + ": " + e, e);
        }
        return new SnapshotFile(snapshotPath(name)).take(member, onProgress);
    }

    Path snapshotPath(String name) {
        return stateDirectory.resolve("snapshots").resolve(name + ".db");
    }

    /**
     * Deletes incomplete snapshots of an agent that died. Each operation uses its own file name, so nothing would
     * overwrite them.
     */
    private static void deletePartialSnapshots(Path snapshots) throws IOException {
        try (DirectoryStream<Path> files = Files.newDirectoryStream(snapshots, "*.part")) {
            for (Path file : files) {
                Files.deleteIfExists(file);
            }
        }
    }
}
