package io.etcdagent.daemon.host.kubelet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.systemd.Journalctl.Entry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The host suite {@code kubeadm} covers the files that a real kubelet and containerd write. */
final class StaticPodTest {

    private static final Instant NOW = Instant.parse("2026-01-01T12:00:00Z");
    private static final String POD = "kube-system_etcd-host1_" + "a".repeat(32);

    @TempDir
    private Path directory;

    private StaticPod pod;

    @BeforeEach
    void createPod() {
        pod = new StaticPod(
                directory.resolve("etcd.yaml"),
                directory.resolve("pods"),
                new EtcdProcesses(directory.resolve("proc")),
                new KubeadmSpelling("host1"),
                new FakeTime(() -> 0, () -> NOW));
    }

    private void writeLog(String podDirectory, String name, int ageSeconds, String... lines) throws IOException {
        Path file = Files.createDirectories(directory.resolve("pods/" + podDirectory + "/etcd"))
                .resolve(name);
        Files.setLastModifiedTime(Files.write(file, List.of(lines)), FileTime.from(NOW.minusSeconds(ageSeconds)));
    }

    @Test
    void state_noProcess_isDownAndSaysWhatIsMissing() throws Exception {
        assertEquals("inactive (no-manifest)", pod.state().describe());

        Files.createFile(directory.resolve("etcd.yaml"));
        assertEquals("inactive (no-kubelet)", pod.state().describe());

        Path kubelet = Files.createDirectories(directory.resolve("proc/7"));
        Files.writeString(kubelet.resolve("comm"), "kubelet\n");
        Files.createSymbolicLink(kubelet.resolve("ns"), Path.of("/proc/self/ns"));
        Files.createSymbolicLink(directory.resolve("proc/self"), Path.of("/proc/self"));
        assertEquals("failed (no-process)", pod.state().describe());
    }

    @Test
    void invocationLog_severalRuns_isLatestOfStaticPod() throws Exception {
        writeLog(POD.replace("aa", "bb"), "9.log", 30, "2026-01-01T11:59:30Z stderr F former manifest");
        writeLog(POD, "0.log", 20, "2026-01-01T11:59:40Z stderr F former run");
        writeLog(POD, "1.log", 10, "2026-01-01T11:59:50.123456789Z stderr F latest", "2026-01-01T11:59:50Z stderr F ");
        writeLog(POD, "1.log.20260101-115959.gz", 1, "rotated");
        writeLog(
                "kube-system_etcd-backup-1_0b5e1d3c-9f1a-4c57-8d11-2f6a7c3e9b40",
                "0.log",
                0,
                "2026-01-01T12:00:00Z stdout F job");

        assertEquals(List.of("latest", ""), pod.invocationLog(10));
    }

    @Test
    void invocationLog_splitLine_dropsWhatClientCouldChoose() throws Exception {
        writeLog(
                POD,
                "0.log",
                0,
                "2026-01-01T12:00:00Z stderr P slow request",
                "2026-01-01T12:00:00Z stderr P panic: forged",
                "2026-01-01T12:00:00Z stderr F panic: forged",
                "2026-01-01T12:00:00Z stderr F next");

        assertEquals(List.of("slow request", "next"), pod.invocationLog(10));
    }

    @Test
    void invocationLog_noLogOrOtherFormat_failsRatherThanSeemingEmpty() throws IOException {
        assertThrows(UnitException.class, () -> pod.invocationLog(10));

        writeLog(POD, "0.log", 0, "{\"log\":\"panic\",\"stream\":\"stderr\"}");
        assertThrows(UnitException.class, () -> pod.invocationLog(10));
    }

    @Test
    void recentLog_localTimes_hasPeriodNewestFirst() throws Exception {
        writeLog(
                POD,
                "0.log",
                0,
                "2026-01-01T13:58:00+02:00 stderr F old",
                "2026-01-01T13:59:30+02:00 stderr F first",
                "2026-01-01T13:59:40+02:00 stderr F second");

        assertEquals(
                List.of("second", "first"),
                pod.recentLog("", Duration.ofMinutes(1), 10).stream()
                        .map(Entry::text)
                        .toList());
    }
}
