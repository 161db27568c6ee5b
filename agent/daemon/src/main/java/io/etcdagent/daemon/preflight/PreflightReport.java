package io.etcdagent.daemon.preflight;

import io.etcdagent.daemon.preflight.PreflightFinding.Kind;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The result of one preflight.
 *
 * @param findings worst first
 */
public record PreflightReport(List<PreflightFinding> findings) {

    /** The name of the gate, the health check and the diagnosis that show a report. */
    public static final String CHECK_ID = "next-start";

    public static final PreflightReport PASSED = new PreflightReport(List.of());

    public PreflightReport {
        findings = findings.stream()
                .distinct()
                .sorted(Comparator.comparing(PreflightFinding::severity))
                .toList();
    }

    /** The findings because of which etcd must not be started. */
    public List<PreflightFinding> startBlockers() {
        return findings.stream().filter(PreflightFinding::blocksStart).toList();
    }

    /** The findings because of which etcd must not be restarted. */
    public List<PreflightFinding> restartBlockers() {
        return findings.stream().filter(PreflightFinding::blocksRestart).toList();
    }

    /** The messages of the findings that block an action; if there are none, those of all others. */
    public String summary(List<PreflightFinding> blockers) {
        return findings.isEmpty()
                ? "etcd accepts its settings, and its version, certificates and data are in order."
                : (blockers.isEmpty() ? findings : blockers)
                        .stream().map(PreflightFinding::message).collect(Collectors.joining(" "));
    }

    /** What to do about these findings, without a final period. */
    public static String remedies(List<PreflightFinding> findings) {
        return findings.stream().map(PreflightFinding::remedy).distinct().collect(Collectors.joining(". "));
    }

    /** This report for an operation that takes care of some kinds of findings itself. */
    public PreflightReport excluding(Set<Kind> kinds) {
        return new PreflightReport(findings.stream()
                .filter(finding -> !kinds.contains(finding.kind()))
                .toList());
    }
}
