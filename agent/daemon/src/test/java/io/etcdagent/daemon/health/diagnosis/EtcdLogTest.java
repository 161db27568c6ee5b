package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.settings.EtcdOutput;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.daemon.host.systemd.StartFailure;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class EtcdLogTest {

    private static final String AUTO_RESTART_LINE = "etcd.service: Scheduled restart job, restart counter is at 4.";
    private static final String CONFIGURING_LINE = "{\"level\":\"info\",\"msg\":\"configuring peer listeners\"}";

    @Test
    void previousInvocationLines_endAtLastAutoRestart() {
        assertEquals(List.of(), previousInvocationLines(List.of("a", "b")));
        assertEquals(List.of("a"), previousInvocationLines(List.of("a", AUTO_RESTART_LINE, "b")));
        assertEquals(
                List.of("b", "c"),
                previousInvocationLines(List.of("a", AUTO_RESTART_LINE, "b", "c", AUTO_RESTART_LINE, "d")));
        assertEquals(
                List.of("a"),
                previousInvocationLines(
                        List.of("a", "etcd.service: Service hold-off time over, scheduling restart.", "b")));
    }

    @Test
    void fromLatest_startsAtLastStartupLine() {
        assertEquals(List.of("a", "b"), latestInvocationLines(List.of("a", "b")));
        assertEquals(
                List.of(CONFIGURING_LINE, "c"),
                latestInvocationLines(List.of("a", CONFIGURING_LINE, "b", CONFIGURING_LINE, "c")));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "unrecognized environment variable ETCD_ROOT_PASSWORD=a \"secret\"",
                "2026-11-27 01:00:00.000000 W | pkg/flags: unrecognized environment variable ETCD_ROOT_PASSWORD=secret",
                "{\"level\":\"warn\",\"msg\":\"unrecognized environment variable\",\"environment-variable\":\"ETCD_ROOT_PASSWORD=\\\"ETCD_NAME=secret\"}",
                "{\"level\":\"info\",\"msg\":\"recognized and used environment variable\",\"variable-name\":\"ETCD_DISCOVERY_PASSWORD\",\"variable-value\":\"secret\"}",
                "{\"level\":\"info\",\"msg\":\"Running: \",\"args\":[\"etcd\",\"--PASSWORD\",\"secret\"]}"
            })
    void tail_lineWithSetting_omitsValue(String line) {
        String printed = new EtcdLog(EtcdLog.parse(List.of(line)), List.of(), StartFailure.NONE)
                .tail()
                .get(0);

        assertFalse(printed.contains("secret"), printed);
        assertTrue(printed.contains("_PASSWORD") || printed.contains("Running: "), printed);
        assertFalse(EtcdOutput.findExitReason(List.of(line)).orElseThrow().contains("secret"));
    }

    @Test
    void previousInvocationLines_userNameImitatesRestart_isIgnored() {
        String forged = "added a new user: " + AUTO_RESTART_LINE;

        assertEquals(List.of("a", forged), previousInvocationLines(List.of("a", forged, AUTO_RESTART_LINE)));
    }

    private static List<String> previousInvocationLines(List<String> lines) {
        return texts(EtcdLog.previousInvocationLines(lines));
    }

    private static List<String> latestInvocationLines(List<String> lines) {
        return texts(InvocationLog.fromLatest(EtcdLog.parse(lines)).lines());
    }

    private static List<String> texts(List<LogLine> lines) {
        return lines.stream().map(LogLine::text).toList();
    }
}
