package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.health.diagnosis.DiskEvidence.DirectoryState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RepairAction;
import java.util.stream.Collectors;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class PreflightDiagnosisTest {

    @ParameterizedTest
    @CsvSource({
        "healthy, FORCE_NEW_CLUSTER, preflight, FIX_MANUALLY",
        "healthy, INVALID_CERTIFICATE, preflight, FIX_MANUALLY",
        "healthy, NO_DATA, preflight, STOP",
        "healthy, IGNORED_SETTINGS, '', NONE",
        "healthy, NOT_CHECKED, '', NONE",
        "stopped, VERSION_SKEW, preflight stopped, FIX_MANUALLY",
        "stopped, IGNORED_SETTINGS, stopped preflight, START",
        "wiped, NO_DATA, wiped, RECOVER",
        "wiped, VOLUME_NOT_MOUNTED, volume-not-mounted, FIX_MANUALLY",
        "wiped, SETTINGS_REJECTED, preflight wiped, FIX_MANUALLY"
    })
    void diagnose_addsOnlyUnexplainedPreflightFindings(String state, Kind kind, String expected, RepairAction action) {
        EvidenceFixture fixture =
                state.equals("healthy") ? EvidenceFixture.of(3) : EvidenceFixture.down(3, EvidenceFixture.STOPPED);
        if (state.equals("wiped")) {
            fixture.disk(EvidenceFixture.diskWithoutData(DirectoryState.EMPTY));
        }

        DiagnosisReport report =
                EvidenceFixture.diagnose(fixture.preflight(kind).evidence());

        assertEquals(expected, report.reasons().stream().map(Reason::id).collect(Collectors.joining(" ")));
        assertEquals(action, report.action());
    }
}
