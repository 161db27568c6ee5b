package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertFalse;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A user whom sudo allows single commands must not be able to read files through them. */
class ArgumentFileTest extends CtlFixture {

    @ParameterizedTest
    @ValueSource(strings = {"", "health ", "health --timeout ", "health -- ", "backup now "})
    void argumentWithAtSign_isTakenLiterally(String command) throws IOException {
        Path file = Files.writeString(directory.resolve("file"), "s3cret");

        CtlResult result = ctl((command + "@" + file).split(" ", -1));

        assertErrContains("@" + file, result);
        assertFalse(result.toString().contains("s3cret"), result::toString);
    }
}
