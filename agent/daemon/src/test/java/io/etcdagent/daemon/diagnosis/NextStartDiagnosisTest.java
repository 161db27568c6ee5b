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

final class NextStartDiagnosisTest {

    @ParameterizedTest
    @CsvSource({
        "true, , FORCE_NEW_CLUSTER, next-start",
        "true, , INVALID_CERTIFICATE, next-start",
        "true, , NO_DATA, next-start",
        "true, , IGNORED_SETTINGS, ''",
        "true, , NOT_CHECKED, ''",
        "false, DOES_NOT_HELP, VERSION_SKEW, next-start other",
        "false, DOES_NOT_HELP, IGNORED_SETTINGS, other next-start",
        "false, MENDS, NO_DATA, other",
        "false, MENDS, SETTINGS_REJECTED, other next-start"
    })
    void thePreflightAddsWhatTheDiagnosisDoesNotSay(
            boolean healthy, @Nullable RecoveryAdvice other, Kind kind, String expected) {
        List<FindingView> findings = other == null
                ? List.of()
                : List.of(new FindingView("other", "", null, List.of(), List.of(), "", other));
        DiagnosisReport report =
                new DiagnosisReport("1", "m1", "host1", healthy, "", findings, List.of(), List.of(), List.of(), "");

        DiagnosisReport added = NextStartDiagnosis.add(report, PreflightReport.of(new PreflightFinding(kind, "", "")));

        assertEquals(expected, added.findings().stream().map(FindingView::id).collect(Collectors.joining(" ")));
    }
}
