package io.etcdagent.ctl.multihost;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.Pipe;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RepeatedInputTest {

    @TempDir
    Path directory;

    @ParameterizedTest
    @ValueSource(ints = {0, 100, RepeatedInput.MAX_BYTES})
    void feed_upToLimit_givesEveryProcessEverything(int size) throws Exception {
        byte[] bytes = randomBytes(size);
        RepeatedInput input = RepeatedInput.startReading(new ByteArrayInputStream(bytes));

        run(input, "true");

        assertArrayEquals(bytes, run(input, "cat"));
        assertArrayEquals(bytes, run(input, "cat"));
        assertTrue(input.isRepeatable());
    }

    @Test
    void feed_beyondLimit_truncatesNothingAndCannotBeRepeated() throws Exception {
        byte[] bytes = randomBytes(RepeatedInput.MAX_BYTES + 1000);
        RepeatedInput input = RepeatedInput.startReading(new ByteArrayInputStream(bytes));

        assertArrayEquals(bytes, run(input, "cat"));
        assertFalse(input.isRepeatable());
    }

    @Test
    void feed_inputStaysOpen_passesOnWhatHasArrived() throws Exception {
        Pipe pipe = Pipe.open();
        RepeatedInput input = RepeatedInput.startReading(Channels.newInputStream(pipe.source()));
        try (OutputStream writer = Channels.newOutputStream(pipe.sink())) {
            run(input, "true");
            writer.write(1);
            assertArrayEquals(new byte[] {1}, run(input, "head", "-c1"));
            writer.write(2);
        }

        assertArrayEquals(new byte[] {1, 2}, run(input, "cat"));
    }

    private byte[] run(RepeatedInput input, String... command) throws Exception {
        Path output = directory.resolve("output");
        assertEquals(
                0,
                input.feed(new ProcessBuilder(command)
                        .redirectOutput(output.toFile())
                        .start()));
        return Files.readAllBytes(output);
    }

    private static byte[] randomBytes(int size) {
        byte[] bytes = new byte[size];
        new Random(1).nextBytes(bytes);
        return bytes;
    }
}
