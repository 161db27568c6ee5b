package io.etcdagent.daemon.storage;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Optional;

/** A small text file. When a write returns, its content has reached the disk. */
public final class AtomicFile {

    private final Path path;

    /** @param path an absolute path; its directory must exist */
    public AtomicFile(Path path) {
        this.path = path;
    }

    public Path path() {
        return path;
    }

    /** The content; empty if the file does not exist. */
    public Optional<String> read() throws IOException {
        try {
            return Optional.of(Files.readString(path, StandardCharsets.UTF_8));
        } catch (NoSuchFileException e) {
            return Optional.empty();
        }
    }

    /**
     * Replaces the file. After a crash at any moment it has either the old or the new content. The content is written
     * to a new file and synced, that file is renamed to this one, and the directory is synced, so that the renaming
     * survives, too (rename(2), fsync(2)).
     */
    public void write(String content) throws IOException {
        Path temporary = path.resolveSibling(path.getFileName() + ".new");
        writeAndSync(temporary, content, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        Files.move(temporary, path, StandardCopyOption.ATOMIC_MOVE);
        syncParent(path);
    }

    /**
     * Overwrites the file in place, for a file in a directory that the agent may not write to. A crash can leave the
     * beginning of the new content followed by the rest of the old one. So a beginning that both have in common is
     * always intact.
     */
    public void overwrite(String content) throws IOException {
        writeAndSync(path, content, StandardOpenOption.WRITE, LinkOption.NOFOLLOW_LINKS);
    }

    private static void writeAndSync(Path file, String content, OpenOption... options) throws IOException {
        try (FileChannel channel = FileChannel.open(file, options)) {
            ByteBuffer bytes = ByteBuffer.wrap(content.getBytes(StandardCharsets.UTF_8));
            while (bytes.hasRemaining()) {
                channel.write(bytes);
            }
            channel.truncate(bytes.limit());
            channel.force(true);
        }
    }

    /** Removes the file durably; no effect if it does not exist. */
    public void remove() throws IOException {
        if (Files.deleteIfExists(path)) {
            syncParent(path);
        }
    }

    /**
     * Renames the file, to make room for a new one. The suffix and the first free number are added to its name, so it
     * never replaces a file that was moved aside earlier.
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
        Files.move(path, target);
        syncParent(path);
        return target;
    }

    /**
     * Syncs the directory of this entry, so that files created, renamed or removed there survive a crash (fsync(2)).
     */
    public static void syncParent(Path entry) throws IOException {
        try (FileChannel directory = FileChannel.open(requireParent(entry), StandardOpenOption.READ)) {
            directory.force(true);
        }
    }

    static Path requireParent(Path entry) {
        Path parent = entry.getParent();
        if (parent == null) {
            throw new IllegalArgumentException(entry + " has no directory");
        }
        return parent;
    }
}
