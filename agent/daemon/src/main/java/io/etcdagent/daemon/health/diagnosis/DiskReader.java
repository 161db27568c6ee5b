package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.CachedWalReader;
import io.etcdagent.daemon.cluster.assessment.DataContents;
import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.health.diagnosis.DiskEvidence.DirectoryState;
import io.etcdagent.daemon.health.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.backend.BoltCheck;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.files.CurrentUser;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.wal.WalSummary;
import io.etcdagent.protocol.ShellWords;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.LongSupplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Inspects the local member's data directory and database file and, while etcd is down, its WAL. Run time and memory
 * usage are bounded. Thread-safe.
 */
public final class DiskReader {

    /**
     * The timeout for reading the WAL and, separately, the database file. It allows for about 1 GB on a busy host, and
     * both reads together stay within the 60 s timeout of etcd-agentctl.
     */
    private static final Duration READ_TIMEOUT = Duration.ofSeconds(25);

    /** Matches TERM-INDEX.snap (server/etcdserver/api/snap/snapshotter.go). */
    private static final Pattern SNAPSHOT_NAME = Pattern.compile("^[0-9a-f]{16}-([0-9a-f]{16})\\.snap$");

    private final CachedWalReader walReader;
    private final LongSupplier nanoClock;

    // A diagnosis may be requested every few seconds, so results are cached until the files change.
    private @Nullable FileChange checkedDatabaseVersion;
    private @Nullable String databaseCorruption;

    public DiskReader(CachedWalReader walReader, LongSupplier nanoClock) {
        this.walReader = walReader;
        this.nanoClock = nanoClock;
    }

    /**
     * Reads the member's data.
     *
     * @param checkDatabase whether to also check the database file, which can take as long as reading the WAL
     */
    DiskEvidence read(LocalMember member, boolean etcdDown, boolean checkDatabase) {
        Path directory = member.settings().dataDirectory().value();
        Path walDirectory = member.settings().walDirectory().value();
        Path databaseFile = MemberFiles.databaseFile(directory);
        Optional<WalSummary> wal = Optional.empty();
        Optional<String> walError = Optional.empty();
        // Without the snapshot directory, an intact WAL would look incomplete.
        if (etcdDown && !Files.notExists(MemberFiles.snapDirectory(directory))) {
            try {
                wal = Optional.of(walReader.read(MemberFiles.of(directory, member.walDirectory()), READ_TIMEOUT));
            } catch (NoSuchFileException ignored) {
                // The directory listing below shows what is missing.
            } catch (AccessDeniedException e) {
                walError = Optional.of("permission denied on " + e.getFile() + ". Run 'ls -ln "
                        + ShellWords.quote(String.valueOf(e.getFile())) + "'.");
            } catch (IOException e) {
                walError = Optional.of(String.valueOf(e.getMessage()));
            }
        }
        DirectoryState state = DirectoryState.NOT_EMPTY;
        List<String> segments = List.of();
        List<String> snapshots = List.of();
        try {
            if (SafeFiles.list(directory).isEmpty()) {
                state = DirectoryState.EMPTY;
            }
            segments = listNames(walDirectory);
            snapshots = listNames(MemberFiles.snapDirectory(directory));
        } catch (NoSuchFileException | NotDirectoryException e) {
            state = DirectoryState.MISSING;
        } catch (IOException e) {
            state = DirectoryState.UNREADABLE;
        }
        OptionalLong snapshotIndex = snapshots.stream()
                .flatMap(name -> SNAPSHOT_NAME.matcher(name).results())
                .mapToLong(match -> Long.parseUnsignedLong(match.group(1), 16))
                .max();
        LocalData data = LocalData.read(walDirectory);
        String owner = data.member().map(MemberId::hex).orElse(null);
        return new DiskEvidence(
                directory,
                state,
                walDirectory,
                (int) segments.stream().filter(name -> name.endsWith(".wal")).count(),
                snapshots.contains(String.valueOf(databaseFile.getFileName())),
                snapshotIndex,
                DiskSpace.of(directory),
                wal,
                walError.map(reason -> "Cannot read the WAL: " + reason),
                etcdDown && snapshotIndex.isPresent() ? readDatabaseIndex(databaseFile) : OptionalLong.empty(),
                checkDatabase ? findDatabaseCorruption(databaseFile) : Optional.empty(),
                data,
                etcdDown
                        && owner != null
                        && meets(
                                databaseFile, store -> store.members().removed().contains(owner)),
                etcdDown && meets(databaseFile, MvccStore::hasCorruptAlarm),
                snapshotIndex.isEmpty() && DataContents.isBlank(directory, walDirectory),
                Stream.concat(
                                Stream.of(
                                        directory,
                                        directory.resolve("member"),
                                        walDirectory,
                                        MemberFiles.snapDirectory(directory),
                                        databaseFile),
                                segments.stream().map(walDirectory::resolve))
                        .flatMap(file -> describeWrongOwner(file).stream())
                        .findFirst());
    }

    /** Compares a file's owner with the agent's user, which is etcd's unless it is root. */
    private static Optional<String> describeWrongOwner(Path file) {
        try {
            String owner = CurrentUser.isRoot() || !Files.exists(file) || Files.isWritable(file)
                    ? null
                    : Files.getOwner(file).getName();
            return Optional.ofNullable(owner)
                    .filter(CurrentUser::differsFrom)
                    .map(name -> "The owner of " + file + " is " + name + ", and not etcd's user");
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /**
     * Returns the directories that change when the member's data is replaced or repaired, or its owner changes. Every
     * failed start changes them too, so they prove nothing if a container runtime may start etcd without systemd.
     */
    static List<Path> dataFiles(LocalMember member) {
        EtcdSettings settings = member.settings();
        Path directory = settings.dataDirectory().value();
        return settings.hasWrapper()
                ? List.of()
                : List.of(
                        directory,
                        directory.resolve("member"),
                        settings.walDirectory().value());
    }

    /** Returns the last applied index, which is 0 for a missing or new file, or empty if the file is unreadable. */
    private static OptionalLong readDatabaseIndex(Path file) {
        try {
            return OptionalLong.of(
                    MvccStore.read(file, MvccStore::consistentIndex).value().orElse(0));
        } catch (NoSuchFileException e) {
            return OptionalLong.of(0);
        } catch (IOException | CorruptionException e) {
            return OptionalLong.empty();
        }
    }

    /** Returns whether a database file meets a condition. An unreadable one meets none. */
    private static boolean meets(Path file, MvccStore.Query<Boolean> condition) {
        try {
            return MvccStore.read(file, condition).value();
        } catch (IOException | CorruptionException e) {
            return false;
        }
    }

    /** Runs the same check as {@code db check}. Returns empty if the file is intact or the check timed out. */
    private synchronized Optional<String> findDatabaseCorruption(Path file) {
        FileChange version = FileChange.latest(List.of(file)).orElse(null);
        if (!Objects.equals(version, checkedDatabaseVersion)) {
            try {
                databaseCorruption = checkDatabase(file).orElse(null);
            } catch (IOException | UncheckedIOException e) {
                // Not cached, because a later check may finish. The diagnosis suggests db check, which has no timeout.
                return Optional.empty();
            }
            checkedDatabaseVersion = version;
        }
        return Optional.ofNullable(databaseCorruption)
                .map(corruption -> "The database check failed: " + corruption + ".");
    }

    private Optional<String> checkDatabase(Path file) throws IOException {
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
        }
    }

    /** Returns the file names, or an empty list if the directory does not exist. Throws if it is unreadable. */
    private static List<String> listNames(Path directory) throws IOException {
        try {
            return SafeFiles.list(directory).stream()
                    .map(file -> String.valueOf(file.getFileName()))
                    .toList();
        } catch (NoSuchFileException | NotDirectoryException e) {
            return List.of();
        }
    }
}
