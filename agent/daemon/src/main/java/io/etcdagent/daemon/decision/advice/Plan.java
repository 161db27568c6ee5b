package io.etcdagent.daemon.decision.advice;

import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.RepairAction;
import java.util.List;
import java.util.stream.Stream;

/**
 * One action, after which the planner is asked again.
 *
 * @param steps the step that performs the action, followed by alternatives that each have a condition. The manual fix
 *     for a fault of the host may precede them
 */
public record Plan(RepairAction action, List<NextStep> steps) {

    static Plan of(RepairAction action, NextStep... steps) {
        return new Plan(action, List.of(steps));
    }

    Plan or(NextStep alternative) {
        return or(List.of(alternative));
    }

    Plan or(List<NextStep> alternatives) {
        return new Plan(
                action, Stream.concat(steps.stream(), alternatives.stream()).toList());
    }
}
