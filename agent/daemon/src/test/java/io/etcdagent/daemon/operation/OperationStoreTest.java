package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.operation.EngineFixture.checkpoint;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.coordination.VersionedJson;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class OperationStoreTest {

    private static final OperationCheckpoint STOP = checkpoint(OperationKind.STOP, Phase.HOOK, "run-1", null);

    @TempDir
    Path directory;

    @Test
    void read_afterWrite_returnsSameCheckpoint() throws OperationStoreException {
        assertEquals(Optional.empty(), store("checkpoint").read());
        OperationCheckpoint recovery = checkpoint(OperationKind.RECOVER, Phase.MOVE_ASIDE, null, null)
                .withReplacement(new ReplacementPlan("8000000000000001", null, false));
        for (OperationCheckpoint checkpoint : List.of(STOP, recovery, recovery.withPrevious(STOP))) {
            store("checkpoint").write(checkpoint);
            assertEquals(Optional.of(checkpoint), store("checkpoint").read());
        }
    }

    @Test
    void read_peerUrlUpdateOfPreviousRelease_isRestart() throws Exception {
        OperationCheckpoint restart = checkpoint(OperationKind.RESTART, Phase.STOP, "run-1", null);
        String json = VersionedJson.write(restart)
                .replace("\"restart\"", "\"update-peer-url\"")
                .replace("\"stop\"", "\"update\"");
        Files.writeString(directory.resolve("checkpoint"), json);

        assertEquals(Optional.of(restart), store("checkpoint").read());
    }

    @ParameterizedTest
    @CsvSource({
        "succeeded, CLEANUP, false, COMPLETED",
        "failed, START, false, RESTARTED",
        "failed, VERIFY, true, FAILED_VERIFICATION",
        "failed, RECORD, false, NO_EFFECT",
        "refused, STOP, false, NO_EFFECT",
        "failed, STOP, false, UNKNOWN",
        "running, VERIFY, false,"
    })
    void read_restartOfPreviousRelease_hasOutcome(
            String state, Phase phase, boolean mismatch, @Nullable OperationOutcome expected) throws Exception {
        String json = VersionedJson.write(checkpoint(OperationKind.RESTART, phase, "run-1", null))
                .replace("running", state)
                .replace("\"mismatch\":false", "\"mismatch\":" + mismatch);
        Files.writeString(directory.resolve("checkpoint"), json);

        OperationCheckpoint checkpoint = store("checkpoint").read().orElseThrow();

        assertEquals(Optional.ofNullable(expected), checkpoint.findOutcomeOfRestart("run-1"));
        assertEquals(Optional.empty(), checkpoint.findOutcomeOfRestart("run-2"));
    }

    /** Treating a malformed file as "no operation is running" could leave a member down. */
    @ParameterizedTest
    @ValueSource(strings = {"", "{\"version\":1,\"phase\":\"stop\"}", "\u00ff is not UTF-8"})
    void read_malformedFile_throwsWithRemedyAndKeepsFile(String content) throws Exception {
        Path path = Files.writeString(directory.resolve("checkpoint"), content, StandardCharsets.ISO_8859_1);

        String error = errorMessage(() -> store("checkpoint").read());

        assertTrue(error.startsWith("Cannot read the checkpoint " + path + ": "), error);
        assertTrue(error.endsWith("mv " + path + " " + path + ".corrupt"), error);
        assertEquals(content, Files.readString(path, StandardCharsets.ISO_8859_1));
    }

    @Test
    void write_missingDirectory_throwsWithPath() {
        Path path = directory.resolve("missing/checkpoint");

        String error = errorMessage(() -> store("missing/checkpoint").write(STOP));

        assertTrue(error.startsWith("Cannot write the checkpoint " + path + ": "), error);
    }

    private static String errorMessage(Executable access) {
        return assertThrows(OperationStoreException.class, access).getMessage();
    }

    private OperationStore store(String name) {
        return OperationStore.of(new AtomicFile(directory.resolve(name)));
    }
}
