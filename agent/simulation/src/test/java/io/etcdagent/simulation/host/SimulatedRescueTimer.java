package io.etcdagent.simulation.host;

import io.etcdagent.daemon.host.systemd.RescueTimer;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;

/** The systemd timer that starts etcd if the agent dies after stopping it. */
final class SimulatedRescueTimer implements RescueTimer {

    private static final Duration DELAY = Duration.ofMinutes(5);

    /** Runs a systemctl command, which can fail. */
    interface Systemctl {
        void run(String command) throws UnitException;
    }

    private final Scheduler scheduler;
    private final Systemctl systemctl;
    private final Runnable service;
    private Runnable beforeCheck = () -> {};
    private boolean armed;
    private boolean threadRunning;
    private long deadlineNanos;

    /**
     * Creates a timer that is not armed.
     *
     * @param service runs on a simulated thread when the timer elapses
     */
    SimulatedRescueTimer(Scheduler scheduler, Systemctl systemctl, Runnable service) {
        this.scheduler = scheduler;
        this.systemctl = systemctl;
        this.service = service;
    }

    /** Sets an action that runs when the agent verifies the timer. */
    void beforeCheck(Runnable action) {
        beforeCheck = action;
    }

    boolean isArmed() {
        return armed;
    }

    /** Disarms the timer, as a reboot does. */
    void clear() {
        armed = false;
    }

    @Override
    public void arm() throws UnitException {
        systemctl.run("restart etcd-agent-rescue.timer");
        armed = true;
        deadlineNanos = scheduler.deadlineAfter(DELAY);
        if (!threadRunning) {
            threadRunning = true;
            scheduler.newProcess("systemd").start("rescue timer", this::awaitDeadline);
        }
    }

    private void awaitDeadline() {
        while (armed && scheduler.nanos() < deadlineNanos) {
            scheduler.waitUntil(() -> !armed, Duration.ofNanos(deadlineNanos - scheduler.nanos()), "await deadline");
        }
        threadRunning = false;
        if (armed) {
            armed = false;
            service.run();
        }
    }

    @Override
    public void requireArmed() throws UnitException {
        beforeCheck.run();
        systemctl.run("is-active etcd-agent-rescue.timer");
        if (!armed) {
            throw new UnitException("the rescue timer is not armed");
        }
    }

    @Override
    public void disarm() throws UnitException {
        systemctl.run("stop etcd-agent-rescue.timer");
        armed = false;
    }

    @Override
    public String description() {
        return "systemd starts etcd " + DELAY.toMinutes() + " minutes after the timer was last armed";
    }
}
