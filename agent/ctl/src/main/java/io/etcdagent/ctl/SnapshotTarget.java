package io.etcdagent.ctl;

import static io.etcdagent.ctl.CommandException.usage;

import io.etcdagent.datadir.backend.SnapshotChecksum;
import io.etcdagent.protocol.SavedSnapshot;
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
 * The file for a snapshot. It gets its name only when the snapshot is complete and verified. Until then the bytes are
 * in a temporary file beside it, which is deleted if the attempt fails or is interrupted.
 */
final class SnapshotTarget {

    private static final int BUFFER_SIZE = 64 * 1024;
    private static final int MIN_PAGE_SIZE = 512;

    private final Path file;
    private final Path directory;
    private final boolean force;

    /**
     * @param file as an absolute path
     * @param force whether to replace an existing file
     */
    SnapshotTarget(Path file, boolean force) {
        this.file = file;
        this.directory = file.resolveSibling("");
        this.force = force;
    }

    /** Refuses a file that cannot be created, before the agent is asked for a snapshot. */
    void validate() throws CommandException, IOException {
        if (Files.isDirectory(file)) {
            throw usage(file + " is a directory; choose a file name");
        }
        if (!Files.isDirectory(directory)) {
            throw usage(
                    Files.exists(directory)
                            ? directory + " is not a directory; choose another file name"
                            : "there is no directory " + directory + "; create it: mkdir " + directory);
        }
        if (Files.isSymbolicLink(file)) {
            // Its target would stay unchanged.
            throw usage(
                    file + " is a symbolic link and is not replaced; use its target: " + Files.readSymbolicLink(file));
        }
        if (Files.exists(file) && !Files.isRegularFile(file)) {
            throw usage(file + " is not a regular file and is not replaced; choose another file name");
        }
        if (Files.exists(file) && !force) {
            throw usage(file + " already exists; choose another file name, or add --force to replace it");
        }
    }

    /**
     * Saves a snapshot.
     *
     * @param progress receives the number of bytes so far
     * @throws IOException if the file cannot be written, or the snapshot is damaged
     */
    SavedSnapshot save(Download download, LongConsumer progress) throws AgentException, IOException {
        long bytes = download.contentLength();
        // The backend file is a whole number of pages.
        if (bytes <= SnapshotChecksum.BYTES || bytes % MIN_PAGE_SIZE != SnapshotChecksum.BYTES) {
            throw new IOException("it has " + bytes + " bytes, which is not a complete snapshot");
        }
        long freeBytes = Files.getFileStore(directory).getUsableSpace();
        if (freeBytes < bytes) {
            throw new IOException("it needs " + bytes + " bytes, but " + directory + " has only " + freeBytes
                    + " free; free some space, or use another disk");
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

    /** Returns the SHA-256 of all that was written, in hexadecimal. */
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
            throw new IOException("it was damaged in transit: " + mismatch.get());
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

    /** Unlike an atomic move, this one replaces nothing. */
    private void moveIfAbsent(Path tempFile) throws IOException {
        try {
            Files.move(tempFile, file);
        } catch (FileAlreadyExistsException e) {
            throw new IOException(file + " was created in the meantime and is not replaced without --force", e);
        }
    }

    private static void deleteQuietly(Path tempFile) {
        try {
            Files.deleteIfExists(tempFile);
        } catch (IOException e) {
            // Its name ends with .part, so nobody takes it for a snapshot.
            return;
        }
    }
}
