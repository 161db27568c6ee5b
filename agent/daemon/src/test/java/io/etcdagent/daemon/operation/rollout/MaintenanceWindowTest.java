package io.etcdagent.daemon.operation.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

final class MaintenanceWindowTest {

    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource({
        // The 28th is a Saturday.
        "Sat 02:00-05:00 Europe/Berlin, 2026-11-23T12:00:00Z, 2026-11-28T02:00+01:00",
        "Sat 02:00-05:00 Europe/Berlin, 2026-11-28T00:59:59Z, 2026-11-28T02:00+01:00",
        "Sat 02:00-05:00 Europe/Berlin, 2026-11-28T01:00:00Z, open",
        "Sat 02:00-05:00 Europe/Berlin, 2026-11-28T03:59:59Z, open",
        "Sat 02:00-05:00 Europe/Berlin, 2026-11-28T04:00:00Z, 2026-12-05T02:00+01:00",
        "2:00-5:00 UTC, 2026-11-28T05:00:00Z, 2026-11-29T02:00Z",
        "'wed,SATURDAY..Sun 02:00-05:00 UTC', 2026-11-23T12:00:00Z, 2026-11-25T02:00Z",
        "'wed,SATURDAY..Sun 02:00-05:00 UTC', 2026-11-29T03:00:00Z, open",
        // A window that spans midnight belongs to the day on which it opens.
        "Fri 22:00-02:00 UTC, 2026-11-27T01:00:00Z, 2026-11-27T22:00Z",
        "Fri 22:00-02:00 UTC, 2026-11-28T01:59:59Z, open",
        "Fri 22:00-02:00 UTC, 2026-11-28T02:00:00Z, 2026-12-04T22:00Z",
        "Sat..Mon 00:00-00:00 UTC, 2026-11-30T23:59:59Z, open",
        "Sat..Mon 00:00-00:00 UTC, 2026-12-01T00:00:00Z, 2026-12-05T00:00Z",
        // Daylight saving time starts on March 29: 02:00 becomes 03:00.
        "Sun 02:30-04:00 Europe/Berlin, 2026-03-29T00:59:59Z, 2026-03-29T03:30+02:00",
        "Sun 02:30-04:00 Europe/Berlin, 2026-03-29T01:59:59Z, open",
        "Sun 02:30-04:00 Europe/Berlin, 2026-03-29T02:00:00Z, 2026-04-05T02:30+02:00",
        "Sun 02:00-03:00 Europe/Berlin, 2026-03-28T12:00:00Z, 2026-04-05T02:00+02:00",
        // Daylight saving time ends on October 25: 03:00 becomes 02:00.
        "Sun 02:00-03:00 Europe/Berlin, 2026-10-25T00:00:00Z, open",
        "Sun 02:00-03:00 Europe/Berlin, 2026-10-25T01:59:59Z, open",
        "Sun 02:00-03:00 Europe/Berlin, 2026-10-25T02:00:00Z, 2026-11-01T02:00+01:00",
        "Sun 01:00-02:30 Europe/Berlin, 2026-10-25T00:30:00Z, 2026-11-01T01:00+01:00"
    })
    void nextOpening_returnsStartOfNextWindowOrEmptyIfOpen(String text, Instant now, String expected) {
        assertEquals(
                expected,
                MaintenanceWindow.parse(text)
                        .nextOpening(now)
                        .map(opening -> opening.toOffsetDateTime().toString())
                        .orElse("open"));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "Sat",
                "Sat 02:00",
                "Sat 2-5",
                "Sat 02:00-25:00",
                "Caturday 02:00-05:00",
                "Mon-Fri 02:00-05:00",
                "Mon..Tue..Wed 02:00-05:00",
                "Sat, 02:00-05:00",
                "Sat *-*-1..7 02:00-05:00",
                "02:00-05:00 Europe/Nowhere"
            })
    void parse_invalidText_throwsWithExamples(String text) {
        String message = String.valueOf(assertThrows(DateTimeException.class, () -> MaintenanceWindow.parse(text))
                .getMessage());

        assertTrue(message.startsWith("Invalid maintenance window '" + text + "': "), message);
        assertTrue(message.contains("Examples: 'Sat 02:00-05:00'"), message);
    }

    @Test
    void parse_noTimeZone_usesHostZone() throws Exception {
        Path localTime = directory.resolve("localtime");
        assertEquals(
                "Sat 02:00-05:00 UTC",
                MaintenanceWindow.parse("Sat 02:00-05:00", localTime).text());

        Files.createSymbolicLink(localTime, Path.of("../usr/share/zoneinfo/Europe/Berlin"));
        assertEquals(
                "Sat 02:00-05:00 Europe/Berlin",
                MaintenanceWindow.parse(" Sat 02:00-05:00", localTime).text());

        Files.delete(localTime);
        Files.writeString(localTime, "TZif2");
        assertThrows(DateTimeException.class, () -> MaintenanceWindow.parse("Sat 02:00-05:00", localTime));
    }
}
