package io.etcdagent.daemon.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.CoordinationException.UnsupportedFormatException;
import io.etcdagent.daemon.cluster.coordination.InvalidValueScanner.Section;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.host.time.SystemTime;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;

/** Tests reading values that were written by a newer version of the agent. */
class KeySpaceTest {

    private static final String PREFIX = "/etcd-agent";
    private static final List<Section> SECTIONS = KeySpace.sections(new Keys(PREFIX), new SystemTime());

    private static final String DISRUPTION = """
            "operation":"op-1","kind":"restart","clusterId":"c1","memberId":"a1","memberName":"m1","host":"h1",
            "phase":"stop","reason":"","requestedBy":"","since":"now"
            """;

    private static final String ACCEPTANCE = """
            "generation":1,"clusterId":"c1","previousClusterId":"c1","members":["a1"],"acceptedBy":"root","reason":"r"
            """;

    /**
     * A value in the current format. Later versions must still be able to read it.
     *
     * @param affectsSafety whether an unknown field must be rejected
     */
    record Sample(String name, boolean affectsSafety, String fields) {

        String json() {
            return "{\"version\":1," + fields + "}";
        }

        Section section() {
            return SECTIONS.stream()
                    .filter(section -> (PREFIX + "/" + name).startsWith(section.key()))
                    .findFirst()
                    .orElseThrow();
        }

        void read(String json) throws UnsupportedFormatException {
            section().reader().read(new KeyValue(PREFIX + "/" + name, json, 1, 1, 1));
        }

        @Override
        public String toString() {
            return name;
        }
    }

    static final List<Sample> SAMPLES = List.of(
            new Sample("lock/restart/1", false, DISRUPTION),
            new Sample("disruption", true, DISRUPTION),
            new Sample("agents/a1", false, """
                    "memberId":"a1","memberName":"m1","host":"h1","agentVersion":"0.5.0","since":"now",
                    "settings":{"guard":"on","backup-interval":"off"}
                    """),
            new Sample("rollouts/r1", true, """
                    "clusterId":"c1","excludedIds":[],"view":{"id":"r1","kind":"restart","state":"running","message":"",
                    "reason":"","requestedBy":"root","createdAt":"","ifRequired":false,"settleMillis":0,
                    "notes":[],"gates":[],"members":[{"id":"a1","name":"m1","state":"pending","message":"","gates":[]}],
                    "revision":0}
                    """),
            new Sample("rollouts/current", true, "\"id\":\"r1\""),
            new Sample("preflight/a1", false, """
                    "request":1,"restartSkipped":false,"restartUnknown":false,
                    "blocker":{"kind":"ADDED_LATER","settings":["name"],"unsafe":false}
                    """),
            new Sample("high-water/a1", true, """
                    "clusterId":"c1","memberId":"a1","localMark":{"term":1,"index":1,"observedAt":""},
                    "clusterMark":{"term":1,"index":1,"observedAt":""},"rollbacks":[],"acceptance":{
                    """ + ACCEPTANCE + "}"),
            new Sample("high-water/accepted", true, ACCEPTANCE),
            new Sample("backup/latest", false, """
                    "memberId":"a1","memberName":"m1","host":"h1","file":"f","startedAt":"2026-11-23T12:00:00Z",
                    "durationMillis":1
                    """),
            new Sample("disk-space/a1", true, "\"freeBytes\":1"),
            new Sample("findings/a1", false, """
                    "symptom":"added-later","peers":["b2"],"value":700,"detail":"","action":"none","since":1,
                    "items":[],"others":[]
                    """),
            new Sample("rebuild", true, "\"clusterId\":\"c1\",\"revision\":1,\"index\":1"));

    @Test
    void samples_coverEverySection() {
        assertEquals(Set.copyOf(SECTIONS), SAMPLES.stream().map(Sample::section).collect(Collectors.toSet()));
    }

    @ParameterizedTest
    @FieldSource("SAMPLES")
    void read_unknownFieldInAnyObject_isRejectedIfValueAffectsSafety(Sample sample) throws Exception {
        String json = sample.json();
        sample.read(json);

        for (int end = json.indexOf('}'); end >= 0; end = json.indexOf('}', end + 1)) {
            String extended = json.substring(0, end) + ",\"addedLater\":\"on\"" + json.substring(end);
            if (sample.affectsSafety()) {
                assertPossiblyNewer(sample, extended);
            } else {
                sample.read(extended);
            }
        }
    }

    @ParameterizedTest
    @FieldSource("SAMPLES")
    void read_higherVersion_isRejected(Sample sample) {
        assertPossiblyNewer(sample, sample.json().replace("\"version\":1", "\"version\":2"));
    }

    /** An agent of 0.5.0 may have left this key behind. */
    @Test
    void sections_hostChecks_areNotRead() {
        assertFalse(SECTIONS.stream().anyMatch(section -> (PREFIX + "/host-checks/request").startsWith(section.key())));
    }

    @Test
    void read_registrationOfPreviousRelease_ignoresClusterKey() throws Exception {
        String json = """
    {"version":1,"memberId":"a1","memberName":"m1","host":"h1","agentVersion":"0.5.0","since":"now",\
    "clusterKeyId":"5e1f","settings":{}}""";

        assertEquals(
                "m1",
                AgentRegistry.FORMAT
                        .read(new KeyValue("agents/a1", json, 1, 1, 1))
                        .memberName());
    }

    @Test
    void read_unknownEnumValue_isRejected() {
        Sample sample = new Sample("disruption", true, DISRUPTION.replace("restart", "added-later"));

        assertPossiblyNewer(sample, sample.json());
    }

    private static void assertPossiblyNewer(Sample sample, String json) {
        UnsupportedFormatException e = assertThrows(UnsupportedFormatException.class, () -> sample.read(json), json);
        assertTrue(e.isPossiblyNewer(), json);
    }
}
