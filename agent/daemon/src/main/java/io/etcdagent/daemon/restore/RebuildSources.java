package io.etcdagent.daemon.restore;

import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.cluster.assessment.DataSource;
import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.systemd.EtcdTool;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.preflight.DataCheck;
import io.etcdagent.daemon.recover.MemberData;
import io.etcdagent.datadir.Corruption;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.Sha256;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalWrites;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.SourceContents;
import io.etcdagent.protocol.SourceContents.UserDigest;
import io.etcdagent.protocol.SourceDetails.SourceCondition;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.security.MessageDigest;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reads what a new cluster could be created from on this host: the member's data, its former data, and the backups. */
public final class RebuildSources {

    private static final Logger log = LoggerFactory.getLogger(RebuildSources.class);

    static final List<String> RESTORE = List.of("snapshot", "restore");

    private static final String NO_TOOL =
            "The restore tool etcdutl (etcdctl before etcd 3.5) is not in the agent's PATH."
                    + " Install it, or copy it to /usr/local/bin.";

    /** How many of etcd's users are listed at most, so that a request with them stays well below the API's limit. */
    private static final int MAX_USERS = 200;

    private static final long MAX_QUICK_CHECK_BYTES = 256L << 20;

    /** How much of each end of a backup identifies it: two pages of the largest size that Linux uses. */
    private static final int DIGEST_SAMPLE_BYTES = 128 << 10;

    private static final Duration V2_READ_TIMEOUT = Duration.ofSeconds(30);

    private final Optional<LocalMember> member;
    private final Path backupDirectory;
    private final EtcdTool tool;

    /**
     * Creates an instance without accessing the disk.
     *
     * @param member etcd's settings, or empty if they are unavailable
     */
    public RebuildSources(Optional<LocalMember> member, Path backupDirectory, EtcdTool tool) {
        this.member = member;
        this.backupDirectory = backupDirectory;
        this.tool = tool;
    }

    /** Returns the names of the other members by peer URL, according to etcd's settings. */
    Map<URI, String> configuredPeers() {
        return member.map(LocalMember::initialPeers).orElse(Map.of());
    }

    WalWrites readWal() throws IOException {
        return WalWrites.read(walDirectory(), LockTable.system());
    }

    Path walDirectory() throws IOException {
        return requireSettings().walDirectory().value();
    }

    /** Returns the sizes and modification times of the database file and the WAL, which change whenever etcd starts. */
    List<String> fingerprint() throws IOException {
        List<Path> files = new ArrayList<>(List.of(sourceFile(Optional.empty())));
        if (Files.isDirectory(walDirectory())) {
            for (String segment : MemberFiles.segments(walDirectory())) {
                files.add(walDirectory().resolve(segment));
            }
        }
        List<String> entries = new ArrayList<>();
        for (Path file : files) {
            if (Files.exists(file)) {
                BasicFileAttributes attributes = SafeFiles.readAttributes(file);
                entries.add(file + " " + attributes.size() + " " + attributes.lastModifiedTime());
            }
        }
        return entries;
    }

    /**
     * Describes the data that a rebuild would use now. While etcd is running, its database file may lag by up to 100
     * ms.
     *
     * @param backup the name of a backup or the path of an uploaded copy, or empty for the member's database file
     */
    DataSource source(Optional<String> backup) {
        try {
            Path file = sourceFile(backup);
            MvccStore.Info info = MvccStore.read(file, MvccStore::info).value();
            List<Member> members = MvccStore.read(file, MvccStore::members).value().members().stream()
                    .map(stored -> Member.parse(
                            MemberId.parse(stored.id()),
                            stored.name(),
                            stored.peerUrls(),
                            stored.clientUrls(),
                            stored.learner()))
                    .toList();
            // The names help the operator distinguish backups of different clusters.
            List<String> names =
                    members.stream().map(Member::hostName).distinct().toList();
            long index = info.consistentIndex().orElse(0);
            return new DataSource(
                    (Uploads.isCopy(file) ? "the copied file" : file) + " (revision " + info.revision()
                            + ", applied index " + index + describeModification(file)
                            + "; members: " + String.join(", ", names)
                            + (info.alarms().isEmpty() ? "" : "; alarms: " + String.join(", ", info.alarms())) + ")",
                    info.revision(),
                    index,
                    members,
                    backup.isPresent() ? Optional.of(digestOf(file)) : Optional.empty(),
                    SourceCondition.INTACT,
                    findBlocker(info));
        } catch (IOException | CorruptionException e) {
            return DataSource.unreadable(
                    conditionOf(e),
                    backup.isPresent() && e instanceof NoSuchFileException
                            ? describeMissing(backup.get())
                            : "Cannot use the source data: " + FileErrors.describe(e) + ".");
        }
    }

    /**
     * Identifies a backup without reading all of it. A snapshot ends with the SHA-256 of its content. A plain copy of a
     * database file has none, but begins with the meta pages, which change with every commit.
     */
    private static String digestOf(Path backup) throws IOException {
        MessageDigest digest = Sha256.newDigest();
        try (FileChannel channel = MemberFiles.open(backup)) {
            InputStream content = Channels.newInputStream(channel);
            digest.update(content.readNBytes(DIGEST_SAMPLE_BYTES));
            channel.position(Math.max(0, channel.size() - DIGEST_SAMPLE_BYTES));
            return HexFormat.of().formatHex(digest.digest(content.readNBytes(DIGEST_SAMPLE_BYTES)));
        }
    }

    /** Leaves out the time of an uploaded copy, which could be mistaken for that of the snapshot. */
    private static String describeModification(Path file) throws IOException {
        Instant modified = SafeFiles.readAttributes(file).lastModifiedTime().toInstant();
        return Uploads.isCopy(file) ? "" : ", modified " + modified.truncatedTo(ChronoUnit.SECONDS);
    }

    private String describeMissing(String backup) {
        return Uploads.isCopy(backupDirectory.resolve(backup))
                ? "This host has no copy of the file, as after a restart of its agent. Repeat the command to copy it again."
                : backup + " is neither a backup on this host nor a file of the caller.";
    }

    private static SourceCondition conditionOf(Exception readError) {
        if (readError instanceof CorruptionException) {
            return SourceCondition.CORRUPT;
        }
        return readError instanceof NoSuchFileException ? SourceCondition.MISSING : SourceCondition.UNREADABLE;
    }

    /** Like {@link #source}, but also asks the tool whether it can restore. */
    DataSource sourceWithToolCheck(Optional<String> backup) {
        DataSource source = source(backup);
        try {
            boolean usable = source.error().isPresent() || tool.takesDataDirectory(RESTORE);
            return usable ? source : source.withError(NO_TOOL);
        } catch (IOException e) {
            return source.withError("Cannot run the restore tool: " + FileErrors.describe(e) + ".");
        }
    }

    /** Describes the source for the hosts that will join. */
    SourceContents sourceContents(Optional<String> backup, Optional<EtcdVersion> version) throws IOException {
        return readContents(sourceFile(backup), /* mayShrink= */ backup.isPresent(), version);
    }

    static SourceContents readContents(Path file, boolean mayShrink, Optional<EtcdVersion> version) throws IOException {
        MvccStore.Info info = query(file, MvccStore::info);
        List<UserDigest> users = query(file, MvccStore::users).stream()
                .map(user -> new UserDigest(
                        digest(user.name()),
                        digest(user.passwordHash()),
                        user.roles().contains("root")))
                .sorted(Comparator.comparing(user -> !user.root()))
                .limit(MAX_USERS)
                .toList();
        return new SourceContents(
                info.usedBytes(),
                mayShrink,
                version.map(EtcdVersion::toString).orElse(null),
                info.authentication(),
                users);
    }

    /** Returns the first 64 bits of the text's SHA-256, in hexadecimal. */
    static String digest(String text) {
        return HexFormat.of()
                .formatHex(Sha256.newDigest().digest(text.getBytes(StandardCharsets.UTF_8)), 0, Long.BYTES);
    }

    /** Like {@link #query}, but also fails if the query had to skip a damaged part. */
    static <T> T queryIntact(Path file, MvccStore.Query<T> query) throws IOException {
        try {
            return MvccStore.read(file, query).requireIntact();
        } catch (CorruptionException e) {
            throw new IOException("Cannot read " + file + ": " + e.getMessage(), e);
        }
    }

    static <T> T query(Path file, MvccStore.Query<T> query) throws IOException {
        try {
            return MvccStore.read(file, query).value();
        } catch (CorruptionException e) {
            throw new IOException("Cannot read " + file + ": " + e.getMessage(), e);
        }
    }

    /**
     * Returns the source on this host that loses least: the member's database file, unless the latest backup is newer or
     * the file is corrupt. A large file is checked only by the rebuild, so that a diagnosis stays fast.
     */
    public Optional<RebuildSource> bestSource() {
        DataSource database = source(Optional.empty());
        Optional<RebuildSource> backup = findLatestBackup();
        boolean preferBackup = backup.isPresent()
                && (backup.get().revision() > database.revision()
                        || (isQuickToCheck() && findCorruption(Optional.empty()).isPresent()));
        // A start without data leaves an empty database file, which has revision 1.
        Optional<RebuildSource> best = preferBackup || database.revision() <= 1
                ? Stream.concat(backup.stream(), findDataAfterLeave().stream())
                        .max(Comparator.comparingLong(RebuildSource::revision))
                : Optional.of(new RebuildSource(Optional.empty(), database.revision()));
        return best.map(source -> new RebuildSource(source.backup(), source.revision(), database.members()));
    }

    /** Returns the data of a member that has left, which may be the last copy. It is restored like a backup. */
    private Optional<RebuildSource> findDataAfterLeave() {
        try {
            return data().findDataAfterLeave()
                    .map(name -> new RebuildSource(
                            Optional.of(name), source(Optional.of(name)).revision()))
                    .filter(source -> source.revision() > 1);
        } catch (IOException e) {
            log.debug("Cannot look for old data: {}", e.toString());
            return Optional.empty();
        }
    }

    private boolean isQuickToCheck() {
        try {
            return Files.size(sourceFile(Optional.empty())) <= MAX_QUICK_CHECK_BYTES;
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns the latest verified backup, unless a later one that is not verified has more writes. */
    Optional<RebuildSource> findLatestBackup() {
        try {
            List<RebuildSource> candidates = new ArrayList<>();
            for (BackupFiles.Backup backup : BackupFiles.list(backupDirectory)) {
                if (!backup.corrupt() && source(Optional.of(backup.name())).isReadable()) {
                    // Of equal revisions, the first is chosen.
                    candidates.add(0, new RebuildSource(Optional.of(backup.name()), backup.revision()));
                    if (backup.mark() == BackupName.Mark.NONE) {
                        break;
                    }
                }
            }
            return candidates.stream().max(Comparator.comparingLong(RebuildSource::revision));
        } catch (IOException e) {
            log.debug("Cannot list the backups: {}", e.toString());
            return Optional.empty();
        }
    }

    /**
     * Returns the first corruption found in the data, or empty if it is intact. Reads the whole file, which can be
     * slow.
     */
    Optional<String> findCorruption(Optional<String> backup) {
        try {
            return MvccStore.read(sourceFile(backup), MvccStore::check).value().corruptions().stream()
                    .findFirst()
                    .map(Corruption::toString);
        } catch (CorruptionException e) {
            return Optional.of(e.corruption().toString());
        } catch (IOException e) {
            return Optional.of(FileErrors.describe(e));
        }
    }

    Path sourceFile(Optional<String> backup) throws IOException {
        if (backup.isEmpty()) {
            return MemberFiles.databaseFile(dataDirectory());
        }
        return DataDirectory.isNameOfOldData(backup.get())
                ? data().oldDatabase(backup.get())
                : backupDirectory.resolve(backup.get());
    }

    private Optional<String> findBlocker(MvccStore.Info info) throws IOException {
        // A storage version indicates etcd 3.6 or later, in which etcdctl cannot restore snapshots.
        boolean requiresEtcdutl = info.storageVersion().isPresent();
        Optional<Path> program = tool.find();
        if (program.isEmpty() || (requiresEtcdutl && !program.get().endsWith("etcdutl"))) {
            return Optional.of(NO_TOOL);
        }
        Optional<String> blocker = tool.launcher().blocker(program.get());
        if (blocker.isPresent()) {
            return Optional.of("Cannot run the restore tool: " + blocker.get() + ". " + ProcessLauncher.REMEDY + ".");
        }
        DataDirectory data = data();
        try {
            data.checkReplaceable();
        } catch (IOException e) {
            return Optional.of("The old data cannot be moved aside: " + e.getMessage() + ".");
        }
        long requiredBytes = info.fileBytes() + MemberData.MARGIN_BYTES;
        long freeBytes = data.usableSpace();
        return freeBytes >= requiredBytes || Files.exists(data.staging().path())
                ? Optional.empty()
                : Optional.of("The restore needs " + FileSize.format(requiredBytes)
                        + " in addition to the old data, but only " + FileSize.format(freeBytes) + " is free in "
                        + dataDirectory() + ".");
    }

    DataDirectory data() throws IOException {
        return new DataDirectory(dataDirectory(), requireMember().walDirectory());
    }

    Path dataDirectory() throws IOException {
        return requireSettings().dataDirectory().value();
    }

    /** Returns etcd's settings, provided that they identify the data directory with certainty. */
    private EtcdSettings requireSettings() throws IOException {
        return member.map(LocalMember::settings)
                .filter(settings -> settings.dataDirectory().certain())
                .orElseThrow(() ->
                        new IOException("cannot determine etcd's data directory (see etcd-agent --check-config)"));
    }

    LocalMember requireMember() throws IOException {
        return member.orElseThrow(() -> new IOException("cannot determine etcd's settings on this host"));
    }

    /** Returns the top-level keys and directories of the member's v2 store, as far as its files prove them. */
    List<String> findV2Keys(Time time) {
        try {
            return DataCheck.readV2Data(requireSettings(), time.after(V2_READ_TIMEOUT))
                    .keys();
        } catch (IOException e) {
            // Such data is missing or damaged, and the consent to its loss covers it.
            log.debug("Cannot look for v2 keys: {}", e.toString());
            return List.of();
        }
    }
}
