package io.etcdagent.daemon.health.resources;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class LeftoversTest {

    private static final long LARGE = 100L << 20;

    @TempDir
    private Path data;

    @BeforeEach
    void createOwnFiles() throws IOException {
        for (String name : List.of("db", "0000000000000002-0000000000001000.snap", "0000000000001000.snap.db")) {
            create("member/snap/" + name, LARGE);
        }
    }

    @Test
    void find_onlyEtcdsOwnFilesAndSmallOnes_findsNothing() throws IOException {
        create("member/snap/tmp1", 4096);

        assertEquals(Leftovers.NONE, Leftovers.find(data, 0));
    }

    @ParameterizedTest
    @ValueSource(strings = {"tmp807356671", "db.tmp.124762870", "0000000000000002-0000000000001000.snap.broken"})
    void find_abandonedFile_isUnneeded(String name) throws IOException {
        Path file = create("member/snap/" + name, LARGE);

        assertEquals(
                List.of(new Leftovers.Entry(file, LARGE)),
                Leftovers.find(data, 0).unneeded());
    }

    @Test
    void find_copyThatMayBeTheOnlyDatabase_isLeftAlone() throws IOException {
        create("member/snap/db.tmp", LARGE);
        assertEquals(Leftovers.NONE, Leftovers.find(data, 0));

        Files.move(data.resolve("member/snap/db"), data.resolve("member/snap/db.tmp.1"));
        assertEquals(Leftovers.NONE, Leftovers.find(data, 0));
    }

    @Test
    void find_whileAnotherProgramDefragments_leavesItsCopyAlone() throws IOException {
        create("member/snap/db.tmp.1", LARGE);

        try (FileChannel database = FileChannel.open(data.resolve("member/snap/db"), StandardOpenOption.WRITE)) {
            assertTrue(database.lock().isValid());
            assertEquals(Leftovers.NONE, Leftovers.find(data, 0));
        }
    }

    @Test
    void find_snapshotThatIsStillBeingReceived_isLeftAlone() throws IOException {
        Path file = create("member/snap/tmp807356671", LARGE);

        try (RandomAccessFile open = new RandomAccessFile(file.toFile(), "rw")) {
            open.write(1);
            assertEquals(
                    Leftovers.NONE, Leftovers.find(data, ProcessHandle.current().pid()));
        }
    }

    @Test
    void steps_formerData_isListedButNotDeleted() throws IOException {
        create("member.removed-20270101T000000Z/snap/db", LARGE);

        String steps = Leftovers.find(data, 0).steps().toString();

        assertTrue(steps.contains("du -sh member.removed-20270101T000000Z"), steps);
        assertFalse(steps.contains("&& rm"), steps);
    }

    private Path create(String name, long bytes) throws IOException {
        Path file = data.resolve(name);
        Files.createDirectories(file.getParent());
        try (RandomAccessFile sparse = new RandomAccessFile(file.toFile(), "rw")) {
            sparse.setLength(bytes);
        }
        return file;
    }
}
