package io.etcdagent.simulation.host;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.RescueTimer;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.StoppingEtcd;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.preflight.EtcdProcessInfo;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdExit;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.EtcdNode.Phase;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.etcd.SimulatedHeldWrite;
import io.etcdagent.simulation.filesystem.Content;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.systemd.ClientConnection;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A simulated systemd unit for etcd. As with systemd, queued jobs and the rescue timer keep running after the agent has
 * died.
 */
public final class SimulatedUnit implements EtcdUnit {

    /** The {@code RestartSec=} setting. */
    private static final Duration RESTART_DELAY = Duration.ofSeconds(10);

    /** Above the kernel's limit for PIDs, so that the agent never finds a real process. */
    private static final long FIRST_PID = 5_000_000;

    /** The {@code Restart=} setting. */
    public enum RestartPolicy {
        NO,
        ON_FAILURE,
        ALWAYS
    }

    /** What can keep the agent from closing the connections of a stopping etcd. */
    public enum StopWork {
        NONE,
        COMPUTING,
        SENDING,
        /** The response waits in the kernel for a slow client. */
        QUEUED,
        /** The kernel does not close connections. */
        UNSUPPORTED
    }

    private final Scheduler scheduler;
    private final EtcdNode node;
    private final SimulatedDisk disk;
    private final SimulatedDataDirectory dataDirectory;
    private final SimulatedJournal journal;
    private final SimulatedRescueTimer timer;
    private final Time clock;
    private Runnable beforeStop = () -> {};
    private Runnable onAgentStart = () -> {};

    private NodeSettings settings;
    private RestartPolicy restartPolicy = RestartPolicy.ALWAYS;
    private boolean enabled = true;
    private boolean poweredOff;

    /** Whether an agent is inside {@link #stop}, so that the stop can take effect at any moment. */
    private boolean aboutToStop;

    /** Whether a stop job is queued or running. */
    private boolean stopping;

    /** Whether systemd restarts etcd after a crash. False after a stop. */
    private boolean shouldRun = true;

    /** How long a wrapper outlives etcd. Zero without a wrapper, in which case the unit has Type=notify. */
    private Duration wrapperDelay = Duration.ZERO;

    /** Whether etcd has exited, but its wrapper has not. */
    private boolean wrapperExiting;

    private boolean autoRestartPending;

    /** Such a stop leaves the unit inactive, with the result of its last attempt. */
    private boolean stoppedBetweenAttempts;

    private int restartCount;
    private Instant stateChangedAt;

    /** The unit's {@code Result}. */
    private String result = "success";

    /** The {@link EtcdNode#epoch} after the last completed stop. */
    private int stoppedEpoch = -1;

    /** Whether a start was requested since the last stop, successfully or not. */
    private boolean startRequested;

    /** Whether an agent or its rescue timer has started etcd with force-new-cluster. */
    private boolean startedHarmfully;

    private int remainingFailures;
    private boolean denyStarts;

    /** How long a stop job stays queued. A start during that time cancels the job, and etcd keeps running. */
    private Duration stopDelay = Duration.ZERO;

    private long stopStartsAtNanos;

    /** How long etcd waits for its clients' watches in a stop, unless the agent has their connections closed. */
    private Duration watchDelay = Duration.ZERO;

    /** What a stopping etcd does for the client, and for how long. */
    private StopWork stopWork = StopWork.NONE;

    private Duration stopWorkDuration = Duration.ZERO;

    /** How long the helper takes to pass a stop request on to systemd. It does so even if the agent has died. */
    private Duration helperDelay = Duration.ZERO;

    private boolean helperBusy;

    /** Identifies the current stop job, so that the event of a canceled one is ignored. */
    private int stopCount;

    /** Whether a stop or restart job is waiting for the guard. */
    private boolean jobWaiting;

    /** The state of the unit while it does not control etcd, and null otherwise. */
    private @Nullable ActiveState detachedState;

    private ActiveState detachedStartResult = ActiveState.ACTIVE;
    private int detachedStarts;

    /** Whether a service that depends on etcd runs. */
    private boolean dependentRunning;

    private List<String> boundUnits = List.of();

    /**
     * Creates an enabled unit without starting it.
     *
     * @param rescueCondition the {@code ExecCondition=} of etcd-agent-rescue.service
     */
    SimulatedUnit(
            Scheduler scheduler,
            EtcdNode node,
            SimulatedDisk disk,
            NodeSettings settings,
            BooleanSupplier rescueCondition) {
        this.scheduler = scheduler;
        this.node = node;
        this.disk = disk;
        this.settings = settings;
        dataDirectory = new SimulatedDataDirectory(disk, SimulatedDisk.DATA_DIRECTORY);
        journal = new SimulatedJournal(node);
        timer = new SimulatedRescueTimer(scheduler, this::systemctl, () -> rescue(rescueCondition));
        clock = scheduler.newProcess("systemd");
        install(settings.version());
        stateChangedAt = clock.now();
        node.configure(settings, dataDirectory);
        node.onExit(this::handleExit);
    }

    // Settings

    /** Returns the settings and the version of the next start. */
    public NodeSettings settings() {
        return settings;
    }

    /** Returns the settings of the running process, if there is one. */
    public Optional<NodeSettings> runningSettings() {
        return node.phase() == Phase.DOWN ? Optional.empty() : Optional.of(node.settings());
    }

    /** Edits the environment file and installs the version, for the next start. */
    void setSettings(NodeSettings newSettings) {
        if (!newSettings.version().equals(settings.version())) {
            install(newSettings.version());
        }
        if (!newSettings.withVersion(settings.version()).equals(settings)) {
            disk.write(SimulatedDisk.SETTINGS_FILE, Content.EMPTY);
        }
        settings = newSettings;
        node.configure(settings, dataDirectory);
    }

    /** Replaces the binary. A copy represents {@code /proc/PID/exe} of the processes that run this version. */
    private void install(EtcdVersion version) {
        List.of(SimulatedDisk.ETCD_PROGRAM, executable(version))
                .forEach(file -> disk.write(file, Content.of(version.toString())));
    }

    private static String executable(EtcdVersion version) {
        return SimulatedDisk.ETCD_PROGRAM + "-" + version;
    }

    /** Returns the procfs information for the running process. */
    EtcdProcessInfo process() throws IOException {
        NodeSettings running = runningSettings().orElseThrow(() -> new NoSuchFileException("/proc/PID/stat"));
        return new EtcdProcessInfo(stateChangedAt, disk.path(executable(running.version())));
    }

    public void setRestartPolicy(RestartPolicy policy) {
        restartPolicy = policy;
    }

    /** Switches to Type=simple and a wrapper, such as {@code docker run}, that exits the given time after etcd. */
    public void useWrapper(Duration delay) {
        wrapperDelay = delay;
    }

    boolean hasWrapper() {
        return !wrapperDelay.isZero();
    }

    /** Starts or stops a service that depends on etcd. One that runs is also started by a boot. */
    public void setDependentRunning(boolean running) {
        dependentRunning = running;
    }

    /** Sets whether etcd starts at boot. */
    public void setBoundUnits(List<String> units) {
        boundUnits = units;
    }

    @Override
    public List<String> boundUnits() {
        return boundUnits;
    }

    public void setEnabled(boolean newEnabled) {
        enabled = newEnabled;
    }

    // Listeners

    /** Sets an action that runs on the agent's thread before each stop request reaches systemd. */
    public void beforeStop(Runnable action) {
        beforeStop = action;
    }

    /** Sets an action that runs when the agent verifies the rescue timer, between its recheck and the stop. */
    public void beforeTimerCheck(Runnable action) {
        timer.beforeCheck(action);
    }

    /** Sets an action that runs just before the agent or its rescue timer starts a new etcd process. */
    public void onAgentStart(Runnable action) {
        onAgentStart = action;
    }

    // Faults

    /** Kills etcd. systemd restarts it after the delay, unless the unit has been stopped by then. */
    public void kill(Duration restartDelay) {
        if (node.phase() != Phase.DOWN) {
            node.kill();
            recordResult("signal");
            scheduleRestart(restartDelay, true);
        }
    }

    /** Runs {@code systemctl start --no-block}. */
    public void startManually() {
        scheduler.record("systemctl start on " + node.host());
        startRequested = true;
        startWhenStopped();
    }

    /** Runs {@code systemctl stop --no-block}. */
    public void stopManually() {
        scheduler.record("systemctl stop on " + node.host());
        queueStop();
    }

    /** Sets whether a job is waiting for the guard. */
    void setJobWaiting(boolean waiting) {
        jobWaiting = waiting;
    }

    /** Kills etcd and discards all jobs and timers. */
    void powerOff() {
        if (node.phase() != Phase.DOWN) {
            node.kill();
        }
        poweredOff = true;
        jobWaiting = false;
        helperBusy = false;
        wrapperExiting = false;
        timer.clear();
        autoRestartPending = false;
        stopping = false;
        restartCount = 0;
        recordResult("success");
    }

    /** Starts etcd if the unit is enabled. */
    void powerOn() {
        poweredOff = false;
        // The settings survive a rollback of the disk, so their binary must too.
        if (disk.find(executable(settings.version())).isEmpty()) {
            install(settings.version());
        }
        if (enabled) {
            startWhenStopped();
        }
    }

    /** Lets etcd run outside the unit, so that the agent's stops and starts change only the unit's state. */
    public void detach(ActiveState state, ActiveState afterStart) {
        detachedState = state;
        detachedStartResult = afterStart;
    }

    public void attach() {
        detachedState = null;
    }

    /** Fails the given number of systemctl calls. */
    public void failNextCalls(int calls) {
        remainingFailures = calls;
    }

    /** Denies all further start requests of the agent. The rescue timer can still start etcd. */
    public void setStartsDenied(boolean denied) {
        denyStarts = denied;
    }

    /** Keeps all further stop jobs queued for the given time. */
    public void delayStops(Duration delay) {
        stopDelay = delay;
    }

    /** Has clients keep etcd waiting for the given time in all further stops. */
    public void delayStopsForWatches(Duration delay) {
        watchDelay = delay;
    }

    /** Has etcd do this for the given time at the beginning of all further stops. */
    public void workDuringStops(StopWork work, Duration duration) {
        stopWork = work;
        stopWorkDuration = duration;
    }

    /** Keeps the next stop request in the helper for the given time. */
    public void delayHelper(Duration delay) {
        helperDelay = delay;
    }

    public boolean isHelperBusy() {
        return helperBusy;
    }

    // Inspection

    /** Returns whether the host is off and will start etcd when it boots. */
    boolean isBooting() {
        return poweredOff && enabled;
    }

    /** Returns whether etcd was stopped, or is about to be, and has not become ready since. */
    public boolean isDownAfterStop() {
        return aboutToStop
                || helperBusy
                || stopping
                || isStopped()
                || (node.epoch() == stoppedEpoch + 1 && node.phase() != Phase.READY);
    }

    public boolean isStopping() {
        return stopping;
    }

    /** Returns whether etcd was stopped and has not been started since. */
    public boolean isStopped() {
        return node.epoch() == stoppedEpoch;
    }

    /** Returns whether etcd is down and systemd will not restart it. */
    public boolean hasExitedWithoutRestart() {
        return node.phase() == Phase.DOWN && !autoRestartPending && !wrapperExiting;
    }

    /** Returns whether etcd was stopped and no start has been requested since. */
    public boolean isAwaitingStartRequest() {
        return isStopped() && !startRequested;
    }

    /** Returns whether the agent's start inhibitor is in the data directory. */
    public boolean isStartBlocked() {
        return dataDirectory.isBlocked();
    }

    /** Returns whether etcd runs on a database file that has been replaced, so that its next start would lack the later writes. */
    public boolean usesReplacedDatabase() {
        return node.phase() != Phase.DOWN && dataDirectory.isDatabaseReplaced();
    }

    Optional<EtcdData> storedData() {
        return dataDirectory.read();
    }

    public boolean wasStartedUnsafely() {
        return startedHarmfully;
    }

    public boolean isRescueTimerArmed() {
        return timer.isArmed();
    }

    // systemd

    private void systemctl(String command) throws UnitException {
        scheduler.sleep(scheduler.randomDuration(Duration.ofMillis(2), Duration.ofMillis(50)), "systemctl", command);
        if (remainingFailures > 0) {
            remainingFailures--;
            throw new UnitException("systemctl " + command + " failed: Connection timed out");
        }
    }

    private void recordResult(String newResult) {
        result = newResult;
        stoppedBetweenAttempts = false;
        stateChangedAt = clock.now();
    }

    private void handleExit(EtcdExit exit) {
        if (!hasWrapper()) {
            handleMainProcessExit(exit);
            return;
        }
        wrapperExiting = true;
        int epoch = node.epoch();
        scheduler.schedule(wrapperDelay, () -> {
            if (wrapperExiting && node.epoch() == epoch) {
                wrapperExiting = false;
                handleMainProcessExit(exit);
            }
        });
    }

    private void handleMainProcessExit(EtcdExit exit) {
        if (!poweredOff) {
            recordResult(exit.status() == 0 ? "success" : "exit-code");
            scheduleRestart(RESTART_DELAY, exit.status() != 0);
        }
    }

    private void scheduleRestart(Duration delay, boolean failed) {
        autoRestartPending = shouldRun
                && (restartPolicy == RestartPolicy.ALWAYS || (restartPolicy == RestartPolicy.ON_FAILURE && failed));
        int epoch = node.epoch();
        scheduler.schedule(delay, () -> {
            if (autoRestartPending && node.epoch() == epoch) {
                autoRestartPending = false;
                launch(restartCount + 1);
            }
        });
    }

    private void launch(int newRestartCount) {
        if (node.phase() == Phase.DOWN && !poweredOff && !stopping && !wrapperExiting) {
            restartCount = newRestartCount;
            recordResult("success");
            journal.beforeStart(restartCount);
            dataDirectory.closeFiles();
            node.start();
        }
    }

    /** A start during a running stop job takes effect after that job has completed. */
    private void startWhenStopped() {
        shouldRun = true;
        autoRestartPending = false;
        if (scheduler.nanos() < stopStartsAtNanos) {
            stopping = false;
        }
        launch(0);
    }

    private void startForAgent() {
        if (node.phase() == Phase.DOWN) {
            startedHarmfully |= settings.forceNewCluster();
            onAgentStart.run();
        }
        startWhenStopped();
    }

    private void rescue(BooleanSupplier condition) {
        if (condition.getAsBoolean()) {
            scheduler.record("the rescue timer starts etcd on " + node.host());
            startForAgent();
        }
    }

    private void queueStop() {
        stoppedBetweenAttempts |= autoRestartPending;
        shouldRun = false;
        autoRestartPending = false;
        startRequested = false;
        if (!stopping && !poweredOff) {
            stopping = true;
            stopStartsAtNanos = scheduler.deadlineAfter(stopDelay);
            stopCount++;
            completeStopAfter(stopDelay.plus(watchDelay));
        }
    }

    private void completeStopAfter(Duration delay) {
        int stopId = stopCount;
        scheduler.schedule(delay.plus(scheduler.randomLogDuration(Duration.ofSeconds(2))), () -> {
            if (stopping && stopId == stopCount) {
                completeStop();
            }
        });
    }

    private void completeStop() {
        if (node.phase() != Phase.DOWN) {
            node.stop();
            recordResult("success");
        }
        stopping = false;
        wrapperExiting = false;
        stoppedEpoch = node.epoch();
        if (shouldRun) {
            launch(0);
        }
    }

    // EtcdUnit implementation

    @Override
    public String name() {
        return "etcd.service";
    }

    @Override
    public Spelling spelling() {
        return new UnitSpelling(name());
    }

    @Override
    public UnitState state() throws UnitException {
        systemctl("show");
        if (detachedState != null) {
            return ClusterFixture.unit(detachedState, Optional.of("detached-" + detachedStarts));
        }
        boolean down = node.phase() == Phase.DOWN && !wrapperExiting;
        ActiveState activeState = activeState();
        return new UnitState(
                activeState,
                switch (activeState) {
                    case ACTIVE -> "running";
                    case ACTIVATING -> autoRestartPending ? "auto-restart" : "start";
                    case DEACTIVATING -> "stop-sigterm";
                    case FAILED -> "failed";
                    default -> "dead";
                },
                node.startCount() == 0 ? Optional.empty() : Optional.of(journal.invocationId()),
                Optional.of(stateChangedAt.truncatedTo(ChronoUnit.SECONDS)),
                down ? 0 : FIRST_PID + node.startCount(),
                ServiceResult.parse(result),
                result.equals("success") ? 0 : node.exitStatus(),
                restartCount);
    }

    /** Unlike the real helper, only this request waits for an earlier one, so that no other can hide its absence. */
    @Override
    public void checkControl() {
        if (helperBusy) {
            scheduler.waitUntil(() -> !helperBusy, Duration.ofSeconds(15), "await the helper");
        }
    }

    @Override
    public List<Dependent> dependents() {
        return dependentRunning ? List.of(new Dependent("app.service", true, "first")) : List.of();
    }

    @Override
    public boolean mayStartAtBoot() {
        return enabled;
    }

    @Override
    public Optional<Notice> findBootObstacle() {
        return enabled
                ? Optional.empty()
                : Optional.of(Notice.of("etcd is disabled.").withNext(NextStep.manual("Enable it")));
    }

    @Override
    public boolean hasJob() throws UnitException {
        systemctl("show");
        return jobWaiting || stopping;
    }

    public ActiveState activeState() {
        if (detachedState != null) {
            return detachedState;
        }
        if (node.phase() == Phase.DOWN && !wrapperExiting) {
            if (autoRestartPending) {
                return ActiveState.ACTIVATING;
            }
            return result.equals("success") || stoppedBetweenAttempts ? ActiveState.INACTIVE : ActiveState.FAILED;
        }
        if (stopping && scheduler.nanos() >= stopStartsAtNanos) {
            return ActiveState.DEACTIVATING;
        }
        return node.isReady() || hasWrapper() ? ActiveState.ACTIVE : ActiveState.ACTIVATING;
    }

    @Override
    public void stop(Duration timeout) throws UnitException {
        stop(timeout, () -> {});
    }

    @Override
    public void stop(Duration timeout, Runnable meanwhile) throws UnitException {
        aboutToStop = true;
        try {
            beforeStop.run();
            systemctl("stop");
        } finally {
            aboutToStop = false;
        }
        if (detachedState != null) {
            detachedState = ActiveState.INACTIVE;
            return;
        }
        if (helperDelay.isZero()) {
            queueStop();
        } else {
            helperBusy = true;
            scheduler.schedule(helperDelay, () -> {
                if (helperBusy) {
                    helperBusy = false;
                    queueStop();
                }
            });
            helperDelay = Duration.ZERO;
        }
        Deadline deadline = clock.after(timeout);
        meanwhile.run();
        if (!scheduler.waitUntil(() -> !helperBusy && !stopping, deadline.remainingAtMost(timeout), "await stop")
                || node.phase() != Phase.DOWN) {
            throw new UnitException("etcd is still running after systemctl stop");
        }
    }

    @Override
    public Optional<StoppingEtcd> watchStop() {
        return Optional.of(new Stopping());
    }

    /** An etcd with two connections: the agent's held write, and a client that watches. */
    private final class Stopping implements StoppingEtcd {

        @Override
        public Optional<List<ClientConnection>> listConnections() throws UnitException {
            systemctl("list-connections");
            if (!helperBusy && !stopping) {
                return Optional.empty();
            }
            InetSocketAddress own = SimulatedHeldWrite.ADDRESS;
            return Optional.of(Stream.of(own, new InetSocketAddress(own.getAddress(), own.getPort() + 1))
                    .filter(client -> activeState() == ActiveState.DEACTIVATING)
                    .map(client -> new ClientConnection(
                            new ClientConnection.Socket(own, client), sentBytes(), is(StopWork.QUEUED) ? 1 << 20 : 0))
                    .toList());
        }

        @Override
        public boolean isIdle() {
            return !is(StopWork.COMPUTING);
        }

        private boolean is(StopWork work) {
            return stopWork == work && scheduler.nanos() - stopStartsAtNanos < stopWorkDuration.toNanos();
        }

        /** Ten megabytes a second. */
        private long sentBytes() {
            long nanos = Math.min(scheduler.nanos() - stopStartsAtNanos, stopWorkDuration.toNanos());
            return stopWork == StopWork.SENDING ? nanos / 100 : 0;
        }

        @Override
        public void closeConnections() throws UnitException {
            systemctl("close-connections");
            if (stopWork == StopWork.UNSUPPORTED) {
                throw new UnitException("the kernel does not close connections");
            }
            if (activeState() == ActiveState.DEACTIVATING) {
                completeStopAfter(Duration.ZERO);
            }
        }
    }

    @Override
    public void start() throws UnitException {
        startRequested = true;
        // The agent runs reset-failed first, so a failed request leaves the unit inactive.
        if (activeState() == ActiveState.FAILED) {
            recordResult("success");
        }
        systemctl("start");
        if (denyStarts) {
            throw new UnitException("systemctl start failed: Access denied");
        }
        if (detachedState != null) {
            detachedStarts += detachedState == ActiveState.ACTIVE ? 0 : 1;
            detachedState = detachedStartResult;
            return;
        }
        startForAgent();
    }

    @Override
    public List<String> logTail(int maxLines) {
        return lastLines(journal.tail(), maxLines);
    }

    @Override
    public List<String> invocationLog(int maxLines) {
        return invocationLog(journal.invocationId(), maxLines);
    }

    @Override
    public List<String> invocationLog(String invocationId, int maxLines) {
        return lastLines(journal.invocationLog(invocationId), maxLines);
    }

    private static List<String> lastLines(List<String> lines, int maxLines) {
        return lines.subList(Math.max(0, lines.size() - maxLines), lines.size());
    }

    @Override
    public List<Path> settingsFiles() {
        return List.of(disk.path(SimulatedDisk.SETTINGS_FILE), disk.path(SimulatedDisk.ETCD_PROGRAM));
    }

    @Override
    public RescueTimer rescueTimer() {
        return timer;
    }
}
