package io.etcdagent.daemon.gates;

import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.protocol.GateView;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/** The gate that judges the action itself: etcd is stopped or started only if the preflight allows its next start. */
public final class NextStartGate {

    public static final String NAME = "next-start";

    private NextStartGate() {}

    /** Before a stop that a start will follow: fails unless the member would come back without harm. */
    public static GateView beforeRestart(PreflightReport report) {
        return evaluate(report, report.restartBlockers());
    }

    /** Before a start: fails only if it would do harm. A start that merely fails is reported with etcd's own error. */
    public static GateView beforeStart(PreflightReport report) {
        return evaluate(report, report.startBlockers());
    }

    private static GateView evaluate(PreflightReport report, List<PreflightFinding> blockers) {
        Gate.Finding finding;
        if (!blockers.isEmpty()) {
            finding = Gate.closed(
                    messages(blockers),
                    blockers.stream().map(PreflightFinding::remedy).distinct().collect(Collectors.joining(". ")));
        } else if (report.findings().isEmpty()) {
            finding = Gate.open("etcd accepts its settings, and its version, certificates and data are in order.");
        } else {
            finding = Gate.open(messages(report.findings()));
        }
        return finding.of(NAME, true, Set.of());
    }

    private static String messages(List<PreflightFinding> findings) {
        return findings.stream().map(PreflightFinding::message).collect(Collectors.joining(" "));
    }
}
