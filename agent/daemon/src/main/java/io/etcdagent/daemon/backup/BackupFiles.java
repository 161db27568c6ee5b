package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.data.SnapshotException;
import io.etcdagent.daemon.data.SnapshotFile;
import io.etcdagent.daemon.data.SnapshotFile.VerifiedSnapshot;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.KvHash;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.backend.BoltCheck;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.protocol.FileSize;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The backups on this node's disk.
 *
 * <p>Invariant: a file with the name of a backup was verified before it got that name. A backup is deleted only when a
 * newer one of the same cluster, with no lower revision, has just been verified. One that is found damaged later is never deleted, only renamed.
 */
public class BackupFiles {

    private static final Logger log = LoggerFactory.getLogger(BackupFiles.class);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);

    /** How often a restore is rehearsed. */
    private static final Duration REHEARSAL_INTERVAL = Duration.ofDays(7);

    private static final Duration REHEARSAL_RETRY_DELAY = Duration.ofDays(1);

    /** A tenth of the file system stays free: etcd may have its data there, and exits when its disk is full. */
    private static final int RESERVE_DIVISOR = 10;

    private static final String CORRUPT_SUFFIX = ".damaged";
    private static final Pattern NAME_PATTERN =
            Pattern.compile("etcd-(\\d{8}T\\d{6}Z)-r(\\d{1,18})\\.db(" + Pattern.quote(CORRUPT_SUFFIX) + ")?");
    private static final DateTimeFormatter TIME_FORMAT =
            DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss'Z'", Locale.ROOT).withZone(ZoneOffset.UTC);

    /**
     * A backup that exists.
     *
     * @param startedAt when the backup was begun, by the wall clock
     * @param revision the newest revision in it
     * @param corrupt whether the backup was found to be damaged
     */
    public record Backup(Path file, Instant startedAt, long revision, long bytes, boolean corrupt) {

        public String name() {
            return String.valueOf(file.getFileName());
        }
    }

    /** Which backups are kept: this many of the newest, and all that are no older than this. */
    public record Retention(int count, Duration age) {}

    private final Path directory;
    private final Path tempFile;
    private final Retention retention;
    private final Time time;

    /**
     * Touches no files yet.
     *
     * @param host the name of this host, because several hosts may share the directory
     */
    public BackupFiles(Path directory, String host, Retention retention, Time time) {
        this.directory = directory;
        this.tempFile = directory.resolve("unfinished-" + host);
        this.retention = retention;
        this.time = time;
    }

    public Path directory() {
        return directory;
    }

    /** All backups, the newest first, including those found damaged. */
    public List<Backup> list() throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.flatMap(file -> parse(file).stream())
                    .sorted(Comparator.comparing(Backup::startedAt).reversed())
                    .toList();
        } catch (NoSuchFileException e) {
            return List.of();
        }
    }

    private static Optional<Backup> parse(Path file) {
        Matcher matcher = NAME_PATTERN.matcher(String.valueOf(file.getFileName()));
        try {
            return matcher.matches()
                    ? Optional.of(new Backup(
                            file,
                            TIME_FORMAT.parse(matcher.group(1), Instant::from),
                            Long.parseLong(matcher.group(2)),
                            Files.size(file),
                            matcher.group(3) != null))
                    : Optional.empty();
        } catch (DateTimeException | IOException e) {
            return Optional.empty();
        }
    }

    /**
     * Why no backup can be made now, in words for an operator; empty if one can. Nothing is deleted to make room for
     * it.
     *
     * @param bytes how large the backup will be
     */
    public Optional<String> blocker(long bytes) {
        try {
            if (!Files.isDirectory(directory)) {
                Files.createDirectory(
                        directory, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
            }
            if (!Files.isWritable(directory)) {
                return Optional.of(describeUnusableDirectory("the agent may not write to it"));
            }
            FileStore fileStore = Files.getFileStore(directory);
            long free = fileStore.getUsableSpace();
            return free - bytes >= fileStore.getTotalSpace() / RESERVE_DIVISOR
                    ? Optional.empty()
                    : Optional.of(
                            "a backup of " + FileSize.format(bytes) + " would leave less than a tenth of the disk of "
                                    + directory + " free (" + FileSize.format(free)
                                    + " is free now); free some space, set ETCD_AGENT_BACKUP_DIR to another disk, or keep fewer"
                                    + " backups (ETCD_AGENT_BACKUP_RETENTION)");
        } catch (IOException e) {
            return Optional.of(describeUnusableDirectory(e.toString()));
        }
    }

    private String describeUnusableDirectory(String reason) {
        return "the backup directory " + directory + " cannot be used: " + reason
                + "; create it for etcd's user, then run: /usr/lib/etcd-agent/etcd-agent-adapt"
                + " && systemctl restart etcd-agent";
    }

    /** Deletes what is left of an attempt that failed, or whose agent died. */
    public void deleteTempFiles() throws IOException {
        Files.deleteIfExists(tempFile);
        Files.deleteIfExists(tempFile.resolveSibling(tempFile.getFileName() + ".part"));
    }

    /**
     * Makes a backup, and then deletes old ones.
     *
     * @param expectedId the member whose data the backup must contain
     * @param deleteExpired whether old backups may be deleted now
     * @throws SnapshotException if there is no backup, or if it is damaged; {@link #deleteTempFiles} deletes what is
     *     left of it
     */
    public Backup create(EtcdConnection member, MemberId expectedId, boolean deleteExpired) throws SnapshotException {
        Instant startedAt = time.now();
        try {
            deleteTempFiles();
            MemberId actualId = member.status(CALL_TIMEOUT).memberId();
            if (!actualId.equals(expectedId)) {
                throw new SnapshotException("member " + actualId.hex() + " answers at " + member.endpoint()
                        + " instead of " + expectedId.hex());
            }
            VerifiedSnapshot snapshot = new SnapshotFile(tempFile).take(member, () -> {});
            MvccStore.Info info = verifyTempFile(member);
            Path file = directory.resolve("etcd-" + TIME_FORMAT.format(startedAt) + "-r" + info.revision() + ".db");
            Files.move(tempFile, file, StandardCopyOption.ATOMIC_MOVE);
            AtomicFile.syncParent(file);
            Backup backup = new Backup(file, startedAt, info.revision(), snapshot.bytes(), false);
            if (deleteExpired) {
                deleteExpired(backup, member);
            }
            requestRehearsal(backup, member, info.compacted());
            return backup;
        } catch (EtcdException e) {
            throw new SnapshotException("no backup was made: " + e.getMessage(), e);
        } catch (IOException e) {
            throw new SnapshotException("no backup was made in " + directory + ": " + e, e);
        }
    }

    /**
     * Once a week, writes down what {@code backup.d/rehearsal} has to find when it restores this backup: the hash of
     * its keys, as the member calculates it. The member applies no writes meanwhile, so if that fails, for instance
     * because the member has just compacted its history, the next attempt is a day later.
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
            // Before the attempt, so that it counts however it ends. The last request stays: it may still be rehearsed.
            Files.setLastModifiedTime(
                    request.path(),
                    FileTime.from(backup.startedAt().minus(REHEARSAL_INTERVAL).plus(REHEARSAL_RETRY_DELAY)));
            KvHash hash =
                    member.hashKv(backup.revision(), member.status(CALL_TIMEOUT).fullScanTimeout());
            if (Math.max(0, hash.compactRevision()) != compactRevision) {
                throw new IOException("the member has compacted its history since the backup");
            }
            request.write(backup.name() + " " + backup.revision() + " " + hash.hash() + "\n");
        } catch (EtcdException | IOException e) {
            log.info(
                    "no restore of {} is rehearsed, and the next attempt is a day later: {}",
                    backup.name(),
                    e.getMessage());
        }
    }

    private MvccStore.Info verifyTempFile(EtcdConnection member) throws IOException, SnapshotException {
        try {
            return verify(tempFile);
        } catch (SnapshotException e) {
            throw new SnapshotException(
                    "the snapshot of " + member.endpoint() + " is damaged and is not kept: " + e.getMessage()
                            + "; the member's own file may be damaged too: etcd-agentctl db check --help",
                    e);
        }
    }

    /** Deletes backups that are neither among the newest nor young, so that no wrong clock empties the directory. */
    private void deleteExpired(Backup latest, EtcdConnection member) {
        try {
            Set<String> memberIds = member.members(CALL_TIMEOUT).members().stream()
                    .map(listed -> listed.id().hex())
                    .collect(Collectors.toSet());
            List<Backup> candidates = list().stream()
                    .filter(backup -> !backup.corrupt() && !backup.file().equals(latest.file()))
                    .toList();
            for (Backup candidate :
                    candidates.subList(Math.min(retention.count() - 1, candidates.size()), candidates.size())) {
                if (candidate.startedAt().isBefore(latest.startedAt().minus(retention.age()))
                        && candidate.revision() <= latest.revision()
                        && containsAnyMember(memberIds, candidate.file())) {
                    Files.deleteIfExists(candidate.file());
                    log.info("deleted the old backup {}", candidate.file());
                }
            }
        } catch (IOException | EtcdException e) {
            log.warn("old backups in {} could not be deleted: {}", directory, e.toString());
        }
    }

    /**
     * The backups of the same members that have a higher revision than this newer one. etcd derives member IDs from
     * URLs and token, so a cluster that was created again, empty, has the same ones.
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
            log.warn("cannot compare {} with older backups: {}", latest.file(), e.toString());
            return List.of();
        }
    }

    /**
     * Whether a backup lists one of these members. After a rebuild all members are new, so a backup from before lists
     * none of them. It may be the only copy of writes that the new cluster lacks.
     */
    private static boolean containsAnyMember(Set<String> memberIds, Path backup) {
        try {
            return MvccStore.read(backup, MvccStore::members).value().members().stream()
                    .anyMatch(listed -> memberIds.contains(listed.id()));
        } catch (IOException | CorruptionException e) {
            return false;
        }
    }

    /**
     * Reads a backup again. A damaged backup is renamed, so that nobody restores it.
     *
     * @throws SnapshotException if the backup is damaged or cannot be read
     */
    public void verify(Backup backup) throws SnapshotException {
        try {
            verify(backup.file());
        } catch (IOException e) {
            throw new SnapshotException("the backup " + backup.file() + " cannot be read: " + e, e);
        } catch (SnapshotException e) {
            Path corruptFile = backup.file().resolveSibling(backup.name() + CORRUPT_SUFFIX);
            try {
                Files.move(backup.file(), corruptFile, StandardCopyOption.ATOMIC_MOVE);
            } catch (IOException failure) {
                corruptFile = backup.file();
            }
            throw new SnapshotException("the backup " + corruptFile + " is damaged: " + e.getMessage(), e);
        }
    }

    /**
     * Verifies the checksum, and reads the file as {@code db check} does. Returns the file's information about itself.
     */
    private static MvccStore.Info verify(Path file) throws IOException, SnapshotException {
        try {
            BoltCheck.CheckResult check = MvccStore.read(file, MvccStore::check).value();
            if (!check.valid()) {
                throw new SnapshotException(check.corruptions().get(0).problem());
            }
            if (check.checksumValid().isEmpty()) {
                throw new SnapshotException("its checksum is missing");
            }
            return MvccStore.read(file, MvccStore::info).value();
        } catch (CorruptionException e) {
            throw new SnapshotException(e.corruption().problem(), e);
        }
    }
}
