package io.etcdagent.daemon.host.time;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class DeadlineTest {

    private static final Duration MINUTE = Duration.ofMinutes(1);

    private long now;

    @Test
    void isExpired_becomesTrueExactlyAtDeadline() {
        Deadline deadline = Deadline.after(MINUTE, () -> now);
        assertEquals(MINUTE, deadline.remaining());

        now += MINUTE.toNanos() - 1;
        assertFalse(deadline.isExpired());
        now++;
        assertTrue(deadline.isExpired());
        now += MINUTE.toNanos();
        assertEquals(MINUTE.negated(), deadline.remaining());
    }

    @Test
    void remainingAtMost_isClampedBetweenZeroAndLimit() {
        Deadline deadline = Deadline.after(MINUTE, () -> now);
        assertEquals(Duration.ofSeconds(5), deadline.remainingAtMost(Duration.ofSeconds(5)));

        now += Duration.ofSeconds(57).toNanos();
        assertEquals(Duration.ofSeconds(3), deadline.remainingAtMost(Duration.ofSeconds(5)));

        now += Duration.ofSeconds(57).toNanos();
        assertEquals(Duration.ZERO, deadline.remainingAtMost(Duration.ofSeconds(5)));
    }

    /** {@link System#nanoTime} has an arbitrary origin and may overflow. */
    @Test
    void isExpired_clockOverflow_isUnaffected() {
        now = Long.MAX_VALUE - 1;
        Deadline deadline = Deadline.after(MINUTE, () -> now);
        assertFalse(deadline.isExpired());
        assertEquals(MINUTE, deadline.remaining());

        now += MINUTE.toNanos();
        assertTrue(now < 0);
        assertTrue(deadline.isExpired());
    }
}
