package io.etcdagent.daemon.operation.state;

import static io.etcdagent.daemon.operation.engine.EngineFixture.checkpoint;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.host.files.AtomicFile;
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

    private static final OperationCheckpoint STOP = checkpoint(OperationKind.STOP, Phase.STOPPED, "run-1");

    @TempDir
    Path directory;

    @Test
    void read_afterWrite_returnsSameCheckpoint() throws OperationStoreException {
        assertEquals(Optional.empty(), store("checkpoint").read());
        OperationCheckpoint recovery = checkpoint(OperationKind.RECOVER, Phase.MOVE_ASIDE, null)
                .withReplacement(new ReplacementPlan("8000000000000001", null, false));
        for (OperationCheckpoint checkpoint : List.of(STOP, recovery, recovery.withPrevious(STOP))) {
            store("checkpoint").write(checkpoint);
            assertEquals(Optional.of(checkpoint), store("checkpoint").read());
        }
    }

    @Test
    void read_failedVerification_hasOutcome() throws Exception {
        String json = VersionedJson.write(
                        StoredFormat.CHECKPOINT, checkpoint(OperationKind.RESTART, Phase.VERIFY, "run-1"))
                .replace("running", "failed")
                .replace("\"phase\":", "\"outcome\":\"failed-verification\",\"phase\":");
        Files.writeString(directory.resolve("checkpoint"), json);

        OperationCheckpoint checkpoint = store("checkpoint").read().orElseThrow();

        assertEquals(Optional.of(OperationOutcome.FAILED_VERIFICATION), checkpoint.findOutcomeOfRestart("run-1"));
        assertEquals(Optional.empty(), checkpoint.findOutcomeOfRestart("run-2"));
    }

    @Test
    void joinPlan_ofPreviousRelease_isWrittenAsRead() throws Exception {
        String json = """
                {"version":1,"target":{"clusterId":"c1","confirmedAt":"2026-11-23T12:00:00Z","members":[]},\
                "originMarks":{"clusterId":"","localMark":{"term":0,"index":0,"observedAt":""},\
                "clusterMark":{"term":0,"index":0,"observedAt":""},"rollbacks":[]},\
                "startOnUndo":false,"unblockOnUndo":false}""";

        assertEquals(
                json,
                VersionedJson.write(
                        StoredFormat.CHECKPOINT,
                        VersionedJson.readStrict(json, StoredFormat.CHECKPOINT, JoinPlan.class, "checkpoint")));
    }

    /** Version 0.5.0 writes the field and the phase {@code hook}. */
    @Test
    void read_checkpointOfPreviousRelease_keepsAllOtherFields() throws Exception {
        String json = """
    {"version":1,"operationId":"op-1","kind":"restart","state":"running","phase":"hook",\
    "clusterId":"cdf8","memberId":"11","previousInvocationId":"run-1","bootId":"b1","settleMillis":2000,\
    "overrides":[],"hook":"patch","reason":"disk","requestedBy":"uid 0","startedAt":"2026-11-23T12:00:00Z",\
    "oldDataRedundant":false,"baseline":{"unitDown":false,"members":["11"],"commitIndex":7},\
    "allowOutage":false,"requestId":"r1","subject":"patch"}""";
        Files.writeString(directory.resolve("checkpoint"), json);

        OperationCheckpoint checkpoint = store("checkpoint").read().orElseThrow();

        assertTrue(checkpoint.mayHaveStoppedEtcd());
        assertFalse(checkpoint.keepsMemberDown());
        assertEquals(
                json.replace("\"hook\":\"patch\",", "").replace("hook", "stopped"),
                VersionedJson.write(StoredFormat.CHECKPOINT, checkpoint));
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
        return new FileOperationStore(new AtomicFile(directory.resolve(name)));
    }
}
