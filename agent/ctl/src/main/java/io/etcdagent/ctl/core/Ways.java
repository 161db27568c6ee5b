package io.etcdagent.ctl.core;

import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Selects the steps for a first screen. A way is a step with those that continue it, and is never shown in part. */
public final class Ways {
    private Ways() {}

    /** Returns a report with the selected steps of its plan, and only the first way of each reason. */
    public static HealthReport select(HealthReport report) {
        return report.withNext(select(report.next()))
                .withReasons(report.reasons().stream()
                        .map(reason -> reason.withNext(
                                split(reason.next()).stream().findFirst().orElse(List.of())))
                        .toList());
    }

    /** Returns the first way and at most one alternative: the only one, or else the first that is not minor. */
    public static List<NextStep> select(List<NextStep> plan) {
        List<List<NextStep>> ways = split(plan);
        Stream<List<NextStep>> alternative = ways.stream()
                .skip(1)
                .filter(way -> ways.size() == 2 || !way.stream().allMatch(Ways::isMinor))
                .limit(1);
        return Stream.concat(ways.stream().limit(1), alternative)
                .flatMap(List::stream)
                .toList();
    }

    /** Returns the ways of a plan. All steps that always apply are in the first, whatever stands between them. */
    public static List<List<NextStep>> split(List<NextStep> plan) {
        List<List<NextStep>> ways = new ArrayList<>();
        List<NextStep> way = new ArrayList<>();
        for (NextStep step : plan) {
            Condition condition = step.condition();
            boolean continues = !way.isEmpty()
                    && (condition == Condition.PREVIOUS_STEP
                            || (condition == Condition.QUORUM_LOST && way.get(0).condition() == condition));
            if (condition == null && !ways.isEmpty()) {
                way = ways.get(0);
            } else if (!continues) {
                way = new ArrayList<>();
                ways.add(way);
            }
            way.add(step);
        }
        return ways;
    }

    /** Returns false for whatever could be the way back: a last resort, an operation, a start, or a step on other hosts. */
    private static boolean isMinor(NextStep step) {
        return (step.condition() == Condition.OTHER || step.condition() == Condition.PREVIOUS_STEP)
                && (step.where().isHere() || step.is(Show.CAUSE))
                && step.actions() != null
                && RemoteSteps.actions(step).stream()
                        .allMatch(action -> action.request() == null && !action.equals(Action.Control.START.toView()));
    }
}
