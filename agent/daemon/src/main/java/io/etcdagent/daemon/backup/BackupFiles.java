package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.files.MountTable;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.inspect.SnapshotException;
import io.etcdagent.daemon.inspect.SnapshotFile;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.backend.BoltCheck;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.files.PinnedPath;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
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
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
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
 * <p>Invariant: a file is renamed to its final name only after it has been verified. Old backups are deleted only right
 * after the verification of a newer backup that is from the same cluster and has the same or a higher revision. A
 * backup that is later found to be corrupt is renamed, never deleted.
 */
public class BackupFiles {

    private static final Logger log = LoggerFactory.getLogger(BackupFiles.class);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration EVICTION_TIMEOUT = Duration.ofSeconds(30);

    private static final Duration REHEARSAL_INTERVAL = Duration.ofDays(7);
    private static final Duration REHEARSAL_RETRY_DELAY = Duration.ofDays(1);

    /** Keeps 10% of the file system free, because etcd may share it and exits when its disk is full. */
    private static final int RESERVE_DIVISOR = 10;

    private static final Set<PosixFilePermission> DIRECTORY_PERMISSIONS =
            Set.copyOf(PosixFilePermissions.fromString("rwx------"));

    /** Creates the configured backup directory if only root can, and applies the setting. */
    private static final String ADAPT_COMMAND =
            "/usr/libexec/etcd-agent/etcd-agent-adapt && systemctl restart etcd-agent";

    private static final String CHOOSE_ANOTHER_DIRECTORY =
            " Set ETCD_AGENT_BACKUP_DIR in /etc/default/etcd-agent to another path, then run: " + ADAPT_COMMAND;

    /**
     * A backup file.
     *
     * @param startedAt the wall-clock time at which the backup started
     * @param revision the latest revision in the backup
     * @param corrupt whether a later verification failed
     */
    public record Backup(Path file, Instant startedAt, long revision, long bytes, boolean corrupt) {

        public String name() {
            return String.valueOf(file.getFileName());
        }
    }

    /** The retention policy: keeps the latest {@code count} backups and all that are no older than {@code age}. */
    public record Retention(int count, Duration age) {}

    private final Path directory;
    private final Volumes volumes;
    private final Path tempFile;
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
                            name.corrupt()));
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
            return "it does not exist, and the agent cannot create it. To create it, run: " + ADAPT_COMMAND;
        }
        return "user " + user
                + " cannot write to it. Unless it is read-only (see DISKS in etcd-agent(8)), set ETCD_AGENT_BACKUP_DIR to a new subdirectory, then run: "
                + ADAPT_COMMAND;
    }

    /** Deletes the temporary files of a failed or interrupted backup. */
    public void deleteTempFiles() throws IOException {
        SafeFiles.deleteIfExists(tempFile);
        SafeFiles.deleteIfExists(tempFile.resolveSibling(tempFile.getFileName() + ".part"));
    }

    /**
     * Creates and verifies a backup.
     *
     * @param expectedId the member whose data the backup must contain
     * @param deleteExpired whether to apply the retention policy afterwards
     * @param onProgress called whenever data arrives. Verification starts after the last call
     * @throws SnapshotException if the backup fails or is corrupt. Call {@link #deleteTempFiles} to clean up
     */
    public Backup create(
            EtcdConnection member, MemberId expectedId, boolean deleteExpired, Consumer<TransferProgress> onProgress)
            throws SnapshotException {
        Instant startedAt = time.now();
        try {
            deleteTempFiles();
            MemberId actualId = member.status(CALL_TIMEOUT).memberId();
            if (!actualId.equals(expectedId)) {
                throw new SnapshotException("Expected member " + expectedId.hex() + " at " + member.endpoint()
                        + ", but found " + actualId.hex() + ".");
            }
            long bytes = new SnapshotFile(tempFile, time).take(member, onProgress);
            MvccStore.Info info = verifyTempFile(member);
            Path file = directory.resolve(BackupName.format(startedAt, info.revision()));
            SafeFiles.move(tempFile, file, StandardCopyOption.ATOMIC_MOVE);
            AtomicFile.syncParent(file);
            evictFromPageCache(file);
            Backup backup = new Backup(file, startedAt, info.revision(), bytes, false);
            if (deleteExpired) {
                deleteExpired(backup, member);
            }
            requestRehearsal(backup, member, info.compacted());
            return backup;
        } catch (EtcdException e) {
            throw new SnapshotException("Cannot read a snapshot from etcd: " + e.getMessage(), e);
        } catch (IOException e) {
            throw new SnapshotException("Cannot write to " + directory + ": " + FileErrors.describe(e), e);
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

    /**
     * Requests a restore rehearsal once a week. The request contains the key-value hash that the rehearsal hook must
     * find in the restored backup. Hashing blocks writes on the member, so a failed attempt (for example, due to a
     * concurrent compaction) is not retried for a day.
     */
    private void requestRehearsal(Backup backup, EtcdConnection member, long compactRevision) {
        AtomicFile request = new AtomicFile(directory.resolve("rehearsal"));
        try {
            if (Files.exists(request.path())
                    && Files.getLastModifiedTime(request.path())
                            .toInstant()
                            .isAfter(backup.startedAt().minus(REHEARSAL_INTERVAL))) {
                return;
            }
            if (!Files.exists(request.path())) {
                request.write("");
            }
            // Backdate the file first, so that any failure below leads to a retry in a day. Keep its content, because
            // the previous rehearsal may not have run yet.
            SafeFiles.setLastModifiedTime(
                    request.path(),
                    FileTime.from(backup.startedAt().minus(REHEARSAL_INTERVAL).plus(REHEARSAL_RETRY_DELAY)));
            KvHash hash =
                    member.hashKv(backup.revision(), member.status(CALL_TIMEOUT).fullScanTimeout());
            if (Math.max(0, hash.compactRevision()) != compactRevision) {
                throw new IOException("the history was compacted after the backup");
            }
            request.write(backup.name() + " " + backup.revision() + " " + hash.hash() + "\n");
        } catch (EtcdException | IOException e) {
            log.info("Cannot request a restore rehearsal for {}, retrying in a day: {}", backup.name(), e.getMessage());
        }
    }

    private MvccStore.Info verifyTempFile(EtcdConnection member) throws IOException, SnapshotException {
        try {
            // The checksum was verified during the download.
            requireValid(read(tempFile, MvccStore::checkStructure));
            return read(tempFile, MvccStore::info);
        } catch (SnapshotException e) {
            throw new SnapshotException(
                    "The snapshot of " + member.endpoint() + " is corrupt and was discarded: " + e.getMessage()
                            + ". The member's database file may be corrupt too.",
                    e);
        }
    }

    /**
     * Deletes only backups that exceed both the count limit and the age limit, so that an incorrect clock cannot cause
     * all backups to be deleted.
     */
    private void deleteExpired(Backup latest, EtcdConnection member) {
        try {
            Set<String> memberIds = member.members(CALL_TIMEOUT).members().stream()
                    .map(clusterMember -> clusterMember.id().hex())
                    .collect(Collectors.toSet());
            List<Backup> candidates = list().stream()
                    .filter(backup -> !backup.corrupt() && !backup.file().equals(latest.file()))
                    .toList();
            for (Backup candidate :
                    candidates.subList(Math.min(retention.count() - 1, candidates.size()), candidates.size())) {
                if (candidate.startedAt().isBefore(latest.startedAt().minus(retention.age()))
                        && candidate.revision() <= latest.revision()
                        && containsAnyMember(memberIds, candidate.file())) {
                    SafeFiles.deleteIfExists(candidate.file());
                    log.info("Deleted expired backup {}", candidate.file());
                }
            }
        } catch (IOException | EtcdException e) {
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
                    .filter(candidate -> !candidate.corrupt() && candidate.revision() > latest.revision())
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
            Path corruptFile = backup.file().resolveSibling(backup.name() + BackupName.CORRUPT_SUFFIX);
            String renameNote;
            try {
                SafeFiles.move(backup.file(), corruptFile, StandardCopyOption.ATOMIC_MOVE);
                renameNote = " and was renamed with the suffix '" + BackupName.CORRUPT_SUFFIX + "'";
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
