package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.diagnosis.DiskEvidence.DirectoryState;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.backend.BoltCheck;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalSummary;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.LongSupplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Reads the data of the local member: the names of its files and, while etcd is down, its log. This takes only a few
 * seconds and little memory. Thread-safe.
 */
public final class DiskReader {

    /** Enough for several hundred megabytes on a healthy disk. Somebody is waiting for the diagnosis. */
    private static final Duration READ_TIMEOUT = Duration.ofSeconds(4);

    /** A snapshot's term and index (server/etcdserver/api/snap/snapshotter.go). */
    private static final Pattern SNAPSHOT_NAME = Pattern.compile("^[0-9a-f]{16}-([0-9a-f]{16})\\.snap$");

    private final LockTable locks;
    private final LongSupplier nanoClock;

    // A diagnosis may be requested every few seconds, so a log that has not changed since is not read again.
    private Map<Path, Map<String, Object>> cachedFingerprints = Map.of();
    private Optional<WalSummary> cachedWal = Optional.empty();
    private Optional<FileChange> checkedDatabase = Optional.empty();
    private Optional<String> databaseCorruption = Optional.empty();

    /** @param locks show whether an etcd is using a log */
    public DiskReader(LockTable locks, LongSupplier nanoClock) {
        this.locks = locks;
        this.nanoClock = nanoClock;
    }

    /** @param checkDatabase whether to check the backend file too, which takes as long as reading the log */
    DiskEvidence read(LocalMember member, boolean etcdDown, boolean checkDatabase) {
        Path directory = member.settings().dataDirectory().value();
        Path walDirectory = walDirectory(member);
        Optional<WalSummary> wal = Optional.empty();
        Optional<String> walError = Optional.empty();
        if (etcdDown) {
            try {
                wal = Optional.of(readWal(MemberFiles.of(directory, member.walDirectory())));
            } catch (NoSuchFileException e) {
                // The names of the files, which are read below, show what is missing.
            } catch (AccessDeniedException e) {
                walError = Optional.of("this agent may not read " + e.getFile() + " (see: ls -ln " + e.getFile() + ")");
            } catch (IOException | UncheckedIOException e) {
                walError = Optional.of(String.valueOf(e.getMessage()));
            }
        }
        DirectoryState state = DirectoryState.NOT_EMPTY;
        List<String> segments = List.of();
        List<String> snapshots = List.of();
        try {
            if (listFiles(directory).isEmpty()) {
                state = DirectoryState.EMPTY;
            }
            segments = listNames(walDirectory);
            snapshots = listNames(directory.resolve("member/snap"));
        } catch (NoSuchFileException | NotDirectoryException e) {
            state = DirectoryState.MISSING;
        } catch (IOException e) {
            state = DirectoryState.UNREADABLE;
        }
        return new DiskEvidence(
                directory,
                state,
                walDirectory,
                (int) segments.stream().filter(name -> name.endsWith(".wal")).count(),
                snapshots.contains("db"),
                snapshots.stream()
                        .flatMap(name -> SNAPSHOT_NAME.matcher(name).results())
                        .mapToLong(name -> Long.parseUnsignedLong(name.group(1), 16))
                        .max(),
                freeBytes(directory),
                wal,
                walError.map(reason -> "The member's log on the disk could not be read: " + reason),
                checkDatabase ? findDatabaseCorruption(MemberFiles.databaseFile(directory)) : Optional.empty());
    }

    private static Path walDirectory(LocalMember member) {
        return member.walDirectory()
                .orElseGet(() -> member.settings().dataDirectory().value().resolve("member/wal"));
    }

    /** What changes if somebody replaces, repairs or gives away the member's data. */
    static List<Path> dataFiles(LocalMember member) {
        Path directory = member.settings().dataDirectory().value();
        return List.of(
                directory, directory.resolve("member"), MemberFiles.databaseFile(directory), walDirectory(member));
    }

    /** The same check as {@code db check}; empty if the file is sound, or could not be checked in time. */
    private synchronized Optional<String> findDatabaseCorruption(Path file) {
        Optional<FileChange> version = FileChange.latest(List.of(file));
        if (!version.equals(checkedDatabase)) {
            checkedDatabase = version;
            databaseCorruption =
                    checkDatabase(file).map(corruption -> "The check of the file found: " + corruption + ".");
        }
        return databaseCorruption;
    }

    private Optional<String> checkDatabase(Path file) {
        Deadline deadline = Deadline.after(READ_TIMEOUT, nanoClock);
        try {
            BoltCheck.CheckResult result = MvccStore.read(
                            file,
                            store -> store.check(() -> {
                                if (deadline.isExpired()) {
                                    throw new UncheckedIOException(new IOException("timed out"));
                                }
                            }))
                    .value();
            return result.corruptions().stream().findFirst().map(Object::toString);
        } catch (CorruptionException e) {
            return Optional.of(e.corruption().toString());
        } catch (IOException | UncheckedIOException e) {
            // The diagnosis then advises db check, which has no time limit.
            return Optional.empty();
        }
    }

    /** Reads the log. It must not change meanwhile: if etcd is started, a half-written log looks like damage. */
    private synchronized WalSummary readWal(MemberFiles memberFiles) throws IOException {
        Map<Path, Map<String, Object>> files = fingerprints(memberFiles);
        if (cachedWal.isPresent() && files.equals(cachedFingerprints)) {
            return cachedWal.get();
        }
        List<String> segments = MemberFiles.segments(memberFiles.wal());
        Deadline deadline = Deadline.after(READ_TIMEOUT, nanoClock);
        WalSummary summary = WalSummary.of(memberFiles, locks, () -> {
            if (deadline.isExpired()) {
                throw new IOException("it was not read to its end within " + READ_TIMEOUT.toSeconds()
                        + " s; to read all of it: etcd-agentctl wal summary --dir " + memberFiles.wal());
            }
        });
        if (!fingerprints(memberFiles).equals(files)) {
            throw new IOException("it changed while it was read; try again: etcd-agentctl diagnose");
        }
        Path latestSegment = memberFiles.wal().resolve(segments.get(segments.size() - 1));
        if (!locks.isUnlocked(latestSegment)) {
            throw new IOException("another process may be using it (see: fuser -v " + latestSegment
                    + "); try again: etcd-agentctl diagnose");
        }
        // Only a successful result is remembered: an obstacle may disappear without any change to the files.
        cachedFingerprints = files;
        cachedWal = Optional.of(summary);
        return summary;
    }

    /**
     * Everything that changes when somebody writes, replaces or gives away a file. Nobody can set its {@code ctime}.
     */
    private static Map<Path, Map<String, Object>> fingerprints(MemberFiles memberFiles) throws IOException {
        Map<Path, Map<String, Object>> fingerprints = new HashMap<>();
        for (Path directory : List.of(memberFiles.wal(), memberFiles.snap())) {
            for (Path file : listFiles(directory)) {
                try {
                    fingerprints.put(file, Files.readAttributes(file, "unix:ino,size,lastModifiedTime,ctime"));
                } catch (NoSuchFileException e) {
                    // The target of a link may still exist for another process.
                    throw new IOException(file + " is a broken link, or was just removed", e);
                }
            }
        }
        return fingerprints;
    }

    /**
     * The names of the files; empty only if there is no such directory. A directory that cannot be read is not empty.
     */
    private static List<String> listNames(Path directory) throws IOException {
        try {
            return listFiles(directory).stream()
                    .map(file -> String.valueOf(file.getFileName()))
                    .toList();
        } catch (NoSuchFileException | NotDirectoryException e) {
            return List.of();
        }
    }

    private static List<Path> listFiles(Path directory) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.toList();
        } catch (UncheckedIOException e) {
            throw new IOException(e);
        }
    }

    private static OptionalLong freeBytes(Path directory) {
        try {
            return OptionalLong.of(Files.getFileStore(directory).getUsableSpace());
        } catch (IOException e) {
            return OptionalLong.empty();
        }
    }
}
