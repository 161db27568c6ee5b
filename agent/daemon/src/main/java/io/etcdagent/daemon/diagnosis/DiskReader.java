package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.diagnosis.DiskEvidence.State;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.backend.BoltCheck;
import io.etcdagent.datadir.backend.KeyStore;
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
    private static final Duration WITHIN = Duration.ofSeconds(4);

    /** A snapshot's term and index (server/etcdserver/api/snap/snapshotter.go). */
    private static final Pattern SNAPSHOT = Pattern.compile("^[0-9a-f]{16}-([0-9a-f]{16})\\.snap$");

    private static final String BACKEND = "member/snap/db";

    private final LockTable locks;
    private final LongSupplier nanoClock;

    // A diagnosis may be requested every few seconds, so a log that has not changed since is not read again.
    private Map<Path, Map<String, Object>> lastFiles = Map.of();
    private Optional<WalSummary> last = Optional.empty();
    private Optional<FileChange> checkedBackend = Optional.empty();
    private Optional<String> backendDamage = Optional.empty();

    /** @param locks show whether an etcd is using a log */
    public DiskReader(LockTable locks, LongSupplier nanoClock) {
        this.locks = locks;
        this.nanoClock = nanoClock;
    }

    /** @param checkBackend whether to check the backend file too, which takes as long as reading the log */
    DiskEvidence read(LocalMember member, boolean etcdDown, boolean checkBackend) {
        Path directory = member.settings().dataDirectory().value();
        Path walDirectory = walDirectory(member);
        Optional<WalSummary> wal = Optional.empty();
        Optional<String> trouble = Optional.empty();
        if (etcdDown) {
            try {
                wal = Optional.of(wal(MemberFiles.of(directory, member.walDirectory())));
            } catch (NoSuchFileException e) {
                // The names of the files, which are read below, show what is missing.
            } catch (AccessDeniedException e) {
                trouble = Optional.of("this agent may not read " + e.getFile() + " (see: ls -ln " + e.getFile() + ")");
            } catch (IOException | UncheckedIOException e) {
                trouble = Optional.of(String.valueOf(e.getMessage()));
            }
        }
        State state = State.HOLDS_FILES;
        List<String> segments = List.of();
        List<String> snapshots = List.of();
        try {
            if (files(directory).isEmpty()) {
                state = State.EMPTY;
            }
            segments = names(walDirectory);
            snapshots = names(directory.resolve("member/snap"));
        } catch (NoSuchFileException | NotDirectoryException e) {
            state = State.MISSING;
        } catch (IOException e) {
            state = State.UNREADABLE;
        }
        return new DiskEvidence(
                directory,
                state,
                walDirectory,
                (int) segments.stream().filter(name -> name.endsWith(".wal")).count(),
                snapshots.contains("db"),
                snapshots.stream()
                        .flatMap(name -> SNAPSHOT.matcher(name).results())
                        .mapToLong(name -> Long.parseUnsignedLong(name.group(1), 16))
                        .max(),
                freeBytes(directory),
                wal,
                trouble.map(why -> "The member's log on the disk could not be read: " + why),
                checkBackend ? backendDamage(directory.resolve(BACKEND)) : Optional.empty());
    }

    private static Path walDirectory(LocalMember member) {
        return member.walDirectory()
                .orElseGet(() -> member.settings().dataDirectory().value().resolve("member/wal"));
    }

    /** What changes if somebody replaces, repairs or gives away the member's data. */
    static List<Path> dataFiles(LocalMember member) {
        Path directory = member.settings().dataDirectory().value();
        return List.of(directory, directory.resolve("member"), directory.resolve(BACKEND), walDirectory(member));
    }

    /** The same check as {@code db check}; empty if the file is sound, or could not be checked in time. */
    private synchronized Optional<String> backendDamage(Path file) {
        Optional<FileChange> version = FileChange.latest(List.of(file));
        if (!version.equals(checkedBackend)) {
            checkedBackend = version;
            backendDamage = checkBackend(file).map(damage -> "The check of the file found: " + damage + ".");
        }
        return backendDamage;
    }

    private Optional<String> checkBackend(Path file) {
        Deadline deadline = Deadline.after(WITHIN, nanoClock);
        try {
            BoltCheck.Result result = KeyStore.read(
                            file,
                            store -> store.check(() -> {
                                if (deadline.passed()) {
                                    throw new UncheckedIOException(new IOException("timed out"));
                                }
                            }))
                    .value();
            return result.damages().stream().findFirst().map(Object::toString);
        } catch (CorruptionException e) {
            return Optional.of(e.corruption().toString());
        } catch (IOException | UncheckedIOException e) {
            // The diagnosis then advises db check, which has no time limit.
            return Optional.empty();
        }
    }

    /** Reads the log. It must not change meanwhile: if etcd is started, a half-written log looks like damage. */
    private synchronized WalSummary wal(MemberFiles where) throws IOException {
        Map<Path, Map<String, Object>> files = stamps(where);
        if (last.isPresent() && files.equals(lastFiles)) {
            return last.get();
        }
        List<String> segments = MemberFiles.segments(where.wal());
        Deadline deadline = Deadline.after(WITHIN, nanoClock);
        WalSummary read = WalSummary.of(where, locks, () -> {
            if (deadline.passed()) {
                throw new IOException("it was not read to its end within " + WITHIN.toSeconds()
                        + " s; to read all of it: etcd-agentctl wal summary --dir " + where.wal());
            }
        });
        if (!stamps(where).equals(files)) {
            throw new IOException("it changed while it was read; try again: etcd-agentctl diagnose");
        }
        Path newest = where.wal().resolve(segments.get(segments.size() - 1));
        if (!locks.free(newest)) {
            throw new IOException("another process may be using it (see: fuser -v " + newest
                    + "); try again: etcd-agentctl diagnose");
        }
        // Only a successful result is remembered: an obstacle may disappear without any change to the files.
        lastFiles = files;
        last = Optional.of(read);
        return read;
    }

    /**
     * Everything that changes when somebody writes, replaces or gives away a file. Nobody can set its {@code ctime}.
     */
    private static Map<Path, Map<String, Object>> stamps(MemberFiles where) throws IOException {
        Map<Path, Map<String, Object>> stamps = new HashMap<>();
        for (Path directory : List.of(where.wal(), where.snap())) {
            for (Path file : files(directory)) {
                try {
                    stamps.put(file, Files.readAttributes(file, "unix:ino,size,lastModifiedTime,ctime"));
                } catch (NoSuchFileException e) {
                    // The target of a link may still exist for another process.
                    throw new IOException(file + " is a broken link, or was just removed", e);
                }
            }
        }
        return stamps;
    }

    /**
     * The names of the files; empty only if there is no such directory. A directory that cannot be read is not empty.
     */
    private static List<String> names(Path directory) throws IOException {
        try {
            return files(directory).stream()
                    .map(file -> String.valueOf(file.getFileName()))
                    .toList();
        } catch (NoSuchFileException | NotDirectoryException e) {
            return List.of();
        }
    }

    private static List<Path> files(Path directory) throws IOException {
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
