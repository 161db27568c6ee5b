package io.etcdagent.daemon.host.time;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class PollerTest {

    private final List<Long> sleepMillis = new ArrayList<>();
    private final Poller poller = Poller.of(this::sleep, Duration.ofMillis(100));
    private long nanos;

    private void sleep(Duration duration) {
        sleepMillis.add(duration.toMillis());
        nanos += duration.toNanos();
    }

    private Deadline deadline(long millis) {
        return Deadline.after(Duration.ofMillis(millis), () -> nanos);
    }

    @Test
    void await_expiredDeadline_probesOnceWithoutSleeping() throws Exception {
        assertTrue(poller.await(deadline(0), () -> true));
        assertFalse(poller.await(deadline(0), () -> false));
        assertEquals(List.of(), sleepMillis);
    }

    @Test
    void poll_timeout_returnsLastValue() throws Exception {
        assertEquals(3, poller.poll(deadline(250), sleepMillis::size, count -> false));
    }

    @Test
    void poll_withBackoff_doublesUpToInterval() throws Exception {
        poller.withBackoffFrom(Duration.ofMillis(30)).poll(deadline(1000), sleepMillis::size, count -> count == 4);
        assertEquals(List.of(30L, 60L, 100L, 100L), sleepMillis);
    }
}
