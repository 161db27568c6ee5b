package io.etcdagent.daemon.operation.gates;

import io.etcdagent.daemon.cluster.assessment.StartVerdict;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.StartSafety;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** Allows etcd to be stopped or started only if the preflight for its next start passes. */
public final class PreflightGate {

    private PreflightGate() {}

    /** Checks a restart. The gate is hard if the start is unsafe, and soft if it is only expected to fail. */
    public static GateView checkRestart(PreflightReport report, Set<GateId> overrides, Spelling spelling) {
        return evaluate(report, report.restartBlockers(), overrides, spelling);
    }

    /** Checks a start. Only an unsafe start is refused. Any other startup failure is reported by etcd itself. */
    public static GateView checkStart(StartVerdict verdict, Spelling spelling) {
        return verdict.safe()
                ? GateView.pass(GateId.PREFLIGHT, verdict.evidence()).withSkipped(verdict.partial())
                : fail(verdict.evidence(), spelling.spell(verdict.nextSteps())).toView(GateId.PREFLIGHT);
    }

    /**
     * Checks a recovery, a join or a rebuild, which cannot be completed if the new member does not start. These
     * operations replace the old data and have their own gates for the peer URL.
     */
    public static GateView checkReplacement(
            PreflightReport report, OperationKind kind, Set<GateId> overrides, Spelling spelling) {
        List<PreflightFinding> unusableCommand = report.findings().stream()
                .filter(finding -> finding.kind() == Kind.HOST_COMMAND_UNUSABLE)
                .toList();
        if (!unusableCommand.isEmpty()) {
            return evaluate(report, unusableCommand, Set.of(), spelling);
        }
        Set<Kind> ignoredKinds = EnumSet.of(
                Kind.NO_DATA,
                Kind.WRONG_DATA,
                Kind.CLUSTER_REPLACED,
                Kind.MEMBER_ROLLED_BACK,
                Kind.NO_DATABASE,
                Kind.WAL_UNUSABLE,
                Kind.START_BLOCKED,
                Kind.STOPPED_FOR_REBUILD,
                Kind.PEER_URL_MISMATCH);
        if (kind.isPartOfRebuild()) {
            // A rebuilt cluster has no other members to be compatible with.
            ignoredKinds.add(Kind.VERSION_SKEW);
        }
        return checkRestart(report.excluding(ignoredKinds), overrides, spelling);
    }

    private static GateView evaluate(
            PreflightReport report, List<PreflightFinding> blockers, Set<GateId> overrides, Spelling spelling) {
        String evidence = report.summary(blockers);
        if (blockers.isEmpty()) {
            GateView gate = GateView.pass(GateId.PREFLIGHT, evidence).withSkipped(report.isPartial());
            return report.unreadableSettings()
                    .map(finding -> gate.withRemedy(finding.remedy()))
                    .orElse(gate);
        }
        List<NextStep> steps = spelling.spell(PreflightReport.steps(blockers));
        boolean hard = !StartSafety.judge(report, Optional.empty()).safe();
        return fail(evidence, steps).toView(GateId.PREFLIGHT, hard, overrides);
    }

    private static GateResult fail(String evidence, List<NextStep> steps) {
        List<NextStep> manualSteps = steps.stream().filter(NextStep::isManual).toList();
        List<NextStep> commands =
                steps.stream().filter(step -> !step.isManual()).toList();
        String remedy = manualSteps.isEmpty() ? null : NextStep.join(manualSteps);
        // No retry option: pasting the override would usually leave the member down.
        return new GateResult(false, evidence, remedy, commands, null, null, false);
    }
}
