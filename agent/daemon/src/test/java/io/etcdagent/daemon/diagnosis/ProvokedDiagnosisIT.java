package io.etcdagent.daemon.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.diagnosis.Outcome.Cause;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.testkit.Await;
import java.time.Duration;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestInstance;

/**
 * Makes a real etcd fail, and expects the diagnosis to name what was done to it. Each cause is provoked once. {@link
 * FailureCatalogueTest} has more lines for the same causes, as each version of etcd prints them.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
final class ProvokedDiagnosisIT {

    /** etcd waits 6 s for the other members before it reports the failure. */
    private static final Duration PATIENCE = Duration.ofSeconds(40);

    /** What operators meet most often, and what one cluster survives. */
    private static final Set<String> COMMON = Set.of(
            "backend-no-database",
            "data-not-readable",
            "data-wiped-new",
            "initial-cluster-too-short",
            "no-peer-to-join",
            "peer-port-in-use",
            "rolled-back-disk",
            "unknown-flag",
            "wal-bit-flipped");

    private @Nullable BreakableCluster cluster;

    @TestFactory
    Stream<DynamicTest> theDiagnosisNamesWhatBreaksOften() {
        return tests(each -> COMMON.contains(each.word()));
    }

    @Tag("long")
    @TestFactory
    Stream<DynamicTest> theDiagnosisNamesWhatBreaksSeldom() {
        return tests(each -> !COMMON.contains(each.word()));
    }

    private Stream<DynamicTest> tests(Predicate<Provocation> which) {
        return Provocation.all().stream()
                .filter(which)
                .map(each -> DynamicTest.dynamicTest(each.word(), () -> diagnoses(each)));
    }

    private void diagnoses(Provocation provocation) throws Exception {
        BreakableCluster in = clusterFor(provocation);
        Outcome outcome = provocation.outcome();
        try {
            provocation.strike().on(in);
            awaitOutcome(in.broken(), outcome);
            assertNames(outcome.cause().orElseThrow(), outcome, in.diagnosis());
        } finally {
            if (provocation.spoils() || !healed(in)) {
                cluster = null;
                in.close();
            }
        }
    }

    /** Whether the next provocation can use the same cluster. */
    private static boolean healed(BreakableCluster cluster) {
        try {
            cluster.heal();
            return true;
        } catch (AssertionError | RuntimeException e) {
            return false;
        }
    }

    private static void awaitOutcome(BrokenMember member, Outcome outcome) {
        UnitState state = Await.until(
                "etcd ends, or prints " + outcome.prints(),
                PATIENCE,
                member::unitState,
                // A process may be gone before the JVM has collected its exit status.
                seen -> (seen.mainPid() == 0 && !seen.result().equals("exit-status-unknown"))
                        || (outcome.exits().isEmpty()
                                && outcome.prints().matcher(member.printed()).find()));
        assertTrue(
                outcome.prints().matcher(member.printed()).find(),
                () -> "etcd did not print " + outcome.prints() + ", but:\n" + member.printed());
        if (outcome.exits().isEmpty()) {
            assertTrue(state.isActive(), () -> "etcd does not run on: " + state);
        } else {
            assertTrue(
                    outcome.exits().contains(state.exitStatus()),
                    () -> "etcd does not end with " + outcome.exits() + ": " + state);
        }
    }

    private static void assertNames(Cause expected, Outcome outcome, DiagnosisReport diagnosis) {
        assertFalse(diagnosis.findings().isEmpty(), () -> "nothing is found wrong: " + diagnosis);
        // To provoke an error of a joining member, its data is deleted, and the diagnosis says that first.
        FindingView first = diagnosis.findings().get(0);
        FindingView found = first.id().equals("wiped") && !expected.mended()
                ? diagnosis.findings().get(1)
                : first;
        assertEquals(expected.id(), found.id(), () -> diagnosis.toString());
        assertEquals(expected.mended(), found.recovery() == RecoveryAdvice.RECOMMENDED, found.id());
        assertFalse(found.reasons().isEmpty(), "no reasons");
        if (expected.byLog()) {
            String line = Objects.requireNonNull(found.evidence(), "no line is shown as evidence");
            assertTrue(outcome.prints().matcher(line).find(), () -> "this is no evidence: " + line);
        }
    }

    private BreakableCluster clusterFor(Provocation provocation) {
        BreakableCluster current = cluster;
        if (current != null && current.kind() == provocation.kind()) {
            return current;
        }
        if (current != null) {
            current.close();
        }
        BreakableCluster next = BreakableCluster.start(provocation.kind());
        cluster = next;
        return next;
    }

    @AfterAll
    void end() {
        if (cluster != null) {
            cluster.close();
        }
    }
}
