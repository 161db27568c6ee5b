package io.etcdagent.daemon.host.systemd;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.PrimitiveIterator;
import java.util.logging.ConsoleHandler;
import java.util.logging.Formatter;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/**
 * Formats each log record as one line. Under systemd, a line starts with its priority as {@code <N>} (sd-daemon(3)),
 * and the journal adds the timestamp. Otherwise it starts with the timestamp and the level.
 */
public final class JournalLogFormatter extends Formatter {

    /** The most characters in a line. Each takes up to three bytes, and journald splits at 48 KiB (LineMax=). */
    private static final int MAX_LINE_LENGTH = 15_000;

    // The log manager holds loggers only weakly, and a collected logger loses its level.
    private static final Logger AGENT_LOGGER = Logger.getLogger("io.etcdagent");
    private static final Logger AUDIT_LOGGER = Logger.getLogger("audit");

    private final boolean forJournal;

    public JournalLogFormatter(boolean forJournal) {
        this.forJournal = forJournal;
    }

    /** Replaces the root handlers with one that writes this format to standard error. */
    public static void install(boolean forJournal, Level level) {
        Logger root = Logger.getLogger("");
        for (Handler handler : root.getHandlers()) {
            root.removeHandler(handler);
        }
        Handler console = new ConsoleHandler();
        console.setLevel(Level.ALL);
        console.setFormatter(new JournalLogFormatter(forJournal));
        root.addHandler(console);
        root.setLevel(Level.WARNING);
        AGENT_LOGGER.setLevel(level);
        AUDIT_LOGGER.setLevel(Level.INFO);
    }

    @Override
    public String format(LogRecord logRecord) {
        StringBuilder lines = new StringBuilder();
        String prefix = forJournal ? "<" + priority(logRecord.getLevel()) + ">" : timestampPrefix(logRecord);
        appendLine(lines, prefix, formatMessage(logRecord));
        Throwable thrown = logRecord.getThrown();
        if (thrown != null) {
            StringWriter trace = new StringWriter();
            thrown.printStackTrace(new PrintWriter(trace));
            // Indent the stack trace, so that a multi-line exception message cannot be mistaken for a log record.
            trace.toString().lines().forEach(text -> appendLine(lines, prefix + "  ", text.replace("\t", "    ")));
        }
        return lines.toString();
    }

    /** Escapes and truncates the text, so that untrusted input can neither forge a log line nor control a terminal. */
    private static void appendLine(StringBuilder lines, String prefix, String text) {
        lines.append(prefix);
        int limit = lines.length() + MAX_LINE_LENGTH;
        PrimitiveIterator.OfInt codePoints = text.codePoints().iterator();
        while (codePoints.hasNext() && lines.length() < limit) {
            lines.append(escape(codePoints.nextInt()));
        }
        lines.append(codePoints.hasNext() ? "...\n" : "\n");
    }

    private static String escape(int codePoint) {
        if (codePoint == '\n' || codePoint == '\r') {
            return codePoint == '\n' ? "\\n" : "\\r";
        }
        return switch (Character.getType(codePoint)) {
            case Character.CONTROL, Character.FORMAT, Character.LINE_SEPARATOR, Character.PARAGRAPH_SEPARATOR ->
                "\\u%04x".formatted(codePoint);
            default -> Character.toString(codePoint);
        };
    }

    private static String timestampPrefix(LogRecord logRecord) {
        String level = switch (priority(logRecord.getLevel())) {
            case 3 -> "error";
            case 4 -> "warn";
            case 6 -> "info";
            default -> "debug";
        };
        return Instant.ofEpochMilli(logRecord.getMillis()).truncatedTo(ChronoUnit.MILLIS) + " " + level + " ";
    }

    /** Returns the syslog priority: 3 error, 4 warning, 6 info, 7 debug. */
    private static int priority(Level level) {
        if (level.intValue() >= Level.SEVERE.intValue()) {
            return 3;
        }
        if (level.intValue() >= Level.WARNING.intValue()) {
            return 4;
        }
        return level.intValue() >= Level.INFO.intValue() ? 6 : 7;
    }
}
