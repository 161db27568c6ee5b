package io.etcdagent.daemon.host.files;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.MalformedInputException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AtomicFileTest {

    @TempDir
    Path directory;

    @Test
    void read_returnsLastWrite() throws IOException {
        file().write("first");
        file().write("café\n");

        assertEquals(Optional.of("café\n"), file().read());
        assertEquals(List.of(path()), entries());
    }

    @Test
    void write_partialTemporaryFile_isIgnoredAndReplaced() throws IOException {
        file().write("complete");
        Files.writeString(directory.resolve("state.json.new"), "partial content");

        assertEquals(Optional.of("complete"), file().read());

        file().write("next");
        assertEquals(Optional.of("next"), file().read());
        assertEquals(List.of(path()), entries());
    }

    @Test
    void read_concurrentWrites_neverReturnsPartialContent() throws Exception {
        String a = "a".repeat(200_000);
        String b = "b".repeat(200_000);
        file().write(a);
        CompletableFuture<Void> writer = CompletableFuture.runAsync(() -> {
            try {
                for (int round = 0; round < 20; round++) {
                    file().write(round % 2 == 0 ? b : a);
                }
            } catch (IOException e) {
                throw new AssertionError(e);
            }
        });
        Set<String> contents = new HashSet<>();
        do {
            contents.add(file().read().orElse("missing"));
        } while (!writer.isDone());
        writer.get(30, TimeUnit.SECONDS);

        assertTrue(
                Set.of(a, b).containsAll(contents),
                () -> "unexpected content lengths: "
                        + contents.stream().map(String::length).toList());
    }

    @Test
    void write_fails_keepsOldContent() throws IOException {
        file().write("old");
        Files.createDirectory(directory.resolve("state.json.new"));

        assertThrows(IOException.class, () -> file().write("new"));

        assertEquals(Optional.of("old"), file().read());
    }

    @Test
    void read_invalidUtf8_throws() throws IOException {
        Files.write(path(), new byte[] {(byte) 0xff, 0});

        assertThrows(MalformedInputException.class, () -> file().read());
    }

    @Test
    void moveAside_usesFirstFreeNumber() throws IOException {
        file().write("first");
        assertEquals(directory.resolve("state.json.unreadable-1"), file().moveAside("unreadable"));
        assertFalse(Files.exists(path()));

        file().write("second");
        assertEquals(directory.resolve("state.json.unreadable-2"), file().moveAside("unreadable"));

        assertEquals("first", Files.readString(directory.resolve("state.json.unreadable-1")));
        assertEquals("second", Files.readString(directory.resolve("state.json.unreadable-2")));
    }

    @Test
    void moveAside_danglingSymlink_skipsItsName() throws IOException {
        Path link = directory.resolve("state.json.unreadable-1");
        Files.createSymbolicLink(link, directory.resolve("nowhere"));
        file().write("text");

        assertEquals(directory.resolve("state.json.unreadable-2"), file().moveAside("unreadable"));
        assertTrue(Files.exists(link, LinkOption.NOFOLLOW_LINKS));
    }

    private List<Path> entries() throws IOException {
        try (var files = Files.list(directory)) {
            return files.toList();
        }
    }

    private AtomicFile file() {
        return new AtomicFile(path());
    }

    private Path path() {
        return directory.resolve("state.json");
    }
}
