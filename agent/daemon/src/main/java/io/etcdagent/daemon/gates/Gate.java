package io.etcdagent.daemon.gates;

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
 * @param name as {@code etcd-agentctl gates} shows it and {@code --override} takes it
 * @param hard whether no operator may override it
 * @param <S> the situation: all facts that the gate may use
 */
public record Gate<S>(String name, boolean hard, Function<S, Finding> judge) {

    /** Gates that explain others: without the cluster nothing is known; a member down on purpose does not answer. */
    private static final List<String> EXPLAIN_OTHERS = List.of("cluster-reachable", "no-other-disruption");

    /**
     * What a gate found.
     *
     * @param evidence what was seen, naming members by name and id
     * @param remedy what would open the gate, with a command to run; null if the gate is open
     * @param retry the option that gets the same command past the gate; null if there is none to suggest
     */
    record Finding(
            String evidence,
            @Nullable String remedy,
            @Nullable RetryOption retry) {

        /** Has etcd-agentctl print the operator's command again, with this option added. */
        Finding retryWith(RetryOption option) {
            return new Finding(evidence, remedy, option);
        }

        /** The result for a gate, after the operator's overrides: a hard gate stays closed. */
        GateView of(String gate, boolean hard, Set<String> overrides) {
            boolean open = remedy == null;
            boolean overridden = !open && !hard && overrides.contains(gate);
            return new GateView(
                    gate, hard, open || overridden, evidence, remedy, overridden, overridden ? null : retry);
        }
    }

    static Finding open(String evidence) {
        return new Finding(evidence, null, null);
    }

    static Finding closed(String evidence, String remedy) {
        return new Finding(evidence, remedy, null);
    }

    static <S> Gate<S> hard(String name, Function<S, Finding> judge) {
        return new Gate<>(name, true, judge);
    }

    static <S> Gate<S> soft(String name, Function<S, Finding> judge) {
        return new Gate<>(name, false, judge);
    }

    /** Checks every gate, always in the same order. Soft gates in {@code overrides} count as open. */
    public static <S> List<GateView> check(List<Gate<S>> gates, S situation, Set<String> overrides) {
        return gates.stream()
                .map(gate -> gate.judge().apply(situation).of(gate.name(), gate.hard(), overrides))
                .toList();
    }

    public static <S> Set<String> names(List<Gate<S>> gates) {
        return gates.stream().map(Gate::name).collect(Collectors.toUnmodifiableSet());
    }

    /** The names of the soft gates. */
    public static <S> Set<String> overridable(List<Gate<S>> gates) {
        return names(gates.stream().filter(gate -> !gate.hard()).toList());
    }

    public static List<GateView> closedAmong(List<GateView> found) {
        return found.stream().filter(gate -> !gate.passed()).toList();
    }

    /** The gates that would be closed if no operator had overridden them. */
    public static List<GateView> overriddenAmong(List<GateView> found) {
        return found.stream().filter(GateView::overridden).toList();
    }

    /** The names, separated by commas. */
    public static String joinedNames(List<GateView> found) {
        return found.stream().map(GateView::name).collect(Collectors.joining(", "));
    }

    /**
     * The names of all closed gates, and the evidence of the one that explains most: "a: why", or "a, b (b: why)".
     *
     * @param closed at least one gate
     */
    public static String summary(List<GateView> closed) {
        GateView first = EXPLAIN_OTHERS.stream()
                .flatMap(name -> closed.stream().filter(gate -> gate.name().equals(name)))
                .findFirst()
                .orElse(closed.get(0));
        // More text follows in the same sentence, so the full stop goes.
        String why = first.name() + ": " + first.evidence().replaceFirst("\\.$", "");
        return closed.size() == 1 ? why : joinedNames(closed) + " (" + why + ")";
    }
}
