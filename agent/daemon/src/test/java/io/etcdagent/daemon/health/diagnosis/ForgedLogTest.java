package io.etcdagent.daemon.health.diagnosis;

import static io.etcdagent.daemon.health.diagnosis.EvidenceFixture.crashLooping;
import static io.etcdagent.daemon.health.diagnosis.EvidenceFixture.down;
import static io.etcdagent.daemon.health.diagnosis.EvidenceFixture.unit;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.health.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.Reason;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that an etcd client cannot influence the diagnosis through text that etcd copies into its log. */
final class ForgedLogTest {

    private static final String ROLLBACK_PANIC = "panic: tocommit(10) is out of range [lastIndex(9)].";
    private static final String REAL_EXIT = "{\"level\":\"fatal\",\"msg\":\"unrecognized error\"}";
    private static final String TEXT_HEADER = "2026-11-27 01:00:00.000000 W | ";

    /** Log lines in which etcd quotes a client's text. */
    static Stream<String> quotingLines() {
        return Stream.of(
                "{\"level\":\"warn\",\"msg\":\"failed to apply request\",\"request\":\"put:<key:\\\"%s\\\" >\",\"error\":\"lease not found\"}",
                "{\"level\":\"warn\",\"msg\":\"invalid password\",\"user-name\":\"%s\"}",
                "{\"level\":\"warn\",\"msg\":\"rejected connection\",\"server-name\":\"%s\",\"error\":\"EOF\"}",
                "{\"level\":\"info\",\"msg\":\"added a role\",\"role\":{\"msg\":\"%s\"}}",
                "2026-11-27T01:00:00.000Z\twarn\tauth/store.go:1\tinvalid password\t{\"user-name\": \"%s\"}",
                TEXT_HEADER + "etcdserver: failed to apply request,took 1ms,request put:<key:\"%s\" >,resp ,err is x",
                TEXT_HEADER + "embed: rejected connection from \"127.0.0.1:1\" (error \"EOF\", ServerName \"%s\")",
                TEXT_HEADER + "auth: authentication failed, invalid password for user %s",
                "added a new user: %s",
                "invalid auth token: %s",
                "WARNING: 2026/11/27 01:00:00 grpc: received bogus greeting from client: \"%s\"");
    }

    private static List<String> sampleLines() throws IOException {
        return FailureCatalogTest.samples().stream()
                .map(FailureCatalogTest.LogSample::line)
                .toList();
    }

    static String escape(String text) {
        return text.replace("\\", "\\\\").replace("\"", "\\\"");
    }

    @ParameterizedTest
    @MethodSource("quotingLines")
    @Tag("ci")
    void diagnose_requestQuotesKnownError_isIgnored(String template) throws IOException {
        for (String sample : sampleLines()) {
            assertOnlyRealExit(template.formatted(escape(sample)));
        }
    }

    @Test
    void diagnose_errorFieldQuotesKnownError_isIgnored() throws IOException {
        for (String sample : sampleLines()) {
            String error = "Get \"" + escape(sample) + "\": EOF";
            assertOnlyRealExit(
                    "{\"level\":\"warn\",\"msg\":\"failed to get version\",\"error\":\"" + escape(error) + "\"}");
        }
    }

    /** journald splits a line after 48 KiB and removes trailing spaces, so a client can forge a whole line. */
    @Test
    void diagnose_keySplitByJournald_isIgnored() throws IOException {
        String head = "{\"level\":\"warn\",\"msg\":\"failed to apply request\",\"request\":\"put:<key:\\\"";
        String end = "\\\" >\",\"error\":\"lease not found\"}";
        for (String sample : sampleLines()) {
            assertOnlyRealExit(head, escape(sample), end);
            assertOnlyRealExit(escape(sample) + end);
        }
    }

    private static void assertOnlyRealExit(String... forgedLines) {
        String[] lines =
                Stream.concat(Stream.of(forgedLines), Stream.of(REAL_EXIT)).toArray(String[]::new);

        DiagnosisReport report =
                assertCause(DiagnosisId.UNKNOWN_ERROR, crashLooping(3, 1).withLog(lines));

        assertEquals(1, report.reasons().size(), report::toString);
        assertEquals("unrecognized error", report.reasons().get(0).logLine());
    }

    /** The text logger of etcd 3.3 and 3.4 does not escape a newline in a user name. */
    @Test
    void diagnose_forgedLine_isOutrankedByUnitState() throws IOException {
        for (String line : sampleLines()) {
            assertCause(
                    DiagnosisId.STOPPED,
                    down(3, EvidenceFixture.STOPPED).walEndingAt(9).withLog(line));
            assertCause(
                    DiagnosisId.KILLED,
                    down(3, unit(ActiveState.FAILED, "failed", "oom-kill", 9, 0))
                            .walEndingAt(9)
                            .withLog(line));
        }
    }

    /** {@code systemctl reset-failed} clears the unit's result, but not the exit status of its process. */
    @Test
    void diagnose_realPanicAfterResetFailed_recommendsRecovery() {
        DiagnosisReport report = assertCause(
                DiagnosisId.ROLLED_BACK,
                down(3, unit(ActiveState.INACTIVE, "dead", "success", 2, 0))
                        .walEndingAt(9)
                        .withLog(ROLLBACK_PANIC));

        assertEquals(RecoveryAdvice.RECOMMENDED, report.reasons().get(0).recovery());
    }

    @ParameterizedTest
    @CsvSource({"INACTIVE, success, 0", "INACTIVE, success, 15", "FAILED, signal, 9", "FAILED, timeout, 15"})
    void diagnose_failureConfirmedByDisk_outranksUnitState(ActiveState state, String result, int status) {
        DiskEvidence staleDatabase = new DiskEvidence(
                EvidenceFixture.DATA,
                DiskEvidence.DirectoryState.NOT_EMPTY,
                EvidenceFixture.DATA.resolve("member/wal"),
                1,
                true,
                OptionalLong.of(100),
                new DiskSpace(EvidenceFixture.DATA, 0, 0, Optional.of("not measured")),
                Optional.empty(),
                Optional.empty(),
                OptionalLong.of(50),
                Optional.empty(),
                EvidenceFixture.PRESENT,
                false,
                false,
                false,
                Optional.empty());

        DiagnosisReport report = assertCause(
                DiagnosisId.DATABASE_BEHIND_SNAPSHOT,
                down(3, unit(state, "dead", result, status, 0))
                        .disk(staleDatabase)
                        .withLog("panic: failed to recover v3 backend from snapshot"));

        assertEquals(RecoveryAdvice.RECOMMENDED, report.reasons().get(0).recovery());
    }

    @Test
    void diagnose_forgedPanicOfRunningProcess_isRuledOut() {
        UnitState running = new UnitState(
                ActiveState.ACTIVE,
                "running",
                Optional.of("run"),
                Optional.of(EvidenceFixture.NOW.minusSeconds(3600)),
                7,
                ServiceResult.SUCCESS,
                0,
                0);

        DiagnosisReport report = EvidenceFixture.diagnose(
                down(3, running).withLog(ROLLBACK_PANIC).evidence());

        assertEquals(List.of(), report.reasons());
    }

    @Test
    void diagnose_forgedPanicBeforeRealExit_reportsRealExit() {
        String realPanic = "panic: unrecognized error";

        DiagnosisReport report = assertCause(
                DiagnosisId.UNKNOWN_ERROR, crashLooping(3, 2).walEndingAt(9).withLog(ROLLBACK_PANIC, realPanic));

        assertEquals(realPanic, report.reasons().get(0).logLine());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "Running: ",
                "configuring peer listeners",
                "flag provided but not defined",
                "\"msg\":\"added member\"",
                "membership: added member 1"
            })
    void diagnose_keyImitatesLaterEvent_doesNotHideRealPanic(String key) {
        String line = TEXT_HEADER + "etcdserver: failed to apply request,request put:<key:\"" + escape(key) + "\" >";

        assertCause(DiagnosisId.ROLLED_BACK, crashLooping(3, 2).walEndingAt(9).withLog(ROLLBACK_PANIC, line));
    }

    @Test
    void diagnose_logLineWithIntactDisk_neverRecommendsRecovery() throws IOException {
        for (String line : sampleLines()) {
            for (EvidenceFixture fixture :
                    List.of(crashLooping(3, 2), crashLooping(3, 2).walEndingAt(7))) {
                DiagnosisReport report =
                        EvidenceFixture.diagnose(fixture.withLog(line).evidence());

                for (Reason finding : report.reasons()) {
                    assertFalse(finding.recovery() == RecoveryAdvice.RECOMMENDED, report::toString);
                    assertTrue(
                            finding.next().stream()
                                    .filter(step -> step.text().matches(".*ctl (recover|rebuild).*"))
                                    .allMatch(step -> step.condition() != null),
                            report::toString);
                }
            }
        }
    }

    /** etcd logs this line for any request to its peer port that names another member. */
    @Test
    void diagnose_loggedIdMismatch_doesNotSuggestRecovery() {
        DiagnosisReport report = assertCause(
                DiagnosisId.MEMBER_ID_MISMATCH,
                EvidenceFixture.of(3)
                        .cluster(cluster -> cluster.unreachable(3, Liveness.ALIVE))
                        .withLog("{\"level\":\"warn\",\"msg\":\"ignored streaming request; ID mismatch\"}"));

        assertFalse(report.next().toString().matches(".*(recover|stop).*"), report::toString);
    }

    private static DiagnosisReport assertCause(DiagnosisId expected, EvidenceFixture fixture) {
        DiagnosisReport report = EvidenceFixture.diagnose(fixture.evidence());
        assertEquals(
                Optional.of(expected.wireName()),
                report.reasons().stream().findFirst().map(Reason::id),
                report::toString);
        return report;
    }
}
