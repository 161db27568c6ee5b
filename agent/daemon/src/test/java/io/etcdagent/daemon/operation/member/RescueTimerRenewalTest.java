package io.etcdagent.daemon.operation.member;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.operation.engine.RecordingUnit;
import io.etcdagent.daemon.testing.FakeTime;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class RescueTimerRenewalTest {

    private final AtomicLong now = new AtomicLong();
    private final RecordingUnit unit = new RecordingUnit(now::get);
    private final RescueTimerRenewal timer = new RescueTimerRenewal(unit, new FakeTime(now::get));

    @Test
    void renewIfDue_armedByCaller_rearmsAfterOneMinute() {
        timer.markArmed();
        timer.renewIfDue();
        assertEquals(0, unit.armTimes().size());

        advanceClock(Duration.ofMinutes(1));
        timer.renewIfDue();
        timer.renewIfDue();

        assertEquals(1, unit.armTimes().size());
    }

    /** A defragmentation, for example, never stops etcd and never arms the timer. */
    @Test
    void renewIfDue_neverArmed_doesNotTouchTimer() {
        timer.renewIfDue();
        advanceClock(Duration.ofMinutes(1));
        timer.renewIfDue();
        timer.disarmIfStarted();

        assertEquals(0, unit.armTimes().size());
        assertEquals(0, unit.disarmCount());
    }

    @Test
    void renewIfDue_armFailed_retriesAfterTenSeconds() {
        unit.setArmFails(true);
        timer.ensureStarted();
        unit.setArmFails(false);
        timer.renewIfDue();
        assertEquals(1, unit.armTimes().size());

        advanceClock(Duration.ofSeconds(10));
        timer.renewIfDue();
        advanceClock(Duration.ofSeconds(10));
        timer.renewIfDue();

        assertEquals(2, unit.armTimes().size());
    }

    private void advanceClock(Duration duration) {
        now.addAndGet(duration.toNanos());
    }
}
