package io.etcdagent.ctl.terminal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.Durations;
import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class TextTest {

    @ParameterizedTest
    @CsvSource({"-5,0.0s", "449,0.4s", "59999,59.9s", "60000,1m00s", "185000,3m05s", "7620000,2h07m"})
    void formatDuration_usesCompactFormat(long millis, String expected) {
        assertEquals(expected, Durations.formatCompact(Duration.ofMillis(millis)));
    }
}
