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

/** Merges the preflight findings about etcd's next start into a diagnosis of its current state. */
public final class PreflightDiagnosis {

    private static final Set<Kind> DATA_FINDINGS = Set.of(Kind.NO_DATA, Kind.NO_DATABASE, Kind.WRONG_DATA);
    private static final Set<String> QUORUM_FINDINGS =
            Set.of(DiagnosisId.NO_QUORUM.wireName(), DiagnosisId.QUORUM_UNKNOWN.wireName());

    private PreflightDiagnosis() {}

    public static DiagnosisReport merge(DiagnosisReport report, PreflightReport preflight) {
        List<FindingView> findings = new ArrayList<>(report.findings());
        boolean dataDiagnosed =
                findings.stream().anyMatch(finding -> finding.recovery() != RecoveryAdvice.NOT_RECOMMENDED);
        boolean exitQuoted = !report.healthy() && findings.stream().anyMatch(finding -> finding.evidence() != null);
        if (!report.healthy()
                && preflight.findings().stream()
                        .anyMatch(finding ->
                                finding.kind() == Kind.START_BLOCKED || finding.kind() == Kind.VOLUME_NOT_MOUNTED)) {
            // etcd's exit and its missing data are only consequences of that finding. Keep the quorum findings,
            // because they have a separate cause and this host may have the last backup.
            findings.removeIf(finding -> !QUORUM_FINDINGS.contains(finding.id()));
        }
        for (PreflightFinding finding : preflight.findings()) {
            switch (finding.severity()) {
                // Listed first, because other advice ends with a start that would be refused.
                case UNSAFE -> {
                    // If etcd has logged why it has no data, that diagnosis is more specific and suggests no start.
                    boolean explained = dataDiagnosed || (finding.kind() == Kind.NO_DATA && exitQuoted);
                    if (!explained || !DATA_FINDINGS.contains(finding.kind())) {
                        findings.add(0, toView(finding));
                    }
                }
                case FATAL, PREDICTED -> {
                    if (DATA_FINDINGS.contains(finding.kind()) ? !dataDiagnosed : !exitQuoted) {
                        findings.add(toView(finding));
                    }
                }
                // An ignored setting may explain a failure, but is not worth reporting for a healthy member.
                case WARNING -> {
                    if (!report.healthy()) {
                        findings.add(toView(finding));
                    }
                }
                case NOTE -> {}
            }
        }
        return report.withFindings(findings);
    }

    private static FindingView toView(PreflightFinding finding) {
        if (finding.kind() == Kind.START_BLOCKED) {
            return new FindingView(
                    DiagnosisId.START_BLOCKED.wireName(),
                    finding.message(),
                    null,
                    List.of(),
                    finding.nextSteps(),
                    "Do not remove that directory: without data, etcd could bootstrap a new cluster.",
                    RecoveryAdvice.RECOMMENDED);
        }
        boolean dataFinding = DATA_FINDINGS.contains(finding.kind());
        return new FindingView(
                (finding.kind() == Kind.VOLUME_NOT_MOUNTED ? DiagnosisId.VOLUME_NOT_MOUNTED : DiagnosisId.PREFLIGHT)
                        .wireName(),
                finding.message(),
                null,
                List.of(),
                finding.nextSteps(),
                finding.blocksRestart()
                        ? "Do not start or restart etcd, or reboot this host, until this is fixed."
                        : "Do not replace the member because of this.",
                dataFinding ? RecoveryAdvice.OPERATOR_DECISION : RecoveryAdvice.NOT_RECOMMENDED);
    }
}
