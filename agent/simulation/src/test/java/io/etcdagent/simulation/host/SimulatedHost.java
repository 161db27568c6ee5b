package io.etcdagent.simulation.host;

import io.etcdagent.daemon.api.AgentApi;
import io.etcdagent.daemon.api.AgentRoutes;
import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.probe.MemberCache;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.StartSafety;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutRequestBuilder;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.simulation.etcd.Bootstrap;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdFiles;
import io.etcdagent.simulation.etcd.EtcdFiles.EtcdFile;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.etcd.SimulatedSockets;
import io.etcdagent.simulation.filesystem.Volume;
import io.etcdagent.simulation.host.SimulatedDisk.Area;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.SimulatedTime;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/** A host with its etcd unit, its disk and its agent. The host survives restarts of the agent. */
public final class SimulatedHost {

    /** The {@code WatchdogSec=} setting of etcd-agent.service. */
    private static final Duration WATCHDOG_TIMEOUT = Duration.ofSeconds(60);

    /** The {@code RestartSec=} setting of etcd-agent.service. */
    private static final Duration RESTART_DELAY = Duration.ofSeconds(1);

    /** A request to the agent's API. */
    public interface ApiCall<T> {
        T execute(AgentApi api) throws ApiException, RequestRefusedException;
    }

    /** The disks of a host at one moment, like a snapshot of a virtual machine. */
    public record DiskImage(Volume.Image state, Volume.Image data) {}

    /**
     * etcd's data in a file on this host.
     *
     * @param path a WAL segment, a snapshot or a backup
     */
    public record DataCopy(String path, EtcdData data) {

        /** Returns the name of the file, which is that of a backup. */
        public String name() {
            return path.substring(path.lastIndexOf('/') + 1);
        }
    }

    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final String name;
    private final SimulatedDisk disk;
    private final SimulatedOperationStore checkpoints;
    private final SimulatedUnit unit;

    private final SimulatedPrograms programs;
    private final SimulatedSockets sockets;

    /** The endpoint that the agent is configured with, or empty if it uses the one in etcd's settings. */
    private Optional<URI> explicitEndpoint = Optional.empty();

    private Optional<Duration> backupInterval = Optional.empty();

    private SimulatedTime process;
    private Optional<SimulatedAgent> agent = Optional.empty();
    private Consumer<SimulatedAgent> agentListener = newAgent -> {};

    /** Transforms the agent's etcd reads and writes to emulate a different agent version. */
    private UnaryOperator<EtcdConnections> agentVersion = UnaryOperator.identity();

    private boolean poweredOn = true;
    private int boot = 1;

    /** Incremented whenever the power fails, so that a reboot does not power on a host that was turned off meanwhile. */
    private int powerCutCount;

    /** The members whose data a fault has deleted or rolled back. */
    private final Set<MemberId> rolledBackMembers = new HashSet<>();

    private final List<SimulatedTime> userProcesses = new ArrayList<>();
    private int pendingRequests;

    private boolean losesCheckpointOnReboot;

    /** Whether a stop of this member has ever been requested. */
    private boolean stopRequested;

    /**
     * Whether a blocking preflight finding was ever injected. If so, the member may stay down until an operator fixes
     * the cause.
     */
    private boolean hasUnsafeSettings;

    /** The etcd version that {@link #repairSettings} installs. */
    private final EtcdVersion initialVersion;

    private SimulatedHost(Scheduler scheduler, SimulatedEtcd etcd, NodeSettings settings) {
        this.scheduler = scheduler;
        this.etcd = etcd;
        name = settings.peerUrl().getHost();
        initialVersion = settings.version();
        disk = new SimulatedDisk(scheduler);
        checkpoints = new SimulatedOperationStore(scheduler, disk);
        unit = new SimulatedUnit(scheduler, etcd.node(name), disk, settings, this::checkStart);
        programs = new SimulatedPrograms(scheduler, etcd, name, disk, unit::settings);
        sockets = new SimulatedSockets(scheduler, etcd, name);
        process = scheduler.newProcess(name);
    }

    /** Creates the hosts of a running cluster with default settings, and starts their agents. */
    public static List<SimulatedHost> createCluster(Scheduler scheduler, SimulatedEtcd etcd, List<String> names) {
        return createCluster(scheduler, etcd, names, UnaryOperator.identity());
    }

    /** Creates the hosts of a running cluster, and starts their agents. */
    public static List<SimulatedHost> createCluster(
            Scheduler scheduler, SimulatedEtcd etcd, List<String> names, UnaryOperator<NodeSettings> customizer) {
        List<SimulatedHost> hosts = names.stream()
                .map(name -> new SimulatedHost(scheduler, etcd, customizer.apply(NodeSettings.of(name, names))))
                .toList();
        etcd.bootstrap(names);
        hosts.forEach(host -> host.startAgent(Duration.ZERO));
        return hosts;
    }

    /** Creates a host on which etcd is installed but has never run, and starts its agent. */
    public static SimulatedHost createSpare(Scheduler scheduler, SimulatedEtcd etcd, NodeSettings settings) {
        SimulatedHost host = new SimulatedHost(scheduler, etcd, settings);
        host.startAgent(Duration.ZERO);
        return host;
    }

    // Components

    public String name() {
        return name;
    }

    public SimulatedUnit unit() {
        return unit;
    }

    public SimulatedDisk disk() {
        return disk;
    }

    public SimulatedOperationStore checkpoints() {
        return checkpoints;
    }

    public SimulatedPrograms programs() {
        return programs;
    }

    public SimulatedSockets sockets() {
        return sockets;
    }

    /** Returns the agent, or empty while it is not running. */
    public Optional<SimulatedAgent> agent() {
        return agent;
    }

    /** Returns the client URL with which the agent is configured. */
    public URI agentEndpoint() {
        return explicitEndpoint.orElseGet(() -> etcd.endpoint(name));
    }

    // Inspection

    public boolean isPoweredOn() {
        return poweredOn;
    }

    public boolean isAgentResponsive() {
        return agent.isPresent() && process.frozenUntil() <= scheduler.nanos();
    }

    public String bootId() {
        return "boot " + boot;
    }

    public boolean wasStopRequested() {
        return stopRequested;
    }

    public boolean hasUnsafeSettings() {
        return hasUnsafeSettings;
    }

    /** Returns the data of the running etcd, or else the data on which it would start. */
    public Optional<EtcdData> data() {
        return etcd.node(name).data();
    }

    /** Returns the data in the data directory, which a running etcd may no longer be using. */
    public Optional<EtcdData> storedData() {
        return unit.storedData();
    }

    /** Returns whether the member's data was rolled back or deleted, even if it has caught up since. */
    public boolean wasRolledBack() {
        return data().map(EtcdData::memberId)
                .filter(rolledBackMembers::contains)
                .isPresent();
    }

    /** Returns the high-water marks in the agent's state directory. */
    public Optional<PersistedState> storedMarks() {
        String path = SimulatedDisk.STATE_DIRECTORY + "/high-water.json";
        return disk.find(path).map(file -> {
            try {
                String json = new String(file.content().bytes(), StandardCharsets.UTF_8);
                return VersionedJson.read(json, StoredFormat.HIGH_WATER_FILE, PersistedState.class, path);
            } catch (CoordinationException e) {
                throw new IllegalStateException("the agent has written marks that it cannot read", e);
            }
        });
    }

    /** Returns the member's data and the backups. */
    public List<DataCopy> restorableCopies() {
        return allCopies().stream()
                .filter(copy -> copy.path().startsWith(SimulatedDisk.DATA_DIRECTORY + "/member/")
                        || copy.path().startsWith(SimulatedDisk.BACKUP_DIRECTORY))
                .toList();
    }

    /** Returns all copies of etcd's data on the disks, including backups and data that is staged or was moved aside. */
    public List<DataCopy> allCopies() {
        List<DataCopy> copies = new ArrayList<>();
        disk.root().forEachFile("", (path, file) -> {
            if (file.content() instanceof EtcdFile etcdFile) {
                if (etcdFile.kind() == EtcdFiles.Kind.WAL_ENTRIES) {
                    copies.add(new DataCopy(path, etcdFile.data()));
                }
            } else if (path.endsWith(".db") || path.endsWith(".db.unverified")) {
                etcd.snapshots().decode(file.content()).ifPresent(data -> copies.add(new DataCopy(path, data)));
            }
        });
        return copies;
    }

    // The agent's process

    /** Sets an action that is applied to the running agent and to each later one, after it has started. */
    public void onAgentStarted(Consumer<SimulatedAgent> listener) {
        agentListener = listener;
        agent.ifPresent(listener);
    }

    private void startAgent(Duration delay) {
        SimulatedTime agentProcess = process;
        agentProcess.start("main", () -> {
            scheduler.sleep(delay, "start delay");
            SimulatedAgent newAgent =
                    new SimulatedAgent(this, agentVersion.apply(etcd.connections(name, agentProcess)), agentProcess);
            newAgent.start();
            agent = Optional.of(newAgent);
            agentListener.accept(newAgent);
        });
    }

    /** Does not yield, so that concurrent faults cannot leave two agents on a host. */
    private void killAgent() {
        agent = Optional.empty();
        pendingRequests = 0;
        process.kill();
        process = scheduler.newProcess(name);
        programs.killAll();
    }

    /** Kills the agent. systemd restarts it after the delay. */
    public void crash(Duration restartDelay) {
        if (poweredOn) {
            killAgent();
            startAgent(restartDelay);
            scheduler.yieldToOthers("yield");
        }
    }

    /**
     * Kills the agent, or cuts the power and reboots, just before the agent changes a file.
     *
     * @param changes 1 for its next change in the area, or 0 to cancel a pending fault
     */
    public void crashBeforeFileChange(Area area, int changes, boolean powerCut) {
        disk.runBeforeChange(
                area,
                changes,
                powerCut ? this::reboot : () -> crash(scheduler.randomLogDuration(Duration.ofMinutes(1))));
    }

    /** Stops the agent gracefully, and waits until it has exited. systemd then starts it again. */
    public void restartAgent() {
        SimulatedTime oldProcess = process;
        SimulatedAgent oldAgent = agent.orElse(null);
        if (oldAgent == null) {
            crash(RESTART_DELAY);
            return;
        }
        oldProcess.start("shutdown", () -> {
            oldAgent.close();
            crash(RESTART_DELAY);
        });
        scheduler.waitUntil(oldProcess::hasCrashed, Scheduler.FOREVER, "await agent shutdown");
    }

    /** Installs another version of the agent and restarts it, as the package does. */
    public void installAgent(UnaryOperator<EtcdConnections> version) {
        agentVersion = version;
        restartAgent();
    }

    /** Simulates {@code etcd-agent --check-start}, and returns whether etcd may be started. */
    private boolean checkStart() {
        SimulatedTime time = scheduler.newProcess(name);
        SimulatedPlatform platform = new SimulatedPlatform(this, time);
        AgentConfig config = platform.loadConfig().config().orElseThrow();
        PreflightReport report =
                platform.createPreflight(config).check(MemberCache.loadView(config.stateDirectory(), time));
        return StartSafety.judge(checkpoints.withoutExpectedFindings(report), Optional.empty())
                .safe();
    }

    // Power

    /** Creates a process other than the agent, which ends when the power is cut. */
    public SimulatedTime newUserProcess() {
        SimulatedTime created = scheduler.newProcess("user on " + name);
        userProcesses.add(created);
        return created;
    }

    /** Cuts the power. The host drops all packets until {@link #powerOn} is called. */
    public void powerOff() {
        cutPower();
        scheduler.yieldToOthers("yield");
    }

    private void cutPower() {
        powerCutCount++;
        if (poweredOn) {
            scheduler.record(name + " is powered off");
            poweredOn = false;
            boot++;
            userProcesses.forEach(SimulatedTime::kill);
            userProcesses.clear();
            killAgent();
            unit.powerOff();
            etcd.setPoweredOff(name, true);
            disk.cutPower();
            if (losesCheckpointOnReboot) {
                checkpoints.wipe();
            }
        }
    }

    /** Boots the host, which starts the agent and, if its unit is enabled, etcd. */
    public void powerOn() {
        if (!poweredOn) {
            scheduler.record(name + " is powered on");
            poweredOn = true;
            etcd.setPoweredOff(name, false);
            unit.powerOn();
            startAgent(scheduler.randomLogDuration(Duration.ofSeconds(20)));
        }
    }

    /** Cuts the power of a running host, and restores it after a random time. */
    public void reboot() {
        rebootAfter(() -> {});
    }

    private void rebootAfter(Runnable whileOff) {
        boolean wasOn = poweredOn;
        if (wasOn) {
            cutPower();
        }
        whileOff.run();
        if (wasOn) {
            int expectedCount = powerCutCount;
            Duration downtime = Duration.ofSeconds(5).plus(scheduler.randomLogDuration(Duration.ofMinutes(4)));
            scheduler.newProcess(name).start("boot", () -> {
                scheduler.sleep(downtime, "downtime");
                if (powerCutCount == expectedCount) {
                    powerOn();
                }
            });
            scheduler.yieldToOthers("yield");
        }
    }

    // Disks

    public void loseCheckpointOnReboot() {
        losesCheckpointOnReboot = true;
    }

    /** Deletes etcd's data directory. A running etcd continues with its open files. */
    public void wipeData() {
        scheduler.record("the data directory of " + name + " is deleted");
        data().map(EtcdData::memberId).ifPresent(rolledBackMembers::add);
        // That includes the data of a member that has left, whose ID a bootstrap derives again.
        allCopies().stream()
                .filter(copy -> copy.path().startsWith(SimulatedDisk.DATA_DIRECTORY + "/member.removed"))
                .forEach(copy -> rolledBackMembers.add(copy.data().memberId()));
        disk.delete(SimulatedDisk.DATA_VOLUME, "default");
    }

    /** Reinstalls the host with the same settings, which loses etcd's data, the agent's state and all backups. */
    public void wipeDisk() {
        rebootAfter(() -> {
            wipeData();
            disk.delete("/var/lib", "etcd-agent");
            disk.root().createDirectories(SimulatedDisk.STATE_DIRECTORY);
            disk.volume(Area.STATE).commitAll();
        });
    }

    public DiskImage saveDiskImage() {
        return new DiskImage(
                disk.volume(Area.STATE).saveImage(), disk.volume(Area.DATA).saveImage());
    }

    /** Rolls back etcd's data and the agent's state. A running host is rebooted. */
    public void restoreDiskImage(DiskImage image) {
        rebootAfter(() -> {
            scheduler.record("the disks of " + name + " are rolled back");
            disk.volume(Area.STATE).restore(image.state());
            disk.volume(Area.DATA).restore(image.data());
            data().map(EtcdData::memberId).ifPresent(rolledBackMembers::add);
        });
    }

    /** Rolls back only etcd's data. A running host is rebooted. */
    public void restoreDataImage(DiskImage image) {
        rebootAfter(() -> restoreDataVolume(image));
    }

    /** Like {@link #restoreDataImage}, but without a reboot. etcd must be stopped. */
    public void restoreDataVolume(DiskImage image) {
        scheduler.record("the data volume of " + name + " is rolled back");
        disk.volume(Area.DATA).restore(image.data());
        data().map(EtcdData::memberId).ifPresent(rolledBackMembers::add);
    }

    public void fillDisk(Area area) {
        scheduler.record("the " + area + " volume of " + name + " is full");
        disk.volume(area).setFull(true);
    }

    public void freeDisk() {
        Stream.of(Area.values()).forEach(area -> disk.volume(area).setFull(false));
    }

    /** Copies a file from another host to the same path on this one. */
    public void copyFrom(SimulatedHost source, String path) {
        disk.write(path, source.disk.find(path).orElseThrow().content());
    }

    // Settings

    /** Configures the agent with the endpoint of another host. This takes effect when the agent restarts. */
    public void useEndpointOf(SimulatedHost other) {
        explicitEndpoint = Optional.of(other.agentEndpoint());
    }

    /** Changes the settings of etcd's next start. */
    public void changeSettings(UnaryOperator<NodeSettings> change) {
        unit.setSettings(change.apply(unit.settings()));
        scheduler.record("the next start on " + name + " has", unit.settings());
    }

    public void setForceNewCluster() {
        hasUnsafeSettings = true;
        changeSettings(settings -> settings.withForceNewCluster(true));
    }

    public void installVersion(EtcdVersion version) {
        hasUnsafeSettings = true;
        changeSettings(settings -> settings.withVersion(version));
    }

    /**
     * Reverts {@link #setForceNewCluster}, and the installation of another minor version unless the data requires it.
     */
    public void repairSettings() {
        NodeSettings installed = unit.settings().withForceNewCluster(false);
        NodeSettings reverted = installed.withVersion(initialVersion);
        boolean keepVersion = installed.version().minor() == initialVersion.minor()
                || data().filter(data -> Bootstrap.isTooOld(reverted, data)).isPresent();
        changeSettings(settings -> keepVersion ? installed : reverted);
    }

    public boolean isInFirstBoot() {
        return boot == 1;
    }

    /** Freezes the agent. systemd kills it if the freeze exceeds the watchdog timeout. */
    public void freeze(Duration duration) {
        SimulatedTime frozenProcess = process;
        if (duration.compareTo(WATCHDOG_TIMEOUT) > 0) {
            scheduler.newProcess("systemd").start("watchdog", () -> {
                scheduler.sleep(WATCHDOG_TIMEOUT, "watchdog timeout for " + name);
                if (process == frozenProcess) {
                    crash(Duration.ofSeconds(5));
                }
            });
        }
        frozenProcess.freeze(duration);
    }

    public boolean isStoppedForMaintenance() {
        return stopRequested
                && checkpoints
                        .storedCheckpoint()
                        .filter(checkpoint -> checkpoint.kind() != OperationKind.RESTART)
                        .isPresent();
    }

    /** Returns whether etcd will be started even if its agent dies, or is allowed to stay down. */
    public boolean isStartGuaranteed() {
        return !unit.isStopped()
                || unit.isRescueTimerArmed()
                || unit.isBooting()
                || isStoppedForMaintenance()
                || hasUnsafeSettings;
    }

    // Operator requests. As in the real agent, each runs on its own thread.

    /**
     * Calls the agent's API on a thread of the agent, and waits for the response.
     *
     * @return empty if the agent is not running, or dies before it responds
     */
    public <T> Optional<T> call(ApiCall<T> call) throws ApiException {
        SimulatedAgent target = agent.orElse(null);
        if (target == null) {
            return Optional.empty();
        }
        CompletableFuture<T> response = new CompletableFuture<>();
        target.time().start("request", () -> {
            try {
                response.complete(call.execute(target.api()));
            } catch (ApiException e) {
                response.completeExceptionally(e);
            } catch (RequestRefusedException e) {
                response.completeExceptionally(AgentRoutes.toApiException(e));
            }
            if (target.isRestartRequested()) {
                restartAgent();
            }
        });
        scheduler.waitUntil(() -> response.isDone() || target.time().hasCrashed(), Scheduler.FOREVER, "call", name);
        try {
            return response.isDone() ? Optional.of(response.join()) : Optional.empty();
        } catch (CompletionException e) {
            throw (ApiException) Objects.requireNonNull(e.getCause());
        }
    }

    /** Returns the assessment that {@code diagnose} is based on, or empty if the agent does not respond. */
    public Optional<Assessment> assess() {
        try {
            return call(api -> agent.orElseThrow().assess());
        } catch (ApiException e) {
            throw new IllegalStateException("an assessment must not fail", e);
        }
    }

    public DiagnosisReport diagnosis() {
        try {
            return call(api -> api.health().diagnosis()).orElseThrow();
        } catch (ApiException e) {
            throw new IllegalStateException("a diagnosis must not fail", e);
        }
    }

    public interface Request {
        void execute(SimulatedAgent agent) throws RequestRefusedException;
    }

    public void send(String description, Request request) {
        agent.ifPresent(target -> {
            pendingRequests++;
            target.time().start("request", () -> handle(description, request, target));
        });
    }

    private void handle(String description, Request request, SimulatedAgent target) {
        try {
            request.execute(target);
            scheduler.record(description + ": accepted");
        } catch (RequestRefusedException e) {
            scheduler.record(description + ": " + e.getMessage());
        }
        pendingRequests--;
    }

    /** Notes that a client is going to ask for a stop, after which the member may stay down until it is started. */
    public void expectStop() {
        stopRequested = true;
    }

    public void submit(OperationKind kind) {
        if (kind == OperationKind.REBOOT_LOCK) {
            send(
                    "ask the guard for a reboot",
                    target -> target.api().guard().decide(SimulatedGuard.REBOOT_REQUEST, "op"));
            return;
        }
        Duration gateTimeout = scheduler.randomLogDuration(Duration.ofMinutes(1));
        int settleSeconds = scheduler.random().nextInt(3);
        stopRequested |= kind == OperationKind.STOP || kind == OperationKind.STOP_FOR_REBUILD;
        OperationRequest request = OperationRequest.of(kind).withSettleSeconds((double) settleSeconds);
        send(
                "submit " + kind.wireName(),
                target -> target.operations().submit(request, "op", gateTimeout, Optional.empty()));
    }

    public boolean isIdle() {
        return pendingRequests == 0
                && agent.filter(current -> current.operations().current().isEmpty())
                        .isPresent();
    }

    public boolean isRolloutRunning() {
        return agent.flatMap(current -> current.rollouts().active())
                .filter(rollout -> !rollout.isIdle())
                .isPresent();
    }

    public void cancel() {
        send("cancel", target -> {
            Optional<OperationView> operation = target.operations().current();
            if (operation.isPresent()) {
                target.operations().cancel(operation.get().id());
            }
        });
    }

    public void startRollout(List<SimulatedHost> members) {
        startRollout(members, scheduler.random().nextInt(3));
    }

    public void startRollout(List<SimulatedHost> members, double settleSeconds) {
        RolloutRequest request = RolloutRequestBuilder.builder()
                .build()
                .withSettleSeconds(settleSeconds)
                .withMembers(members.stream().map(host -> host.name).toList());
        send("start rollout", target -> target.rollouts().submit(request, "op", Optional.empty()));
    }

    public void changeRollout(int choice) {
        RolloutState targetState = switch (choice) {
            case 0 -> RolloutState.PAUSED;
            case 1 -> RolloutState.ABORTED;
            default -> RolloutState.RUNNING;
        };
        send(
                "change rollout state",
                target -> target.rollouts().change(Optional.empty(), Optional.empty(), targetState, "op", ""));
    }

    Optional<Duration> backupInterval() {
        return backupInterval;
    }

    /** Sets {@code ETCD_AGENT_BACKUP_INTERVAL} and restarts the agent. */
    public void setBackupInterval(Duration interval) {
        backupInterval = Optional.of(interval);
        restartAgent();
    }
}
