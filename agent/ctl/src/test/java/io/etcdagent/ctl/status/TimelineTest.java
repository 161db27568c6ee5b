package io.etcdagent.ctl.status;

import static org.junit.jupiter.api.Assertions.assertEquals;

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
                diagnosis);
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
                        "START (UTC)          DURATION  EVENT",
                        "2030-01-01 01:00:00  28 s      member-down: e3",
                        "    e3 is suspended. Seen by e1, e3.",
                        "2030-01-01 02:00:00  28 s      member-down: e3",
                        "    e3 is silent. Seen by e1."),
                lines.stream().map(line -> line.replaceAll("\\P{Print}", "")).toList());
    }

    @Test
    void formatLast_longName_isOneLine() {
        for (IncidentKind kind : IncidentKind.values()) {
            for (int count : List.of(1, 1000)) {
                LastIncident last =
                        new LastIncident(kind, List.of("etcd-1.fra.example.com"), 5_000_000, count, 5_000_000);
                assertEquals(
                        1,
                        Timeline.formatLast(last, "etcd-agentctl history", 80).size(),
                        last::toString);
            }
        }
    }
}
