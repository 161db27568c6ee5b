package io.etcdagent.daemon.http;

import io.etcdagent.daemon.time.Deadline;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongSupplier;
import org.slf4j.Logger;

/**
 * Keeps clients from filling the log. In each minute only a limited number of lines about a client is logged, and then
 * one that says that there are more.
 */
final class LogRateLimiter {

    private static final Duration WINDOW = Duration.ofMinutes(1);

    /** Counts all further clients together, when {@code mostClients} are counted already. */
    private static final String OVERFLOW_KEY = "others";

    private final Logger log;
    private final int maxLines;
    private final int maxClients;
    private final LongSupplier nanoClock;

    // Guarded by "this": how many lines were requested for each client in the current minute.
    private final Map<String, Integer> counts = new HashMap<>();
    private Deadline windowEnd;

    /**
     * Starts with the first minute.
     *
     * @param maxLines the number of lines about one client in a minute
     * @param maxClients the number of clients that are counted one by one
     */
    LogRateLimiter(Logger log, int maxLines, int maxClients, LongSupplier nanoClock) {
        this.log = log;
        this.maxLines = maxLines;
        this.maxClients = maxClients;
        this.nanoClock = nanoClock;
        this.windowEnd = Deadline.after(WINDOW, nanoClock);
    }

    /** Whether one more line about that client may be written. */
    synchronized boolean tryAcquire(String client) {
        if (windowEnd.isExpired()) {
            counts.clear();
            windowEnd = Deadline.after(WINDOW, nanoClock);
        }
        String key = counts.containsKey(client) || counts.size() < maxClients ? client : OVERFLOW_KEY;
        int lines = counts.getOrDefault(key, 0) + 1;
        counts.put(key, lines);
        if (lines == maxLines + 1) {
            log.warn("{} -> more of this is not logged for up to a minute", key);
        }
        return lines <= maxLines;
    }
}
