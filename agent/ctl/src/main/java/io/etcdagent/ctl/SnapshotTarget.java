package io.etcdagent.ctl;

import static io.etcdagent.ctl.CommandFailure.usage;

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

    private static final int PIECE = 64 * 1024;
    private static final int SMALLEST_PAGE = 512;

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
    void refuseIfTaken() throws CommandFailure, IOException {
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
        if (bytes <= SnapshotChecksum.BYTES || bytes % SMALLEST_PAGE != SnapshotChecksum.BYTES) {
            throw new IOException("it has " + bytes + " bytes, which is not a complete snapshot");
        }
        long free = Files.getFileStore(directory).getUsableSpace();
        if (free < bytes) {
            throw new IOException("it needs " + bytes + " bytes, but " + directory + " has only " + free
                    + " free; free some space, or use another disk");
        }
        Path part = Files.createTempFile(
                directory,
                "." + file.getFileName() + ".",
                ".part",
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
        InterruptHook interrupted = new InterruptHook(() -> deleteQuietly(part));
        try {
            String sha256 = write(download, part, progress);
            publish(part);
            return new SavedSnapshot(file.toString(), bytes, sha256);
        } finally {
            deleteQuietly(part);
            interrupted.remove();
        }
    }

    /** Returns the SHA-256 of all that was written, in hexadecimal. */
    private static String write(Download download, Path part, LongConsumer progress)
            throws AgentException, IOException {
        SnapshotChecksum checksum = new SnapshotChecksum(download.contentLength() - SnapshotChecksum.BYTES);
        long got = 0;
        byte[] piece = new byte[PIECE];
        try (FileOutputStream out = new FileOutputStream(part.toFile())) {
            for (int length = download.read(piece); length >= 0; length = download.read(piece)) {
                out.write(piece, 0, length);
                checksum.update(ByteBuffer.wrap(piece, 0, length));
                got += length;
                progress.accept(got);
            }
            out.getFD().sync();
        }
        Optional<String> mismatch = checksum.mismatch();
        if (mismatch.isPresent()) {
            throw new IOException("it was damaged in transit: " + mismatch.get());
        }
        return checksum.ofWhole();
    }

    private void publish(Path part) throws IOException {
        if (force) {
            Files.move(part, file, StandardCopyOption.ATOMIC_MOVE);
        } else {
            moveUnlessTaken(part);
        }
        try (FileChannel synced = FileChannel.open(directory, StandardOpenOption.READ)) {
            synced.force(true);
        }
    }

    /** Unlike an atomic move, this one replaces nothing. */
    private void moveUnlessTaken(Path part) throws IOException {
        try {
            Files.move(part, file);
        } catch (FileAlreadyExistsException e) {
            throw new IOException(file + " was created in the meantime and is not replaced without --force", e);
        }
    }

    private static void deleteQuietly(Path part) {
        try {
            Files.deleteIfExists(part);
        } catch (IOException e) {
            // Its name ends with .part, so nobody takes it for a snapshot.
            return;
        }
    }
}
