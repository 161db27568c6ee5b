package io.etcdagent.ctl.health;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.Incident;
import io.etcdagent.protocol.IncidentKind;
import io.etcdagent.protocol.LastIncident;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class TimelineTest {

    private static final Instant NOW = Instant.parse("2030-01-01T08:00:00Z");

    private static Incident down(String start, @Nullable String diagnosis) {
        Instant time = Instant.parse("2030-01-01T" + start + "Z");
        return new Incident(
                IncidentKind.MEMBER_DOWN,
                List.of("e3"),
                time.toString(),
                time.plusSeconds(28).toString(),
                28_000,
                1,
                diagnosis == null ? "e3 is silent." : "e3 is suspended.",
                diagnosis,
                null);
    }

    private static Timeline.Source source(String host, int skewSeconds, Incident... incidents) {
        return Timeline.Source.of(
                new HistoryView(host, NOW.plusSeconds(skewSeconds).toString(), List.of(), List.of(incidents)), NOW);
    }

    @Test
    void format_skewedClocks_mergesOnlyTheSameIncident() {
        List<String> lines = Timeline.format(
                List.of(
                        source("e1", 0, down("02:00:00", null), down("01:00:00", null)),
                        source("e3", 3600, down("02:00:04", "process-frozen"))),
                80);

        assertEquals(
                List.of(
                        "2030-01-01 (UTC)",
                        "01:00:00    28 s            member-down: e3",
                        "          e3 is suspended. Seen by e1, e3.",
                        "02:00:00    28 s            member-down: e3",
                        "          e3 is silent. Seen by e1."),
                lines.stream().map(line -> line.replaceAll("\\P{Print}", "")).toList());
    }

    @Test
    void format_degradationDuringOutage_isListedOnlyWithAnotherCause() {
        Incident down = down("02:00:00", "rolled-back");
        for (String diagnosis : List.of("rolled-back", "slow-disk")) {
            Incident degraded = new Incident(
                    IncidentKind.DEGRADED,
                    down.members(),
                    down.startedAt(),
                    down.endedAt(),
                    28_000,
                    1,
                    "Why.",
                    diagnosis,
                    null);

            List<String> lines = Timeline.format(List.of(source("e1", 0, down), source("e2", 0, degraded)), 80);

            assertEquals(diagnosis.equals("slow-disk"), lines.toString().contains("degraded"), lines::toString);
        }
    }

    @Test
    void formatLast_longName_isOneLine() {
        for (IncidentKind kind : IncidentKind.values()) {
            for (int count : List.of(1, 1000)) {
                LastIncident last =
                        new LastIncident(kind, List.of("etcd-1.fra.example.com"), 5_000_000, count, 5_000_000);
                assertTrue(
                        Timeline.formatLast(last, "etcd-agentctl history", 80).length() <= 80, last::toString);
            }
        }
    }

    private static Incident elections(String start, String end, List<String> members, Long... terms) {
        return new Incident(
                IncidentKind.ELECTION,
                members,
                "2030-01-01T" + start + "Z",
                "2030-01-01T" + end + "Z",
                0,
                terms.length,
                "Why.",
                null,
                List.of(terms));
    }

    @Test
    void format_eachHostSawSomeElections_countsEachOnce() {
        List<String> lines = Timeline.format(
                List.of(
                        source("e1", 0, elections("01:00:00", "01:00:00", List.of("e1"), 2L)),
                        source("e2", 0, elections("01:00:02", "01:01:00", List.of("e1", "e2"), 3L, 2L)),
                        source("e3", 0, elections("01:01:03", "01:02:00", List.of("e2", "e3"), 4L, 3L))),
                80);

        assertEquals(
                List.of(
                        "2030-01-01 (UTC)",
                        "01:00:00       -            election: e1, e2, e3 (3 times)",
                        "          Why. Until 2030-01-01 01:02:00. Seen by e1, e2, e3."),
                lines.stream().map(line -> line.replaceAll("\\P{Print}", "")).toList());
    }

    @Test
    void format_oneHostMissedFirstOfTwoOutages_joinsItsReportToTheSecond() {
        List<String> lines = Timeline.format(
                List.of(
                        source("e1", 0, down("01:00:11", "process-frozen")),
                        source("e3", 0, down("01:00:12", "process-frozen"), down("01:00:00", null))),
                80);

        assertEquals(
                List.of("e3 is silent. Seen by e3.", "e3 is suspended. Seen by e1, e3."),
                lines.stream()
                        .filter(line -> line.startsWith(" "))
                        .map(String::strip)
                        .toList());
    }
}
