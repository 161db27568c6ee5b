package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/** Controls {@code etcd-agent-rescue.timer}. */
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

    /** Restarts the timer, because starting a timer that is already waiting does not reset it. */
    @Override
    public void arm() throws UnitException {
        try {
            requireStartsEtcd(systemctl.show(service, List.of("ExecStart")).getOrDefault("ExecStart", ""));
            systemctl.restart(timer);
        } catch (SystemdException e) {
            throw new UnitException("cannot arm the rescue timer: " + e.getMessage(), e);
        }
        requireArmed();
    }

    @Override
    public void requireArmed() throws UnitException {
        Map<String, String> timerState;
        try {
            timerState = systemctl.show(timer, List.of("ActiveState", "SubState"));
        } catch (SystemdException e) {
            throw new UnitException("cannot read the state of the rescue timer: " + e.getMessage(), e);
        }
        if (!"waiting".equals(timerState.get("SubState"))) {
            throw new UnitException("the rescue timer is not armed: " + timer + " is " + timerState.get("ActiveState")
                    + " (" + timerState.get("SubState") + "). See 'systemctl status " + timer + "'");
        }
    }

    /** Verifies that the timer's service starts the unit that is about to be stopped. */
    private void requireStartsEtcd(String execStart) throws UnitException {
        if (!execStart.contains("start --no-block " + etcdUnit + " ")) {
            throw new UnitException("the rescue timer would not start " + etcdUnit + ": " + service
                    + " is missing or starts a different unit. See 'systemctl cat " + service + "'");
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
                    "cannot disarm the rescue timer, which will start " + etcdUnit + " when it elapses: "
                            + e.getMessage(),
                    e);
        }
        // A oneshot service is "activating" while its commands run (systemd.service(5)).
        if ("activating".equals(serviceState.get("ActiveState"))) {
            throw new UnitException("the rescue timer has just elapsed, and " + service + " is starting " + etcdUnit
                    + ". Retry when it has finished");
        }
    }

    @Override
    public String description() {
        return timer + " starts " + etcdUnit + " 5 minutes (by default) after the agent last armed it";
    }
}
