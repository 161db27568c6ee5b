package io.etcdagent.daemon.unit;

import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/** The rescue timer of the package, {@code etcd-agent-rescue.timer}. systemd runs it, so it works without the agent. */
final class SystemdRescueTimer implements RescueTimer {

    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(10);

    private final UnitName timer;
    private final UnitName service;
    private final UnitName etcdUnit;
    private final Systemctl systemctl;

    SystemdRescueTimer(UnitName timer, UnitName etcdUnit, Systemctl systemctl) {
        this.timer = timer;
        this.service = new UnitName(timer.value().replaceAll("\\.timer$", ".service"));
        this.etcdUnit = etcdUnit;
        this.systemctl = systemctl;
    }

    /** Restarts the timer, so that its time begins again: a start has no effect on a timer that is waiting. */
    @Override
    public void arm() throws UnitException {
        try {
            requireStartsEtcd(systemctl.show(service, List.of("ExecStart")).getOrDefault("ExecStart", ""));
            systemctl.restart(timer);
        } catch (SystemdException e) {
            throw new UnitException("the rescue timer cannot be armed: " + e.getMessage(), e);
        }
        requireArmed();
    }

    @Override
    public void requireArmed() throws UnitException {
        Map<String, String> timerState;
        try {
            timerState = systemctl.show(timer, List.of("ActiveState", "SubState"));
        } catch (SystemdException e) {
            throw new UnitException("it is not known whether the rescue timer is armed: " + e.getMessage(), e);
        }
        if (!"waiting".equals(timerState.get("SubState"))) {
            throw new UnitException("the rescue timer " + timer + " was armed but is not waiting: it is " + timerState
                    + "; 'systemctl status " + timer + "' says why");
        }
    }

    /** Refuses a timer that would not start the unit that is about to be stopped. */
    private void requireStartsEtcd(String execStart) throws UnitException {
        if (!execStart.contains("start --no-block " + etcdUnit + " ")) {
            throw new UnitException("the rescue timer would not start " + etcdUnit + ": " + service
                    + " is not installed, or starts another unit; 'systemctl cat " + service + "' shows it");
        }
    }

    @Override
    public void disarm() throws UnitException {
        Map<String, String> serviceState;
        try {
            systemctl.stop(timer, STOP_TIMEOUT);
            serviceState = systemctl.show(service, List.of("ActiveState"));
        } catch (SystemdException e) {
            throw new UnitException(
                    "the rescue timer cannot be disarmed, and starts " + etcdUnit + " when it elapses: "
                            + e.getMessage(),
                    e);
        }
        // The service is a oneshot, so its state is activating for as long as its commands run (systemd.service(5)).
        if ("activating".equals(serviceState.get("ActiveState"))) {
            throw new UnitException("the rescue timer has just elapsed, and " + service + " is starting " + etcdUnit
                    + "; try again when it has finished");
        }
    }

    @Override
    public String description() {
        return timer + " starts " + etcdUnit + " 5 minutes (unless changed) after the agent last armed it";
    }
}
