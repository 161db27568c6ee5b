package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.simulation.EtcdNode.Phase;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.unit.RescueTimer;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import java.time.Duration;
import java.util.Optional;

/**
 * A simulated systemd unit for etcd. As with systemd, queued jobs and the rescue timer keep running after the agent has
 * died.
 */
final class SimulatedUnit extends FakeUnit {

    private static final Duration RESCUE_DELAY = Duration.ofMinutes(5);

    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final EtcdNode node;
    private final SimulatedRescueTimer timer = new SimulatedRescueTimer();
    private Runnable beforeStop = () -> {};
    private Runnable beforeTimerCheck = () -> {};

    /** Whether an agent is inside {@link #stop}, so that the stop can take effect at any moment. */
    private boolean aboutToStop;

    /** Whether a stop job is queued or running. */
    private boolean stopping;

    /** Whether systemd restarts etcd after a crash. False after a stop. */
    private boolean shouldRun = true;

    private boolean autoRestartPending;
    private boolean booting;

    /** The {@link EtcdNode#epoch} after the last completed stop. */
    private int stoppedEpoch = -1;

    /** Whether a start was requested since the last stop, successfully or not. */
    private boolean startRequested;

    /** Whether an agent has started etcd despite a blocking preflight finding. */
    private boolean startedHarmfully;

    private int remainingFailures;
    private boolean denyStarts;

    /** How long a stop job stays queued. A start during that time cancels the job, and etcd keeps running. */
    private Duration stopDelay = Duration.ZERO;

    private long stopStartsAtNanos;

    /** Identifies the current stop job, so that the event of a canceled one is ignored. */
    private int stopCount;

    SimulatedUnit(Scheduler scheduler, SimulatedEtcd etcd, String host) {
        this.scheduler = scheduler;
        this.etcd = etcd;
        this.node = etcd.node(host);
    }

    /** Sets an action that runs on the agent's thread before each stop request reaches systemd. */
    void beforeStop(Runnable action) {
        beforeStop = action;
    }

    /** Sets an action that runs when the agent verifies the rescue timer, between its recheck and the stop. */
    void beforeTimerCheck(Runnable action) {
        beforeTimerCheck = action;
    }

    /** Kills etcd. systemd restarts it after the delay, unless the unit has been stopped by then. */
    void kill(Duration restartDelay) {
        if (node.phase() == Phase.DOWN) {
            return;
        }
        etcd.kill(node.host());
        autoRestartPending = shouldRun;
        scheduler.schedule(restartDelay, () -> {
            if (autoRestartPending) {
                startWhenStopped();
            }
        });
    }

    /** Reboots the host. The unit is enabled, so etcd starts at boot. */
    void reboot(Duration downtime) {
        if (node.phase() != Phase.DOWN) {
            etcd.kill(node.host());
        }
        timer.armed = false;
        autoRestartPending = false;
        booting = true;
        scheduler.schedule(downtime, () -> {
            booting = false;
            startWhenStopped();
        });
    }

    boolean isBooting() {
        return booting;
    }

    /** Returns whether etcd was stopped, or is about to be, and has not become ready since. */
    boolean isDownAfterStop() {
        return aboutToStop
                || stopping
                || isStopped()
                || (node.epoch() == stoppedEpoch + 1 && node.phase() != Phase.READY);
    }

    boolean isStopping() {
        return stopping;
    }

    /** Returns whether etcd was stopped and has not been started since. */
    boolean isStopped() {
        return node.epoch() == stoppedEpoch;
    }

    /** Returns whether etcd was stopped and no start has been requested since. */
    boolean isAwaitingStartRequest() {
        return isStopped() && !startRequested;
    }

    boolean isStartHarmful() {
        return !preflight().startBlockers().isEmpty();
    }

    boolean wasStartedHarmfully() {
        return startedHarmfully;
    }

    boolean isRescueTimerArmed() {
        return timer.armed;
    }

    /** Fails the given number of systemctl calls. */
    void failNextCalls(int calls) {
        remainingFailures = calls;
    }

    /** Denies all further start requests of the agent. The rescue timer can still start etcd. */
    void denyStarts() {
        denyStarts = true;
    }

    /** Keeps all further stop jobs queued for the given time. */
    void delayStops(Duration delay) {
        stopDelay = delay;
    }

    private void systemctl(String command) throws UnitException {
        scheduler.sleep(scheduler.randomDuration(Duration.ofMillis(2), Duration.ofMillis(50)), "systemctl", command);
        if (remainingFailures > 0) {
            remainingFailures--;
            throw new UnitException("systemctl " + command + " failed: Connection timed out");
        }
    }

    @Override
    public UnitState state() throws UnitException {
        systemctl("show");
        ActiveState activeState = switch (node.phase()) {
            case DOWN -> {
                if (autoRestartPending) {
                    yield ActiveState.ACTIVATING;
                }
                yield node.exitStatus() == 0 ? ActiveState.INACTIVE : ActiveState.FAILED;
            }
            case BOOTING, JOINING -> ActiveState.ACTIVATING;
            case READY ->
                stopping && scheduler.nanos() >= stopStartsAtNanos ? ActiveState.DEACTIVATING : ActiveState.ACTIVE;
        };
        return new UnitState(
                activeState,
                switch (activeState) {
                    case ACTIVE -> "running";
                    case ACTIVATING -> autoRestartPending ? "auto-restart" : "start";
                    case DEACTIVATING -> "stop-sigterm";
                    case FAILED -> "failed";
                    default -> "dead";
                },
                Optional.of("run-" + node.startCount()),
                Optional.empty(),
                0,
                node.exitStatus() == 0 ? "success" : "signal",
                node.exitStatus(),
                0);
    }

    @Override
    public void stop(Duration timeout) throws UnitException {
        aboutToStop = true;
        try {
            beforeStop.run();
            systemctl("stop");
        } finally {
            aboutToStop = false;
        }
        shouldRun = false;
        autoRestartPending = false;
        startRequested = false;
        if (!stopping) {
            stopping = true;
            stopStartsAtNanos = scheduler.deadlineAfter(stopDelay);
            int stopId = ++stopCount;
            scheduler.schedule(stopDelay.plus(scheduler.randomLogDuration(Duration.ofSeconds(2))), () -> {
                if (stopping && stopId == stopCount) {
                    completeStop();
                }
            });
        }
        if (!scheduler.waitUntil(() -> !stopping, timeout, "await stop")) {
            throw new UnitException("etcd is still running after " + timeout.toSeconds() + " s");
        }
    }

    private void completeStop() {
        if (node.phase() != Phase.DOWN) {
            etcd.stop(node.host());
        }
        stopping = false;
        stoppedEpoch = node.epoch();
        if (shouldRun) {
            etcd.start(node.host());
        }
    }

    @Override
    public void start() throws UnitException {
        startRequested = true;
        systemctl("start");
        if (denyStarts) {
            throw new UnitException("systemctl start failed: Access denied");
        }
        startedHarmfully |= node.phase() == Phase.DOWN && isStartHarmful();
        startWhenStopped();
    }

    /** A start during a running stop job takes effect after that job has completed. */
    private void startWhenStopped() {
        shouldRun = true;
        autoRestartPending = false;
        if (scheduler.nanos() < stopStartsAtNanos) {
            stopping = false;
        }
        if (!stopping) {
            etcd.start(node.host());
        }
    }

    @Override
    public RescueTimer rescueTimer() {
        return timer;
    }

    private final class SimulatedRescueTimer implements RescueTimer {
        private boolean armed;
        private int armCount;

        @Override
        public void arm() throws UnitException {
            systemctl("restart etcd-agent-rescue.timer");
            armed = true;
            int generation = ++armCount;
            scheduler.schedule(RESCUE_DELAY, () -> {
                if (armed && generation == armCount) {
                    armed = false;
                    // Models the ExecCondition= of etcd-agent-rescue.service, which runs the preflight.
                    if (!isStartHarmful()) {
                        scheduler.record("the rescue timer starts etcd on " + node.host());
                        startWhenStopped();
                    }
                }
            });
        }

        @Override
        public void requireArmed() throws UnitException {
            beforeTimerCheck.run();
            systemctl("is-active etcd-agent-rescue.timer");
            if (!armed) {
                throw new UnitException("the rescue timer is not armed");
            }
        }

        @Override
        public void disarm() throws UnitException {
            systemctl("stop etcd-agent-rescue.timer");
            armed = false;
        }

        @Override
        public String description() {
            return "systemd starts etcd " + RESCUE_DELAY.toMinutes() + " minutes after the timer was last armed";
        }
    }
}
