package io.etcdagent.daemon.preflight;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.MemberAdvice;
import io.etcdagent.daemon.discovery.EtcdSettings;
import io.etcdagent.daemon.discovery.NextStart;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdVersion;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.daemon.storage.DataDirectory;
import io.etcdagent.daemon.storage.Volumes;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.wal.WalRecord;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.ShellWords;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks that etcd will find the local member's data. Without a WAL, etcd either bootstraps an empty cluster with the
 * old cluster ID, or rejoins as a voter that has lost its log. Not thread-safe.
 */
final class DataCheck {

    private static final Logger log = LoggerFactory.getLogger(DataCheck.class);

    private static final String CHECK_PATH_REMEDY = "Check that the disk is mounted and that data-dir is correct.";
    private static final String MOVED_DATA_REMEDY =
            "Revert data-dir and wal-dir. To move the data instead, run etcd-agentctl stop, move it, and run etcd-agentctl start";

    private final AtomicFile lastWalDirectory;
    private final Volumes volumes;
    private final Predicate<Path> isHidden;

    /**
     * Creates the check without performing any I/O.
     *
     * @param lastWalDirectory stores the last known WAL directory. If a wrapper starts etcd, this is the only way to
     *     locate the data while etcd is stopped
     * @param isHidden tests whether the agent's sandbox may be hiding a path
     */
    DataCheck(AtomicFile lastWalDirectory, Volumes volumes, Predicate<Path> isHidden) {
        this.lastWalDirectory = lastWalDirectory;
        this.volumes = volumes;
        this.isHidden = isHidden;
    }

    List<PreflightFinding> check(NextStart nextStart, ClusterView cluster) {
        try {
            return inspect(nextStart, cluster);
        } catch (IOException e) {
            // etcd runs as the same user and would exit with the same error. The finding must not block a recovery.
            return List.of(new PreflightFinding(
                    Kind.NO_DATABASE,
                    "Cannot read etcd's data: " + e + ".",
                    "Check the disk and the owner of the data directory"));
        }
    }

    private List<PreflightFinding> inspect(NextStart nextStart, ClusterView cluster) throws IOException {
        Path configuredWal = nextStart.settings().walDirectory().value();
        Optional<Path> runningWal = nextStart
                .runningSettings()
                .map(settings -> settings.walDirectory().value());
        if (isHidden.test(configuredWal)) {
            return List.of(notChecked("the agent's sandbox hides " + configuredWal));
        }
        DataDirectory data =
                new DataDirectory(nextStart.settings().dataDirectory().value(), Optional.of(configuredWal));
        // Any data below the bare mount point is outdated, or was created by an etcd that started without the volume.
        Optional<String> missingVolume =
                volumes.findMissing(nextStart.settings().storageDirectories());
        if (missingVolume.isPresent()) {
            return List.of(notMounted(missingVolume.get(), nextStart));
        }
        Optional<String> blockReason = data.startBlockReason();
        if (blockReason.isPresent()) {
            return List.of(startBlocked(data, blockReason.get(), nextStart, cluster));
        }
        if (!nextStart.isComplete()) {
            return checkWithWrapper(nextStart, cluster, runningWal.orElse(configuredWal));
        }
        if (!hasWal(configuredWal)) {
            return isAddedManually(nextStart.settings(), cluster)
                    ? List.of()
                    : List.of(noData(nextStart, cluster, configuredWal, runningWal));
        }
        if (runningWal.isPresent() && hasWal(runningWal.get()) && !Files.isSameFile(runningWal.get(), configuredWal)) {
            return List.of(new PreflightFinding(
                    Kind.WRONG_DATA,
                    "etcd would start with the data in " + configuredWal + ", but its current data is in "
                            + runningWal.get() + ".",
                    MOVED_DATA_REMEDY));
        }
        List<PreflightFinding> findings = new ArrayList<>(checkOwner(data, nextStart, cluster));
        Path databaseFile = databaseFile(nextStart.settings());
        if (Files.notExists(databaseFile)) {
            // With a separate WAL directory, this means that the data directory is lost or not mounted.
            findings.add(new PreflightFinding(
                    nextStart.settings().isSet("wal-dir") ? Kind.NO_DATA : Kind.NO_DATABASE,
                    "The database file " + databaseFile + " does not exist.",
                    replaceSteps(CHECK_PATH_REMEDY, nextStart, cluster)));
        }
        return findings;
    }

    private PreflightFinding notMounted(String mountPoint, NextStart nextStart) {
        // A running etcd would keep using the files that the mount hides.
        String stop = nextStart.runningSettings().isPresent()
                ? "systemctl stop " + ShellWords.quote(nextStart.unit()) + " && "
                : "";
        return new PreflightFinding(
                Kind.VOLUME_NOT_MOUNTED,
                "etcd's data was on a volume at " + mountPoint + ", which is not mounted.",
                List.of(
                        new NextStep(
                                "To mount it and check again",
                                stop + "mount " + ShellWords.quote(mountPoint) + " && etcd-agentctl diagnose"),
                        volumes.forgetStep()));
    }

    private static PreflightFinding startBlocked(
            DataDirectory data, String reason, NextStart nextStart, ClusterView cluster) {
        return new PreflightFinding(
                Kind.START_BLOCKED,
                "The directory " + data.inhibitorPath() + " prevents etcd from starting. " + reason,
                startBlockedRemedy(data, nextStart, cluster));
    }

    private static List<NextStep> startBlockedRemedy(DataDirectory data, NextStart nextStart, ClusterView cluster) {
        NextStep join = MemberAdvice.joinStep(cluster.servingVoters());
        // A cluster that was restored to an earlier state lists the member again and expects it to rejoin.
        boolean listed = !cluster.isListStale() && isListed(nextStart, cluster);
        if (data.isStartBlockedBy(DataDirectory.LEAVE_OWNER) && !listed) {
            return List.of(
                    new NextStep("To retire this host", "systemctl disable --now " + ShellWords.quote(nextStart.unit()))
                            .optional(),
                    join.withPurpose("To rejoin the cluster"));
        }
        boolean hasPeers = members(cluster)
                .anyMatch(member -> !member.id().equals(cluster.localId().orElse(null)));
        return List.of(hasPeers ? new NextStep("To make this host a member again", "etcd-agentctl recover") : join);
    }

    private List<PreflightFinding> checkWithWrapper(NextStart nextStart, ClusterView cluster, Path expectedWal)
            throws IOException {
        Optional<Path> lastKnownWal = lastWalDirectory.read().map(String::strip).map(Path::of);
        if (hasWal(expectedWal)) {
            if (!expectedWal.equals(lastKnownWal.orElse(null))) {
                save(expectedWal);
            }
            return List.of();
        }
        if (lastKnownWal.isEmpty()) {
            return nextStart.errors().isEmpty() ? List.of(notChecked("its location is unknown")) : List.of();
        }
        return hasWal(lastKnownWal.get())
                ? List.of()
                : List.of(noData(nextStart, cluster, lastKnownWal.get(), Optional.empty()));
    }

    private void save(Path directory) {
        try {
            // Write only as the owner of the state directory. A manual check run as root would leave a file that the
            // agent cannot read.
            if (Files.getOwner(lastWalDirectory.path().resolveSibling("."))
                    .getName()
                    .equals(System.getProperty("user.name"))) {
                lastWalDirectory.write(directory + "\n");
            }
        } catch (IOException e) {
            log.debug("Cannot save the location of the WAL: {}", e.toString());
        }
    }

    private static boolean hasWal(Path directory) throws IOException {
        try {
            return !MemberFiles.segments(directory).isEmpty();
        } catch (NoSuchFileException | NotDirectoryException e) {
            return false;
        }
    }

    /** Returns whether an operator has added this node to the cluster manually and configured etcd to join. */
    private static boolean isAddedManually(EtcdSettings settings, ClusterView cluster) {
        List<URI> urls = settings.urls("initial-advertise-peer-urls").value();
        return settings.get("initial-cluster-state").orElseThrow().value().equals("existing")
                && !cluster.isListStale()
                && members(cluster)
                        .anyMatch(member -> !member.isStarted()
                                && member.peerUrls().stream().anyMatch(urls::contains));
    }

    private static Stream<Member> members(ClusterView cluster) {
        return cluster.members().stream().flatMap(list -> list.members().stream());
    }

    private static PreflightFinding noData(
            NextStart nextStart, ClusterView cluster, Path directory, Optional<Path> runningWal) throws IOException {
        String message = "There is no data in " + directory
                + ", so etcd could bootstrap an empty cluster with the old cluster ID.";
        if (runningWal.isPresent() && hasWal(runningWal.get())) {
            return new PreflightFinding(
                    Kind.WRONG_DATA, message + " Its data is in " + runningWal.get() + ".", MOVED_DATA_REMEDY);
        }
        String checkPath = CHECK_PATH_REMEDY
                + (nextStart.isComplete()
                        ? ""
                        : " If the data was moved, run: systemctl start " + ShellWords.quote(nextStart.unit()));
        if (isKnownMember(nextStart, cluster)) {
            return new PreflightFinding(Kind.NO_DATA, message, replaceSteps(checkPath, nextStart, cluster));
        }
        return new PreflightFinding(
                Kind.NO_DATA,
                "There is no data in " + directory
                        + ", and this host is not a known member, so etcd could bootstrap a new cluster.",
                List.of(
                        MemberAdvice.joinStep(cluster.servingVoters()),
                        new NextStep(
                                        "Only if you intend to create a new cluster",
                                        "systemctl start " + ShellWords.quote(nextStart.unit()))
                                .optional(),
                        NextStep.manual("If this host was a member: " + Character.toLowerCase(checkPath.charAt(0))
                                + checkPath.substring(1))));
    }

    /** Returns whether this agent has ever seen its member, or the member list has an entry for this host. */
    private static boolean isKnownMember(NextStart nextStart, ClusterView cluster) {
        return cluster.localId().isPresent() || nextStart.runningSettings().isPresent() || isListed(nextStart, cluster);
    }

    private static boolean isListed(NextStart nextStart, ClusterView cluster) {
        List<URI> urls =
                nextStart.settings().urls("initial-advertise-peer-urls").value();
        return members(cluster).anyMatch(member -> member.peerUrls().stream().anyMatch(urls::contains));
    }

    /**
     * Returns a manual check and the steps to replace the data if it is lost. A running etcd keeps deleted files open
     * and serves their data until it stops.
     */
    private static List<NextStep> replaceSteps(String check, NextStart nextStart, ClusterView cluster) {
        boolean running = nextStart.runningSettings().isPresent();
        NextStep restore = new NextStep(
                        "If the cluster's data is lost, restore a backup", "etcd-agentctl rebuild --backup FILE")
                .onlyIf(NextStep.Condition.LOSS_ACCEPTED);
        if (cluster.members().isEmpty()) {
            return List.of(NextStep.manual(check), MemberAdvice.joinStep(List.of()), restore);
        }
        if (running && cluster.members().get().voters().size() == 1) {
            return List.of(
                    NextStep.manual(check),
                    new NextStep(
                                    "If the files were deleted, the running etcd has the only copy. To save it and stop etcd",
                                    "etcd-agentctl backup now && systemctl stop " + ShellWords.quote(nextStart.unit()))
                            .onlyIf(NextStep.Condition.LOSS_ACCEPTED),
                    restore.withPurpose("Then restore that backup"));
        }
        // A recovery refuses to replace a serving member. It stops any other etcd itself, even during a maintenance.
        boolean serving =
                running && cluster.localMember().filter(cluster::isServing).isPresent();
        String replace = (serving ? "etcd-agentctl stop && " : "") + "etcd-agentctl recover";
        return List.of(
                NextStep.manual(check),
                new NextStep(
                        "If this member's data is lost", cluster.isListStale() ? "etcd-agentctl diagnose" : replace));
    }

    /**
     * Checks that the data belongs to this member. With another cluster's data, etcd would serve the wrong data to
     * clients. With another member's data, that member could vote twice.
     */
    private static List<PreflightFinding> checkOwner(DataDirectory data, NextStart nextStart, ClusterView cluster)
            throws IOException {
        Path directory = data.walPath();
        // Without readable metadata, etcd exits harmlessly.
        Optional<WalRecord.Metadata> metadata = data.readMetadata();
        if (metadata.isEmpty() || cluster.members().isEmpty()) {
            return List.of();
        }
        ClusterId clusterId = new ClusterId(metadata.get().clusterId());
        MemberId memberId = new MemberId(metadata.get().memberId());
        ClusterId expectedClusterId = cluster.members().get().clusterId();
        if (!clusterId.equals(expectedClusterId)) {
            return List.of(new PreflightFinding(
                    Kind.WRONG_DATA,
                    "The data in " + directory + " belongs to cluster " + clusterId.hex()
                            + ", but this node belongs to cluster " + expectedClusterId.hex() + ".",
                    replaceSteps(
                            "Restore this member's data. If all members were restored from the same snapshot, run 'systemctl start --no-block "
                                    + ShellWords.quote(nextStart.unit()) + "' on each host",
                            nextStart,
                            cluster)));
        }
        List<URI> urls =
                nextStart.settings().urls("initial-advertise-peer-urls").value();
        Member owner = cluster.find(memberId).orElse(null);
        boolean ownerIsRemote = owner != null && owner.peerUrls().stream().noneMatch(urls::contains);
        boolean localIdDiffers = !cluster.localId().orElse(memberId).equals(memberId);
        return ownerIsRemote && localIdDiffers
                ? List.of(new PreflightFinding(
                        Kind.WRONG_DATA,
                        "The data in " + directory + " belongs to another member, " + cluster.label(memberId) + ".",
                        replaceSteps("Restore this member's data", nextStart, cluster)))
                : List.of();
    }

    /**
     * Returns the cluster version from the database file, or empty if the file is missing or corrupt. The cluster
     * version cannot increase while this member is down or runs an older version, so the value is accurate even without
     * a quorum.
     */
    static Optional<EtcdVersion> storedClusterVersion(EtcdSettings settings) {
        try {
            return MvccStore.read(databaseFile(settings), MvccStore::clusterVersion)
                    .value()
                    .flatMap(EtcdVersion::parse);
        } catch (IOException | CorruptionException e) {
            log.debug("Cannot read the cluster version from the database file: {}", e.toString());
            return Optional.empty();
        }
    }

    /** Returns whether the local data is known to belong to a cluster other than the given one. */
    static boolean belongsToOtherCluster(EtcdSettings settings, ClusterView cluster) {
        try {
            Optional<ClusterId> owner = new DataDirectory(
                            settings.dataDirectory().value(),
                            Optional.of(settings.walDirectory().value()))
                    .readMetadata()
                    .map(metadata -> new ClusterId(metadata.clusterId()));
            return owner.isPresent()
                    && cluster.members()
                            .filter(list -> !list.clusterId().equals(owner.get()))
                            .isPresent();
        } catch (IOException e) {
            log.debug("Cannot read the metadata of the WAL: {}", e.toString());
            return false;
        }
    }

    private static Path databaseFile(EtcdSettings settings) {
        return MemberFiles.databaseFile(settings.dataDirectory().value());
    }

    private static PreflightFinding notChecked(String reason) {
        return new PreflightFinding(
                Kind.NOT_CHECKED,
                "etcd's data was not checked: " + reason + ".",
                "Make sure that the data is in place before etcd starts");
    }
}
