package io.etcdagent.daemon.restore;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.cluster.assessment.DataSource;
import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.assessment.RebuildRecord;
import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.files.DataDirectory.PinnedStaging;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.systemd.EtcdTool;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.recover.MemberData;
import io.etcdagent.datadir.Corruption;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.Sha256;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.files.PinnedPath;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalWrites;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.SourceContents;
import io.etcdagent.protocol.SourceContents.UserDigest;
import io.etcdagent.protocol.SourceDetails.SourceCondition;
import io.etcdagent.systemd.Command;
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
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stages and installs the data of a new single-member cluster. etcd's restore tool writes the data to a staging
 * directory, using the member's database file or a backup as the source. The staged data then replaces the member's
 * data, which is moved aside but never deleted.
 */
public final class RestoredData {

    private static final Logger log = LoggerFactory.getLogger(RestoredData.class);

    /** How long a restore may take: enough for 8 GiB, the largest recommended database, on a slow disk. */
    private static final Duration RESTORE_TIMEOUT = Duration.ofHours(1);

    /** Describes the staged data. Nothing is installed without this file. */
    private static final String MANIFEST_NAME = "manifest.json";

    private static final List<String> RESTORE = List.of("snapshot", "restore");

    private static final String NO_TOOL =
            "The restore tool etcdutl (etcdctl before etcd 3.5) is not in the agent's PATH."
                    + " Install it, or copy it to /usr/local/bin.";

    /** How many of etcd's users are listed at most, so that a request with them stays well below the API's limit. */
    private static final int MAX_USERS = 200;

    private static final long MAX_QUICK_CHECK_BYTES = 256L << 20;

    /** How much of each end of a backup identifies it: two pages of the largest size that Linux uses. */
    private static final int DIGEST_SAMPLE_BYTES = 128 << 10;

    /** The rate of clock-derived revisions. Exceeds etcd's write rate, but keeps them below 2^53 for all clients. */
    private static final long REVISIONS_PER_MILLISECOND = 100;

    /**
     * The time from which clock-derived revisions are counted. It keeps them within 14 digits for 30 years. Lua clients
     * such as APISIX do not print longer numbers exactly.
     */
    private static final Instant REVISION_EPOCH = Instant.parse("2026-01-01T00:00:00Z");

    /** The revision bump that etcd's documentation recommends. */
    private static final long FALLBACK_BUMP = 1_000_000_000;

    /**
     * The state that a restarted agent needs to resume a rebuild.
     *
     * @param fingerprint the {@linkplain RestoredData#fingerprint fingerprint} of the member's data after etcd was
     *     stopped
     * @param sourceRevision the revision before the bump
     * @param sourceIndex the last Raft index of the old cluster that the source covers
     * @param revision the initial revision of the new cluster
     * @param clusterId the ID of the new cluster in hexadecimal
     */
    @Json
    public record RebuildManifest(
            RebuildCheck.RebuildParameters parameters,
            RebuildCheck.PreStopState preStopState,
            List<String> fingerprint,
            long sourceRevision,
            long sourceIndex,
            long revision,
            String clusterId) {}

    private final Optional<LocalMember> member;
    private final AtomicFile recordFile;
    private final Path backupDirectory;
    private final EtcdTool tool;

    /**
     * Creates an instance without accessing the disk.
     *
     * @param member etcd's settings, or empty if they are unavailable
     */
    public RestoredData(Optional<LocalMember> member, Path stateDirectory, Path backupDirectory, EtcdTool tool) {
        this.member = member;
        this.recordFile = new AtomicFile(stateDirectory.resolve("rebuild.json"));
        this.backupDirectory = backupDirectory;
        this.tool = tool;
    }

    // ---- the source ----

    /** Returns the names of the other members by peer URL, according to etcd's settings. */
    Map<URI, String> configuredPeers() {
        return member.map(LocalMember::initialPeers).orElse(Map.of());
    }

    WalWrites readWal() throws IOException {
        return WalWrites.read(walDirectory(), LockTable.system());
    }

    private Path walDirectory() throws IOException {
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

    /** Describes the staged data for the hosts that will join. */
    SourceContents stagedContents(Optional<EtcdVersion> version) throws IOException {
        return readContents(stagedFile(), /* mayShrink= */ false, version);
    }

    private static SourceContents readContents(Path file, boolean mayShrink, Optional<EtcdVersion> version)
            throws IOException {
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

    private static <T> T query(Path file, MvccStore.Query<T> query) throws IOException {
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

    Optional<RebuildSource> findLatestBackup() {
        try {
            return BackupFiles.list(backupDirectory).stream()
                    .filter(backup -> !backup.corrupt()
                            && source(Optional.of(backup.name())).isReadable())
                    .map(backup -> new RebuildSource(Optional.of(backup.name()), backup.revision()))
                    .findFirst();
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

    private Path sourceFile(Optional<String> backup) throws IOException {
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

    private Path dataDirectory() throws IOException {
        return requireSettings().dataDirectory().value();
    }

    /** Returns etcd's settings, provided that they identify the data directory with certainty. */
    private EtcdSettings requireSettings() throws IOException {
        return member.map(LocalMember::settings)
                .filter(settings -> settings.dataDirectory().certain())
                .orElseThrow(() ->
                        new IOException("cannot determine etcd's data directory (see etcd-agent --check-config)"));
    }

    // ---- restoring ----

    /** Returns the value for {@code --initial-cluster}, with this node as the only member. */
    String initialCluster() throws IOException {
        LocalMember local = requireMember();
        String name = local.settings().name().value();
        return local.peerUrls().stream().map(url -> name + "=" + url).collect(Collectors.joining(","));
    }

    private LocalMember requireMember() throws IOException {
        return member.orElseThrow(() -> new IOException("cannot determine etcd's settings on this host"));
    }

    /** Returns whether the restore tool can bump the revision, which etcd supports as of 3.4.27 and 3.5.10. */
    boolean canBumpRevision() throws IOException {
        String options = tool.readHelp(RESTORE);
        return options.contains("--bump-revision") && options.contains("--mark-compacted");
    }

    /**
     * Returns the initial revision of a new cluster. It is derived from the clock, because a fixed bump would repeat
     * revisions if the same backup were restored twice, and all records of the first restore may have been lost.
     *
     * @param maxRevision the highest revision that the old cluster is known to have reached
     */
    static long targetRevision(long maxRevision, Instant now) {
        long clockRevision = Duration.between(REVISION_EPOCH, now).toMillis() * REVISIONS_PER_MILLISECOND;
        return clockRevision > Math.max(maxRevision, FALLBACK_BUMP) ? clockRevision : maxRevision + FALLBACK_BUMP;
    }

    /**
     * Restores the data into the staging directory, which can be slow. The member's data is not modified. If it is the
     * source, etcd must be stopped.
     *
     * @param token the cluster token, which must be unique because the cluster ID and member ID are derived from it
     * @param bump the amount to add to the revision, if the restore tool supports that
     * @return the revision of the restored data
     */
    long restore(Optional<String> backup, String token, long bump) throws IOException {
        deleteStaged();
        Path file = sourceFile(backup);
        DataDirectory data = data();
        data.createStaging();
        Command.Result result;
        try (PinnedPath source = PinnedPath.of(file);
                PinnedStaging staging = data.pinStaging()) {
            result = tool.run(restoreCommand(source.path(), staging.restoreTarget(), token, bump), RESTORE_TIMEOUT);
        }
        // Moving the old data aside is irreversible, so verify that the new data exists.
        if (!result.succeeded() || !data.acceptRestored()) {
            throw new IOException("Cannot restore " + file + ": " + EtcdTool.describeFailure(result));
        }
        return stagedInfo().revision();
    }

    MvccStore.Info stagedInfo() throws IOException {
        return query(stagedFile(), MvccStore::info);
    }

    private Path stagedFile() throws IOException {
        return MemberFiles.databaseFile(data().staging().path());
    }

    /** Rewrites the staged database without its free pages. No etcd may have it open. */
    void defragmentStaged() throws IOException {
        // The copy must not fill the disk under a member that still serves.
        long requiredBytes = stagedInfo().usedBytes() + MemberData.MARGIN_BYTES / 2;
        if (data().usableSpace() < requiredBytes) {
            throw new IOException("Shrinking the restored data to etcd's quota needs another "
                    + FileSize.format(requiredBytes) + " in " + dataDirectory());
        }
        try (PinnedStaging staging = data().pinStaging()) {
            tool.defragment(staging.directory().path(), RESTORE_TIMEOUT);
        }
    }

    private List<String> restoreCommand(Path source, DataDirectory target, String token, long bump) throws IOException {
        List<String> argv = new ArrayList<>(RESTORE);
        argv.addAll(List.of(
                source.toString(),
                // A member's database file has no checksum, and the source has just been verified.
                "--skip-hash-check=true",
                "--name=" + requireMember().settings().name().value(),
                "--initial-cluster=" + initialCluster(),
                "--initial-cluster-token=" + token,
                "--initial-advertise-peer-urls="
                        + Member.joinUrls(requireMember().peerUrls()),
                "--data-dir=" + target.path(),
                "--wal-dir=" + target.walPath()));
        if (canBumpRevision()) {
            // A client that resumes a watch then gets an error and resynchronizes instead of missing events.
            argv.addAll(List.of("--bump-revision=" + bump, "--mark-compacted"));
        }
        return argv;
    }

    /** Returns the ID of the cluster that {@link #restore} has created. */
    ClusterId stagedClusterId() throws IOException {
        return LocalData.read(data().staging().walPath())
                .cluster()
                .orElseThrow(() -> new IOException("The restored data has no WAL"));
    }

    /** Keeps the proof of a rebuild on this host, where no alarm or lost quorum can prevent writing it. */
    void writeRecord(RebuildRecord record) throws IOException {
        recordFile.write(VersionedJson.write(StoredFormat.REBUILD_FILE, record));
    }

    /**
     * Returns the record of the latest rebuild on this host, unless the member's data is missing or of another cluster.
     */
    Optional<RebuildRecord> findInstalledRecord() throws IOException {
        LocalData local = LocalData.read(walDirectory());
        return readJson(recordFile, StoredFormat.REBUILD_FILE, RebuildRecord.class)
                .filter(record -> local.cluster()
                        .map(id -> id.hex().equals(record.clusterId()))
                        .orElse(!local.isAbsent()));
    }

    /** Marks the staged data as complete. */
    void writeManifest(RebuildManifest manifest) throws IOException {
        manifestFile().write(VersionedJson.write(StoredFormat.REBUILD_MANIFEST, manifest));
        AtomicFile.syncParent(data().staging().path());
    }

    /** Returns the manifest, or empty if there is no complete staged data. */
    Optional<RebuildManifest> readManifest() throws IOException {
        return readJson(manifestFile(), StoredFormat.REBUILD_MANIFEST, RebuildManifest.class);
    }

    private static <T extends Record> Optional<T> readJson(AtomicFile file, StoredFormat format, Class<T> type)
            throws IOException {
        Optional<String> json = file.read();
        try {
            return json.isEmpty()
                    ? Optional.empty()
                    : Optional.of(VersionedJson.read(
                            json.get(), format, type, file.path().toString()));
        } catch (CoordinationException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private AtomicFile manifestFile() throws IOException {
        return new AtomicFile(data().staging().path().resolve(MANIFEST_NAME));
    }

    /** Deletes the staged data, if any. */
    void deleteStaged() {
        try {
            data().deleteStaging();
        } catch (IOException e) {
            log.warn("Cannot delete the staged data: {}", e.toString());
        }
    }

    // ---- installing ----

    /** Returns whether the rebuild has passed its point of no return. */
    boolean isInstalling(String suffix) throws IOException {
        return data().isStartBlockedBy(suffix) || data().isOldDataMoved();
    }

    /**
     * Returns whether the installed data has since been deleted or replaced, for example by a disk image. Unreadable
     * data is not lost.
     *
     * @param oldClusterId the cluster before the rebuild. It identifies old data if the manifest was lost with the new
     *     data
     */
    boolean isInstalledDataLost(String oldClusterId) {
        try {
            LocalData local = LocalData.read(walDirectory());
            String actualId = local.cluster().map(ClusterId::hex).orElse(null);
            if (actualId == null || local.isAbsent()) {
                return local.isAbsent();
            }
            return readManifest()
                    .map(RebuildManifest::clusterId)
                    .map(expectedId -> !expectedId.equals(actualId))
                    .orElseGet(() -> actualId.equals(oldClusterId));
        } catch (IOException e) {
            log.warn("Cannot identify the data of the new cluster: {}", e.toString());
            return false;
        }
    }
}
