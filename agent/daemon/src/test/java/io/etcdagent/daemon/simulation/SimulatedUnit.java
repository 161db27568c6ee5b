package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.simulation.SimulatedEtcd.Node;
import io.etcdagent.daemon.simulation.SimulatedEtcd.Phase;
import io.etcdagent.daemon.testing.TestUnit;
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
final class SimulatedUnit extends TestUnit {

    private static final Duration RESCUE_AFTER = Duration.ofMinutes(5);

    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final Node node;
    private final Timer timer = new Timer();
    private Runnable beforeStop = () -> {};
    private Runnable beforeLastCheck = () -> {};

    /** Whether an agent is about to ask for a stop. The stop may come at any moment from now on. */
    private boolean aboutToStop;

    /** Whether systemd is stopping etcd. */
    private boolean stopping;

    /** Whether etcd should be running: it is started again if it ended by itself, but not if it was stopped. */
    private boolean wanted = true;

    private boolean waitsForRestart;
    private boolean booting;

    /** The {@link Node#run} in which etcd was down after the last stop. */
    private int downRun = -1;

    /** Whether a start was requested since the last stop, successfully or not. */
    private boolean startAsked;

    /** Whether an agent has started etcd although the preflight would have forbidden it. */
    private boolean startedHarmfully;

    private int refusals;
    private boolean refusesStarts;

    /** How long a stop waits in systemd's queue. A start that comes meanwhile cancels it, and etcd keeps running. */
    private Duration stopsWait = Duration.ZERO;

    private long stopBegins;

    /** Counts the stops, so that a cancelled one is not carried out with the next one. */
    private int stops;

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
    void kill(Duration restartAfter) {
        if (node.phase() == Phase.DOWN) {
            return;
        }
        etcd.kill(node.host());
        waitsForRestart = wanted;
        scheduler.after(restartAfter, () -> {
            if (waitsForRestart) {
                startWhenStopped();
            }
        });
    }

    /** The host goes down with everything that runs on it, and comes back after a while. etcd is enabled. */
    void reboot(Duration backAfter) {
        if (node.phase() != Phase.DOWN) {
            etcd.kill(node.host());
        }
        timer.armed = false;
        waitsForRestart = false;
        booting = true;
        scheduler.after(backAfter, () -> {
            booting = false;
            startWhenStopped();
        });
    }

    /** Whether the host is down. etcd comes back with it. */
    boolean isBooting() {
        return booting;
    }

    /** Whether etcd was stopped, or is about to be, and has not come back since. */
    boolean isDownByStop() {
        return aboutToStop || stopping || isLeftDown() || (node.run() == downRun + 1 && node.phase() != Phase.READY);
    }

    /** Whether systemd has a stop to carry out. */
    boolean isStopping() {
        return stopping;
    }

    /** Whether etcd was stopped, and nobody has started it since. */
    boolean isLeftDown() {
        return node.run() == downRun;
    }

    /** Whether etcd was stopped, and nobody has even asked for a start since. */
    boolean waitsForStart() {
        return isLeftDown() && !startAsked;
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
    void refuse(int calls) {
        refusals = calls;
    }

    /** From now on the agent may not start etcd; systemd still does. */
    void refuseStarts() {
        refusesStarts = true;
    }

    /** From now on, each stop waits this long before it begins. */
    void letStopsWait(Duration time) {
        stopsWait = time;
    }

    private void call(String what) throws UnitException {
        scheduler.sleep(scheduler.between(Duration.ofMillis(2), Duration.ofMillis(50)), "systemctl", what);
        if (refusals > 0) {
            refusals--;
            throw new UnitException("systemctl " + what + " failed: Connection timed out");
        }
    }

    @Override
    public UnitState state() throws UnitException {
        call("show");
        ActiveState active = switch (node.phase()) {
            case DOWN -> {
                if (waitsForRestart) {
                    yield ActiveState.ACTIVATING;
                }
                yield node.exitStatus() == 0 ? ActiveState.INACTIVE : ActiveState.FAILED;
            }
            case BOOTING, JOINING -> ActiveState.ACTIVATING;
            case READY -> stopping && scheduler.nanos() >= stopBegins ? ActiveState.DEACTIVATING : ActiveState.ACTIVE;
        };
        return new UnitState(
                active,
                switch (active) {
                    case ACTIVE -> "running";
                    case ACTIVATING -> waitsForRestart ? "auto-restart" : "start";
                    case DEACTIVATING -> "stop-sigterm";
                    case FAILED -> "failed";
                    default -> "dead";
                },
                Optional.of("run-" + node.starts()),
                Optional.empty(),
                0,
                node.exitStatus() == 0 ? "success" : "signal",
                node.exitStatus(),
                0);
    }

    @Override
    public void stop(Duration deadline) throws UnitException {
        aboutToStop = true;
        try {
            beforeStop.run();
            call("stop");
        } finally {
            aboutToStop = false;
        }
        wanted = false;
        waitsForRestart = false;
        startAsked = false;
        if (!stopping) {
            stopping = true;
            stopBegins = scheduler.later(stopsWait);
            int stop = ++stops;
            scheduler.after(stopsWait.plus(scheduler.upTo(Duration.ofSeconds(2))), () -> {
                if (stopping && stop == stops) {
                    endStop();
                }
            });
        }
        if (!scheduler.waitUntil(() -> !stopping, deadline, "waits for the stop")) {
            throw new UnitException("etcd still runs after " + deadline.toSeconds() + " s");
        }
    }

    private void endStop() {
        if (node.phase() != Phase.DOWN) {
            etcd.stop(node.host());
        }
        stopping = false;
        downRun = node.run();
        if (wanted) {
            etcd.start(node.host());
        }
    }

    @Override
    public void start() throws UnitException {
        startAsked = true;
        call("start");
        if (refusesStarts) {
            throw new UnitException("systemctl start failed: Access denied");
        }
        startedHarmfully |= node.phase() == Phase.DOWN && isStartHarmful();
        startWhenStopped();
    }

    /** A start that comes while etcd is stopping takes effect once it has stopped. */
    private void startWhenStopped() {
        wanted = true;
        waitsForRestart = false;
        if (scheduler.nanos() < stopBegins) {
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

    private final class Timer implements RescueTimer {
        private boolean armed;
        private int windings;

        @Override
        public void arm() throws UnitException {
            call("restart etcd-agent-rescue.timer");
            armed = true;
            int winding = ++windings;
            scheduler.after(RESCUE_AFTER, () -> {
                if (armed && winding == windings) {
                    armed = false;
                    // ExecCondition= of etcd-agent-rescue.service.
                    if (!isStartHarmful()) {
                        scheduler.note("the rescue timer starts etcd on " + node.host());
                        startWhenStopped();
                    }
                }
            });
        }

        @Override
        public void requireArmed() throws UnitException {
            beforeLastCheck.run();
            call("is-active etcd-agent-rescue.timer");
            if (!armed) {
                throw new UnitException("the rescue timer is not armed");
            }
        }

        @Override
        public void disarm() throws UnitException {
            call("stop etcd-agent-rescue.timer");
            armed = false;
        }

        @Override
        public String description() {
            return "systemd starts etcd " + RESCUE_AFTER.toMinutes() + " minutes after the agent was heard last";
        }
    }
}
