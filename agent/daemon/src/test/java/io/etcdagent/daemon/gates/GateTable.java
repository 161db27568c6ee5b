package io.etcdagent.daemon.gates;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SampleCluster;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Checks what holds for every set of gates, with a table of situations. A subclass provides the table as the static
 * method {@code table}. Names of gates are separated by spaces.
 */
abstract class GateTable {

    private final List<GateId> inOrder;

    /** @param gates in the order in which they are always returned */
    GateTable(String gates) {
        this.inOrder = ids(gates);
    }

    private static List<GateId> ids(String names) {
        return Stream.of(names.split(" ", -1))
                .map(name -> GateId.find(name).orElseThrow())
                .toList();
    }

    static GateId gateId(GateView gate) {
        return GateId.find(gate.name()).orElseThrow();
    }

    /** A situation, and exactly the gates that it closes. */
    record Case(SampleCluster cluster, String situation, Set<GateId> closed) {
        @Override
        public String toString() {
            return situation;
        }
    }

    static Case open(SampleCluster cluster, String situation) {
        return new Case(cluster, situation, Set.of());
    }

    static Case closed(SampleCluster cluster, String situation, String gates) {
        return new Case(cluster, situation, Set.copyOf(ids(gates)));
    }

    abstract List<GateView> judge(SampleCluster cluster, Set<GateId> overrides);

    abstract Stream<Case> cases();

    @ParameterizedTest
    @MethodSource("table")
    void exactlyTheGatesThatAreConcernedCloseAndOnlyTheyHaveARemedy(Case given) {
        List<GateView> results = judge(given.cluster(), Set.of());
        assertEquals(new TreeSet<>(given.closed()), names(results, result -> !result.passed()));
        assertEquals(inOrder, results.stream().map(GateTable::gateId).toList());
        for (GateView result : results) {
            assertFalse(result.evidence().isBlank(), result.name());
            assertEquals(!result.passed(), result.remedy() != null, result.name());
        }
    }

    @Test
    void theTableSeesEveryGateOpenAndClosed() {
        Set<GateId> seenOpen = new TreeSet<>();
        Set<GateId> seenClosed = new TreeSet<>();
        cases().forEach(given -> judge(given.cluster(), Set.of())
                .forEach(result -> (result.passed() ? seenOpen : seenClosed).add(gateId(result))));
        assertEquals(new TreeSet<>(inOrder), seenOpen);
        assertEquals(new TreeSet<>(inOrder), seenClosed);
    }

    private static Set<GateId> names(List<GateView> results, Predicate<GateView> which) {
        return results.stream().filter(which).map(GateTable::gateId).collect(Collectors.toCollection(TreeSet::new));
    }

    /** For a situation in which all gates are closed that can be closed together, and an operator overrides all. */
    void assertOverridden(Set<GateId> soft, SampleCluster shut, Set<GateId> openAllTheSame) {
        List<GateView> results = judge(shut, Set.of(GateId.values()));
        assertEquals(new TreeSet<>(soft), names(results, GateView::overridden));
        assertEquals(new TreeSet<>(openAllTheSame), names(results, gate -> gate.passed() && !gate.overridden()));
    }

    /** What operators read about a gate: part of its evidence, and parts of its remedy. */
    void assertSays(SampleCluster cluster, String gate, String evidence, String... remedy) {
        GateView found = judge(cluster, Set.of()).stream()
                .filter(result -> result.name().equals(gate))
                .findFirst()
                .orElseThrow();
        assertTrue(found.evidence().contains(evidence), found.evidence());
        for (String part : remedy) {
            assertTrue(String.valueOf(found.remedy()).contains(part), found::toString);
        }
    }
}
