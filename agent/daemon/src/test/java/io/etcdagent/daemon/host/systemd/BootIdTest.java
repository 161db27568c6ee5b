package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BootIdTest {

    @ParameterizedTest
    @CsvSource({"a+1, a+1, false", "a+1, a+12, true", "a+1, b+1, true", "a, a+1, false", "a+1, a, false", "a, b+1, true"
    })
    void hasRebootedSince_comparesThePartsThatBothHave(String earlier, String current, boolean expected) {
        BootIdSource source = () -> current;

        assertEquals(expected, source.hasRebootedSince(earlier));
    }
}
