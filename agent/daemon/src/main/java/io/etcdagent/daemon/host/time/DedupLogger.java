package io.etcdagent.daemon.host.time;

import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.event.Level;
import org.slf4j.helpers.FormattingTuple;
import org.slf4j.helpers.MessageFormatter;

/**
 * Suppresses consecutive duplicates of a log message, so that a periodic task that keeps failing does not flood the
 * log. The logging methods take the same arguments as those of {@link Logger}. Thread-safe.
 */
public final class DedupLogger {

    private record Entry(String message, String cause) {}

    private final Logger delegate;
    private @Nullable Entry lastEntry;

    public DedupLogger(Logger delegate) {
        this.delegate = delegate;
    }

    public void info(String format, @Nullable Object... arguments) {
        log(Level.INFO, format, arguments);
    }

    public void warn(String format, @Nullable Object... arguments) {
        log(Level.WARN, format, arguments);
    }

    public void error(String format, @Nullable Object... arguments) {
        log(Level.ERROR, format, arguments);
    }

    /** Clears the last message, so that it is logged again if it recurs. Call this when the task succeeds. */
    public synchronized void reset() {
        lastEntry = null;
    }

    private synchronized void log(Level level, String format, @Nullable Object[] arguments) {
        FormattingTuple formatted = MessageFormatter.arrayFormat(format, arguments);
        Entry entry = new Entry(formatted.getMessage(), String.valueOf(formatted.getThrowable()));
        if (!entry.equals(lastEntry)) {
            lastEntry = entry;
            delegate.atLevel(level).setCause(formatted.getThrowable()).log(entry.message());
        }
    }
}
