package io.etcdagent.ctl;

import static io.etcdagent.ctl.CommandException.usage;

import io.etcdagent.datadir.backend.SnapshotChecksum;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.SavedSnapshot;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.Download;
import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Optional;
import java.util.function.LongConsumer;

/**
 * The destination file of a snapshot. The download goes to a temporary file in the same directory, which is renamed
 * after verification, or deleted on failure or interruption.
 */
final class SnapshotTarget {

    private static final int BUFFER_SIZE = 64 * 1024;
    private static final int MIN_PAGE_SIZE = 512;

    private final Path file;
    private final Path directory;
    private final boolean force;

    /**
     * Creates a target.
     *
     * @param file an absolute path
     * @param force whether to replace an existing file
     */
    SnapshotTarget(Path file, boolean force) {
        this.file = file;
        this.directory = file.resolveSibling("");
        this.force = force;
    }

    /** Checks that the file can be created, before a snapshot is requested. */
    void validate() throws CommandException, IOException {
        if (Files.isDirectory(file)) {
            throw usage(file + " is a directory.");
        }
        if (!Files.isDirectory(directory)) {
            if (Files.exists(directory)) {
                throw usage(directory + " is not a directory.");
            }
            throw new CommandException(
                    ExitCode.USAGE,
                    Notice.of("The directory " + directory + " does not exist.")
                            .withNext("To create it", "mkdir " + ShellWords.quote(directory.toString())));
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
        Path tempFile = Files.createTempFile(
                directory,
                "." + file.getFileName() + ".",
                ".part",
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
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
        try (FileOutputStream out = new FileOutputStream(tempFile.toFile())) {
            for (int length = download.read(buffer); length >= 0; length = download.read(buffer)) {
                out.write(buffer, 0, length);
                checksum.update(ByteBuffer.wrap(buffer, 0, length));
                received += length;
                progress.accept(received);
            }
            out.getFD().sync();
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
