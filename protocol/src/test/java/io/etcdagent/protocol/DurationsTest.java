package io.etcdagent.protocol;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

final class DurationsTest {

    @ParameterizedTest
    @CsvSource({"500ms, PT0.5S", "2.5s, PT2.5S", "30, PT30S", "0s, PT0S", "5m, PT5M", "6h, PT6H", "9999d, P9999D"})
    void parse_validText_returnsDuration(String text, Duration expected) {
        assertEquals(Optional.of(expected), Durations.parse(text));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "s", "-1s", "5min", "1h30m", "1e3", "10000d"})
    void parse_invalidText_isEmpty(String text) {
        assertEquals(Optional.empty(), Durations.parse(text));
    }

    @ParameterizedTest
    @CsvSource({
        "PT-1S, 0 s",
        "PT0S, 0 s",
        "PT0.00199S, 2 ms",
        "PT0.2432S, 243.2 ms",
        "PT1S, 1 s",
        "PT1.59S, 1.5 s",
        "PT119.9S, 119 s",
        "PT2M, 2 min",
        "PT150S, 2.5 min",
        "PT119M59S, 119 min",
        "PT2H, 2 h",
        "PT47H59M, 47 h",
        "P2D, 2 d",
        "P9999D, 9999 d"
    })
    void format_anyDuration_usesOneUnit(Duration duration, String expected) {
        assertEquals(expected, Durations.format(duration));
    }
}
