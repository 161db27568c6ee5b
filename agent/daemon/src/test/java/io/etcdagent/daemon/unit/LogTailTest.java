package io.etcdagent.daemon.unit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LogTailTest {

    @TempDir
    Path directory;

    private Path file;

    @BeforeEach
    void setUp() {
        file = directory.resolve("etcd.log");
    }

    @Test
    void read_returnsLastCompleteLines() throws Exception {
        assertEquals(List.of(), LogTail.read(file, 10), "missing file");
        Files.writeString(file, "a\n\nb");
        assertEquals(List.of("a", "", "b"), LogTail.read(file, 10));

        List<String> lines =
                IntStream.range(0, 100_000).mapToObj(i -> "line " + i).toList();
        Files.write(file, lines);

        for (int maxLines : new int[] {0, 1, 2, 1000, 20_000, 99_999, 100_000, 200_000}) {
            int first = Math.max(0, lines.size() - maxLines);
            assertEquals(lines.subList(first, lines.size()), LogTail.read(file, maxLines));
        }
    }

    @Test
    void read_longLines_stopsAtByteLimit() throws Exception {
        String line = "x".repeat(1023);
        Files.write(file, IntStream.range(0, 10_000).mapToObj(i -> line).toList());

        List<String> tail = LogTail.read(file, 10_000);

        assertTrue(tail.size() >= 4095 && tail.size() <= 4096, "lines: " + tail.size());
        assertTrue(tail.stream().allMatch(line::equals));
    }
}
