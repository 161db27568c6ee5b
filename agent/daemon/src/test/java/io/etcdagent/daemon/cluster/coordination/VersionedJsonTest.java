package io.etcdagent.daemon.cluster.coordination;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.operation.comparison.ResultCheck;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class VersionedJsonTest {

    @Test
    void read_unknownField_isIgnoredUnlessStrict() throws CoordinationException {
        Disruption written = Samples.disruption("op-1", OperationKind.RESTART, Phase.MOVE_LEADER, "now");
        String withExtraField =
                VersionedJson.write(StoredFormat.DISRUPTION, written).replaceFirst("\\{", "{\"color\":[\"red\",{}],");

        assertEquals(written, VersionedJson.read(withExtraField, StoredFormat.DISRUPTION, Disruption.class, "/x"));
        assertEquals(
                written,
                VersionedJson.readStrict(
                        VersionedJson.write(StoredFormat.DISRUPTION, written),
                        StoredFormat.DISRUPTION,
                        Disruption.class,
                        "/x"));
        assertThrows(
                CoordinationException.UnsupportedFormatException.class,
                () -> VersionedJson.readStrict(withExtraField, StoredFormat.DISRUPTION, Disruption.class, "/x"));
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 2, -1})
    void read_otherVersion_throwsWithRemedy(int version) {
        String message = readError("{\"version\":" + version + ",\"phase\":{\"new\":true}}");

        assertTrue(message.startsWith("/x has format version " + version + ", "), message);
        assertTrue(message.endsWith("Upgrade the agent on this node"), message);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "null", "{", "{}", "{\"version\":null}", "{\"version\":\"one\"}", "{\"version\":1}"})
    void read_malformedValue_throws(String text) {
        String message = readError(text);

        assertTrue(message.startsWith("/x is malformed"), message);
    }

    private String readError(String text) {
        return assertThrows(
                        CoordinationException.class,
                        () -> VersionedJson.read(text, StoredFormat.DISRUPTION, Disruption.class, "/x"))
                .getMessage();
    }

    @Test
    void write_noField_isValidJson() throws Exception {
        ResultCheck.Saved empty = new ResultCheck.Saved(null);

        String json = VersionedJson.write(StoredFormat.BEFORE, empty);

        assertEquals("{\"version\":1}", json);
        assertEquals(empty, VersionedJson.read(json, StoredFormat.BEFORE, ResultCheck.Saved.class, "the file"));
        assertEquals(empty, VersionedJson.readStrict(json, StoredFormat.BEFORE, ResultCheck.Saved.class, "the file"));
    }
}
