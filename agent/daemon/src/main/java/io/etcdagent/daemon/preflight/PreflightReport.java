package io.etcdagent.daemon.preflight;

import io.etcdagent.daemon.preflight.PreflightFinding.Kind;
import java.util.Comparator;
import java.util.List;
import java.util.Set;

/** @param findings worst first */
public record PreflightReport(List<PreflightFinding> findings) {

    public static final PreflightReport PASSED = new PreflightReport(List.of());

    public PreflightReport {
        findings = findings.stream()
                .distinct()
                .sorted(Comparator.comparing(PreflightFinding::severity))
                .toList();
    }

    public static PreflightReport of(PreflightFinding... findings) {
        return new PreflightReport(List.of(findings));
    }

    /** The findings because of which etcd must not be started. */
    public List<PreflightFinding> startBlockers() {
        return findings.stream().filter(PreflightFinding::blocksStart).toList();
    }

    /** The findings because of which etcd must not be restarted. */
    public List<PreflightFinding> restartBlockers() {
        return findings.stream().filter(PreflightFinding::blocksRestart).toList();
    }

    /** This report for an operation that takes care of some kinds of findings itself. */
    public PreflightReport without(Set<Kind> kinds) {
        return new PreflightReport(findings.stream()
                .filter(finding -> !kinds.contains(finding.kind()))
                .toList());
    }
}
