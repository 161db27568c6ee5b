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
import io.etcdagent.datadir.backend.KeyStore;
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

    private static final Duration CALL = Duration.ofSeconds(5);

    /** How often a restore is rehearsed. */
    private static final Duration REHEARSE_EVERY = Duration.ofDays(7);

    private static final Duration REHEARSE_AFTER_FAILURE = Duration.ofDays(1);

    /** A tenth of the file system stays free: etcd may have its data there, and exits when its disk is full. */
    private static final int RESERVE = 10;

    private static final String DAMAGED = ".damaged";
    private static final Pattern NAME =
            Pattern.compile("etcd-(\\d{8}T\\d{6}Z)-r(\\d{1,18})\\.db(" + Pattern.quote(DAMAGED) + ")?");
    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss'Z'", Locale.ROOT).withZone(ZoneOffset.UTC);

    /**
     * A backup that exists.
     *
     * @param at when the backup was begun, by the wall clock
     * @param revision the newest revision in it
     * @param damaged whether the backup was found to be damaged
     */
    public record Backup(Path file, Instant at, long revision, long bytes, boolean damaged) {

        public String name() {
            return String.valueOf(file.getFileName());
        }
    }

    /** Which backups are kept: this many of the newest, and all that are no older than this. */
    public record Keep(int newest, Duration age) {}

    private final Path directory;
    private final Path unfinished;
    private final Keep keep;
    private final Time time;

    /**
     * Touches no files yet.
     *
     * @param host the name of this host, because several hosts may share the directory
     */
    public BackupFiles(Path directory, String host, Keep keep, Time time) {
        this.directory = directory;
        this.unfinished = directory.resolve("unfinished-" + host);
        this.keep = keep;
        this.time = time;
    }

    public Path directory() {
        return directory;
    }

    /** All backups, the newest first, including those found damaged. */
    public List<Backup> list() throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.flatMap(file -> read(file).stream())
                    .sorted(Comparator.comparing(Backup::at).reversed())
                    .toList();
        } catch (NoSuchFileException e) {
            return List.of();
        }
    }

    private static Optional<Backup> read(Path file) {
        Matcher name = NAME.matcher(String.valueOf(file.getFileName()));
        try {
            return name.matches()
                    ? Optional.of(new Backup(
                            file,
                            TIME.parse(name.group(1), Instant::from),
                            Long.parseLong(name.group(2)),
                            Files.size(file),
                            name.group(3) != null))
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
    public Optional<String> obstacle(long bytes) {
        try {
            if (!Files.isDirectory(directory)) {
                Files.createDirectory(
                        directory, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
            }
            if (!Files.isWritable(directory)) {
                return Optional.of(unusable("the agent may not write to it"));
            }
            FileStore disk = Files.getFileStore(directory);
            long free = disk.getUsableSpace();
            return free - bytes >= disk.getTotalSpace() / RESERVE
                    ? Optional.empty()
                    : Optional.of(
                            "a backup of " + FileSize.format(bytes) + " would leave less than a tenth of the disk of "
                                    + directory + " free (" + FileSize.format(free)
                                    + " is free now); free some space, set ETCD_AGENT_BACKUP_DIR to another disk, or keep fewer"
                                    + " backups (ETCD_AGENT_BACKUP_KEEP)");
        } catch (IOException e) {
            return Optional.of(unusable(e.toString()));
        }
    }

    private String unusable(String why) {
        return "the backup directory " + directory + " cannot be used: " + why
                + "; create it for etcd's user, then run: /usr/lib/etcd-agent/etcd-agent-adapt"
                + " && systemctl restart etcd-agent";
    }

    /** Deletes what is left of an attempt that failed, or whose agent died. */
    public void dropUnfinished() throws IOException {
        Files.deleteIfExists(unfinished);
        Files.deleteIfExists(unfinished.resolveSibling(unfinished.getFileName() + ".part"));
    }

    /**
     * Makes a backup, and then deletes old ones.
     *
     * @param expected the member whose data the backup must contain
     * @param deletes whether old backups may be deleted now
     * @throws SnapshotException if there is no backup, or if it is damaged; {@link #dropUnfinished} deletes what is
     *     left of it
     */
    public Backup take(EtcdConnection member, MemberId expected, boolean deletes) throws SnapshotException {
        Instant at = time.now();
        try {
            dropUnfinished();
            MemberId found = member.status(CALL).memberId();
            if (!found.equals(expected)) {
                throw new SnapshotException(
                        "member " + found.hex() + " answers at " + member.endpoint() + " instead of " + expected.hex());
            }
            VerifiedSnapshot taken = new SnapshotFile(unfinished).take(member, () -> {});
            KeyStore.Info info = verifyTaken(member);
            Path file = directory.resolve("etcd-" + TIME.format(at) + "-r" + info.revision() + ".db");
            Files.move(unfinished, file, StandardCopyOption.ATOMIC_MOVE);
            AtomicFile.syncParent(file);
            Backup made = new Backup(file, at, info.revision(), taken.bytes(), false);
            if (deletes) {
                deleteOld(made, member);
            }
            askForRehearsal(made, member, info.compacted());
            return made;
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
    private void askForRehearsal(Backup made, EtcdConnection member, long compacted) {
        AtomicFile request = new AtomicFile(directory.resolve("rehearsal"));
        try {
            if (Files.exists(request.path())
                    && Files.getLastModifiedTime(request.path())
                            .toInstant()
                            .isAfter(made.at().minus(REHEARSE_EVERY))) {
                return;
            }
            if (!Files.exists(request.path())) {
                request.write("");
            }
            // Before the attempt, so that it counts however it ends. The last request stays: it may still be rehearsed.
            Files.setLastModifiedTime(
                    request.path(),
                    FileTime.from(made.at().minus(REHEARSE_EVERY).plus(REHEARSE_AFTER_FAILURE)));
            KvHash hash = member.hashKv(made.revision(), member.status(CALL).fullScanTimeout());
            if (Math.max(0, hash.compactRevision()) != compacted) {
                throw new IOException("the member has compacted its history since the backup");
            }
            request.write(made.name() + " " + made.revision() + " " + hash.hash() + "\n");
        } catch (EtcdException | IOException e) {
            log.info(
                    "no restore of {} is rehearsed, and the next attempt is a day later: {}",
                    made.name(),
                    e.getMessage());
        }
    }

    private KeyStore.Info verifyTaken(EtcdConnection member) throws IOException, SnapshotException {
        try {
            return verify(unfinished);
        } catch (SnapshotException e) {
            throw new SnapshotException(
                    "the snapshot of " + member.endpoint() + " is damaged and is not kept: " + e.getMessage()
                            + "; the member's own file may be damaged too: etcd-agentctl db check --help",
                    e);
        }
    }

    /** Deletes backups that are neither among the newest nor young, so that no wrong clock empties the directory. */
    private void deleteOld(Backup newest, EtcdConnection member) {
        try {
            Set<String> members = member.members(CALL).members().stream()
                    .map(each -> each.id().hex())
                    .collect(Collectors.toSet());
            List<Backup> others = list().stream()
                    .filter(backup -> !backup.damaged() && !backup.file().equals(newest.file()))
                    .toList();
            for (Backup old : others.subList(Math.min(keep.newest() - 1, others.size()), others.size())) {
                if (old.at().isBefore(newest.at().minus(keep.age()))
                        && old.revision() <= newest.revision()
                        && listsOneOf(members, old.file())) {
                    Files.deleteIfExists(old.file());
                    log.info("deleted the old backup {}", old.file());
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
    public List<Backup> aheadOf(Backup newest) {
        try {
            Set<String> members = KeyStore.read(newest.file(), KeyStore::members).value().members().stream()
                    .map(StoredMember::id)
                    .collect(Collectors.toSet());
            return list().stream()
                    .filter(old -> !old.damaged() && old.revision() > newest.revision())
                    .filter(old -> listsOneOf(members, old.file()))
                    .toList();
        } catch (IOException | CorruptionException e) {
            log.warn("cannot compare {} with older backups: {}", newest.file(), e.toString());
            return List.of();
        }
    }

    /**
     * Whether a backup lists one of these members. After a rebuild all members are new, so a backup from before lists
     * none of them. It may be the only copy of writes that the new cluster lacks.
     */
    private static boolean listsOneOf(Set<String> members, Path backup) {
        try {
            return KeyStore.read(backup, KeyStore::members).value().members().stream()
                    .anyMatch(listed -> members.contains(listed.id()));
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
            Path aside = backup.file().resolveSibling(backup.name() + DAMAGED);
            try {
                Files.move(backup.file(), aside, StandardCopyOption.ATOMIC_MOVE);
            } catch (IOException failure) {
                aside = backup.file();
            }
            throw new SnapshotException("the backup " + aside + " is damaged: " + e.getMessage(), e);
        }
    }

    /**
     * Verifies the checksum, and reads the file as {@code db check} does. Returns the file's information about itself.
     */
    private static KeyStore.Info verify(Path file) throws IOException, SnapshotException {
        try {
            BoltCheck.CheckResult check = KeyStore.read(file, KeyStore::check).value();
            if (!check.valid()) {
                throw new SnapshotException(check.corruptions().get(0).problem());
            }
            if (check.checksumValid().isEmpty()) {
                throw new SnapshotException("its checksum is missing");
            }
            return KeyStore.read(file, KeyStore::info).value();
        } catch (CorruptionException e) {
            throw new SnapshotException(e.corruption().problem(), e);
        }
    }
}
