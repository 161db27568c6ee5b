package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.UnitException;
import java.time.Duration;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Arms the rescue timer again every minute, so that it does not elapse while the agent is alive and at work. */
public final class RescueTimerRenewal {

    private static final Logger log = LoggerFactory.getLogger(RescueTimerRenewal.class);
    private static final Duration EVERY = Duration.ofMinutes(1);
    private static final Duration AFTER_FAILURE = Duration.ofSeconds(10);

    private final EtcdUnit unit;
    private final Time time;
    private Optional<Deadline> next = Optional.empty();

    RescueTimerRenewal(EtcdUnit unit, Time time) {
        this.unit = unit;
        this.time = time;
    }

    /** Notes that the caller is arming the timer. */
    void markArmed() {
        next = Optional.of(time.after(EVERY));
    }

    /** Arms the timer now, even if it is armed already. */
    public void arm() {
        markArmed();
        try {
            unit.rescueTimer().arm();
        } catch (UnitException e) {
            next = Optional.of(time.after(AFTER_FAILURE));
            log.warn("the rescue timer could not be armed again: {}", e.getMessage());
        }
    }

    /** Arms the timer unless this renewal has begun already. {@link #renewIfDue} then keeps it armed. */
    public void ensureStarted() {
        if (next.isEmpty()) {
            arm();
        }
    }

    /** Arms the timer again if a minute has passed. Does nothing before the renewal has begun. */
    public void renewIfDue() {
        if (next.filter(Deadline::isExpired).isPresent()) {
            arm();
        }
    }

    /** Ends the renewal, so that the next {@link #ensureStarted} arms the timer again. */
    void reset() {
        next = Optional.empty();
    }

    /** Disarms the timer if this renewal has begun. */
    void disarmIfStarted() {
        if (next.isPresent()) {
            disarm();
        }
    }

    /** Disarms the timer if possible. If it stays armed, it only starts an etcd that is already running. */
    public void disarm() {
        reset();
        try {
            unit.rescueTimer().disarm();
        } catch (UnitException e) {
            log.warn(
                    "the rescue timer could not be disarmed, which is harmless while etcd is running: {}",
                    e.getMessage());
        }
    }
}
