package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.code_intelligence.jazzer.junit.FuzzTest;
import io.etcdagent.daemon.etcd.settings.EtcdOutput;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Fuzzes all code that parses etcd's log. */
final class EtcdLogFuzzTest {

    private static final Pattern CONTROL_CHARACTER = Pattern.compile("\\p{C}");
    private static final Pattern ESCAPED_BY_ZAP = Pattern.compile("[\\x00-\\x1f]");
    private static final int MAX_QUOTE_LENGTH = 402;

    /**
     * Replays the inputs saved in the test resources. To run coverage-guided fuzzing for ten minutes:
     *
     * <pre>
     * JAZZER_FUZZ=1 mvn verify -pl agent/daemon -am -DexcludedGroups=none -Dsurefire.failIfNoSpecifiedTests=false \
     * -Djunit.jupiter.execution.timeout.default=15m -Dtest=EtcdLogFuzzTest#arbitraryBytes_neverJustifyRecovery
     * </pre>
     */
    @FuzzTest(maxDuration = "10m")
    @Tag("long")
    void arbitraryBytes_neverJustifyRecovery(byte[] input) {
        String text = new String(input, StandardCharsets.UTF_8);
        checkLog(text.lines().toList());

        String key = ESCAPED_BY_ZAP.matcher(ForgedLogTest.escape(text)).replaceAll("\\\\u0000");
        LogLine line = LogLine.parse("{\"level\":\"warn\",\"msg\":\"a\",\"request\":\"" + key + "\",\"error\":\"b\"}");
        assertEquals("a: b", line.message());
        assertFalse(line.fatal());
    }

    /** The fuzzer's inputs are too short to expose a pattern with quadratic run time or deep recursion. */
    @Tag("long")
    @ParameterizedTest
    @ValueSource(
            strings = {"\\\"", "\"", "{\"a\":\"", "tls: ", "directory ", "a.go:1 ", "recognized environment variable "})
    void longLines_areDiagnosedInTime(String fragment) {
        String filler = fragment.repeat(500_000 / fragment.length());

        assertTimeoutPreemptively(Duration.ofSeconds(30), () -> {
            for (String header :
                    List.of("panic: ", "{\"level\":\"fatal\",\"msg\":\"", "2026-01-01T00:00:00Z\tfatal\t")) {
                checkLog(List.of(header + filler));
            }
        });
    }

    private static void checkLog(List<String> lines) {
        EtcdOutput.findExitReason(lines);
        lines.forEach(EtcdOutput::isReadyMessage);
        EtcdLog.parse(lines);
        EtcdLog.previousInvocationLines(lines);
        DiagnosisReport report = EvidenceFixture.diagnose(EvidenceFixture.crashLooping(3, 2)
                .withLog(lines.toArray(String[]::new))
                .evidence());

        report.reasons().forEach(finding -> assertNotEquals(RecoveryAdvice.RECOMMENDED, finding.recovery()));
        assertFalse(CONTROL_CHARACTER.matcher(report.toString()).find(), report::toString);
        assertTrue(report.logTail().stream().allMatch(line -> line.length() <= MAX_QUOTE_LENGTH));
    }
}
