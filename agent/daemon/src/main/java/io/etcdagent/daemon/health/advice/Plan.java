package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * One action, after which the planner is asked again.
 *
 * @param steps the step that performs the action, followed by alternatives that each have a condition. The manual fix
 *     for a fault of the host may precede them
 * @param refusals the gates that would refuse the action. The planner passes over such a plan, and never returns one
 * @param obstacle the gate that stands in the way of every repair, whose own steps follow those of the plan
 * @param suspectsChange whether its first step is about a change since a member last worked
 */
public record Plan(
        RepairAction action,
        List<Step> steps,
        List<GateView> refusals,
        Optional<GateView> obstacle,
        boolean suspectsChange) {

    static Plan of(RepairAction action, Step... steps) {
        return of(action, List.of(steps));
    }

    static Plan of(RepairAction action, List<Step> steps) {
        return new Plan(action, steps, List.of(), Optional.empty(), /* suspectsChange= */ false);
    }

    /** Returns a repair by hand. */
    static Plan manualFix(Step... steps) {
        return of(RepairAction.FIX_MANUALLY, steps);
    }

    Plan unlessRefusedBy(List<GateView> gates) {
        return new Plan(action, steps, gates, obstacle, suspectsChange);
    }

    Plan suspectingChange() {
        return new Plan(action, steps, refusals, obstacle, /* suspectsChange= */ true);
    }

    Plan or(Step alternative) {
        return or(List.of(alternative));
    }

    Plan or(List<Step> alternatives) {
        return withSteps(Stream.concat(steps.stream(), alternatives.stream()).toList());
    }

    Plan withSteps(List<Step> newSteps) {
        return new Plan(action, newSteps, refusals, obstacle, suspectsChange);
    }

    /** Returns this plan, followed by the steps of another one. */
    Plan before(Plan next) {
        return new Plan(action, steps, refusals, next.obstacle, suspectsChange).or(next.steps);
    }

    /** Returns the steps for the operator. A gate's step that only leads back to this plan is left out. */
    public List<NextStep> spell(Spelling spelling) {
        Stream<NextStep> remedies = obstacle.stream()
                .flatMap(gate -> gate.next().stream())
                .filter(step -> !(step.is(Show.CAUSE) && step.where().isHere()))
                .map(step -> step.condition() == null ? step.optional() : step);
        return Stream.concat(spelling.spell(steps).stream(), remedies).toList();
    }
}
