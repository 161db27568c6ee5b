package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.simulation.SimulatedEtcd.Node;
import io.etcdagent.daemon.simulation.SimulatedEtcd.Phase;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.unit.RescueTimer;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import java.time.Duration;
import java.util.Optional;

/**
 * The unit that runs the simulated etcd of a host, as systemd does: a request is carried out even if the agent that
 * made it is gone, and so is the rescue timer.
 */
final class SimulatedUnit extends FakeUnit {

    private static final Duration RESCUE_DELAY = Duration.ofMinutes(5);

    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final Node node;
    private final SimulatedRescueTimer timer = new SimulatedRescueTimer();
    private Runnable beforeStop = () -> {};
    private Runnable beforeLastCheck = () -> {};

    /** Whether an agent is about to ask for a stop. The stop may come at any moment from now on. */
    private boolean aboutToStop;

    /** Whether systemd is stopping etcd. */
    private boolean stopping;

    /** Whether etcd should be running: it is started again if it ended by itself, but not if it was stopped. */
    private boolean shouldRun = true;

    private boolean autoRestartPending;
    private boolean booting;

    /** The {@link Node#epoch} in which etcd was down after the last stop. */
    private int stoppedEpoch = -1;

    /** Whether a start was requested since the last stop, successfully or not. */
    private boolean startRequested;

    /** Whether an agent has started etcd although the preflight would have forbidden it. */
    private boolean startedHarmfully;

    private int failuresLeft;
    private boolean denyStarts;

    /** How long a stop waits in systemd's queue. A start that comes meanwhile cancels it, and etcd keeps running. */
    private Duration stopDelay = Duration.ZERO;

    private long stopStartsAtNanos;

    /** Counts the stops, so that a cancelled one is not carried out with the next one. */
    private int stopCount;

    SimulatedUnit(Scheduler scheduler, SimulatedEtcd etcd, String host) {
        this.scheduler = scheduler;
        this.etcd = etcd;
        this.node = etcd.node(host);
    }

    /** Does something each time an agent asks for a stop, on the agent's thread, before systemd gets the request. */
    void beforeStop(Runnable action) {
        beforeStop = action;
    }

    /** Does something before an agent verifies the rescue timer, which is between its last check and the stop. */
    void beforeLastCheck(Runnable action) {
        beforeLastCheck = action;
    }

    /** Ends etcd as a power cut does. systemd starts it again after a while, unless it has been stopped by then. */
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

    /** The host goes down with everything that runs on it, and comes back after a while. etcd is enabled. */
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

    /** Whether the host is down. etcd comes back with it. */
    boolean isBooting() {
        return booting;
    }

    /** Whether etcd was stopped, or is about to be, and has not come back since. */
    boolean isDownAfterStop() {
        return aboutToStop
                || stopping
                || isStopped()
                || (node.epoch() == stoppedEpoch + 1 && node.phase() != Phase.READY);
    }

    /** Whether systemd has a stop to carry out. */
    boolean isStopping() {
        return stopping;
    }

    /** Whether etcd was stopped, and nobody has started it since. */
    boolean isStopped() {
        return node.epoch() == stoppedEpoch;
    }

    /** Whether etcd was stopped, and nobody has even asked for a start since. */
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

    /** Rejects this many of the next calls, whatever they are. */
    void failNextCalls(int calls) {
        failuresLeft = calls;
    }

    /** From now on the agent may not start etcd; systemd still does. */
    void denyStarts() {
        denyStarts = true;
    }

    /** From now on, each stop waits this long before it begins. */
    void delayStops(Duration delay) {
        stopDelay = delay;
    }

    private void systemctl(String command) throws UnitException {
        scheduler.sleep(scheduler.randomDuration(Duration.ofMillis(2), Duration.ofMillis(50)), "systemctl", command);
        if (failuresLeft > 0) {
            failuresLeft--;
            throw new UnitException("systemctl " + command + " failed: Connection timed out");
        }
    }

    @Override
    public UnitState state() throws UnitException {
        systemctl("show");
        ActiveState active = switch (node.phase()) {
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
                active,
                switch (active) {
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
        if (!scheduler.waitUntil(() -> !stopping, timeout, "waits for the stop")) {
            throw new UnitException("etcd still runs after " + timeout.toSeconds() + " s");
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

    /** A start that comes while etcd is stopping takes effect once it has stopped. */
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
                    // ExecCondition= of etcd-agent-rescue.service.
                    if (!isStartHarmful()) {
                        scheduler.record("the rescue timer starts etcd on " + node.host());
                        startWhenStopped();
                    }
                }
            });
        }

        @Override
        public void requireArmed() throws UnitException {
            beforeLastCheck.run();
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
            return "systemd starts etcd " + RESCUE_DELAY.toMinutes() + " minutes after the agent was heard last";
        }
    }
}
