package io.etcdagent.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The error messages were captured from systemctl on Debian 12 (systemd 252). */
class SystemctlTest {

    private static final UnitName ETCD = new UnitName("etcd.service");
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @TempDir
    Path directory;

    private Systemctl systemctl(String script, PrivilegedHelper helper) throws Exception {
        return new Systemctl(StubScript.write(directory.resolve("systemctl"), script), helper, TIMEOUT);
    }

    private Systemctl systemctl(String script) throws Exception {
        return systemctl(script, (verb, unit) -> "ok\n");
    }

    @Test
    void show_parsesProperties() throws Exception {
        Files.writeString(directory.resolve("unit"), """
                MainPID=57
                TasksCurrent=[not set]
                StateChangeTimestamp=Mon 2026-11-23 06:50:12 UTC
                Environment=DAEMON_ARGS= ETCD_NAME=host-1
                EnvironmentFiles=/a (ignore_errors=yes)
                EnvironmentFiles=/b (ignore_errors=yes)
                InvocationID=
                """);
        Systemctl systemctl = systemctl("cat '" + directory.resolve("unit") + "'");

        assertEquals(
                Map.of(
                        "MainPID", "57",
                        "TasksCurrent", "[not set]",
                        "StateChangeTimestamp", "Mon 2026-11-23 06:50:12 UTC",
                        "Environment", "DAEMON_ARGS= ETCD_NAME=host-1",
                        "EnvironmentFiles", "/b (ignore_errors=yes)",
                        "InvocationID", ""),
                systemctl.show(ETCD, List.of("any")));
        assertEquals(
                List.of("/a (ignore_errors=yes)", "/b (ignore_errors=yes)"),
                systemctl.showAll(ETCD, List.of("any")).get("EnvironmentFiles"));
    }

    @Test
    void changes_areSentToHelper() throws Exception {
        List<String> requests = new ArrayList<>();
        Systemctl systemctl = systemctl(":", (verb, unit) -> {
            requests.add(verb + " " + unit);
            return "Warning: The unit file changed on disk.\nok\n";
        });

        systemctl.start(ETCD);
        systemctl.stop(ETCD, TIMEOUT);
        systemctl.restart(ETCD);
        systemctl.resetFailed(ETCD);
        systemctl.checkPermission(ETCD);

        assertEquals(
                Stream.of("start", "stop", "restart", "reset-failed", "check")
                        .map(verb -> verb + " etcd.service")
                        .toList(),
                requests);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "the helper refuses this request: the unit is not allowed          | cannot stop etcd.service",
                "Failed to start etcd.service: Unit etcd.service not found.        | etcd.service: unit not found",
                "Failed to stop etcd.service: Unit etcd.service not loaded.        | etcd.service: unit not found",
                "Failed to start etcd.service: Unit etcd.service is masked.        | run 'systemctl unmask etcd.service'",
                "Failed to start etcd.service: Unit data.mount not found.          | stop etcd.service (Failed",
                "Failed to start etcd.service: Unit data.mount is masked.          | stop etcd.service (Failed",
                "System has not been booted with systemd as init system (PID 1).   | systemd is not running",
                "Failed to connect to bus: Permission denied                       | systemd is not running",
                "Job for etcd.service canceled.                                    | cannot stop etcd.service",
            })
    void stop_failure_includesExplanationAndStderr(String stderr, String expectedMessage) throws Exception {
        Systemctl systemctl = systemctl(":", (verb, unit) -> stderr + "\nSee the book\n");

        String message = assertThrows(SystemdException.class, () -> systemctl.stop(ETCD, TIMEOUT))
                .toString();

        assertTrue(message.contains(expectedMessage), message);
        assertTrue(message.endsWith(" (" + stderr + ")"), message);
    }

    @Test
    void stop_mainProcessIsRunning_doesNotQuerySystemdInTightLoop() throws Exception {
        Path queries = directory.resolve("queries");
        Systemctl systemctl = systemctl("echo >>'" + queries + "'; echo Job=17; echo MainPID="
                + ProcessHandle.current().pid());

        assertThrows(SystemdException.class, () -> systemctl.stop(ETCD, Duration.ofMillis(400)));

        assertTrue(Files.readAllLines(queries).size() <= 2);
    }

    @Test
    void stop_jobNeverEnds_timesOut() throws Exception {
        Systemctl systemctl = systemctl("echo Job=17");

        String message = assertThrows(SystemdException.class, () -> systemctl.stop(ETCD, Duration.ofMillis(200)))
                .toString();

        assertTrue(message.contains("timed out after 200 ms"), message);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"etcd", "etc*.service", "--now.service ", "-", "", "etcd.service other.service", "a/b.service"})
    void unitName_invalid_isRejected(String name) {
        assertThrows(IllegalArgumentException.class, () -> new UnitName(name));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "etcd.service",
                "etcd-agent-backup@rsync.service",
                "etcd-agent-rescue.timer",
                "etcd@a\\x2db.service"
            })
    void unitName_valid_isAccepted(String name) {
        assertEquals(name, new UnitName(name).toString());
    }
}
