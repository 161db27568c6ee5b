package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.health.diagnosis.ExpectedOutcome.ExpectedCause;
import io.etcdagent.daemon.health.diagnosis.FaultyCluster.ClusterKind;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.Reason;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import java.time.Duration;
import java.util.List;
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
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Injects faults into a real etcd and checks the diagnosis. {@link FailureCatalogTest} covers the log lines of other
 * etcd versions.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Tag("ci")
final class FailureMatcherIT {

    /** etcd waits 6 s for the other members before it reports the failure. */
    private static final Duration FAILURE_TIMEOUT = Duration.ofSeconds(40);

    /** The most frequent failures in production. All of them can share one cluster. */
    private static final Set<String> COMMON_SCENARIOS = Set.of(
            "database-overwritten",
            "data-not-readable",
            "data-wiped-new",
            "initial-cluster-too-short",
            "no-peer-to-join",
            "peer-port-in-use",
            "rolled-back-disk",
            "unknown-flag",
            "wal-bit-flipped");

    private @Nullable FaultyCluster cluster;

    @TestFactory
    Stream<DynamicTest> diagnose_commonFailures_namesCause() {
        return tests(scenario -> COMMON_SCENARIOS.contains(scenario.name()));
    }

    @Tag("long")
    @TestFactory
    Stream<DynamicTest> diagnose_rareFailures_namesCause() {
        return tests(scenario -> !COMMON_SCENARIOS.contains(scenario.name()));
    }

    @Tag("long")
    @ParameterizedTest
    @EnumSource(names = {"STOPPED", "KILLED"})
    void diagnose_requestsImitateFailures_reportsUnitState(DiagnosisId expected) throws Exception {
        List<String> forgeries = List.of(
                "panic: tocommit(10) is out of range [lastIndex(9)]",
                "{\"level\":\"fatal\",\"msg\":\"discovery failed\",\"error\":\"walpb: crc mismatch\"}",
                "db file is flocked by another process, or taking too long");
        try (FaultyCluster fixture = FaultyCluster.start(ClusterKind.PLAIN)) {
            FaultyMember member = fixture.faultyMember();
            member.start();
            member.awaitHealthy();
            Etcdctl client = new Etcdctl(member.member().clientUrl());
            for (String text : forgeries) {
                // etcd logs the key of a request that fails, and the name of a new role.
                assertThrows(IllegalStateException.class, () -> client.run("put", "--lease=1234", text, "value"));
                assertThrows(IllegalStateException.class, () -> client.run("put", "--lease=1234", "\"\n" + text, "x"));
                client.run("role", "add", "x\n" + text + "\nx");
            }
            assertTrue(member.output().contains(forgeries.get(0)), member::output);

            if (expected == DiagnosisId.STOPPED) {
                member.stop();
            } else {
                member.reset();
            }
            Await.until(
                    "etcd has an exit status",
                    FAILURE_TIMEOUT,
                    member::unitState,
                    unit -> unit.result() != ServiceResult.UNKNOWN);
            DiagnosisReport diagnosis = fixture.diagnose();

            assertEquals(expected.wireName(), diagnosis.reasons().get(0).id(), diagnosis::toString);
            assertTrue(
                    diagnosis.reasons().stream()
                            .allMatch(finding -> finding.recovery() == RecoveryAdvice.NOT_RECOMMENDED),
                    diagnosis::toString);
        }
    }

    private Stream<DynamicTest> tests(Predicate<FailureScenario> filter) {
        return FailureScenario.all().stream()
                .filter(filter)
                .map(scenario -> DynamicTest.dynamicTest(scenario.name(), () -> runScenario(scenario)));
    }

    private void runScenario(FailureScenario scenario) throws Exception {
        FaultyCluster fixture = acquireCluster(scenario);
        ExpectedOutcome outcome = scenario.outcome();
        // If the scenario fails, the member may have rejoined, and restoring its backup would roll it back.
        boolean reusable = false;
        try {
            scenario.fault().inject(fixture);
            awaitOutcome(fixture.faultyMember(), outcome);
            assertDiagnosis(outcome.cause().orElseThrow(), outcome, fixture.diagnose());
            reusable = !scenario.destructive() && tryReset(fixture);
        } finally {
            if (!reusable) {
                cluster = null;
                fixture.close();
            }
        }
    }

    /** Resets the cluster and returns whether it can be reused for the next scenario. */
    private static boolean tryReset(FaultyCluster cluster) {
        try {
            cluster.reset();
            return true;
        } catch (AssertionError | RuntimeException ignored) {
            return false;
        }
    }

    private static void awaitOutcome(FaultyMember member, ExpectedOutcome outcome) {
        UnitState state = Await.until(
                "etcd exits or logs " + outcome.outputPattern(),
                FAILURE_TIMEOUT,
                member::unitState,
                // The process may disappear before the JVM has collected its exit status.
                unit -> (unit.mainPid() == 0 && unit.result() != ServiceResult.UNKNOWN)
                        || (outcome.exitStatuses().isEmpty()
                                && outcome.outputPattern()
                                        .matcher(member.output())
                                        .find()));
        assertTrue(
                outcome.outputPattern().matcher(member.output()).find(),
                () -> "expected " + outcome.outputPattern() + " in the output:\n" + member.output());
        if (outcome.exitStatuses().isEmpty()) {
            assertTrue(state.isActive(), () -> "expected etcd to keep running: " + state);
        } else {
            assertTrue(
                    outcome.exitStatuses().contains(state.exitStatus()),
                    () -> "expected an exit status in " + outcome.exitStatuses() + ": " + state);
        }
    }

    private static void assertDiagnosis(ExpectedCause expected, ExpectedOutcome outcome, DiagnosisReport diagnosis) {
        assertFalse(diagnosis.reasons().isEmpty(), () -> "no findings: " + diagnosis);
        // The join scenarios delete the member's data, which the diagnosis reports first, with any missing quorum.
        Reason first = diagnosis.reasons().get(0);
        Reason finding = first.is(DiagnosisId.WIPED) && !expected.recoverable()
                ? diagnosis.reasons().get(diagnosis.reasons().get(1).is(DiagnosisId.NO_QUORUM) ? 2 : 1)
                : first;
        assertEquals(expected.id().wireName(), finding.id(), diagnosis::toString);
        assertEquals(expected.recoverable(), finding.recovery() == RecoveryAdvice.RECOMMENDED, finding.id());
        assertFalse(finding.details().isEmpty(), "no reasons");
        long walFindings = diagnosis.reasons().stream()
                .filter(other -> other.id().startsWith("wal-"))
                .count();
        assertTrue(walFindings <= 1, () -> "the log and the disk name different causes: " + diagnosis);
        if (expected.quotesLog()) {
            String line = Objects.requireNonNull(finding.logLine(), "no log line quoted");
            assertTrue(outcome.outputPattern().matcher(line).find(), () -> "unexpected log line quoted: " + line);
        }
    }

    private FaultyCluster acquireCluster(FailureScenario scenario) {
        FaultyCluster current = cluster;
        if (current != null && current.kind() == scenario.kind()) {
            return current;
        }
        if (current != null) {
            current.close();
        }
        FaultyCluster next = FaultyCluster.start(scenario.kind());
        cluster = next;
        return next;
    }

    @AfterAll
    void closeCluster() {
        if (cluster != null) {
            cluster.close();
        }
    }
}
