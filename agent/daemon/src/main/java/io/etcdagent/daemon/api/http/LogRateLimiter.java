package io.etcdagent.daemon.api.http;

import io.etcdagent.daemon.host.time.Deadline;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongSupplier;
import org.slf4j.Logger;

/** Limits the number of log lines per client per minute, and logs one warning when a client exceeds the limit. */
final class LogRateLimiter {

    private static final Duration WINDOW = Duration.ofMinutes(1);

    /** The shared key for all clients beyond {@code maxClients}. */
    private static final String OVERFLOW_KEY = "others";

    private final Logger log;
    private final int maxLines;
    private final int maxClients;
    private final LongSupplier nanoClock;

    // Guarded by this. The number of lines requested per client in the current window.
    private final Map<String, Integer> counts = new HashMap<>();
    private Deadline windowEnd;

    /**
     * Creates a limiter.
     *
     * @param maxLines the maximum number of lines per client per minute
     * @param maxClients the maximum number of clients that are tracked individually
     */
    LogRateLimiter(Logger log, int maxLines, int maxClients, LongSupplier nanoClock) {
        this.log = log;
        this.maxLines = maxLines;
        this.maxClients = maxClients;
        this.nanoClock = nanoClock;
        this.windowEnd = Deadline.after(WINDOW, nanoClock);
    }

    /** Returns whether another line may be logged for the client. */
    synchronized boolean tryAcquire(String client) {
        if (windowEnd.isExpired()) {
            counts.clear();
            windowEnd = Deadline.after(WINDOW, nanoClock);
        }
        String key = counts.containsKey(client) || counts.size() < maxClients ? client : OVERFLOW_KEY;
        int lines = counts.getOrDefault(key, 0) + 1;
        counts.put(key, lines);
        if (lines == maxLines + 1) {
            log.warn("{}: further messages suppressed for up to 1 minute", key);
        }
        return lines <= maxLines;
    }
}
