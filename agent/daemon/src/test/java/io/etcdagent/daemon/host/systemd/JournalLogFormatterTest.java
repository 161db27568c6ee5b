package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class JournalLogFormatterTest {

    private static final Instant NOON = Instant.parse("2026-11-23T12:00:00.250Z");

    @ParameterizedTest
    @CsvSource({"SEVERE, 3, error", "WARNING, 4, warn", "INFO, 6, info", "CONFIG, 7, debug", "FINEST, 7, debug"})
    void format_prefixesPriorityOrTimestampAndLevel(String level, int priority, String levelName) {
        LogRecord event = event(Level.parse(level), "etcd is down");

        assertEquals("<" + priority + ">etcd is down\n", formatForJournal(event));
        assertEquals("2026-11-23T12:00:00.250Z " + levelName + " etcd is down\n", formatPlain(event));
    }

    @Test
    void format_lineBreaks_areEscaped() {
        LogRecord event = event(Level.INFO, "reason: x\n<3>forged\r\n<0>forged too\rand this");

        assertEquals("<6>reason: x\\n<3>forged\\r\\n<0>forged too\\rand this\n", formatForJournal(event));
        assertEquals(1, formatPlain(event).lines().count());
    }

    /** journald also ends an entry at a NUL. */
    @Test
    void format_controlCharacters_areEscaped() {
        LogRecord event = event(Level.INFO, "a\0<3>b\033[2J\u0085\u2028\u202e\u00e4");

        assertEquals("<6>a\\u0000<3>b\\u001b[2J\\u0085\\u2028\\u202e\u00e4\n", formatForJournal(event));
    }

    /** journald starts a new entry after 48 KiB. */
    @Test
    void format_longMessage_fitsInOneJournalEntry() {
        for (String character : List.of("a", "\0", "\u20ac")) {
            String line = formatForJournal(event(Level.INFO, character.repeat(100_000)));

            assertTrue(line.getBytes(StandardCharsets.UTF_8).length < 48 * 1024);
        }
    }

    @Test
    void format_stackTrace_prefixesEveryLine() {
        LogRecord event = event(Level.SEVERE, "internal error");
        event.setThrown(new IllegalStateException("x\n<6>ready", new IllegalArgumentException("inner")));

        List<String> lines = formatForJournal(event).lines().toList();

        assertEquals(
                List.of("<3>internal error", "<3>  java.lang.IllegalStateException: x", "<3>  <6>ready"),
                lines.subList(0, 3));
        assertTrue(lines.contains("<3>  Caused by: java.lang.IllegalArgumentException: inner"), lines.toString());
        assertTrue(lines.stream().skip(1).allMatch(line -> line.startsWith("<3>  ")), lines.toString());
    }

    private static LogRecord event(Level level, String message) {
        LogRecord event = new LogRecord(level, message);
        event.setInstant(NOON);
        return event;
    }

    private static String formatForJournal(LogRecord event) {
        return new JournalLogFormatter(true).format(event);
    }

    private static String formatPlain(LogRecord event) {
        return new JournalLogFormatter(false).format(event);
    }
}
