package io.etcdagent.datadir;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The directories in which a member keeps its files (etcd, server/storage/datadir).
 *
 * @param wal the directory with the segments of the write-ahead log
 * @param snap the directory with the backend file and the snapshots; it may not exist
 */
public record MemberFiles(Path wal, Path snap) {

    /** Sequence number and first index. etcd ignores files with other names. */
    private static final Pattern SEGMENT_NAME = Pattern.compile("[0-9a-f]{16}-[0-9a-f]{16}\\.wal");

    /**
     * Finds both directories.
     *
     * @param directory etcd's data directory, the directory {@code member} in it, or the one with the segments
     * @param walDirectory the value of etcd's {@code --wal-dir}; empty if that is not set
     * @throws NoSuchFileException if there is no log; the message is for operators
     */
    public static MemberFiles of(Path directory, Optional<Path> walDirectory) throws IOException {
        Path member = Files.isDirectory(directory.resolve("member")) ? directory.resolve("member") : directory;
        Path snap = member.resolve("snap");
        if (walDirectory.isPresent()) {
            return new MemberFiles(requireDirectory(walDirectory.get()), snap);
        }
        if (Files.isDirectory(member.resolve("wal"))) {
            return new MemberFiles(member.resolve("wal"), snap);
        }
        if (segments(requireDirectory(directory)).isEmpty()) {
            throw new NoSuchFileException(
                    directory.toString(),
                    null,
                    "there is no write-ahead log in it (member/wal or *.wal); if etcd uses --wal-dir, add that"
                            + " option");
        }
        return new MemberFiles(directory, directory.toAbsolutePath().normalize().resolveSibling("snap"));
    }

    private static Path requireDirectory(Path directory) throws IOException {
        if (!Files.isDirectory(directory)) {
            throw new NoSuchFileException(
                    directory.toString(),
                    null,
                    Files.exists(directory) ? "it is not a directory" : "it does not exist");
        }
        return directory;
    }

    /**
     * Opens a regular file for reading. It refuses a directory, which could be opened too, and a pipe, on which the
     * call would wait for a writer.
     *
     * @throws IOException if the file does not exist, is not a regular file, or may not be read
     */
    public static FileChannel open(Path file) throws IOException {
        if (!Files.readAttributes(file, BasicFileAttributes.class).isRegularFile()) {
            throw new IOException(file + " is not a regular file");
        }
        return FileChannel.open(file, StandardOpenOption.READ);
    }

    /** The names of a log's segments, in the order in which etcd reads them. */
    public static List<String> segments(Path directory) throws IOException {
        return listNames(directory, SEGMENT_NAME);
    }

    /** The file names in a directory that match the whole pattern, sorted. */
    public static List<String> listNames(Path directory, Pattern pattern) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(file -> String.valueOf(file.getFileName()))
                    .filter(pattern.asMatchPredicate())
                    .sorted()
                    .toList();
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }
}
