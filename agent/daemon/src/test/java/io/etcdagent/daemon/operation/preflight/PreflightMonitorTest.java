package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.HealthReport.CheckState;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class PreflightMonitorTest {

    @ParameterizedTest
    @CsvSource({
        "NO_DATA, true, CRITICAL",
        "NO_DATA, false, WARNING",
        "FORCE_NEW_CLUSTER, true, WARNING",
        "SETTINGS_REJECTED, true, WARNING",
        "SETTINGS_UNREADABLE, true, WARNING",
        "NOT_CHECKED, true, UNKNOWN",
        "HOST_COMMAND_UNUSABLE, true, UNKNOWN",
        "IGNORED_SETTINGS, true, OK"
    })
    void toView_isCriticalOnlyWhenServingWithoutData(PreflightFinding.Kind kind, boolean serving, CheckState expected) {
        ClusterFixture cluster =
                serving ? ClusterFixture.of(3) : ClusterFixture.of(3).unreachable(1);

        assertEquals(
                expected,
                PreflightMonitor.toView(
                                new PreflightReport(List.of(new PreflightFinding(kind, "", ""))),
                                cluster.cluster(),
                                ClusterFixture.SPELLING)
                        .state());
    }

    @ParameterizedTest
    @CsvSource({"IGNORED_SETTINGS, true, true", "IGNORED_SETTINGS, false, false", "NOT_CHECKED, true, false"})
    void pendingRestart_namesIgnoredSettingsOnlyBesideAChange(
            PreflightFinding.Kind kind, boolean changed, boolean named) {
        PendingRestart pending =
                changed ? new PendingRestart(List.of("a setting has changed"), Optional.empty()) : PendingRestart.NONE;
        PreflightReport preflight = new PreflightReport(List.of(new PreflightFinding(kind, "ETCD_NAM.", "")));

        assertEquals(
                pending.describe() + (named ? " ETCD_NAM." : ""),
                pending.toView(ClusterFixture.SPELLING, preflight).message());
    }
}
