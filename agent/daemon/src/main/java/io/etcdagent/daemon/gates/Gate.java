package io.etcdagent.daemon.gates;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * One named precondition. It decides by the situation alone, and is closed whenever a fact that it needs is missing.
 *
 * @param id as {@code etcd-agentctl gates} shows it and {@code --override} takes it
 * @param hard whether no operator may override it
 * @param <S> the situation: all facts that the gate may use
 */
public record Gate<S>(GateId id, boolean hard, Function<S, GateResult> evaluator) {

    /** Gates that explain others: without the cluster nothing is known; a member down on purpose does not answer. */
    private static final List<GateId> EXPLAIN_OTHERS = List.of(GateId.CLUSTER_REACHABLE, GateId.NO_OTHER_DISRUPTION);

    /**
     * What a gate found.
     *
     * @param evidence what was seen, naming members by name and id
     * @param remedy what would open the gate, with a command to run; null if the gate is open
     * @param retry the option that gets the same command past the gate; null if there is none to suggest
     */
    record GateResult(
            String evidence,
            @Nullable String remedy,
            @Nullable RetryOption retry,
            @Nullable GateId cause) {

        /** Has etcd-agentctl print the operator's command again, with this option added. */
        GateResult retryWith(RetryOption option) {
            return new GateResult(evidence, remedy, option, cause);
        }

        /** Marks this failure as a consequence of the failure of another gate. */
        GateResult causedBy(GateId gate) {
            return new GateResult(evidence, remedy, retry, gate);
        }

        /** The result for a gate, after the operator's overrides: a hard gate stays closed. */
        GateView toView(GateId gate, boolean hard, Set<GateId> overrides) {
            boolean open = remedy == null;
            boolean overridden = !open && !hard && overrides.contains(gate);
            return new GateView(
                    gate.wireName(),
                    hard,
                    open || overridden,
                    evidence,
                    remedy,
                    overridden,
                    overridden ? null : retry,
                    cause == null || overridden ? null : cause.wireName());
        }
    }

    static GateResult pass(String evidence) {
        return new GateResult(evidence, null, null, null);
    }

    static GateResult fail(String evidence, String remedy) {
        return new GateResult(evidence, remedy, null, null);
    }

    static <S> Gate<S> hard(GateId id, Function<S, GateResult> evaluator) {
        return new Gate<>(id, true, evaluator);
    }

    static <S> Gate<S> soft(GateId id, Function<S, GateResult> evaluator) {
        return new Gate<>(id, false, evaluator);
    }

    /** Checks every gate, always in the same order. Soft gates in {@code overrides} count as open. */
    public static <S> List<GateView> check(List<Gate<S>> gates, S situation, Set<GateId> overrides) {
        return gates.stream()
                .map(gate -> gate.evaluator().apply(situation).toView(gate.id(), gate.hard(), overrides))
                .toList();
    }

    public static <S> Set<GateId> ids(List<Gate<S>> gates) {
        return gates.stream().map(Gate::id).collect(Collectors.toUnmodifiableSet());
    }

    /** The names of the soft gates. */
    public static <S> Set<GateId> overridable(List<Gate<S>> gates) {
        return ids(gates.stream().filter(gate -> !gate.hard()).toList());
    }

    public static List<GateView> failed(List<GateView> found) {
        return found.stream().filter(gate -> !gate.passed()).toList();
    }

    /** The gates that would be closed if no operator had overridden them. */
    public static List<GateView> overridden(List<GateView> found) {
        return found.stream().filter(GateView::overridden).toList();
    }

    /** Returns whether the list consists of exactly the given gate. */
    public static boolean isOnly(GateId id, List<GateView> gates) {
        return gates.size() == 1 && gates.get(0).is(id);
    }

    /** The names, separated by commas. */
    public static String joinNames(List<GateView> found) {
        return found.stream().map(GateView::name).collect(Collectors.joining(", "));
    }

    /**
     * The names of all closed gates, and the evidence of the one that explains most: "a: why", or "a, b (b: why)".
     *
     * @param closed at least one gate
     */
    public static String summary(List<GateView> closed) {
        GateView first = EXPLAIN_OTHERS.stream()
                .flatMap(id -> closed.stream().filter(gate -> gate.is(id)))
                .findFirst()
                .orElse(closed.get(0));
        // More text follows in the same sentence, so the full stop goes.
        String reason = first.name() + ": " + first.evidence().replaceFirst("\\.$", "");
        return closed.size() == 1 ? reason : joinNames(closed) + " (" + reason + ")";
    }
}
