package io.etcdagent.systemd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LineTailTest {

    @TempDir
    Path directory;

    @Test
    void read_randomChunks_splitsLikeStringLines() throws IOException {
        List<String> fragments = List.of("a", "\n", "\r", "\0", "é", "€", "\u2028");
        Random random = new Random(1);
        for (int run = 0; run < 2000; run++) {
            String text = random.ints(30, 0, fragments.size())
                    .mapToObj(fragments::get)
                    .collect(Collectors.joining("", "", "\n"));
            int maxLines = random.nextInt(15);
            LineTail tail = new LineTail(maxLines);
            InputStream in = new ByteArrayInputStream(text.getBytes(UTF_8));
            while (in.available() > 0) {
                tail.read(in, random.nextInt(8));
            }

            List<String> lines = text.lines().toList();
            assertEquals(lines.subList(Math.max(0, lines.size() - maxLines), lines.size()), tail.lines());
        }
    }

    @Test
    void read_largeEnvironment_isUnchanged() throws IOException {
        String text = "Environment=" + "é€".repeat(20_000) + "\n" + "Name=välue\n".repeat(1000) + "end";

        assertEquals(text, read(text, 2000).text());
    }

    @Test
    void read_longLines_shortensOldOnesAndKeepsLastCharacter() throws IOException {
        String text = "dropped\nfirst\n" + ("x".repeat(200_000) + "}\n").repeat(2) + "last\n";

        assertEquals(
                List.of("first", "x".repeat(512) + "...}", "x".repeat(128 << 10) + "...}", "last"),
                read(text, 4).lines());
    }

    @Test
    void readFile_returnsLastLines() throws IOException {
        Path file = directory.resolve("etcd.log");
        assertEquals(List.of(), LineTail.readFile(file, 10), "missing file");

        Files.writeString(file, "a\n\nb");
        assertEquals(List.of("a", "", "b"), LineTail.readFile(file, 10));
        assertEquals(List.of("", "b"), LineTail.readFile(file, 2));
        assertEquals(List.of(), LineTail.readFile(file, 0));
    }

    @Test
    void readFile_largeFile_skipsPartialLine() throws IOException {
        Path file = Files.writeString(directory.resolve("etcd.log"), "x".repeat(5 << 20) + "\na\nb\n");

        assertEquals(List.of("a", "b"), LineTail.readFile(file, 10));
        assertEquals(List.of("b"), LineTail.readFile(file, 1));
    }

    private static LineTail read(String text, int maxLines) throws IOException {
        LineTail tail = new LineTail(maxLines);
        tail.readAvailable(new ByteArrayInputStream(text.getBytes(UTF_8)));
        return tail;
    }
}
