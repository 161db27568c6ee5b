package io.etcdagent.daemon.operation.gates;

import io.etcdagent.daemon.cluster.assessment.StartVerdict;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.preflight.FactTable;
import io.etcdagent.daemon.operation.preflight.FactTable.Effect;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.Procedure;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import java.util.List;
import java.util.Set;

/** Applies the {@link FactTable} to the findings about this host. */
public final class PreflightGate {

    private PreflightGate() {}

    /** Checks any procedure but a start. */
    public static GateView check(
            PreflightReport findings, Procedure procedure, Set<GateId> overrides, Spelling spelling) {
        PreflightReport report = findings.concerning(procedure);
        List<PreflightFinding> blockers = report.blockers(procedure);
        String evidence = report.summary(blockers);
        if (blockers.isEmpty()) {
            GateView gate = GateView.pass(GateId.PREFLIGHT, evidence).withSkipped(report.isPartial());
            return report.unreadableSettings()
                    .map(finding -> gate.withRemedy(finding.remedy()))
                    .orElse(gate);
        }
        List<NextStep> steps = spelling.spell(
                PreflightReport.steps(blockers).stream().distinct().toList());
        return fail(evidence, steps).toView(GateId.PREFLIGHT, report.forbids(procedure), overrides);
    }

    /**
     * Applies the table to a fact that another gate reports, because programs know it by that gate's name.
     *
     * @param result a failure if the fact is true
     */
    public static GateView checkAs(
            GateId gate, Kind fact, Procedure procedure, GateResult result, Set<GateId> overrides) {
        Effect effect = FactTable.effectOf(fact, procedure);
        return (result.passed() || effect.refuses() ? result : GateResult.pass(result.evidence()))
                .toView(gate, effect != Effect.SOFT, overrides);
    }

    /** Checks a start. Only an unsafe start is refused. Any other startup failure is reported by etcd itself. */
    public static GateView checkStart(StartVerdict verdict, Spelling spelling) {
        return verdict.safe()
                ? GateView.pass(GateId.PREFLIGHT, verdict.evidence()).withSkipped(verdict.partial())
                : fail(verdict.evidence(), spelling.spell(verdict.nextSteps())).toView(GateId.PREFLIGHT);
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
