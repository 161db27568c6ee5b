package io.etcdagent.daemon.decision.advice;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.RepairAction;
import java.util.List;
import java.util.stream.Stream;

/**
 * One action, after which the planner is asked again.
 *
 * @param steps the step that performs the action, followed by alternatives that each have a condition. The manual fix
 *     for a fault of the host may precede them
 * @param refusals the gates that would refuse the action. The planner passes over such a plan, and never returns one
 */
public record Plan(RepairAction action, List<NextStep> steps, List<GateView> refusals) {

    static Plan of(RepairAction action, NextStep... steps) {
        return of(action, List.of(steps));
    }

    static Plan of(RepairAction action, List<NextStep> steps) {
        return new Plan(action, steps, List.of());
    }

    Plan unlessRefusedBy(List<GateView> gates) {
        return new Plan(action, steps, gates);
    }

    Plan or(NextStep alternative) {
        return or(List.of(alternative));
    }

    Plan or(List<NextStep> alternatives) {
        return new Plan(
                action, Stream.concat(steps.stream(), alternatives.stream()).toList(), refusals);
    }
}
