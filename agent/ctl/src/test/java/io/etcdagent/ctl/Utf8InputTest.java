package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.ctl.core.AgentOptions;
import java.nio.charset.StandardCharsets;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests input that is not UTF-8. The host scenario {@code names_outside_ascii} tests the packages and the locales. */
class Utf8InputTest extends CtlFixture {

    /** What Java makes of an argument in Latin-1. */
    private static final String MALFORMED =
            new String("ä".getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8);

    @ParameterizedTest
    @ValueSource(strings = {"snapshot ", "db check --file ", "get /", "stop --reason ", "restart -- touch "})
    void malformedArgument_isUsageError(String command) {
        CtlResult result = ctl((command + MALFORMED).split(" ", -1));

        assertErrContains("is not valid UTF-8", result);
        assertEquals(2, result.exitCode(), result::toString);
    }

    @Test
    void malformedPathInVariable_isRejected() {
        AgentOptions options = new AgentOptions(Map.of(AgentOptions.SOCKET_VARIABLE, "/run/" + MALFORMED));

        assertThrows(InvalidPathException.class, options::defaultSocket);
    }

    @Test
    void pathOutsideAscii_isAccepted() {
        AgentOptions options = new AgentOptions(Map.of(AgentOptions.SOCKET_VARIABLE, "größe/日本🔧"));

        assertEquals(Path.of("größe/日本🔧"), options.defaultSocket());
    }
}
