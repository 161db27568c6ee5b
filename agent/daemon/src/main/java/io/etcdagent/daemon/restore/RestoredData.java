package io.etcdagent.daemon.restore;

import com.google.protobuf.ByteString;
import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.assessment.RebuildRecord;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.files.DataDirectory.PinnedStaging;
import io.etcdagent.daemon.host.systemd.EtcdTool;
import io.etcdagent.daemon.recover.MemberData;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.backend.ShortLeases;
import io.etcdagent.datadir.files.PinnedPath;
import io.etcdagent.datadir.wal.WalAppender;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.SourceContents;
import io.etcdagent.systemd.Command;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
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
     * @param fingerprint the {@linkplain RebuildSources#fingerprint fingerprint} of the member's data after etcd was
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

    private final RebuildSources sources;
    private final AtomicFile recordFile;
    private final EtcdTool tool;

    /** Creates an instance without accessing the disk. */
    public RestoredData(RebuildSources sources, Path stateDirectory, EtcdTool tool) {
        this.sources = sources;
        this.recordFile = new AtomicFile(stateDirectory.resolve("rebuild.json"));
        this.tool = tool;
    }

    /** Describes the staged data for the hosts that will join. */
    SourceContents stagedContents(Optional<EtcdVersion> version) throws IOException {
        return RebuildSources.readContents(stagedFile(), /* mayShrink= */ false, version);
    }

    DataDirectory data() throws IOException {
        return sources.data();
    }

    // ---- restoring ----

    /** Returns the value for {@code --initial-cluster}, with this node as the only member. */
    String initialCluster() throws IOException {
        LocalMember local = sources.requireMember();
        String name = local.settings().name().value();
        return local.peerUrls().stream().map(url -> name + "=" + url).collect(Collectors.joining(","));
    }

    /** Returns whether the restore tool can bump the revision, which etcd supports as of 3.4.27 and 3.5.10. */
    boolean canBumpRevision() throws IOException {
        String options = tool.readHelp(RebuildSources.RESTORE);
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
        Path file = sources.sourceFile(backup);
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
        return RebuildSources.query(stagedFile(), MvccStore::info);
    }

    /** Has etcd end the alarms and the short leases of the staged data at its next start. The alarms could prevent the latter. */
    void endAlarmsAndShortLeases() throws IOException {
        append(Stream.concat(
                RebuildSources.query(stagedFile(), MvccStore::toDisarmRequests).stream(),
                RebuildSources.query(stagedFile(), ShortLeases::of).toRevocations()));
    }

    /** Has etcd apply requests to the staged data at its next start. No etcd may have it open. */
    void append(Stream<ByteString> requests) throws IOException {
        WalAppender.append(data().staging().walPath(), requests);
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
                    + FileSize.format(requiredBytes) + " in " + sources.dataDirectory());
        }
        try (PinnedStaging staging = data().pinStaging()) {
            tool.defragment(staging.directory().path(), RESTORE_TIMEOUT);
        }
    }

    private List<String> restoreCommand(Path source, DataDirectory target, String token, long bump) throws IOException {
        List<String> argv = new ArrayList<>(RebuildSources.RESTORE);
        argv.addAll(List.of(
                source.toString(),
                // A member's database file has no checksum, and the source has just been verified.
                "--skip-hash-check=true",
                "--name=" + sources.requireMember().settings().name().value(),
                "--initial-cluster=" + initialCluster(),
                "--initial-cluster-token=" + token,
                "--initial-advertise-peer-urls="
                        + Member.joinUrls(sources.requireMember().peerUrls()),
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
        LocalData local = LocalData.read(sources.walDirectory());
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
            LocalData local = LocalData.read(sources.walDirectory());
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
