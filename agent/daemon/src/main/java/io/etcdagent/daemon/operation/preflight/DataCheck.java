package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HostIdentity;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.files.UntrustedLinkException;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.V2Data;
import io.etcdagent.datadir.wal.WalSummary;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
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
public final class DataCheck {

    private static final Logger log = LoggerFactory.getLogger(DataCheck.class);

    private static final String CHECK_PATH_REMEDY = "Check that the disk is mounted and that data-dir is correct";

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
            return Stream.concat(inspect(nextStart, cluster).stream(), checkInhibitorLink(nextStart).stream())
                    .toList();
        } catch (UntrustedLinkException e) {
            return List.of(notChecked(String.valueOf(e.getMessage())));
        } catch (IOException e) {
            // etcd runs as the same user and would exit with the same error. The finding must not block a recovery.
            return List.of(new PreflightFinding(
                            Kind.NO_DATABASE,
                            "Cannot read etcd's data: " + e + ".",
                            "Check the disk and the owner of the data directory")
                    .concerningFiles(List.of(nextStart.settings().walDirectory().value())));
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
        Optional<String> source = data.awaitedRebuild();
        // Once a cluster serves in which this data is of no use, the way on is a new member, as for any other
        // inhibitor.
        if (source.isPresent()
                && (cluster.servingVoters().isEmpty()
                        || LocalData.read(configuredWal).findOwner(cluster).isPresent())) {
            List<PreflightFinding> findings = new ArrayList<>(inspectFiles(data, nextStart, runningWal, cluster));
            boolean mayStart = StartSafety.mayReturnAfterRebuildStop(cluster)
                    && findings.stream().noneMatch(PreflightFinding::blocksStart);
            findings.add(stoppedForRebuild(source.get(), mayStart));
            return findings;
        }
        Optional<String> blockReason = data.startBlockReason();
        if (blockReason.isPresent()) {
            return List.of(startBlocked(data, blockReason.get()));
        }
        return inspectFiles(data, nextStart, runningWal, cluster);
    }

    private List<PreflightFinding> inspectFiles(
            DataDirectory data, NextStart nextStart, Optional<Path> runningWal, ClusterView cluster)
            throws IOException {
        Path configuredWal = nextStart.settings().walDirectory().value();
        data.checkLinks();
        if (!nextStart.isComplete()) {
            return checkLastKnownLocation(nextStart, runningWal.orElse(configuredWal));
        }
        updateLastKnownWal(runningWal.orElse(configuredWal));
        if (nextStart.usesHostCommand() && !isLocationPlausible(nextStart.settings(), cluster)) {
            PreflightFinding unusable = new PreflightFinding(
                    Kind.HOST_COMMAND_UNUSABLE,
                    "ETCD_AGENT_ETCD_COMMAND may lack the location of etcd's data: there is no WAL in " + configuredWal
                            + ".",
                    "Append the container's --data-dir and --wal-dir to that setting, and restart etcd-agent. On a new host, create the data directory");
            return Stream.concat(Stream.of(unusable), checkLastKnownLocation(nextStart, configuredWal).stream())
                    .toList();
        }
        if (!hasWal(configuredWal)) {
            return isAddedManually(nextStart.settings(), cluster)
                    ? List.of()
                    : List.of(noData(nextStart, configuredWal, runningWal));
        }
        if (runningWal.isPresent() && hasWal(runningWal.get()) && !Files.isSameFile(runningWal.get(), configuredWal)) {
            return List.of(new PreflightFinding(
                            Kind.WRONG_DATA,
                            "etcd would start with the data in " + configuredWal + ", but its current data is in "
                                    + runningWal.get() + ".",
                            movedDataRemedy(nextStart))
                    .concerningFiles(List.of(configuredWal, runningWal.get())));
        }
        List<PreflightFinding> findings = new ArrayList<>(checkOwner(data, nextStart, cluster));
        Path databaseFile = nextStart.settings().databaseFile();
        if (Files.notExists(databaseFile)) {
            // With a separate WAL directory, this means that the data directory is lost or not mounted.
            findings.add(new PreflightFinding(
                            nextStart.settings().isSet("wal-dir") ? Kind.NO_DATA : Kind.NO_DATABASE,
                            "The database file " + databaseFile + " does not exist.",
                            CHECK_PATH_REMEDY)
                    .concerningFiles(List.of(databaseFile)));
        }
        return findings;
    }

    /**
     * Returns the files that etcd would start with, or empty if they were not found or cannot be opened.
     *
     * @param settings empty if they are unknown. Those of a wrapper may not show the data directory
     */
    Optional<MemberFiles> findFiles(Optional<EtcdSettings> settings) {
        try {
            if (settings.isPresent() && hasWal(settings.get().walDirectory().value())) {
                Path wal = settings.get().walDirectory().value();
                return Optional.of(MemberFiles.of(settings.get().dataDirectory().value(), Optional.of(wal)));
            }
            Optional<Path> wal = lastKnownWal();
            return wal.isPresent() ? Optional.of(MemberFiles.of(wal.get(), Optional.empty())) : Optional.empty();
        } catch (IOException e) {
            // The check of the data reports the cause.
            return Optional.empty();
        }
    }

    private Optional<Path> lastKnownWal() throws IOException {
        return lastWalDirectory.read().map(String::strip).map(Path::of);
    }

    private PreflightFinding notMounted(String mountPoint, NextStart nextStart) {
        // A running etcd would keep using the files that the mount hides.
        Shell mount = new Shell("mount " + ShellWords.quote(mountPoint));
        List<Action> actions = nextStart.runningSettings().isPresent()
                ? List.of(Control.STOP, mount, Show.PROGRESS)
                : List.of(mount, Show.PROGRESS);
        return new PreflightFinding(
                        Kind.VOLUME_NOT_MOUNTED,
                        "etcd's data was on a volume at " + mountPoint + ", which is not mounted.",
                        List.of(
                                new Step(Place.HERE, "To mount it and check again", actions, null),
                                Step.here(Volumes.FORGET, volumes.forget()).optional()))
                .concerningFiles(List.of(Path.of(mountPoint)));
    }

    /**
     * Reports a symbolic link at the path of the start inhibitor. A link is no inhibitor and says nothing about the
     * data, but etcd follows it and then usually exits.
     */
    private static Optional<PreflightFinding> checkInhibitorLink(NextStart nextStart) {
        Path link = new DataDirectory(nextStart.settings().dataDirectory().value(), Optional.empty()).inhibitorPath();
        return Files.isSymbolicLink(link)
                ? Optional.of(new PreflightFinding(
                                Kind.NO_DATABASE,
                                link + " is a symbolic link, through which etcd would test its write access.",
                                "Find out who created the link, and delete it")
                        .concerningFiles(List.of(link)))
                : Optional.empty();
    }

    private static PreflightFinding stoppedForRebuild(String source, boolean mayStart) {
        Step repeat = Step.manual("To go on, repeat that command with the same list in --host");
        List<Step> steps = mayStart
                ? List.of(Steps.START.withPurpose("To go back to the old cluster, which serves"), repeat.optional())
                : List.of(repeat, Steps.START_ALL.optional());
        return new PreflightFinding(
                Kind.STOPPED_FOR_REBUILD,
                "etcd is kept from starting, because a restore or rebuild on " + source + " is unfinished.",
                steps);
    }

    private static PreflightFinding startBlocked(DataDirectory data, String reason) {
        return new PreflightFinding(
                Kind.START_BLOCKED,
                "The directory " + data.inhibitorPath() + " prevents etcd from starting. " + reason,
                List.of(Step.FIND_CAUSE));
    }

    /**
     * Returns whether a host command may be believed about the location of the data. Otherwise a forgotten flag would look
     * like lost data, and a recovery would install the new data where etcd never looks.
     */
    private boolean isLocationPlausible(EtcdSettings settings, ClusterView cluster) throws IOException {
        Path wal = settings.walDirectory().value();
        Optional<Path> lastKnownWal = locateWal(wal);
        if (lastKnownWal.equals(Optional.of(wal))) {
            return true;
        }
        Path directory = settings.dataDirectory().value();
        if (!settings.isSet("data-dir")
                || !Files.isDirectory(directory)
                || cluster.localStatus().isPresent()
                || (lastKnownWal.isPresent() && hasWal(lastKnownWal.get()))) {
            return false;
        }
        // This host is new or was wiped, unless only the WAL is elsewhere, or the data is in a subdirectory.
        return SafeFiles.list(directory).stream()
                .noneMatch(entry -> entry.endsWith("member") || Files.exists(entry.resolve("member")));
    }

    /** Returns where the WAL was last found. Saves the expected location if it is there now. */
    private Optional<Path> locateWal(Path expectedWal) throws IOException {
        Optional<Path> lastKnownWal = lastKnownWal();
        if (!hasWal(expectedWal)) {
            return lastKnownWal;
        }
        if (!expectedWal.equals(lastKnownWal.orElse(null))) {
            save(expectedWal);
        }
        return Optional.of(expectedWal);
    }

    /**
     * Keeps a saved location current while all settings are known. It would otherwise point to the former directory
     * the next time that they are not.
     */
    private void updateLastKnownWal(Path currentWal) {
        try {
            if (lastKnownWal().filter(saved -> !saved.equals(currentWal)).isPresent() && hasWal(currentWal)) {
                save(currentWal);
            }
        } catch (IOException e) {
            log.debug("Cannot update the location of the WAL: {}", e.toString());
        }
    }

    /** Checks the data of an etcd whose settings are not all known, where it was last found. */
    private List<PreflightFinding> checkLastKnownLocation(NextStart nextStart, Path expectedWal) throws IOException {
        // A wrapper may override the location that its settings show.
        Optional<Path> lastKnownWal =
                nextStart.settings().isFromLastRun() && nextStart.command().isEtcd()
                        ? Optional.of(expectedWal)
                        : locateWal(expectedWal);
        if (lastKnownWal.isEmpty()) {
            return nextStart.errors().isEmpty() ? List.of(notChecked("its location is unknown")) : List.of();
        }
        return hasWal(lastKnownWal.get())
                ? List.of()
                : List.of(noData(nextStart, lastKnownWal.get(), Optional.empty()));
    }

    private void save(Path directory) {
        try {
            lastWalDirectory.writeIfOwner(directory + "\n");
        } catch (IOException e) {
            log.debug("Cannot save the location of the WAL: {}", e.toString());
        }
    }

    private static boolean hasWal(Path directory) throws IOException {
        LocalData data = LocalData.read(directory);
        if (data.isUnreadable()) {
            throw new IOException("cannot open the WAL in " + directory);
        }
        return !data.isAbsent();
    }

    /** Returns whether an operator has added this node to the cluster manually and configured etcd to join. */
    private static boolean isAddedManually(EtcdSettings settings, ClusterView cluster) {
        List<URI> urls = settings.urls("initial-advertise-peer-urls").value();
        return settings.isSetToJoin()
                && !cluster.isListUnconfirmed()
                && cluster.allMembers().stream()
                        .anyMatch(member -> !member.isStarted()
                                && member.peerUrls().stream().anyMatch(urls::contains));
    }

    private static List<Step> movedDataRemedy(NextStart nextStart) {
        Step fix = Step.manual("Revert data-dir and wal-dir, or move the data while etcd is stopped");
        // No gate protects the stop of a static pod.
        return nextStart.runningSettings().isPresent()
                        && nextStart.sources().pod().isEmpty()
                ? List.of(
                        fix, Step.here("To stop it for the move", Operate.STOP).optional())
                : List.of(fix);
    }

    private static PreflightFinding noData(NextStart nextStart, Path directory, Optional<Path> runningWal)
            throws IOException {
        String message = "There is no data in " + directory + ", so etcd could bootstrap an empty cluster.";
        if (runningWal.isPresent() && hasWal(runningWal.get())) {
            return new PreflightFinding(
                            Kind.WRONG_DATA,
                            message + " Its data is in " + runningWal.get() + ".",
                            movedDataRemedy(nextStart))
                    .concerningFiles(List.of(directory, runningWal.get()));
        }
        Step checkPath = Step.manual(CHECK_PATH_REMEDY);
        List<Step> steps = nextStart.isComplete()
                ? List.of(checkPath)
                : List.of(
                        checkPath,
                        Step.here("If the data was moved", Control.START).optional());
        return new PreflightFinding(Kind.NO_DATA, message, steps).concerningFiles(List.of(directory));
    }

    /**
     * Checks that the data belongs to this member. With another cluster's data, etcd would serve the wrong data to
     * clients. With another member's data, that member could vote twice.
     */
    private static List<PreflightFinding> checkOwner(DataDirectory data, NextStart nextStart, ClusterView cluster) {
        Path directory = data.walPath();
        // Without readable metadata, etcd exits harmlessly.
        LocalData local = LocalData.read(directory);
        if (local.isForeignTo(cluster)) {
            ClusterId expected = cluster.clusterId().orElseThrow();
            return List.of(wrongOwner(
                    directory,
                    "cluster " + local.cluster().orElseThrow().hex() + ", but this node belongs to cluster "
                            + expected.hex()));
        }
        EtcdSettings settings = nextStart.settings();
        ConfiguredMember configured = new ConfiguredMember(
                settings.name().value(),
                settings.urls("initial-advertise-peer-urls").value(),
                Optional.empty());
        HostIdentity identity = HostIdentity.find(cluster, Optional.of(configured), local.member());
        Member owner = local.findOwner(cluster).orElse(null);
        // A new member that has not responded yet is known only by its peer URL.
        return owner != null
                        && (identity.original().isPresent()
                                || (!configured.sharesPeerUrl(owner)
                                        && !identity.id().equals(local.member())))
                ? List.of(wrongOwner(directory, "another member, " + owner.label()))
                : List.of();
    }

    private static PreflightFinding wrongOwner(Path directory, String owner) {
        return new PreflightFinding(
                        Kind.WRONG_DATA,
                        "The data in " + directory + " belongs to " + owner + ".",
                        "Check data-dir and the mounted disk")
                .concerningFiles(List.of(directory));
    }

    /**
     * Returns the cluster version from the database file, or empty if the file is missing or corrupt. The cluster
     * version cannot increase while this member is down or runs an older version, so the value is accurate even without
     * a quorum.
     */
    public static Optional<EtcdVersion> storedClusterVersion(EtcdSettings settings) {
        try {
            return MvccStore.read(settings.databaseFile(), MvccStore::clusterVersion)
                    .value()
                    .flatMap(EtcdVersion::parse);
        } catch (IOException | CorruptionException e) {
            log.debug("Cannot read the cluster version from the database file: {}", e.toString());
            return Optional.empty();
        }
    }

    /** Reads the data of the v2 API from etcd's files, which takes one pass over the whole WAL. */
    public static V2Data readV2Data(EtcdSettings settings, Deadline deadline) throws IOException {
        WalSummary.TimeLimit limit = () -> {
            if (deadline.isExpired()) {
                throw new IOException("reading the WAL took too long; a lower snapshot-count shortens it");
            }
        };
        MemberFiles files = MemberFiles.of(
                settings.dataDirectory().value(),
                Optional.of(settings.walDirectory().value()));
        try {
            return V2Data.read(files, LockTable.system(), limit);
        } catch (NoSuchFileException e) {
            // etcd purges old snapshots and WAL segments every 30 seconds.
            return V2Data.read(files, LockTable.system(), limit);
        }
    }

    /** Returns whether etcd's files prove that it has v2 keys. */
    static boolean hasV2Keys(EtcdSettings settings, Deadline deadline) {
        try {
            return readV2Data(settings, deadline).hasKeys();
        } catch (IOException e) {
            log.debug("Cannot look for v2 keys: {}", e.toString());
            return false;
        }
    }

    private static PreflightFinding notChecked(String reason) {
        return new PreflightFinding(
                Kind.NOT_CHECKED,
                "etcd's data was not checked: " + reason + ".",
                "Make sure that the data is in place before etcd starts");
    }
}
