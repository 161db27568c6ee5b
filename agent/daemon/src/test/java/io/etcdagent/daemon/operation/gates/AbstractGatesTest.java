package io.etcdagent.daemon.operation.gates;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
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
 * Base class for table-driven tests of a set of gates. A subclass provides its cases in a static method named {@code
 * table}. Lists of gates are written as gate names separated by spaces.
 */
public abstract class AbstractGatesTest {

    private final List<GateId> expectedOrder;

    protected AbstractGatesTest(String gates) {
        this.expectedOrder = ids(gates);
    }

    private static List<GateId> ids(String names) {
        return Stream.of(names.split(" ", -1))
                .map(name -> GateId.find(name).orElseThrow())
                .toList();
    }

    protected static GateId gateId(GateView gate) {
        return GateId.find(gate.name()).orElseThrow();
    }

    /** A cluster state and the exact set of gates that fail in it. */
    public record GateCase(ClusterFixture cluster, String description, Set<GateId> failed) {
        @Override
        public String toString() {
            return description;
        }
    }

    protected static GateCase passing(ClusterFixture cluster, String description) {
        return new GateCase(cluster, description, Set.of());
    }

    protected static GateCase failing(ClusterFixture cluster, String description, String gates) {
        return new GateCase(cluster, description, Set.copyOf(ids(gates)));
    }

    protected abstract List<GateView> check(ClusterFixture cluster, Set<GateId> overrides);

    protected abstract Stream<GateCase> cases();

    @ParameterizedTest
    @MethodSource("table")
    void check_failsExactlyTheExpectedGates(GateCase testCase) {
        List<GateView> results = check(testCase.cluster(), Set.of());
        assertEquals(new TreeSet<>(testCase.failed()), select(results, result -> !result.passed()));
        assertEquals(
                expectedOrder, results.stream().map(AbstractGatesTest::gateId).toList());
        for (GateView result : results) {
            assertFalse(result.evidence().isBlank(), result.name());
            // A failure without a remedy of its own gets the plan, which RepairPlannerTest requires to have a step.
            assertTrue(!result.passed() || advice(result).isEmpty(), result.name());
            assertTrue(result.causedBy() == null || results.stream().anyMatch(result::isCausedBy), result.name());
        }
        assertEquals(
                testCase.failed().isEmpty(),
                GateView.rootCauses(Gate.failed(results)).isEmpty());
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

    /** Requests an override for every gate, and asserts which gates are overridden and which pass on their own. */
    protected void assertOverridden(Set<GateId> softGates, ClusterFixture cluster, Set<GateId> passingGates) {
        List<GateView> results = check(cluster, Set.of(GateId.values()));
        assertEquals(new TreeSet<>(softGates), select(results, GateView::overridden));
        assertEquals(new TreeSet<>(passingGates), select(results, gate -> gate.passed() && !gate.overridden()));
    }

    protected void assertRootCauses(ClusterFixture cluster, GateId... expected) {
        List<GateView> failed = Gate.failed(check(cluster, Set.of()));
        assertEquals(
                List.of(expected),
                GateView.rootCauses(failed).stream()
                        .map(AbstractGatesTest::gateId)
                        .toList());
    }

    /** Asserts that the evidence and the advice of a gate contain the given texts. */
    protected void assertMessages(ClusterFixture cluster, GateId gate, String evidence, String... advice) {
        GateView view = check(cluster, Set.of()).stream()
                .filter(result -> result.is(gate))
                .findFirst()
                .orElseThrow();
        assertTrue(view.evidence().contains(evidence), view.evidence());
        for (String part : advice) {
            assertTrue(advice(view).toString().contains(part), view::toString);
        }
    }

    private static List<String> advice(GateView gate) {
        return Stream.concat(
                        Stream.ofNullable(gate.remedy()), gate.next().stream().map(NextStep::text))
                .toList();
    }
}
