package io.etcdagent.datadir;

import io.etcdagent.datadir.files.SafeFiles;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The directories that hold a member's WAL, database file and snapshots. The layout is defined in etcd's {@code
 * server/storage/datadir} package.
 *
 * @param wal the directory of the WAL segments
 * @param snap the directory of the database file and the snapshots; may not exist
 */
public record MemberFiles(Path wal, Path snap) {

    /** Matches the name of a WAL segment: its sequence number and first index. etcd ignores other files. */
    private static final Pattern SEGMENT_NAME = Pattern.compile("[0-9a-f]{16}-[0-9a-f]{16}\\.wal");

    /**
     * Locates both directories.
     *
     * @param directory etcd's data directory, its {@code member} subdirectory, or the WAL directory
     * @param walDirectory the value of etcd's {@code --wal-dir}, if set
     * @throws NoSuchFileException if no WAL is found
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
                    "no WAL found (member/wal or *.wal); pass etcd's exact data directory, and its --wal-dir if it has one");
        }
        return new MemberFiles(directory, directory.toAbsolutePath().normalize().resolveSibling("snap"));
    }

    /** Returns the directory that contains the database file and the snapshots. */
    public static Path snapDirectory(Path dataDirectory) {
        return dataDirectory.resolve("member/snap");
    }

    /** Returns the bbolt database file in a data directory. */
    public static Path databaseFile(Path dataDirectory) {
        return snapDirectory(dataDirectory).resolve("db");
    }

    private static Path requireDirectory(Path directory) throws IOException {
        if (!Files.isDirectory(directory)) {
            throw new NoSuchFileException(
                    directory.toString(), null, Files.exists(directory) ? "not a directory" : "no such directory");
        }
        return directory;
    }

    /**
     * Opens a regular file for reading. Rejects other file types, because opening a directory would succeed and opening
     * a FIFO would block.
     *
     * @throws IOException if the file is missing, unreadable or not a regular file
     */
    public static FileChannel open(Path file) throws IOException {
        if (!SafeFiles.readAttributes(file).isRegularFile()) {
            throw new IOException(file + " is not a regular file");
        }
        return SafeFiles.open(file, Set.of(StandardOpenOption.READ));
    }

    /** Returns the names of the WAL segments in replay order. */
    public static List<String> segments(Path directory) throws IOException {
        return listNames(directory, SEGMENT_NAME);
    }

    /** Returns the sorted names of the files that fully match the pattern. */
    public static List<String> listNames(Path directory, Pattern pattern) throws IOException {
        return SafeFiles.list(directory).stream()
                .map(file -> String.valueOf(file.getFileName()))
                .filter(pattern.asMatchPredicate())
                .toList();
    }
}
