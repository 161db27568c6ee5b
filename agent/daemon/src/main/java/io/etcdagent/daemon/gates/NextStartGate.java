package io.etcdagent.daemon.gates;

import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;

/** The gate that judges the action itself: etcd is stopped or started only if the preflight allows its next start. */
public final class NextStartGate {

    private NextStartGate() {}

    /** Before a stop that a start will follow: fails unless the member would come back without harm. */
    public static GateView checkRestart(PreflightReport report) {
        return evaluate(report, report.restartBlockers());
    }

    /** Before a start: fails only if it would do harm. A start that merely fails is reported with etcd's own error. */
    public static GateView checkStart(PreflightReport report) {
        return evaluate(report, report.startBlockers());
    }

    /**
     * Before a recovery or a rebuild, which could not be finished or undone if the new member did not start. The old data
     * does not matter to them, and they have their own gates for the peer URL.
     */
    public static GateView checkReplacement(PreflightReport report, OperationKind kind) {
        Set<Kind> irrelevant = EnumSet.of(Kind.NO_DATA, Kind.WRONG_DATA, Kind.NO_DATABASE, Kind.PEER_URL_MISMATCH);
        if (kind == OperationKind.REBUILD) {
            // A rebuilt cluster has no other member whose version counts.
            irrelevant.add(Kind.VERSION_SKEW);
        }
        return checkRestart(report.excluding(irrelevant));
    }

    private static GateView evaluate(PreflightReport report, List<PreflightFinding> blockers) {
        String evidence = report.summary(blockers);
        return (blockers.isEmpty() ? Gate.pass(evidence) : Gate.fail(evidence, PreflightReport.remedies(blockers)))
                .toView(GateId.NEXT_START, true, Set.of());
    }
}
