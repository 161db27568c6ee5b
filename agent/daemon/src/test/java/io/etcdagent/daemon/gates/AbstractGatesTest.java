package io.etcdagent.daemon.gates;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.ClusterFixture;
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
abstract class AbstractGatesTest {

    private final List<GateId> expectedOrder;

    /** @param gates in the order in which they are always returned */
    AbstractGatesTest(String gates) {
        this.expectedOrder = ids(gates);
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
    record GateCase(ClusterFixture cluster, String description, Set<GateId> failed) {
        @Override
        public String toString() {
            return description;
        }
    }

    static GateCase passing(ClusterFixture cluster, String description) {
        return new GateCase(cluster, description, Set.of());
    }

    static GateCase failing(ClusterFixture cluster, String description, String gates) {
        return new GateCase(cluster, description, Set.copyOf(ids(gates)));
    }

    abstract List<GateView> check(ClusterFixture cluster, Set<GateId> overrides);

    abstract Stream<GateCase> cases();

    @ParameterizedTest
    @MethodSource("table")
    void check_failsExactlyTheExpectedGates(GateCase testCase) {
        List<GateView> results = check(testCase.cluster(), Set.of());
        assertEquals(new TreeSet<>(testCase.failed()), select(results, result -> !result.passed()));
        assertEquals(
                expectedOrder, results.stream().map(AbstractGatesTest::gateId).toList());
        for (GateView result : results) {
            assertFalse(result.evidence().isBlank(), result.name());
            assertEquals(!result.passed(), result.remedy() != null, result.name());
        }
    }

    @Test
    void table_coversPassAndFailOfEveryGate() {
        Set<GateId> passed = new TreeSet<>();
        Set<GateId> failed = new TreeSet<>();
        cases().forEach(testCase -> check(testCase.cluster(), Set.of())
                .forEach(result -> (result.passed() ? passed : failed).add(gateId(result))));
        assertEquals(new TreeSet<>(expectedOrder), passed);
        assertEquals(new TreeSet<>(expectedOrder), failed);
    }

    private static Set<GateId> select(List<GateView> results, Predicate<GateView> filter) {
        return results.stream()
                .filter(filter)
                .map(AbstractGatesTest::gateId)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /** For a situation in which all gates are closed that can be closed together, and an operator overrides all. */
    void assertOverridden(Set<GateId> soft, ClusterFixture cluster, Set<GateId> passing) {
        List<GateView> results = check(cluster, Set.of(GateId.values()));
        assertEquals(new TreeSet<>(soft), select(results, GateView::overridden));
        assertEquals(new TreeSet<>(passing), select(results, gate -> gate.passed() && !gate.overridden()));
    }

    /** What operators read about a gate: part of its evidence, and parts of its remedy. */
    void assertMessages(ClusterFixture cluster, String gate, String evidence, String... remedy) {
        GateView view = check(cluster, Set.of()).stream()
                .filter(result -> result.name().equals(gate))
                .findFirst()
                .orElseThrow();
        assertTrue(view.evidence().contains(evidence), view.evidence());
        for (String part : remedy) {
            assertTrue(String.valueOf(view.remedy()).contains(part), view::toString);
        }
    }
}
