package io.etcdagent.daemon.coordination;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class VersionedJsonTest {

    @Test
    void whatWasWrittenIsReadButForFieldsThatANewerAgentAdded() throws CoordinationException {
        Disruption written = Samples.disruption("op-1", OperationKind.RESTART, Phase.MOVE_LEADER, "now");
        String more = VersionedJson.write(written).replaceFirst("\\{", "{\"colour\":[\"red\",{}],");

        assertEquals(written, VersionedJson.read(more, Disruption.class, "/x"));
        assertEquals(written, VersionedJson.readStrictly(VersionedJson.write(written), Disruption.class, "/x"));
        assertThrows(
                CoordinationException.NotUnderstood.class,
                () -> VersionedJson.readStrictly(more, Disruption.class, "/x"));
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 2, -1})
    void anotherVersionIsLeftAloneWithWhatToDo(int version) {
        String refusal = refusal("{\"version\":" + version + ",\"phase\":{\"new\":true}}");

        assertTrue(refusal.startsWith("/x has version " + version + ", "), refusal);
        assertTrue(refusal.endsWith("upgrade the agent on this node"), refusal);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "null", "{", "{}", "{\"version\":null}", "{\"version\":\"one\"}", "{\"version\":1}"})
    void whatIsNoSuchValueIsLeftAlone(String text) {
        String refusal = refusal(text);

        assertTrue(refusal.startsWith("/x does not contain what etcd-agent writes there"), refusal);
    }

    private String refusal(String text) {
        return assertThrows(CoordinationException.class, () -> VersionedJson.read(text, Disruption.class, "/x"))
                .getMessage();
    }
}
