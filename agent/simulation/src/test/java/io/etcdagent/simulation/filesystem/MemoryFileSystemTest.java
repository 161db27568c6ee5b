package io.etcdagent.simulation.filesystem;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.host.files.AtomicFile;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.util.HashSet;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** Tests that a simulated power cut can lose unsynced changes, but never synced ones. */
class MemoryFileSystemTest {

    private interface Update {
        void apply(Path file) throws IOException;
    }

    private static MemoryFileSystem newFileSystem() {
        return new MemoryFileSystem(() -> Instant.EPOCH, new MemoryFileSystem.Listener() {});
    }

    /** Updates a file that durably contains "old", and returns all of its possible contents after a power cut. */
    private static Set<String> contentsAfterPowerCut(Update update) throws IOException {
        Set<String> contents = new HashSet<>();
        Random random = new Random(1);
        for (int run = 0; run < 100; run++) {
            MemoryFileSystem fileSystem = newFileSystem();
            Path file = fileSystem.getPath("/file");
            new AtomicFile(file).write("old");
            update.apply(file);
            fileSystem.rootVolume().cutPower(random);
            contents.add(Files.readString(file));
        }
        return contents;
    }

    @Test
    void cutPower_fileAndDirectorySynced_keepsNewContent() throws IOException {
        assertEquals(Set.of("new"), contentsAfterPowerCut(file -> new AtomicFile(file).write("new")));
    }

    @Test
    void cutPower_directoryNotSynced_mayUndoRename() throws IOException {
        assertEquals(Set.of("old", "new"), contentsAfterPowerCut(file -> {
            Path temporary = Files.writeString(file.resolveSibling("temporary"), "new");
            try (FileChannel channel = FileChannel.open(temporary, StandardOpenOption.WRITE)) {
                channel.force(true);
            }
            Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
        }));
    }

    @Test
    void cutPower_fileNotSynced_mayLeaveItEmpty() throws IOException {
        assertEquals(Set.of("", "new"), contentsAfterPowerCut(file -> {
            Files.move(
                    Files.writeString(file.resolveSibling("temporary"), "new"), file, StandardCopyOption.ATOMIC_MOVE);
            AtomicFile.syncParent(file);
        }));
    }

    @Test
    void createLink_sharesContentUntilOneNameIsReplaced() throws IOException {
        Path file = Files.writeString(newFileSystem().getPath("/file"), "old");
        Path link = Files.createLink(file.resolveSibling("link"), file);

        Files.writeString(link, "shared");
        new AtomicFile(link).write("new");

        assertEquals("shared", Files.readString(file));
    }

    @Test
    void fullVolume_rejectsWritesButAllowsRenames() throws IOException {
        MemoryFileSystem fileSystem = newFileSystem();
        Path file = Files.writeString(fileSystem.getPath("/file"), "old");
        fileSystem.rootVolume().setFull(true);

        assertThrows(IOException.class, () -> new AtomicFile(file).write("new"));
        assertEquals("old", Files.readString(new AtomicFile(file).moveAside("aside")));
    }
}
