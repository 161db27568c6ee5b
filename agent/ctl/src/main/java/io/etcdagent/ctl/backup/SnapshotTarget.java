package io.etcdagent.ctl.backup;

import static io.etcdagent.ctl.core.CommandException.usage;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.InterruptHook;
import io.etcdagent.datadir.backend.SnapshotChecksum;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.SavedSnapshot;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.Download;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.LongConsumer;

/**
 * The destination file of a snapshot. The download goes to a temporary file in the same directory, which is renamed
 * after verification, or deleted on failure or interruption.
 */
public final class SnapshotTarget {

    private static final int BUFFER_SIZE = 64 * 1024;
    private static final int MIN_PAGE_SIZE = 512;

    private static final int WRITABLE_BY_GROUP_OR_OTHERS = 0022;
    private static final int STICKY_BIT = 01000;

    private final Path file;
    private final Path directory;
    private final boolean force;

    /**
     * Creates a target.
     *
     * @param file an absolute path
     * @param force whether to replace an existing file
     */
    public SnapshotTarget(Path file, boolean force) {
        this.file = file;
        this.directory = file.resolveSibling("");
        this.force = force;
    }

    /**
     * Checks that the file can be created, before a snapshot is requested.
     *
     * @param etcdUser the etcd user, or empty if it is root or the current user. This user controls the content of the
     *     snapshot, so it must not be able to redirect the destination as well
     */
    public void validate(Optional<UserPrincipal> etcdUser) throws CommandException, IOException {
        if (Files.isDirectory(file)) {
            throw usage(file + " is a directory.");
        }
        if (!Files.isDirectory(directory)) {
            if (Files.exists(directory)) {
                throw usage(directory + " is not a directory.");
            }
            throw usage(
                    "The directory " + directory + " does not exist.",
                    NextStep.forCaller("To create it", "mkdir " + ShellWords.quote(directory)));
        }
        Optional<Path> unsafePath = etcdUser.isEmpty() ? Optional.empty() : findRedirectable(directory, etcdUser.get());
        if (unsafePath.isPresent()) {
            throw usage("User " + etcdUser.get().getName() + " may be able to modify " + unsafePath.get()
                    + " and redirect " + directory + " to any directory. Choose another one, such as /var/backups.");
        }
        if (Files.isSymbolicLink(file)) {
            // The rename would replace the link and leave its target unchanged.
            throw usage(file + " is a symbolic link. Specify its target instead: " + Files.readSymbolicLink(file));
        }
        if (Files.exists(file) && !Files.isRegularFile(file)) {
            throw usage(file + " is not a regular file.");
        }
        if (Files.exists(file) && !force) {
            throw usage(file + " already exists. Add --force to replace it.");
        }
    }

    /** Returns a directory or symbolic link that the user could modify to redirect the given absolute path. */
    private static Optional<Path> findRedirectable(Path path, UserPrincipal user) throws IOException {
        Path parent = Path.of("/");
        for (Path name : path) {
            Path entry = parent.resolve(name);
            if (isReplaceable(entry, parent, user)) {
                return Optional.of(parent);
            }
            if (Files.isSymbolicLink(entry)) {
                Optional<Path> unsafePath =
                        Files.getOwner(entry, LinkOption.NOFOLLOW_LINKS).equals(user)
                                ? Optional.of(entry)
                                : findRedirectable(parent.resolve(Files.readSymbolicLink(entry)), user);
                if (unsafePath.isPresent()) {
                    return unsafePath;
                }
            }
            parent = entry.toRealPath();
        }
        return Optional.empty();
    }

    /** Returns whether the user may be able to rename an entry. The user is assumed to be in every group. */
    private static boolean isReplaceable(Path entry, Path parent, UserPrincipal user) throws IOException {
        if (Files.getOwner(parent).equals(user)) {
            return true;
        }
        int mode = (Integer) Files.getAttribute(parent, "unix:mode");
        return (mode & WRITABLE_BY_GROUP_OR_OTHERS) != 0
                && ((mode & STICKY_BIT) == 0
                        || Files.getOwner(entry, LinkOption.NOFOLLOW_LINKS).equals(user));
    }

    /**
     * Downloads, verifies and saves a snapshot.
     *
     * @param progress receives the number of bytes downloaded so far
     * @throws IOException if the file cannot be written, or the snapshot is corrupt
     */
    SavedSnapshot save(Download download, LongConsumer progress) throws AgentException, IOException {
        long bytes = download.contentLength();
        // A snapshot consists of whole database pages and a checksum.
        if (bytes <= SnapshotChecksum.BYTES || bytes % MIN_PAGE_SIZE != SnapshotChecksum.BYTES) {
            throw new IOException("The snapshot has an invalid size (" + bytes + " bytes).");
        }
        long freeBytes = Files.getFileStore(directory).getUsableSpace();
        if (freeBytes < bytes) {
            throw new IOException("The snapshot needs " + FileSize.format(bytes) + ", but " + directory + " has only "
                    + FileSize.format(freeBytes) + " free.");
        }
        Path tempFile = directory.resolve("." + file.getFileName() + "."
                + Long.toUnsignedString(ThreadLocalRandom.current().nextLong()) + ".part");
        InterruptHook interruptHook = new InterruptHook(() -> deleteQuietly(tempFile));
        try {
            String sha256 = write(download, tempFile, progress);
            publish(tempFile);
            return new SavedSnapshot(file.toString(), bytes, sha256);
        } finally {
            deleteQuietly(tempFile);
            interruptHook.remove();
        }
    }

    /** Writes the download to the file, and returns its SHA-256 in hexadecimal. */
    private static String write(Download download, Path tempFile, LongConsumer progress)
            throws AgentException, IOException {
        SnapshotChecksum checksum = new SnapshotChecksum(download.contentLength() - SnapshotChecksum.BYTES);
        long received = 0;
        byte[] buffer = new byte[BUFFER_SIZE];
        // The file is opened only once, because the directory's owner can replace it with a symbolic link.
        try (FileChannel channel = FileChannel.open(
                tempFile,
                Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")))) {
            OutputStream out = Channels.newOutputStream(channel);
            for (int length = download.read(buffer); length >= 0; length = download.read(buffer)) {
                out.write(buffer, 0, length);
                checksum.update(ByteBuffer.wrap(buffer, 0, length));
                received += length;
                progress.accept(received);
            }
            channel.force(true);
        }
        Optional<String> mismatch = checksum.mismatch();
        if (mismatch.isPresent()) {
            throw new IOException("The snapshot was corrupted in transit: " + mismatch.get());
        }
        return checksum.snapshotSha256();
    }

    private void publish(Path tempFile) throws IOException {
        if (force) {
            Files.move(tempFile, file, StandardCopyOption.ATOMIC_MOVE);
        } else {
            moveIfAbsent(tempFile);
        }
        try (FileChannel channel = FileChannel.open(directory, StandardOpenOption.READ)) {
            channel.force(true);
        }
    }

    /** Moves the file without ATOMIC_MOVE, which would replace an existing file. */
    private void moveIfAbsent(Path tempFile) throws IOException {
        try {
            Files.move(tempFile, file);
        } catch (FileAlreadyExistsException e) {
            throw new IOException(file + " was created during the download. Add --force to replace it.", e);
        }
    }

    private static void deleteQuietly(Path tempFile) {
        try {
            Files.deleteIfExists(tempFile);
        } catch (IOException ignored) {
            // The .part suffix keeps the file from being mistaken for a snapshot.
        }
    }
}
