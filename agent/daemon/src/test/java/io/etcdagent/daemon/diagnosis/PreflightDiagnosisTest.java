package io.etcdagent.daemon.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class PreflightDiagnosisTest {

    @ParameterizedTest
    @CsvSource({
        "true, , FORCE_NEW_CLUSTER, preflight",
        "true, , INVALID_CERTIFICATE, preflight",
        "true, , NO_DATA, preflight",
        "true, , IGNORED_SETTINGS, ''",
        "true, , NOT_CHECKED, ''",
        "false, NOT_RECOMMENDED, VERSION_SKEW, preflight other",
        "false, NOT_RECOMMENDED, IGNORED_SETTINGS, other preflight",
        "false, RECOMMENDED, NO_DATA, other",
        "false, RECOMMENDED, SETTINGS_REJECTED, other preflight"
    })
    void merge_addsOnlyUnexplainedPreflightFindings(
            boolean healthy, @Nullable RecoveryAdvice existingAdvice, Kind kind, String expected) {
        List<FindingView> findings = existingAdvice == null
                ? List.of()
                : List.of(new FindingView("other", "", null, List.of(), List.of(), "", existingAdvice));
        DiagnosisReport report =
                new DiagnosisReport("1", "m1", "host1", healthy, "", findings, List.of(), List.of(), List.of(), "");

        DiagnosisReport merged =
                PreflightDiagnosis.merge(report, new PreflightReport(List.of(new PreflightFinding(kind, "", ""))));

        assertEquals(expected, merged.findings().stream().map(FindingView::id).collect(Collectors.joining(" ")));
    }
}
