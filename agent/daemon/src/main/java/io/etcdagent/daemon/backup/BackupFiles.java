package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.files.MountTable;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.inspect.DataReader.MemberFinder;
import io.etcdagent.daemon.inspect.SnapshotException;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.backend.BoltCheck;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.files.PinnedPath;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.snapshot.Members;
import io.etcdagent.datadir.snapshot.Proof;
import io.etcdagent.datadir.snapshot.ProvenCopy;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.transfer.TransferProgress;
import io.etcdagent.systemd.Command;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Manages the backup files on this node.
 *
 * <p>Invariant: a file gets a name without a {@link BackupName.Mark} only after it has been verified. Old backups are deleted
 * only right after the verification of a newer backup that is from the same cluster and has the same or a higher revision.
 * A corrupt one is never deleted.
 */
public class BackupFiles {

    private static final Logger log = LoggerFactory.getLogger(BackupFiles.class);

    private static final Duration EVICTION_TIMEOUT = Duration.ofSeconds(30);

    private static final Duration REHEARSAL_INTERVAL = Duration.ofDays(7);

    /** Keeps 10% of the file system free, because etcd may share it and exits when its disk is full. */
    private static final int RESERVE_DIVISOR = 10;

    private static final Set<PosixFilePermission> DIRECTORY_PERMISSIONS =
            Set.copyOf(PosixFilePermissions.fromString("rwx------"));

    /** Creates the configured backup directory if only root can, and applies the setting. */
    private static final String ADAPT_COMMAND =
            "'/usr/libexec/etcd-agent/etcd-agent-adapt && systemctl restart etcd-agent'";

    private static final String CHOOSE_ANOTHER_DIRECTORY =
            " Set ETCD_AGENT_BACKUP_DIR in /etc/default/etcd-agent to another path, then run " + ADAPT_COMMAND;

    /**
     * A backup file.
     *
     * @param startedAt the wall-clock time at which the backup started
     * @param revision the latest revision in the backup
     */
    public record Backup(Path file, Instant startedAt, long revision, long bytes, BackupName.Mark mark) {

        public boolean corrupt() {
            return mark == BackupName.Mark.CORRUPT;
        }

        public String name() {
            return String.valueOf(file.getFileName());
        }
    }

    /** A new backup. */
    public record Created(Backup backup, Proof proof) {

        Notice describe() {
            String file =
                    backup.file() + " (" + FileSize.format(backup.bytes()) + ", revision " + backup.revision() + ")";
            String summary = switch (proof.verdict()) {
                case VERIFIED -> "Created and verified " + file + ".";
                case NO_QUORUM -> "Created " + file + ", which is not verified.";
                case UNPROVEN, NO_ROOM ->
                    "The copy is not verified. It was kept as " + backup.file() + ", and replaces no backup.";
                case CORRUPT -> "The copy is corrupt. It was kept as " + backup.file() + ", and replaces no backup.";
            };
            return Notice.of(summary).withDetails(proof.remarks());
        }
    }

    /** The retention policy: keeps the latest {@code count} backups and all that are no older than {@code age}. */
    public record Retention(int count, Duration age) {}

    private final Path directory;
    private final Volumes volumes;
    private final Path tempFile;
    private final Path witnessFile;
    private final Retention retention;
    private final ProcessLauncher launcher;
    private final Time time;

    /**
     * Creates an instance without accessing the directory.
     *
     * @param host the host name, which is part of the temporary file name because hosts may share the directory
     */
    public BackupFiles(
            Path directory, Volumes volumes, String host, Retention retention, ProcessLauncher launcher, Time time) {
        this.directory = directory;
        this.volumes = volumes;
        this.tempFile = directory.resolve("unfinished-" + host);
        this.witnessFile = directory.resolve("unfinished-" + host + ".witness");
        this.retention = retention;
        this.launcher = launcher;
        this.time = time;
    }

    public Path directory() {
        return directory;
    }

    /** Returns all backups, latest first, including corrupt ones. */
    public List<Backup> list() throws IOException {
        return list(directory);
    }

    /** Returns the backups in a directory, latest first. */
    public static List<Backup> list(Path directory) throws IOException {
        try {
            return SafeFiles.list(directory).stream()
                    .flatMap(file -> parse(file).stream())
                    .sorted(Comparator.comparing(Backup::startedAt).reversed())
                    .toList();
        } catch (NoSuchFileException e) {
            return List.of();
        }
    }

    private static Optional<Backup> parse(Path file) {
        BackupName name = BackupName.parse(file.toString()).orElse(null);
        try {
            return name == null
                    ? Optional.empty()
                    : Optional.of(new Backup(
                            file,
                            name.startedAt(),
                            name.revision(),
                            SafeFiles.readAttributes(file).size(),
                            name.mark()));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /**
     * Returns the reason if a backup of the given size cannot be created now. Creates the directory if necessary, but
     * never deletes backups to free space.
     */
    public Optional<String> blocker(long bytes) {
        String missingVolume = volumes.findMissing(List.of(directory)).orElse(null);
        if (missingVolume != null) {
            return Optional.of(describeUnusableDirectory("its volume is not mounted. "
                    + NextStep.join(List.of(
                            NextStep.here("To mount it", new Shell("mount " + ShellWords.quote(missingVolume))),
                            NextStep.here(Volumes.FORGET, volumes.forget())))));
        }
        try {
            SafeFiles.checkLinks(directory);
            if (!ensureDirectory() || !Files.isWritable(directory)) {
                return Optional.of(describeUnusableDirectory(diagnoseDirectory()));
            }
            if (MountTable.of(directory).isInPrivateTmp(directory.toRealPath())) {
                return Optional.of(describeUnusableDirectory(
                        "it is in the agent's private temporary directory, which systemd deletes when the agent stops."
                                + CHOOSE_ANOTHER_DIRECTORY));
            }
            volumes.remember(List.of(directory), () -> false);
            FileStore fileStore = Files.getFileStore(directory);
            long freeBytes = fileStore.getUsableSpace();
            return freeBytes - bytes >= fileStore.getTotalSpace() / RESERVE_DIVISOR
                    ? Optional.empty()
                    : Optional.of("A backup of " + FileSize.format(bytes)
                            + " would leave less than 10% of the disk free in "
                            + directory + " (" + FileSize.format(freeBytes) + " available). Free up space, point"
                            + " ETCD_AGENT_BACKUP_DIR to another disk, or lower ETCD_AGENT_BACKUP_RETENTION.");
        } catch (IOException e) {
            return Optional.of(describeUnusableDirectory(FileErrors.describe(e)));
        }
    }

    /** Creates the directory if it is missing, and returns whether it exists. */
    private boolean ensureDirectory() {
        if (Files.isDirectory(directory)) {
            return true;
        }
        try {
            SafeFiles.createDirectory(directory, PosixFilePermissions.asFileAttribute(DIRECTORY_PERMISSIONS));
            return true;
        } catch (IOException e) {
            log.debug("Cannot create {}: {}", directory, e.toString());
            return false;
        }
    }

    private String describeUnusableDirectory(String reason) {
        return "Cannot use the backup directory " + directory + ": " + reason;
    }

    /** Returns why the directory cannot be created or written to, followed by the remedy. */
    private String diagnoseDirectory() throws IOException {
        String user = System.getProperty("user.name", "?");
        Path existing = directory;
        while (!Files.exists(existing, LinkOption.NOFOLLOW_LINKS)) {
            existing = Objects.requireNonNull(existing.getParent());
        }
        if (!Files.isDirectory(existing)) {
            return existing + " is not a directory." + CHOOSE_ANOTHER_DIRECTORY;
        }
        boolean isAncestor = !existing.equals(directory);
        // systemd hides a directory, such as /home, by mounting one without permissions over it.
        if (Files.getPosixFilePermissions(existing).isEmpty() || (isAncestor && !Files.isExecutable(existing))) {
            return "user " + user + " cannot access " + existing + " from the agent's sandbox."
                    + CHOOSE_ANOTHER_DIRECTORY;
        }
        if (isAncestor) {
            return "it does not exist, and the agent cannot create it. To create it, run " + ADAPT_COMMAND;
        }
        return "user " + user
                + " cannot write to it. Unless it is read-only (see DISKS in etcd-agent(8)), set ETCD_AGENT_BACKUP_DIR to a new subdirectory, then run "
                + ADAPT_COMMAND;
    }

    /** Deletes the temporary files of a failed or interrupted backup. */
    public void deleteTempFiles() throws IOException {
        for (Path file : List.of(tempFile, witnessFile)) {
            SafeFiles.deleteIfExists(file);
            SafeFiles.deleteIfExists(file.resolveSibling(file.getFileName() + ".part"));
        }
    }

    /**
     * Creates a backup, and keeps it whatever its verdict, since it may be the last one.
     *
     * @param memberIds the members whose expired backups are deleted if it is verified, in hexadecimal
     * @param onProgress called whenever data arrives for the backup itself
     * @throws SnapshotException if there is no complete copy. Call {@link #deleteTempFiles} to clean up
     */
    public Created create(
            MemberFinder finder, ProvenCopy.Choice choice, Set<String> memberIds, Consumer<TransferProgress> onProgress)
            throws SnapshotException {
        Members members = new MemberSnapshots(finder, time, (file, progress) -> {
            if (file.equals(tempFile)) {
                onProgress.accept(progress);
            }
        });
        Instant startedAt = time.now();
        try {
            Proof proof = ProvenCopy.take(members, choice, tempFile, witnessFile);
            BackupName.Mark mark = switch (proof.verdict()) {
                case VERIFIED -> BackupName.Mark.NONE;
                case NO_QUORUM, UNPROVEN, NO_ROOM -> BackupName.Mark.UNVERIFIED;
                case CORRUPT -> BackupName.Mark.CORRUPT;
            };
            Path file = directory.resolve(new BackupName(startedAt, proof.revision(), mark).format());
            SafeFiles.move(tempFile, file, StandardCopyOption.ATOMIC_MOVE);
            AtomicFile.syncParent(file);
            evictFromPageCache(file);
            Backup backup = new Backup(
                    file,
                    startedAt,
                    proof.revision(),
                    SafeFiles.readAttributes(file).size(),
                    mark);
            if (proof.isVerified()) {
                deleteExpired(backup, memberIds);
                requestRehearsal(backup);
            }
            return new Created(backup, proof);
        } catch (IOException e) {
            throw new SnapshotException("No backup was written: " + FileErrors.describe(e) + ".", e);
        }
    }

    /**
     * Evicts the file from the page cache, which etcd needs for its memory-mapped database. Uses dd because Java cannot
     * call posix_fadvise(2). A new backup is evicted only after it has been verified, so that the random reads of the
     * verification do not compete with etcd for disk I/O.
     */
    private void evictFromPageCache(Path file) {
        try (PinnedPath pinned = PinnedPath.of(file)) {
            Command.Result result = launcher.run(
                    new Command(List.of("dd", "if=" + pinned.path(), "iflag=nocache", "count=0"), EVICTION_TIMEOUT));
            if (!result.succeeded()) {
                log.debug("Cannot evict {} from the page cache: {}", file, result.stderr());
            }
        } catch (IOException e) {
            log.debug("Cannot evict {} from the page cache: {}", file, e.getMessage());
        }
    }

    /** Names the backup in the file that the rehearsal hook reads, once a week. */
    private void requestRehearsal(Backup backup) {
        AtomicFile request = new AtomicFile(directory.resolve("rehearsal"));
        try {
            if (!Files.exists(request.path())
                    || Files.getLastModifiedTime(request.path())
                            .toInstant()
                            .isBefore(backup.startedAt().minus(REHEARSAL_INTERVAL))) {
                request.write(backup.name() + " " + backup.revision() + "\n");
            }
        } catch (IOException e) {
            log.warn("Cannot request a restore rehearsal for {}: {}", backup.name(), e.getMessage());
        }
    }

    /**
     * Deletes only backups that exceed both the count limit and the age limit, so that an incorrect clock cannot cause
     * all backups to be deleted. Unverified ones do not count, so that they displace no other.
     */
    private void deleteExpired(Backup latest, Set<String> memberIds) {
        try {
            List<Backup> candidates = new ArrayList<>(list());
            candidates.removeIf(backup -> backup.corrupt() || backup.file().equals(latest.file()));
            candidates.removeAll(candidates.stream()
                    .filter(backup -> backup.mark() == BackupName.Mark.NONE)
                    .limit(retention.count() - 1L)
                    .toList());
            for (Backup candidate : candidates) {
                if (candidate.startedAt().isBefore(latest.startedAt().minus(retention.age()))
                        && candidate.revision() <= latest.revision()
                        && containsAnyMember(memberIds, candidate.file())) {
                    SafeFiles.deleteIfExists(candidate.file());
                    log.info("Deleted expired backup {}", candidate.file());
                }
            }
        } catch (IOException e) {
            log.warn("Cannot delete expired backups in {}: {}", directory, e.toString());
        }
    }

    /**
     * Returns the backups of the same members that have a higher revision than the latest one. etcd derives member IDs
     * from the peer URLs and the cluster token, so a cluster that was recreated empty has the same IDs.
     */
    public List<Backup> findHigherRevisions(Backup latest) {
        try {
            Set<String> memberIds = MvccStore.read(latest.file(), MvccStore::members).value().members().stream()
                    .map(StoredMember::id)
                    .collect(Collectors.toSet());
            return list().stream()
                    .filter(candidate ->
                            candidate.mark() == BackupName.Mark.NONE && candidate.revision() > latest.revision())
                    .filter(candidate -> containsAnyMember(memberIds, candidate.file()))
                    .toList();
        } catch (IOException | CorruptionException e) {
            log.warn("Cannot compare {} with older backups: {}", latest.file(), e.toString());
            return List.of();
        }
    }

    /**
     * Returns whether the backup lists any of the given members. A backup from before a rebuild lists none of the
     * current members, and may be the only copy of writes that the new cluster lacks.
     */
    private static boolean containsAnyMember(Set<String> memberIds, Path backup) {
        try {
            return MvccStore.read(backup, MvccStore::members).value().members().stream()
                    .anyMatch(clusterMember -> memberIds.contains(clusterMember.id()));
        } catch (IOException | CorruptionException e) {
            return false;
        }
    }

    /**
     * Verifies an existing backup, and renames it if it is corrupt so that it is not restored by mistake.
     *
     * @throws SnapshotException if the backup is corrupt or cannot be read
     */
    public void verify(Backup backup) throws SnapshotException {
        try {
            verifyWithChecksum(backup.file());
            evictFromPageCache(backup.file());
        } catch (IOException e) {
            throw new SnapshotException("Cannot read backup " + backup.file() + ": " + FileErrors.describe(e), e);
        } catch (SnapshotException e) {
            BackupName.Mark mark = BackupName.Mark.CORRUPT;
            Path corruptFile =
                    backup.file().resolveSibling(new BackupName(backup.startedAt(), backup.revision(), mark).format());
            String renameNote;
            try {
                SafeFiles.move(backup.file(), corruptFile, StandardCopyOption.ATOMIC_MOVE);
                renameNote = " and was renamed with the suffix '" + mark.suffix() + "'";
            } catch (IOException ignored) {
                renameNote = " and could not be renamed";
            }
            throw new SnapshotException(
                    "Backup " + backup.file() + " is corrupt (" + e.getMessage() + ")" + renameNote + ".", e);
        }
    }

    /** Verifies the checksum and the structure of the file, like {@code etcd-agentctl db check}. */
    private static void verifyWithChecksum(Path file) throws IOException, SnapshotException {
        BoltCheck.CheckResult result = read(file, MvccStore::check);
        requireValid(result);
        if (result.checksumValid().isEmpty()) {
            throw new SnapshotException("the checksum is missing");
        }
        read(file, MvccStore::info);
    }

    private static void requireValid(BoltCheck.CheckResult result) throws SnapshotException {
        if (!result.valid()) {
            throw new SnapshotException(result.corruptions().get(0).problem());
        }
    }

    private static <T> T read(Path file, MvccStore.Query<T> query) throws IOException, SnapshotException {
        try {
            return MvccStore.read(file, query).value();
        } catch (CorruptionException e) {
            throw new SnapshotException(e.corruption().problem(), e);
        }
    }
}
