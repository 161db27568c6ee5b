package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** {@link FakeSystemd} returns the same properties for the timer and its service. */
class SystemdRescueTimerTest {

    private FakeSystemd systemd;
    private SystemdRescueTimer timer;

    @BeforeEach
    void setUp(@TempDir Path directory) throws IOException {
        systemd = FakeSystemd.create(directory, "");
        timer = new SystemdRescueTimer(
                new UnitName("etcd-agent-rescue.timer"), new UnitName("etcd.service"), systemd.systemctl());
    }

    /** Returns properties in the format of systemd 252. */
    private static Map<String, String> properties(String startedUnit, String timerState, String serviceState) {
        return Map.of(
                "ExecStart",
                "{ path=/bin/systemctl ; argv[]=/bin/systemctl start --no-block " + startedUnit
                        + " ; ignore_errors=no }",
                "SubState",
                timerState,
                "ActiveState",
                serviceState);
    }

    @Test
    void arm_restartsTimerOnce() throws Exception {
        systemd.setProperties(properties("etcd.service", "dead", "inactive"));
        systemd.setPropertiesAfter("restart", properties("etcd.service", "waiting", "inactive"));

        timer.arm();
        timer.requireArmed();

        assertEquals(List.of("restart -- etcd-agent-rescue.timer"), systemd.mutatingCalls());
    }

    /** The timer was stopped, has elapsed, is about to start etcd, failed, or is not installed. */
    @ParameterizedTest
    @ValueSource(strings = {"dead", "elapsed", "running", "failed", ""})
    void requireArmed_timerNotWaiting_fails(String state) throws Exception {
        systemd.setProperties(properties("etcd.service", state, "inactive"));

        assertThrows(UnitException.class, timer::requireArmed);
        assertThrows(UnitException.class, timer::arm);
    }

    @Test
    void requireArmed_systemdUnreachable_fails() throws Exception {
        systemd.failCommand("show", "Failed to connect to bus: No such file or directory");

        assertThrows(UnitException.class, timer::requireArmed);
    }

    @Test
    void arm_serviceStartsDifferentUnit_fails() throws Exception {
        systemd.setProperties(properties("other.service", "waiting", "inactive"));

        assertThrows(UnitException.class, timer::arm);
    }

    @Test
    void disarm_stopsTimer() throws Exception {
        systemd.setProperties(properties("etcd.service", "waiting", "inactive"));

        timer.disarm();

        assertEquals(
                List.of(
                        "stop -- etcd-agent-rescue.timer",
                        "show --property=Job,MainPID -- etcd-agent-rescue.timer",
                        "show --property=ActiveState -- etcd-agent-rescue.service"),
                systemd.calls());
    }

    /** The timer has already elapsed, so the rescue service would restart etcd after it is stopped. */
    @Test
    void disarm_serviceIsStartingEtcd_fails() throws Exception {
        systemd.setProperties(properties("etcd.service", "elapsed", "activating"));

        UnitException e = assertThrows(UnitException.class, timer::disarm);

        assertTrue(e.getMessage().contains("is starting etcd.service"), e.getMessage());
    }
}
