package io.etcdagent.daemon.host.files;

import io.etcdagent.datadir.files.SafeFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Optional;
import java.util.Set;

/** A small text file with durable writes. */
public final class AtomicFile {

    private final Path path;

    /** Creates a handle for an absolute path whose parent directory exists. */
    public AtomicFile(Path path) {
        this.path = path;
    }

    public Path path() {
        return path;
    }

    /** Returns the content, or empty if the file does not exist. */
    public Optional<String> read() throws IOException {
        try {
            return Optional.of(SafeFiles.readString(path));
        } catch (NoSuchFileException e) {
            return Optional.empty();
        }
    }

    /**
     * Replaces the content atomically, so that a crash leaves either the old or the new content. Writes and syncs a
     * temporary file, renames it, and then syncs the directory (rename(2), fsync(2)).
     */
    public void write(String content) throws IOException {
        Path temporary = path.resolveSibling(path.getFileName() + ".new");
        try (FileChannel channel =
                SafeFiles.open(temporary, Set.of(StandardOpenOption.CREATE, StandardOpenOption.WRITE))) {
            ByteBuffer bytes = ByteBuffer.wrap(content.getBytes(StandardCharsets.UTF_8));
            while (bytes.hasRemaining()) {
                channel.write(bytes);
            }
            channel.truncate(bytes.limit());
            channel.force(true);
        }
        SafeFiles.move(temporary, path, StandardCopyOption.ATOMIC_MOVE);
        syncParent(path);
    }

    /**
     * Like {@link #write}, but does nothing unless this process runs as the owner of the directory. A manual check run
     * as root would leave a file that the agent cannot read.
     */
    public void writeIfOwner(String content) throws IOException {
        if (Files.getOwner(path.resolveSibling(".")).getName().equals(System.getProperty("user.name"))) {
            write(content);
        }
    }

    /**
     * Renames the file by appending the suffix and the first unused number. Never replaces an existing file.
     *
     * @return the new path
     */
    public Path moveAside(String suffix) throws IOException {
        Path target;
        int number = 0;
        do {
            number++;
            target = path.resolveSibling(path.getFileName() + "." + suffix + "-" + number);
        } while (Files.exists(target, LinkOption.NOFOLLOW_LINKS));
        SafeFiles.move(path, target);
        syncParent(path);
        return target;
    }

    /** Syncs the parent directory, which makes the creation, renaming or deletion of the entry durable (fsync(2)). */
    public static void syncParent(Path entry) throws IOException {
        try (FileChannel directory = SafeFiles.open(requireParent(entry), Set.of(StandardOpenOption.READ))) {
            directory.force(true);
        }
    }

    public static Path requireParent(Path entry) {
        Path parent = entry.getParent();
        if (parent == null) {
            throw new IllegalArgumentException(entry + " has no parent directory");
        }
        return parent;
    }
}
