package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.operation.EngineFixture.checkpoint;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class OperationStoreTest {

    private static final OperationCheckpoint STOP = checkpoint(OperationKind.STOP, Phase.HOOK, "run-1", null);

    @TempDir
    Path directory;

    @Test
    void whatWasWrittenIsReadAfterARestartOfTheAgent() throws OperationStoreException {
        assertEquals(Optional.empty(), journal("journal").read());
        OperationCheckpoint recovery = checkpoint(OperationKind.RECOVER, Phase.MOVE_ASIDE, null, null)
                .withReplacement(new ReplacementPlan("8000000000000001", null, false));
        for (OperationCheckpoint entry : List.of(STOP, recovery, recovery.withPrevious(STOP))) {
            journal("journal").write(entry);
            assertEquals(Optional.of(entry), journal("journal").read());
        }
    }

    /** An entry without a state could otherwise mean that no operation is running, and leave a member down. */
    @ParameterizedTest
    @ValueSource(strings = {"", "{\"version\":1,\"phase\":\"stop\"}", "\u00ff is no UTF-8"})
    void aJournalThatCannotBeUnderstoodIsLeftAsItIsAndSaysWhatToDo(String text) throws Exception {
        Path path = Files.writeString(directory.resolve("journal"), text, StandardCharsets.ISO_8859_1);

        String words = message(() -> journal("journal").read());

        assertTrue(words.startsWith("Cannot read the checkpoint " + path + ": "), words);
        assertTrue(words.endsWith("mv " + path + " " + path + ".aside"), words);
        assertEquals(text, Files.readString(path, StandardCharsets.ISO_8859_1));
    }

    @Test
    void aJournalThatCannotBeWrittenIsAnErrorThatNamesTheFile() {
        Path path = directory.resolve("gone/journal");

        String words = message(() -> journal("gone/journal").write(STOP));

        assertTrue(words.startsWith("Cannot write the checkpoint " + path + ": "), words);
    }

    private static String message(Executable access) {
        return assertThrows(OperationStoreException.class, access).getMessage();
    }

    private OperationStore journal(String name) {
        return OperationStore.of(new AtomicFile(directory.resolve(name)));
    }
}
