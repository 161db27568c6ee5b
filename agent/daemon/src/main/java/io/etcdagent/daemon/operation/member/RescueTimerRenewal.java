package io.etcdagent.daemon.operation.member;

import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Re-arms the rescue timer every minute, so that it does not elapse while the agent is making progress. */
public final class RescueTimerRenewal {

    private static final Logger log = LoggerFactory.getLogger(RescueTimerRenewal.class);
    private static final Duration RENEWAL_INTERVAL = Duration.ofMinutes(1);
    private static final Duration RETRY_DELAY = Duration.ofSeconds(10);

    private final EtcdUnit unit;
    private final Time time;

    /** When the timer is next re-armed, or null until renewal has been started. */
    private @Nullable Deadline nextRenewal;

    public RescueTimerRenewal(EtcdUnit unit, Time time) {
        this.unit = unit;
        this.time = time;
    }

    /** Starts periodic renewal without arming the timer. The caller must arm it. */
    public void markArmed() {
        nextRenewal = time.after(RENEWAL_INTERVAL);
    }

    /** Arms the timer now, even if it is already armed. */
    public void arm() {
        markArmed();
        try {
            unit.rescueTimer().arm();
        } catch (UnitException e) {
            nextRenewal = time.after(RETRY_DELAY);
            log.warn("Cannot re-arm the rescue timer: {}", e.getMessage());
        }
    }

    /** Arms the timer and starts periodic renewal, unless renewal has already been started. */
    public void ensureStarted() {
        if (nextRenewal == null) {
            arm();
        }
    }

    /** Re-arms the timer if renewal has been started and the next renewal is due. */
    public void renewIfDue() {
        if (nextRenewal != null && nextRenewal.isExpired()) {
            arm();
        }
    }

    /** Stops the renewal without disarming the timer. */
    public void reset() {
        nextRenewal = null;
    }

    public void disarmIfStarted() {
        if (nextRenewal != null) {
            disarm();
        }
    }

    /** Stops the renewal and tries to disarm the timer. A timer that stays armed is harmless while etcd is running. */
    public void disarm() {
        reset();
        try {
            unit.rescueTimer().disarm();
        } catch (UnitException e) {
            log.warn("Cannot disarm the rescue timer (harmless while etcd is running): {}", e.getMessage());
        }
    }
}
