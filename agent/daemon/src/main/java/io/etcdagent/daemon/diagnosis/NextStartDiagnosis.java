package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/** Adds to a diagnosis, which is about the present, what the preflight finds about etcd's next start. */
public final class NextStartDiagnosis {

    private static final Set<Kind> ABOUT_DATA = Set.of(Kind.NO_DATA, Kind.NO_BACKEND, Kind.WRONG_DATA);

    private NextStartDiagnosis() {}

    public static DiagnosisReport add(DiagnosisReport report, PreflightReport preflight) {
        List<FindingView> findings = new ArrayList<>(report.findings());
        List<String> unchecked = new ArrayList<>(report.skippedChecks());
        boolean dataDiagnosed =
                findings.stream().anyMatch(finding -> finding.recovery() != RecoveryAdvice.NOT_RECOMMENDED);
        boolean exitQuoted = !report.healthy() && findings.stream().anyMatch(finding -> finding.evidence() != null);
        for (PreflightFinding finding : preflight.findings()) {
            switch (finding.severity()) {
                case UNKNOWN -> unchecked.add(finding.message());
                // Any other advice ends in a start, which would be refused.
                case HARMFUL -> {
                    // If etcd has said why it has no data, that advice is more specific, and ends in no start.
                    boolean explained = dataDiagnosed || (finding.kind() == Kind.NO_DATA && exitQuoted);
                    if (!explained || !ABOUT_DATA.contains(finding.kind())) {
                        findings.add(0, view(finding));
                    }
                }
                case FATAL -> {
                    if (ABOUT_DATA.contains(finding.kind()) ? !dataDiagnosed : !exitQuoted) {
                        findings.add(view(finding));
                    }
                }
                // An ignored setting may be why etcd fails, but it is no fault in a healthy member.
                case WARNING -> {
                    if (!report.healthy()) {
                        findings.add(view(finding));
                    }
                }
                case NOTE -> {}
            }
        }
        return new DiagnosisReport(
                report.memberId(),
                report.memberName(),
                report.host(),
                report.healthy(),
                report.summary(),
                findings,
                report.ruledOut(),
                report.logTail(),
                unchecked,
                report.checkedAt());
    }

    private static FindingView view(PreflightFinding finding) {
        boolean aboutData = ABOUT_DATA.contains(finding.kind());
        return new FindingView(
                DiagnosisId.NEXT_START.wireName(),
                finding.message(),
                null,
                List.of(),
                List.of(finding.remedy()),
                finding.blocksRestart()
                        ? "Do not start or restart etcd, or reboot this host, before this is fixed."
                        : "Do not replace the member because of this.",
                aboutData ? RecoveryAdvice.OPERATOR_DECISION : RecoveryAdvice.NOT_RECOMMENDED);
    }
}
