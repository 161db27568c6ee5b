package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.assessment.CachedWalReader;
import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.assessment.PeerSettings;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.ConfigFile;
import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.etcd.settings.Redaction;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The preflight for an etcd that runs on this host. Thread-safe. */
public final class HostPreflight implements Preflight {

    /** The directories that etcd-agent.service hides from the agent (ProtectHome=, PrivateTmp=). */
    public static final List<Path> SANDBOXED_DIRECTORIES = Stream.of("/home", "/root", "/run/user", "/tmp", "/var/tmp")
            .map(Path::of)
            .toList();

    /** The time for all runs of etcd in one check. The guard must decide within 10 seconds. */
    private static final Duration VALIDATION_TIMEOUT = Duration.ofSeconds(5);

    /** Reads the unit's current definition. */
    public interface NextStartReader {
        NextStart read() throws UnitException;
    }

    private final NextStartReader reader;

    private final Sandbox sandbox;
    private final Time time;
    private final ProcessLauncher launcher;
    private final EtcdValidator validator;
    private final CertificateCheck certificateCheck;
    private final DataCheck dataCheck;
    private final RollbackCheck rollbackCheck;
    private final QuotaCheck quotaCheck = new QuotaCheck();
    private final StateFile<MemberSetup> lastGood;
    private @Nullable NextStart lastDefinition;

    /**
     * Creates the preflight without performing any I/O.
     *
     * @param agentCa returns the CA file that the agent uses to verify its member
     * @param sandboxedDirectories the directories whose contents may be hidden from this process
     */
    public HostPreflight(
            NextStartReader reader,
            Path stateDirectory,
            Supplier<Optional<Path>> agentCa,
            List<Path> sandboxedDirectories,
            ProcessLauncher launcher,
            CachedWalReader walReader,
            Time time) {
        this.reader = reader;
        this.sandbox = new Sandbox(sandboxedDirectories);
        this.time = time;
        this.launcher = launcher;
        this.validator = new EtcdValidator(launcher, sandbox::hides);
        this.certificateCheck = new CertificateCheck(agentCa, sandbox::hides);
        this.dataCheck = new DataCheck(
                new AtomicFile(stateDirectory.resolve("wal-directory")),
                Volumes.ofData(stateDirectory),
                sandbox::hides);
        this.rollbackCheck = new RollbackCheck(stateDirectory, walReader);
        this.lastGood = MemberSetup.lastGoodFile(stateDirectory);
    }

    @Override
    public PreflightReport check(ClusterView cluster) {
        // The wait for a concurrent check counts too.
        return check(cluster, time.after(VALIDATION_TIMEOUT));
    }

    /** Runs all checks. Each reports its own failure as a note, so that it cannot hide the findings of the others. */
    private synchronized PreflightReport check(ClusterView cluster, Deadline deadline) {
        List<PreflightFinding> findings = new ArrayList<>();
        Optional<PeerSettings> peerSettings = Optional.empty();
        NextStart.Pod pod =
                lastDefinition == null ? null : lastDefinition.sources().pod().orElse(null);
        try {
            NextStart nextStart = reader.read();
            lastDefinition = nextStart;
            pod = nextStart.sources().pod().orElse(null);
            if (pod != null && canRestoreManifest(pod, nextStart, cluster)) {
                pod = pod.asRestorable();
            }
            // Runs first, because the data check may read the whole WAL, which would use up the deadline.
            List<PreflightFinding> validation = pod == null ? checkWithEtcd(nextStart, cluster, deadline) : List.of();
            findings.addAll(pod == null ? checkUnit(nextStart) : checkPod(pod, nextStart));
            findings.addAll(ForceNewClusterCheck.check(nextStart));
            findings.addAll(checkData(Optional.of(nextStart), cluster));
            if (nextStart.isComplete()) {
                peerSettings = peerSettings(nextStart);
                findings.addAll(checkPeerUrls(nextStart, cluster));
                findings.addAll(checkIgnoredSettings(nextStart));
                findings.addAll(checkOverruns(nextStart.settings()));
                findings.addAll(DataPlaceCheck.check(nextStart.settings(), sandbox));
                findings.addAll(quotaCheck.check(
                        LocalMember.quota(nextStart.settings()),
                        nextStart.runningSettings().map(LocalMember::quota),
                        sizeOf(nextStart.settings().databaseFile()),
                        cluster));
                findings.addAll(certificateCheck.check(nextStart.settings(), time.now()));
            }
            findings.addAll(validation);
            if (findings.stream().noneMatch(PreflightFinding::blocksStart)) {
                nextStart.whenStopped().ifPresent(stopped -> findings.addAll(checkWhenStopped(stopped, cluster)));
            }
        } catch (UnitException e) {
            List<Step> remedy = List.of(Step.here("To see what the agent can read", ControlAgent.CHECK_CONFIG));
            findings.add(
                    e.kind() == UnitException.Kind.OTHER
                            ? new PreflightFinding(
                                    Kind.NOT_CHECKED, "Cannot check etcd's next start: " + e.getMessage() + ".", remedy)
                            : new PreflightFinding(Kind.SETTINGS_REJECTED, e.getMessage() + ".", remedy));
            if (e.kind() == UnitException.Kind.OTHER && lastDefinition != null) {
                // A held-down start is retried, so a single timeout of systemd would otherwise let it through.
                findings.addAll(ForceNewClusterCheck.check(lastDefinition));
                findings.addAll(checkData(Optional.of(lastDefinition), cluster));
            } else if (e.kind() == UnitException.Kind.OTHER) {
                findings.addAll(checkData(Optional.empty(), cluster));
            }
        }
        findings.addAll(checkCluster(cluster));
        return new PreflightReport(findings, peerSettings, Optional.ofNullable(pod));
    }

    /**
     * Returns what would keep the agent from starting etcd after a stop. The running process answers questions that the
     * files alone may answer differently, and a stop must not rely on it.
     */
    private List<PreflightFinding> checkWhenStopped(NextStart stopped, ClusterView cluster) {
        // The data of a wrapper is looked for where it has just been found.
        List<PreflightFinding> ofData = stopped.command().isEtcd() ? dataCheck.check(stopped, cluster) : List.of();
        return Stream.concat(ForceNewClusterCheck.check(stopped).stream(), ofData.stream())
                .filter(PreflightFinding::blocksStart)
                .toList();
    }

    private static long sizeOf(Path file) {
        try {
            return Files.size(file);
        } catch (IOException e) {
            // The check of the data says why.
            return 0;
        }
    }

    /** Returns whether the last good manifest passes the preflight. The kubelet applies it without asking any gate. */
    private boolean canRestoreManifest(NextStart.Pod pod, NextStart current, ClusterView cluster) {
        // An etcd that does not serve may be running on the wrong data.
        boolean serving = cluster.isLocalMemberServing();
        try {
            NextStart former = pod.readFormerStart(serving ? current.runningSettings() : Optional.empty())
                    .orElse(null);
            return former != null
                    && isKnownToFitCluster(
                            lastGood.peek(MemberSetup::etcdVersion).orElse(""), former, cluster)
                    && Stream.of(
                                    ForceNewClusterCheck.check(former),
                                    checkData(Optional.of(former), cluster),
                                    checkPeerUrls(former, cluster),
                                    certificateCheck.check(former.settings(), time.now()),
                                    checkCluster(cluster))
                            .flatMap(List::stream)
                            .noneMatch(PreflightFinding::predictsFailure);
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns what forbids a start in this cluster, whatever the state of the host. */
    static List<PreflightFinding> checkCluster(ClusterView cluster) {
        List<PreflightFinding> findings = new ArrayList<>(checkNotRebuilt(cluster));
        if (cluster.mayLackLocalWrites()) {
            findings.add(new PreflightFinding(
                    Kind.CLUSTER_ROLLED_BACK,
                    "The cluster has lost writes that this member may have, so it could serve other data or erase later writes.",
                    List.of()));
        }
        return findings;
    }

    /** Checks for a rollback even if the data cannot be found or read, but not if it is known to be the wrong data. */
    private List<PreflightFinding> checkData(Optional<NextStart> nextStart, ClusterView cluster) {
        List<PreflightFinding> findings = new ArrayList<>();
        nextStart.ifPresent(definition -> findings.addAll(dataCheck.check(definition, cluster)));
        if (findings.stream().noneMatch(PreflightFinding::blocksStart)) {
            nextStart.flatMap(this::checkReplacedFiles).ifPresent(findings::add);
        }
        // The definition may be an old one.
        boolean running = nextStart.flatMap(NextStart::runningSettings).isPresent()
                && cluster.localStatus().isPresent();
        if (!running && findings.stream().noneMatch(PreflightFinding::blocksStart)) {
            findings.addAll(rollbackCheck.check(dataCheck.findFiles(nextStart.map(NextStart::settings)), cluster));
        }
        return findings;
    }

    private Optional<PreflightFinding> checkReplacedFiles(NextStart nextStart) {
        // A wrapper is expected to give etcd the same paths again.
        EtcdSettings settings = nextStart.isComplete()
                ? nextStart.settings()
                : nextStart.runningSettings().orElse(nextStart.settings());
        Path wal = settings.walDirectory().value();
        Path database = settings.databaseFile();
        return nextStart
                .process()
                .filter(process -> Files.isDirectory(wal) && !sandbox.hides(database))
                .flatMap(process -> new ReplacedFilesCheck(time).check(process, wal, database));
    }

    private List<PreflightFinding> checkUnit(NextStart nextStart) {
        List<PreflightFinding> findings = new ArrayList<>();
        if (nextStart.reloadNeeded()) {
            findings.add(new PreflightFinding(
                    Kind.RELOAD_PENDING,
                    "The files of " + nextStart.unit()
                            + " have changed since systemd loaded them. Until a reload, etcd starts as before.",
                    List.of(Step.here("To load them", UnitSpelling.RELOAD_UNITS))));
        }
        List<Path> environmentFiles = nextStart.sources().environmentFiles();
        Optional<Path> configFile = EtcdSettings.of(
                        nextStart.command(), nextStart.settings().workingDirectory())
                .path("config-file")
                .map(SourcedValue::value);
        // With a wrapper, the config file path may refer to a container's file system.
        boolean errorsAreCertain =
                environmentFiles.stream().anyMatch(file -> Files.notExists(file) && !sandbox.hides(file))
                        || (nextStart.command().isEtcd()
                                && Stream.concat(environmentFiles.stream(), configFile.stream())
                                        .noneMatch(sandbox::hides));
        Step correct = Step.here("Correct the file or the setting that refers to it", Control.SETTINGS);
        for (ConfigProblem error : nextStart.errors()) {
            findings.add(
                    errorsAreCertain
                            ? new PreflightFinding(
                                            Kind.SETTINGS_REJECTED,
                                            error.message() + ".",
                                            List.of(Optional.ofNullable(error.remedy())
                                                    .map(Step::manual)
                                                    .orElse(correct)))
                                    .concerningFiles(error.files())
                            : notChecked(error.message()));
        }
        Optional<Path> hiddenFile =
                environmentFiles.stream().filter(sandbox::hides).findFirst();
        for (ConfigProblem problem : nextStart.unreadableFiles()) {
            // A file that only the next start will write is not blocking, and needs no remedy.
            findings.add(problem.blocking() ? unreadable(problem, hiddenFile) : notChecked(problem.message()));
        }
        return findings;
    }

    private static PreflightFinding unreadable(ConfigProblem problem, Optional<Path> hiddenFile) {
        return new PreflightFinding(
                        Kind.SETTINGS_UNREADABLE,
                        problem.message()
                                + ". They are not checked before a restart, and this member's data cannot be replaced.",
                        hiddenFile
                                .map(file ->
                                        "The agent's sandbox hides " + file + ". Move it to /etc, and update the unit")
                                .orElse(Objects.requireNonNullElse(problem.remedy(), "Correct the file")))
                .concerningFiles(problem.files());
    }

    /** Reports a manifest's errors and stray copies. etcd cannot validate the flags, as its binary is in the image. */
    private static List<PreflightFinding> checkPod(NextStart.Pod pod, NextStart nextStart) {
        String host = NodeIdentity.readHostName();
        Step fix = pod.restorable()
                ? Steps.restoreManifest(pod, host, nextStart.runningSettings().isPresent())
                : Step.manual("Correct " + pod.manifest());
        Stream<PreflightFinding> copies = pod.copies().stream()
                .map(copy -> new PreflightFinding(
                        Kind.STRAY_MANIFEST,
                        "The kubelet may run " + ShellWords.quote(copy) + " in place of " + pod.manifest()
                                + ", because it reads files of any extension.",
                        List.of(Step.here(
                                "To move it, which restarts etcd, while no other member is restarting",
                                KubeadmSpelling.requireHost(host),
                                new Shell("mv --backup=numbered " + ShellWords.quote(copy) + " "
                                        + (Files.exists(pod.manifest()) ? "/etc/kubernetes/" : pod.manifest()))))));
        return Stream.concat(
                        nextStart.errors().stream()
                                .map(error -> new PreflightFinding(
                                                Kind.SETTINGS_REJECTED, error.message() + ".", List.of(fix))
                                        .concerningFiles(error.files())),
                        copies)
                .toList();
    }

    private static PreflightFinding notChecked(String reason) {
        return notChecked(reason, "Review changes to the settings manually");
    }

    private static PreflightFinding notChecked(String reason, String remedy) {
        return new PreflightFinding(
                Kind.NOT_CHECKED, "Skipped the validation of etcd's settings: " + reason + ".", remedy);
    }

    /**
     * Checks that no rebuilt cluster has replaced this member's cluster. The old members could otherwise regain a
     * quorum alongside the new cluster.
     */
    public static List<PreflightFinding> checkNotRebuilt(ClusterView cluster) {
        return cluster.successor().stream()
                .map(successor -> new PreflightFinding(
                        Kind.CLUSTER_REPLACED,
                        "This member's cluster has no quorum, and " + successor.describe()
                                + " has replaced it, so a start could result in two clusters.",
                        "To return to the old cluster, first stop etcd on the hosts of the new one"))
                .toList();
    }

    /** Checks that etcd would still advertise and listen on its listed peer URLs, the only ones that peers dial. */
    private static List<PreflightFinding> checkPeerUrls(NextStart nextStart, ClusterView cluster) {
        Optional<Member> member = cluster.localMember();
        if (member.isEmpty()) {
            return List.of();
        }
        PeerUrlChange change =
                PeerUrlChange.find(member.get(), nextStart.settings()).orElse(null);
        if (change != null && !change.isPossibleAlias()) {
            return List.of(new PreflightFinding(
                            Kind.PEER_URL_MISMATCH,
                            change.describe(),
                            List.of(Step.manual("If the setting is wrong, revert it"), Steps.SHOW_PEER_URL_UPDATE))
                    .concerning(List.of("initial-advertise-peer-urls")));
        }
        List<URI> listedUrls = member.get().peerUrls();
        // Only a change is reported, because NAT or a proxy may explain an existing mismatch.
        if (nextStart.runningSettings().isPresent()
                && listensOn(nextStart.runningSettings().get(), listedUrls)
                && !listensOn(nextStart.settings(), listedUrls)) {
            return List.of(new PreflightFinding(
                            Kind.PEER_URL_MISMATCH,
                            "etcd would no longer listen on its peer URL " + Member.joinUrls(listedUrls) + " ("
                                    + nextStart
                                            .settings()
                                            .urls("listen-peer-urls")
                                            .source() + ").",
                            "Revert the setting")
                    .concerning(List.of("listen-peer-urls")));
        }
        return List.of();
    }

    private static Optional<PeerSettings> peerSettings(NextStart nextStart) {
        EtcdSettings settings = nextStart.settings();
        SourcedValue<List<URI>> urls = settings.urls("initial-advertise-peer-urls");
        Optional<List<URI>> runningUrls = nextStart
                .runningSettings()
                .map(running -> running.urls("initial-advertise-peer-urls").value());
        return settings.isSet("initial-advertise-peer-urls") && !urls.value().isEmpty()
                ? Optional.of(new PeerSettings(urls, listensOn(settings, urls.value()), runningUrls))
                : Optional.empty();
    }

    private static boolean listensOn(EtcdSettings settings, List<URI> peerUrls) {
        return peerUrls.stream().anyMatch(url -> settings.listensOn("listen-peer-urls", url));
    }

    /**
     * Rejects a path that has run into other settings. The agent knows only its beginning, and must put no data there.
     */
    private static List<PreflightFinding> checkOverruns(EtcdSettings settings) {
        return settings.names().stream()
                .filter(name -> EtcdSettings.isPath(name) && EtcdSettings.isPrintable(name))
                .filter(name -> settings.isSet(name)
                        && Redaction.hadOverrun(settings.get(name).orElseThrow().value()))
                .map(name -> new PreflightFinding(
                                Kind.SETTINGS_REJECTED,
                                "The value of "
                                        + settings.get(name).orElseThrow().source()
                                        + " includes the text that follows it.",
                                "Add its closing quote")
                        .concerning(List.of(name)))
                .toList();
    }

    /** Reports what etcd ignores if it has a config file: flags, variables (etcdmain/config.go) and misplaced keys. */
    private static List<PreflightFinding> checkIgnoredSettings(NextStart nextStart) {
        if (nextStart.configFile().isEmpty()) {
            return List.of();
        }
        ConfigFile file = nextStart.configFile().get();
        EtcdSettings commandSettings =
                EtcdSettings.of(nextStart.command(), nextStart.settings().workingDirectory());
        List<String> ignoredSettings = commandSettings.names().stream()
                .filter(name -> commandSettings.isSet(name) && !name.equals("config-file"))
                .filter(name -> !commandSettings
                        .get(name)
                        .orElseThrow()
                        .value()
                        .equals(file.settings().get(name)))
                .map(name -> commandSettings.get(name).orElseThrow().source())
                .toList();
        List<PreflightFinding> findings = new ArrayList<>();
        if (!ignoredSettings.isEmpty()) {
            findings.add(new PreflightFinding(
                    Kind.IGNORED_SETTINGS,
                    "etcd uses a config file and therefore ignores " + String.join(", ", ignoredSettings) + ".",
                    "Move them into " + file.path() + ", or remove them"));
        }
        if (!file.misplacedKeys().isEmpty()) {
            findings.add(
                    new PreflightFinding(
                            Kind.IGNORED_SETTINGS,
                            "etcd ignores " + String.join(", ", file.misplacedKeys()) + " in " + file.path() + ".",
                            "Move TLS settings under client-transport-security or peer-transport-security. In both sections, the keys are cert-file, key-file and trusted-ca-file"));
        }
        return findings;
    }

    private List<PreflightFinding> checkWithEtcd(NextStart nextStart, ClusterView cluster, Deadline deadline) {
        Path program = nextStart.program();
        if (sandbox.hides(program)) {
            return List.of(notChecked("the agent's sandbox hides " + program));
        }
        Optional<String> unusable =
                nextStart.usesHostCommand() ? checkHostCommand(nextStart, cluster, deadline) : Optional.empty();
        if (unusable.isPresent()) {
            return List.of(new PreflightFinding(
                    Kind.HOST_COMMAND_UNUSABLE,
                    "ETCD_AGENT_ETCD_COMMAND is unusable: " + unusable.get() + ".",
                    List.of(Step.here("To copy etcd out of its image", new Shell(Deployment.COPY_COMMAND)))));
        }
        // systemd may run a wrapper as root.
        if (nextStart.command().isEtcd() ? !Files.isExecutable(program) : Files.notExists(program)) {
            return List.of(new PreflightFinding(
                    Kind.SETTINGS_REJECTED,
                    "The program " + program + " does not exist or is not executable.",
                    "Install it at that path"));
        }
        if (!nextStart.command().isEtcd()) {
            return List.of(
                    notChecked(nextStart.unit() + " runs etcd through " + program, "See CONTAINERS in etcd-agent(8)"));
        }
        Optional<String> blocker = launcher.blocker(program);
        if (blocker.isPresent()) {
            return List.of(notChecked(blocker.get(), ProcessLauncher.REMEDY + ". recover and join require that"));
        }
        List<PreflightFinding> findings = new ArrayList<>();
        try {
            Optional<EtcdVersion> installed = validator.version(nextStart, deadline);
            installed
                    .filter(version -> !nextStart.usesHostCommand() && !allMembersRunMinorVersion(version, cluster))
                    .ifPresent(version -> clusterVersion(nextStart, cluster)
                            .flatMap(clusterVersion -> checkVersion(program, version, clusterVersion))
                            .ifPresent(findings::add));
            if (nextStart.isComplete()) {
                List<Path> files = CertificateCheck.files(nextStart.settings());
                files.stream()
                        .filter(sandbox::hides)
                        .findFirst()
                        .ifPresent(file -> findings.add(notChecked("the agent's sandbox hides " + file)));
                for (PreflightFinding finding : validator.validate(nextStart, files, deadline)) {
                    findings.add(
                            nextStart.usesHostCommand() && finding.isProven()
                                    ? new PreflightFinding(
                                                    Kind.HOST_COMMAND_REJECTED,
                                                    "With ETCD_AGENT_ETCD_COMMAND: " + finding.message(),
                                                    finding.nextSteps())
                                            .concerning(finding.settings())
                                    : finding);
                }
                installed
                        .flatMap(version -> checkV2Api(nextStart, version, cluster, deadline))
                        .ifPresent(findings::add);
            }
        } catch (IOException e) {
            findings.add(notChecked(Redaction.redactOutput(String.valueOf(e.getMessage()), nextStart.settings())));
        }
        return findings;
    }

    /** Checks that the next start does not turn off a v2 API that has keys, by a setting or by the default of a new etcd. */
    public static Optional<PreflightFinding> checkV2Api(
            NextStart nextStart, EtcdVersion installed, ClusterView cluster, Deadline deadline) {
        Optional<EtcdVersion> current = cluster.localStatus().flatMap(status -> EtcdVersion.parse(status.version()));
        return nextStart
                .runningSettings()
                .filter(running -> current.filter(running::servesV2).isPresent())
                .filter(running -> !nextStart.settings().servesV2(installed) && DataCheck.hasV2Keys(running, deadline))
                .map(running -> new PreflightFinding(
                        Kind.V2_API_OFF,
                        "etcd's next start would turn the v2 API off, although it has keys.",
                        SetupChecks.V2_REMEDY));
    }

    /** Returns why the host command is not equivalent to the unit's etcd. A copy is easily forgotten in an upgrade. */
    private Optional<String> checkHostCommand(NextStart nextStart, ClusterView cluster, Deadline deadline) {
        EtcdVersion version;
        try {
            version = validator.version(nextStart, deadline).orElse(null);
        } catch (IOException e) {
            return Optional.of(
                    Files.exists(nextStart.program())
                            ? String.valueOf(e.getMessage())
                            : nextStart.program() + " does not exist");
        }
        if (version == null) {
            return Optional.of(nextStart.program() + " reports no version");
        }
        return oldestRunningVersion(cluster)
                .or(() -> clusterVersion(nextStart, cluster))
                .filter(expected -> expected.major() != version.major() || expected.minor() != version.minor())
                .map(expected -> nextStart.program() + " is etcd " + version + ", but the cluster runs "
                        + expected.minorVersion());
    }

    private static Optional<EtcdVersion> oldestRunningVersion(ClusterView cluster) {
        return cluster.statuses()
                .flatMap(status -> EtcdVersion.parse(status.version()).stream())
                .min(Comparator.naturalOrder());
    }

    /**
     * Returns whether all responding members run this minor version. If so, the stored cluster version is irrelevant,
     * because the data on disk may predate several upgrades.
     */
    private static boolean allMembersRunMinorVersion(EtcdVersion version, ClusterView cluster) {
        Set<Optional<Integer>> minors = cluster.statuses()
                .map(status -> EtcdVersion.parse(status.version()).map(EtcdVersion::minor))
                .collect(Collectors.toSet());
        return minors.equals(Set.of(Optional.of(version.minor())));
    }

    /**
     * Returns whether a version of etcd passes the check for version skew. If either version is unknown, it does not.
     */
    public static boolean isKnownToFitCluster(String etcdVersion, NextStart nextStart, ClusterView cluster) {
        EtcdVersion version = EtcdVersion.parse(etcdVersion).orElse(null);
        if (version == null) {
            return false;
        }
        return allMembersRunMinorVersion(version, cluster)
                || clusterVersion(nextStart, cluster)
                        .filter(current -> checkVersion(nextStart.program(), version, current)
                                .isEmpty())
                        .isPresent();
    }

    /** Returns the stored cluster version or, for a member without data, the oldest running version. */
    private static Optional<EtcdVersion> clusterVersion(NextStart nextStart, ClusterView cluster) {
        return DataCheck.storedClusterVersion(nextStart.settings())
                // The data of another or a replaced cluster is moved aside before this node joins.
                .filter(stored -> !LocalData.read(
                                nextStart.settings().walDirectory().value())
                        .isForeignTo(cluster))
                .filter(stored -> cluster.successor().isEmpty())
                // A new cluster reports 3.0 until its members have agreed on a version.
                .filter(stored -> stored.minor() > 0)
                // The cluster version is never above that of a running member, so such data is from before a restore.
                .filter(stored -> oldestRunningVersion(cluster)
                        .filter(oldest -> oldest.minor() < stored.minor())
                        .isEmpty())
                .or(() -> oldestRunningVersion(cluster));
    }

    /**
     * Checks for version skew. etcd does not prevent skipping a minor version, and the older members then panic on
     * messages from the upgraded member.
     */
    static Optional<PreflightFinding> checkVersion(Path program, EtcdVersion version, EtcdVersion clusterVersion) {
        int minorsAhead = version.minor() - clusterVersion.minor();
        if (version.canRunIn(clusterVersion)) {
            return Optional.empty();
        }
        String currentVersion = clusterVersion.minorVersion();
        return Optional.of(new PreflightFinding(
                Kind.VERSION_SKEW,
                program + " is etcd " + version + ", but the cluster version is " + currentVersion
                        + (minorsAhead < 0
                                ? ", which an older etcd cannot join."
                                : ", and skipping a minor version can crash the other members."),
                "Install etcd " + currentVersion + " or " + clusterVersion.major() + "." + (clusterVersion.minor() + 1)
                        + " as " + program));
    }
}
