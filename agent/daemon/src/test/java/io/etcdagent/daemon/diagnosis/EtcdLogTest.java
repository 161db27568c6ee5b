package io.etcdagent.daemon.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;

final class EtcdLogTest {

    private static final String AUTO_RESTART_LINE = "etcd.service: Scheduled restart job, restart counter is at 4.";
    private static final String CONFIGURING_LINE = "{\"level\":\"info\",\"msg\":\"configuring peer listeners\"}";

    @Test
    void previousInvocationLines_endAtLastAutoRestart() {
        assertEquals(List.of(), EtcdLog.previousInvocationLines(List.of("a", "b")));
        assertEquals(List.of("a"), EtcdLog.previousInvocationLines(List.of("a", AUTO_RESTART_LINE, "b")));
        assertEquals(
                List.of("b", "c"),
                EtcdLog.previousInvocationLines(List.of("a", AUTO_RESTART_LINE, "b", "c", AUTO_RESTART_LINE, "d")));
        assertEquals(
                List.of("a"),
                EtcdLog.previousInvocationLines(
                        List.of("a", "etcd.service: Service hold-off time over, scheduling restart.", "b")));
    }

    @Test
    void fromLatest_startsAtLastStartupLine() {
        assertEquals(
                List.of("a", "b"), InvocationLog.fromLatest(List.of("a", "b")).lines());
        assertEquals(
                List.of(CONFIGURING_LINE, "c"),
                InvocationLog.fromLatest(List.of("a", CONFIGURING_LINE, "b", CONFIGURING_LINE, "c"))
                        .lines());
    }
}
