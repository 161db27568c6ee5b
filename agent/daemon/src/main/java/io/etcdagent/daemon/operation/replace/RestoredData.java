package io.etcdagent.daemon.operation.replace;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.discovery.SourcedValue;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.gates.RebuildGates.DataSource;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.daemon.storage.DataDirectory;
import io.etcdagent.datadir.Corruption;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalReader;
import io.etcdagent.datadir.wal.WalRecord;
import io.etcdagent.datadir.wal.WalWrites;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.systemd.Command;
import java.io.IOException;
import java.net.URI;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The data of a new cluster that consists of this node alone. etcd's own program makes it from the member's database or
 * from a backup, beside the member's data. Then it takes the place of that data, which is moved aside and never
 * deleted.
 */
public final class RestoredData {

    private static final Logger log = LoggerFactory.getLogger(RestoredData.class);

    /** For 8 GiB, the largest database that etcd is made for, on a slow disk. */
    private static final Duration RESTORE_TIMEOUT = Duration.ofHours(1);

    /**
     * A directory in the data directory, which etcd ignores. The agent deletes it, so no operator must use this name.
     */
    private static final String STAGING_NAME = "restored-by-etcd-agent";

    /** The file in that directory that says what was staged. Without it, nothing is put in place. */
    private static final String MANIFEST_NAME = "manifest.json";

    private static final Duration HELP_TIMEOUT = Duration.ofSeconds(30);

    /** More than etcd can write in that time. The result stays below 2^53, which clients in any language can hold. */
    private static final long REVISIONS_PER_MILLISECOND = 100;

    /** Keeps revisions at 14 digits for 30 years, which is all that Lua clients such as APISIX print exactly. */
    private static final Instant REVISION_EPOCH = Instant.parse("2026-01-01T00:00:00Z");

    /** What etcd's own guide recommends. */
    private static final long FALLBACK_BUMP = 1_000_000_000;

    /**
     * What a restarted agent needs to continue a rebuild.
     *
     * @param fingerprint the {@linkplain #fingerprint fingerprint} of the member's data once etcd was down
     * @param sourceRevision the revision before the bump
     * @param sourceIndex the last raft entry of the old cluster that the source covers
     * @param revision the revision at which the new cluster starts
     */
    @Json
    public record RebuildManifest(
            RebuildCheck.RebuildParameters parameters,
            RebuildCheck.PreStopState preStopState,
            List<String> fingerprint,
            long sourceRevision,
            long sourceIndex,
            long revision) {}

    private final Optional<LocalMember> member;
    private final Path backupDirectory;
    private final List<Path> programDirectories;

    /**
     * Changes nothing yet.
     *
     * @param member etcd's settings; empty if they are not known
     * @param backupDirectory where the backups of this node are
     * @param programDirectories the directories that may have etcd's programs, the first choice first
     */
    public RestoredData(Optional<LocalMember> member, Path backupDirectory, List<Path> programDirectories) {
        this.member = member;
        this.backupDirectory = backupDirectory;
        this.programDirectories = List.copyOf(programDirectories);
    }

    // ---- the source ----

    /** The token that the cluster was given when it was created; empty if that is etcd's default. */
    Optional<String> clusterToken() {
        return member.flatMap(local -> local.settings().get("initial-cluster-token"))
                .map(SourcedValue::value)
                .filter(token -> !token.isEmpty() && !token.equals("etcd-cluster"));
    }

    /** The peer URLs of the other members, according to etcd's settings. */
    List<URI> configuredPeerUrls() {
        return member.stream()
                .flatMap(local -> local.initialPeerUrls().stream()
                        .filter(url -> !local.peerUrls().contains(url)))
                .toList();
    }

    WalWrites readWal() throws IOException {
        return WalWrites.read(walDirectory(), LockTable.system());
    }

    /** The cluster that the member's data belongs to; empty if there is no WAL that says so. */
    Optional<ClusterId> localClusterId() {
        try (WalReader reader = WalReader.open(walDirectory(), LockTable.system())) {
            return reader.next().orElse(null) instanceof WalRecord.Metadata metadata
                    ? Optional.of(new ClusterId(metadata.clusterId()))
                    : Optional.empty();
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    private Path walDirectory() throws IOException {
        return requireMember().walDirectory().orElse(dataDirectory().resolve("member/wal"));
    }

    /** Size and modification time of the member's backend and WAL. Every start of etcd on them changes the result. */
    List<String> fingerprint() throws IOException {
        List<Path> files = new ArrayList<>(List.of(sourceFile(Optional.empty())));
        if (Files.isDirectory(walDirectory())) {
            for (String segment : MemberFiles.segments(walDirectory())) {
                files.add(walDirectory().resolve(segment));
            }
        }
        List<String> stamps = new ArrayList<>();
        for (Path file : files) {
            if (Files.exists(file)) {
                stamps.add(file + " " + Files.size(file) + " " + Files.getLastModifiedTime(file));
            }
        }
        return stamps;
    }

    /**
     * The data that can be used now. While etcd is running, its database may lack the last tenth of a second.
     *
     * @param backup name or path of the backup to take; empty for the member's own database
     */
    DataSource source(Optional<String> backup) {
        try {
            Path file = sourceFile(backup);
            MvccStore.Info info = MvccStore.read(file, MvccStore::info).value();
            List<StoredMember> members =
                    MvccStore.read(file, MvccStore::members).value().members();
            // The names of the members distinguish the backups of several clusters.
            List<String> names =
                    members.stream().map(StoredMember::name).distinct().toList();
            long index = info.consistentIndex().orElse(0);
            return new DataSource(
                    file + ": revision " + info.revision() + ", from members " + names + ", index " + index
                            + ", last modified at "
                            + Files.getLastModifiedTime(file).toInstant().truncatedTo(ChronoUnit.SECONDS),
                    info.revision(),
                    index,
                    members.stream().map(StoredMember::id).collect(Collectors.toSet()),
                    findBlocker(info));
        } catch (IOException | CorruptionException e) {
            return DataSource.unreadable("There is no usable data: " + describe(e) + "."
                    + (backup.isPresent() && e instanceof FileSystemException
                            ? " The agent reads what etcd's user may read, and sees nothing of /tmp, /home and"
                                    + " /root."
                            : ""));
        }
    }

    /** What is wrong with that data; empty if nothing is. All of it is read, which can take long. */
    Optional<String> findCorruption(Optional<String> backup) {
        try {
            return MvccStore.read(sourceFile(backup), MvccStore::check).value().corruptions().stream()
                    .findFirst()
                    .map(Corruption::toString);
        } catch (CorruptionException e) {
            return Optional.of(e.corruption().toString());
        } catch (IOException e) {
            return Optional.of(describe(e));
        }
    }

    private Path sourceFile(Optional<String> backup) throws IOException {
        return backup.isPresent()
                ? backupDirectory.resolve(backup.get())
                : dataDirectory().resolve("member/snap/db");
    }

    static String describe(Exception failure) {
        return failure instanceof NoSuchFileException missing
                ? missing.getFile() + " does not exist"
                : failure instanceof AccessDeniedException denied
                        ? denied.getFile() + " cannot be read"
                        : String.valueOf(failure.getMessage());
    }

    private Optional<String> findBlocker(MvccStore.Info info) throws IOException {
        // Only etcd 3.6 and newer write a storage version, and their etcdctl cannot restore snapshots.
        boolean requiresEtcdutl = info.storageVersion().isPresent();
        if (findProgram()
                .filter(program -> !requiresEtcdutl || program.endsWith("etcdutl"))
                .isEmpty()) {
            return Optional.of("The program that restores snapshots, etcdutl (before etcd 3.5: etcdctl), is not in the"
                    + " agent's PATH: install it, or copy it to /usr/local/bin.");
        }
        DataDirectory data = new DataDirectory(dataDirectory(), requireMember().walDirectory());
        try {
            data.plan("0", Instant.EPOCH);
        } catch (IOException e) {
            return Optional.of("The old data cannot be moved aside: " + e.getMessage() + ".");
        }
        long needed = info.fileBytes() + MemberData.MARGIN_BYTES;
        long free = data.usableSpace();
        return free >= needed || Files.exists(dataDirectory().resolve(STAGING_NAME))
                ? Optional.empty()
                : Optional.of("The new data needs " + FileSize.format(needed) + " next to the old, which is kept, and "
                        + FileSize.format(free) + " is free in " + dataDirectory() + ".");
    }

    /** Since etcd 3.6 only etcdutl restores snapshots; before 3.5 it did not exist. */
    private Optional<Path> findProgram() {
        return Stream.of("etcdutl", "etcdctl")
                .flatMap(name -> programDirectories.stream().map(directory -> directory.resolve(name)))
                .filter(Files::isExecutable)
                .findFirst();
    }

    private Path dataDirectory() throws IOException {
        return member.map(local -> local.settings().dataDirectory())
                .filter(SourcedValue::certain)
                .map(SourcedValue::value)
                .orElseThrow(() ->
                        new IOException("it is not known where etcd keeps its data; see: etcd-agent --check-config"));
    }

    // ---- restoring ----

    /** This node as the only member, {@code name=url,...}. */
    private String initialCluster() throws IOException {
        LocalMember local = requireMember();
        String name = local.settings().name().value();
        return local.peerUrls().stream().map(url -> name + "=" + url).collect(Collectors.joining(","));
    }

    private LocalMember requireMember() throws IOException {
        return member.orElseThrow(() -> new IOException("it is not known how etcd is set up on this host"));
    }

    /** Asks the installed program whether it can bump the revision, as it can since etcd 3.4.27 and 3.5.10. */
    boolean canBumpRevision() throws IOException {
        List<String> argv = restoreCommand();
        argv.add("--help");
        Command.Result help = new Command(argv, HELP_TIMEOUT).run();
        if (!help.succeeded()) {
            throw new IOException(String.join(" ", argv) + " failed with exit status " + help.exitStatus());
        }
        String options = help.stdout() + help.stderr();
        return options.contains("--bump-revision") && options.contains("--mark-compacted");
    }

    /**
     * The revision at which a new cluster starts. It follows the clock, because a fixed bump repeats revisions if the
     * same backup is restored twice, and every record of the first time may be lost with the disks.
     *
     * @param maxRevision the highest revision that the old cluster is known to have reached
     */
    static long targetRevision(long maxRevision, Instant now) {
        long clockRevision = Duration.between(REVISION_EPOCH, now).toMillis() * REVISIONS_PER_MILLISECOND;
        return clockRevision > Math.max(maxRevision, FALLBACK_BUMP) ? clockRevision : maxRevision + FALLBACK_BUMP;
    }

    private List<String> restoreCommand() throws IOException {
        Path program = findProgram().orElseThrow(() -> new IOException("neither etcdutl nor etcdctl is installed"));
        return new ArrayList<>(List.of("env", "ETCDCTL_API=3", program.toString(), "snapshot", "restore"));
    }

    /**
     * Makes the data, which can take long. The member's own data is not touched; if it is the source, etcd must be
     * down.
     *
     * @param token must be new each time, because the IDs of cluster and member are derived from it
     * @param bump what to add to the revision, if the program can
     * @return the revision of the new data
     * @throws IOException with a message for operators
     */
    long restore(Optional<String> backup, String token, long bump) throws IOException {
        deleteStaged();
        Path file = sourceFile(backup);
        List<String> argv = restoreCommand();
        argv.addAll(List.of(
                file.toString(),
                // A member's own database has no such hash, and all of the data was just checked.
                "--skip-hash-check=true",
                "--name=" + requireMember().settings().name().value(),
                "--initial-cluster=" + initialCluster(),
                "--initial-cluster-token=" + token,
                "--initial-advertise-peer-urls="
                        + requireMember().peerUrls().stream().map(URI::toString).collect(Collectors.joining(",")),
                "--data-dir=" + dataDirectory().resolve(STAGING_NAME)));
        separateWalDirectory().ifPresent(wal -> argv.add("--wal-dir=" + walStagingDirectory(wal)));
        if (canBumpRevision()) {
            // A client that resumes a watch then gets an error and reads everything again, instead of missing events.
            argv.addAll(List.of("--bump-revision=" + bump, "--mark-compacted"));
        }
        Path database = dataDirectory().resolve(STAGING_NAME).resolve("member/snap/db");
        Command.Result result = new Command(argv, RESTORE_TIMEOUT).run();
        // Moving the old data aside cannot be undone, so the new data must exist before that.
        if (!result.succeeded() || !Files.exists(database)) {
            throw new IOException(file + " could not be restored: "
                    + result.stderr()
                            .lines()
                            .filter(line -> line.startsWith("Error"))
                            .findFirst()
                            .orElse("exit status " + result.exitStatus()));
        }
        try {
            return MvccStore.read(database, MvccStore::info).value().revision();
        } catch (CorruptionException e) {
            throw new IOException("the data restored from " + file + " is unreadable: " + e.getMessage(), e);
        }
    }

    /** Marks the new data as complete. */
    void writeManifest(RebuildManifest manifest) throws IOException {
        manifestFile().write(VersionedJson.write(manifest));
        AtomicFile.syncParent(dataDirectory().resolve(STAGING_NAME));
    }

    /** Empty if no complete data was made, or if it was dropped. */
    Optional<RebuildManifest> readManifest() throws IOException {
        AtomicFile file = manifestFile();
        Optional<String> json = file.read();
        try {
            return json.isEmpty()
                    ? Optional.empty()
                    : Optional.of(VersionedJson.read(
                            json.get(), RebuildManifest.class, file.path().toString()));
        } catch (CoordinationException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private AtomicFile manifestFile() throws IOException {
        return new AtomicFile(dataDirectory().resolve(STAGING_NAME).resolve(MANIFEST_NAME));
    }

    /** The directory of the member's WAL, if it is not in the data directory. */
    private Optional<Path> separateWalDirectory() throws IOException {
        Path data = dataDirectory().resolve("member");
        return requireMember().walDirectory().filter(wal -> !wal.startsWith(data));
    }

    private static Path walStagingDirectory(Path wal) {
        return wal.resolveSibling(wal.getFileName() + "." + STAGING_NAME);
    }

    /** Deletes restored data that is not needed. */
    void deleteStaged() {
        try {
            // First, so that partly deleted data is never taken for data that is partly in place.
            manifestFile().remove();
            deleteRecursively(dataDirectory().resolve(STAGING_NAME));
            Optional<Path> wal = separateWalDirectory();
            if (wal.isPresent()) {
                deleteRecursively(walStagingDirectory(wal.get()));
            }
        } catch (IOException e) {
            log.warn("data that was restored and is not needed could not be deleted: {}", e.toString());
        }
    }

    private static void deleteRecursively(Path directory) throws IOException {
        if (!Files.exists(directory)) {
            return;
        }
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        }
    }

    // ---- putting it in place ----

    /**
     * Puts the new data in the place of the member's data, or finishes that after a crash. There is never a database
     * beside a WAL that does not belong to it.
     *
     * @param suffix for the names of the old data
     */
    void install(String suffix) throws IOException {
        Map<Path, Path> moves = destinations();
        for (Map.Entry<Path, Path> move : moves.entrySet()) {
            Path destination = move.getValue();
            // An etcd that was started in between may have left something too.
            if (Files.exists(move.getKey()) && Files.exists(destination, LinkOption.NOFOLLOW_LINKS)) {
                log.info("moved {} to {}", destination, new AtomicFile(destination).moveAside(suffix));
            }
        }
        for (Map.Entry<Path, Path> move : moves.entrySet()) {
            if (Files.exists(move.getKey())) {
                Files.move(move.getKey(), move.getValue(), StandardCopyOption.ATOMIC_MOVE);
                AtomicFile.syncParent(move.getValue());
            }
        }
    }

    /** Where each directory of the new data belongs. */
    private Map<Path, Path> destinations() throws IOException {
        Map<Path, Path> destinations = new LinkedHashMap<>();
        destinations.put(
                dataDirectory().resolve(STAGING_NAME).resolve("member"),
                dataDirectory().resolve("member"));
        separateWalDirectory().ifPresent(wal -> destinations.put(walStagingDirectory(wal), wal));
        return destinations;
    }

    /** Whether {@link #install} has renamed anything yet. That is the point of no return of a rebuild. */
    boolean hasRenamed(String suffix) throws IOException {
        return !findMovedAside(suffix).isEmpty()
                || (readManifest().isPresent()
                        && destinations().keySet().stream().anyMatch(Files::notExists));
    }

    /** What was moved aside; nothing if the member had no data. */
    List<Path> findMovedAside(String suffix) throws IOException {
        List<Path> paths = new ArrayList<>();
        for (Path destination : destinations().values()) {
            String prefix = destination.getFileName() + "." + suffix + "-";
            for (int number = 1;
                    Files.exists(destination.resolveSibling(prefix + number), LinkOption.NOFOLLOW_LINKS);
                    number++) {
                paths.add(destination.resolveSibling(prefix + number));
            }
        }
        return paths;
    }
}
