package io.etcdagent.protocol;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RolloutViewTest {

    @ParameterizedTest
    @CsvSource({"e1, e1", "default, 8e9e05c5", "two words, 8e9e05c5", "'', 8e9e05c5"})
    void selectorOf_nameIsAmbiguousOrNeedsQuoting_isTheId(String name, String expected) {
        List<String> names = List.of("e1", "default", "default", "two words", "");

        assertEquals(expected, RolloutView.selectorOf(name, "8e9e05c5", names));
    }
}
