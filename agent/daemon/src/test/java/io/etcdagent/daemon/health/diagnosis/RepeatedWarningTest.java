package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Rejection;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.systemd.Journalctl.Entry;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class RepeatedWarningTest {

    private static final Instant NOW = Instant.ofEpochSecond(1_800_000_000);
    private static final String PROBER = warning(
            "prober detected unhealthy status\",\"remote-peer-id\":\"8e9e05c52164694d", "proxyconnect tcp: refused");

    private static String warning(String message, String error) {
        return "{\"level\":\"warn\",\"ts\":\"2027-01-15T08:00:00Z\",\"msg\":\"" + message + "\",\"error\":\"" + error
                + "\"}";
    }

    /** Repeats the line, with the newest {@code age} seconds ago. */
    private static Optional<Finding> find(String line, int count, int age, int secondsApart, String... absentPeers) {
        List<Entry> entries = IntStream.range(0, count)
                .mapToObj(i -> new Entry(
                        NOW.minusSeconds(age + (long) i * secondsApart), line.replace("PORT", "" + (40_000 + i))))
                .toList();
        return RepeatedWarning.find(entries, List.of(absentPeers), new MemberId(1), NOW);
    }

    @Test
    void find_rejectionsInBothLogFormats_haveCountReasonAndQuote() {
        String error =
                "tls: failed to verify certificate: x509: certificate has expired or is not yet valid: time PORT";
        for (String line : List.of(
                warning("rejected connection on client endpoint", error),
                "rejected connection from \"10.0.0.9:PORT\" (error \"" + error + "\", ServerName \"\")")) {
            Finding finding = find(line, 20, 1, 1).orElseThrow();

            assertEquals(
                    List.of(
                            Symptom.REJECTS_CONNECTIONS,
                            new Detail.Rejections(20, Rejection.EXPIRED, Optional.empty())),
                    List.of(finding.symptom(), finding.detail()));
            assertTrue(finding.clues().logLine().orElseThrow().contains("40000"));
        }
    }

    @ParameterizedTest
    @CsvSource({"4, 0, 5, true", "500, 0, 0, true", "20, 0, 0, false", "3, 0, 5, false", "8, 25, 5, false"})
    void find_warning_countsOnlyIfItGoesOn(int count, int age, int secondsApart, boolean expected) {
        assertEquals(expected, find(PROBER, count, age, secondsApart).isPresent());
    }

    @Test
    void find_warningAboutMemberThatIsDown_isLeftOut() {
        assertEquals(Optional.empty(), find(PROBER, 10, 0, 5, "8e9e05c52164694d"));
    }

    @Test
    void find_noiseOfHealthyCluster_isLeftOut() {
        for (String line : List.of(
                warning("rejected connection on peer endpoint", "EOF"),
                warning("apply request took too long", ""),
                warning("leader found higher-versioned member", ""),
                warning("remotes server has mismatching etcd version", ""),
                warning("failed to receive watch request from gRPC stream", "context canceled"),
                "{\"level\":\"info\",\"msg\":\"failed to find anything to purge\"}",
                "rejected connection from \"10.0.0.9:PORT\" (error \"read tcp: connection reset by peer\", ServerName \"\")",
                "finished scheduled compaction at PORT (took 1ms)")) {
            assertEquals(Optional.empty(), find(line, 200, 0, 1), line);
        }
    }
}
