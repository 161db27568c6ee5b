package io.etcdagent.ctl;

import static io.etcdagent.protocol.client.FakeAgent.json;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.Incident;
import io.etcdagent.protocol.IncidentKind;
import io.etcdagent.protocol.LastIncident;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Verdict;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;

final class HistoryCommandTest extends CtlFixture {

    @Test
    void history_fitsTheScreen() throws IOException {
        Incident incident = new Incident(
                IncidentKind.NO_QUORUM,
                List.of("e2", "e3"),
                ResponseFixtures.STARTED_AT,
                null,
                58_000,
                1,
                "Why. ".repeat(40),
                null,
                null);
        startAgent(json(new HistoryView("e1", ResponseFixtures.NOW.toString(), List.of(), List.of(incident))));

        CtlResult result = ctl("history");

        assertEquals(0, assertOutContains("03:00:00    58 s            no-quorum: e2, e3 (ongoing)\n", result));
        assertTrue(result.out().lines().allMatch(line -> line.length() <= 80), result.out());
        assertOutContains("\"no-quorum\"", ctl("history", "-o", "json"));
    }

    @Test
    void health_afterIncident_mentionsItUnlessThereIsProblem() throws IOException {
        HealthReport report = new HealthReport(
                Verdict.HEALTHY,
                ResponseFixtures.HEALTHY_CLUSTER,
                List.of(),
                ResponseFixtures.HEALTHY_NODE,
                List.of(),
                null,
                null,
                null,
                List.of(),
                List.of(),
                new LastIncident(IncidentKind.NO_QUORUM, List.of(), 58_000, 1, 7 * 3_600_000));
        startAgent(json(report), json(report.withReasons(List.of(Reason.of(DiagnosisId.MEMBER_DOWN, "e3 is down.")))));
        String line = "Last incident: no quorum for 58 s, 7 h ago. See: etcd-agentctl history\n";

        assertEquals(0, assertOutContains(line, ctl("health")));
        assertFalse(ctl("health").out().contains(line));
        assertOutContains(line, ctl("health", "--detail"));
    }
}
