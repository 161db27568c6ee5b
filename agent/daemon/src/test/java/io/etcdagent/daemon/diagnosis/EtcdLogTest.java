package io.etcdagent.daemon.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;

final class EtcdLogTest {

    private static final String AGAIN = "etcd.service: Scheduled restart job, restart counter is at 4.";
    private static final String BEGINS = "{\"level\":\"info\",\"msg\":\"configuring peer listeners\"}";

    @Test
    void theRunBeforeEndsWhereSystemdStartedEtcdAgain() {
        assertEquals(List.of(), EtcdLog.runBefore(List.of("a", "b")));
        assertEquals(List.of("a"), EtcdLog.runBefore(List.of("a", AGAIN, "b")));
        assertEquals(List.of("b", "c"), EtcdLog.runBefore(List.of("a", AGAIN, "b", "c", AGAIN, "d")));
        assertEquals(
                List.of("a"),
                EtcdLog.runBefore(List.of("a", "etcd.service: Service hold-off time over, scheduling restart.", "b")));
    }

    @Test
    void theNewestRunInAFileBeginsWithWhatEveryStartLogs() {
        assertEquals(List.of("a", "b"), EtcdRun.latestIn(List.of("a", "b")).lines());
        assertEquals(
                List.of(BEGINS, "c"),
                EtcdRun.latestIn(List.of("a", BEGINS, "b", BEGINS, "c")).lines());
    }
}
