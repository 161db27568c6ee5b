package io.etcdagent.daemon.operation.gates;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A named precondition of an operation. A gate is a pure function of its context and fails if evidence is missing.
 *
 * @param hard true if the gate cannot be overridden
 * @param <C> the type of the context
 */
public record Gate<C>(GateId id, boolean hard, Function<C, GateResult> evaluator) {

    /**
     * The gates that a summary lists first, because an unreachable cluster or ongoing maintenance usually explains the
     * other failures.
     */
    private static final List<GateId> PRIORITY = List.of(GateId.CLUSTER_REACHABLE, GateId.NO_OTHER_DISRUPTION);

    public static <C> Gate<C> hard(GateId id, Function<C, GateResult> evaluator) {
        return new Gate<>(id, true, evaluator);
    }

    public static <C> Gate<C> soft(GateId id, Function<C, GateResult> evaluator) {
        return new Gate<>(id, false, evaluator);
    }

    /** Evaluates every gate in order. Soft gates in {@code overrides} are treated as passed. */
    public static <C> List<GateView> check(List<Gate<C>> gates, C context, Set<GateId> overrides) {
        return pruneCauses(gates.stream()
                .map(gate -> gate.evaluator().apply(context).toView(gate.id(), gate.hard(), overrides))
                .toList());
    }

    /** Clears each result's cause unless the gate named as the cause also failed. */
    public static List<GateView> pruneCauses(List<GateView> results) {
        return results.stream()
                .map(gate -> results.stream().anyMatch(gate::isCausedBy) ? gate : gate.withCausedBy(null))
                .toList();
    }

    public static List<GateView> failed(List<GateView> results) {
        return results.stream().filter(gate -> !gate.passed()).toList();
    }

    /** Returns the gates that passed only because of an override. */
    public static List<GateView> overridden(List<GateView> results) {
        return results.stream().filter(GateView::overridden).toList();
    }

    /** Returns whether the list consists of exactly the given gate. */
    public static boolean containsOnly(GateId id, List<GateView> results) {
        return results.size() == 1 && results.get(0).is(id);
    }

    /**
     * Returns the name and evidence of each root cause on one line, for logs and progress messages. The text consists
     * of complete sentences.
     */
    public static String summary(List<GateView> failedGates) {
        List<GateView> causes = GateView.rootCauses(failedGates);
        Stream<GateView> prioritized =
                PRIORITY.stream().flatMap(id -> causes.stream().filter(gate -> gate.is(id)));
        return Stream.concat(prioritized, causes.stream())
                .distinct()
                .map(gate -> gate.name() + ": " + gate.evidence())
                .collect(Collectors.joining(" "));
    }
}
