package io.etcdagent.ctl.health;

import io.etcdagent.ctl.terminal.Text;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.HistoryEntry.Part;
import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.Incident;
import io.etcdagent.protocol.IncidentKind;
import io.etcdagent.protocol.LastIncident;
import io.etcdagent.protocol.RequestKind;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.protocol.text.Color;
import io.etcdagent.protocol.text.Paragraph;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Lays out the histories of one or more hosts in the order of time. What several hosts have seen or done is one row. */
final class Timeline {

    private static final DateTimeFormatter DATE = DateTimeFormatter.ISO_LOCAL_DATE.withZone(ZoneOffset.UTC);
    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("HH:mm:ss", Locale.ROOT).withZone(ZoneOffset.UTC);

    /** The time, the duration and the ID, which precede the text of a row. */
    private static final String COLUMNS = "%8s %7s  %-8s  ";

    private static final String INDENT = COLUMNS.formatted("", "", "");
    private static final String CAUSE_INDENT = " ".repeat(10);

    /** How far apart two hosts may date the same event: the interval of their checks, and the timeouts of one. */
    private static final Duration MAX_DETECTION_DELAY = Duration.ofSeconds(15);

    /**
     * The history of one host.
     *
     * @param clockOffset what is added to its times
     */
    record Source(HistoryView history, Duration clockOffset) {

        /** Aligns a history with the caller's clock. Whole seconds leave out the time that the response took. */
        static Source of(HistoryView history, Instant receivedAt) {
            Duration offset = Duration.between(Instant.parse(history.time()), receivedAt);
            return new Source(history, offset.truncatedTo(ChronoUnit.SECONDS));
        }

        /** Returns the aligned time. Null stands for the present. */
        private Instant align(@Nullable String time) {
            return Instant.parse(time == null ? history.time() : time).plus(clockOffset);
        }

        private HistoryEntry align(HistoryEntry entry) {
            return entry.withStartedAt(align(entry.startedAt()).toString())
                    .withEndedAt(alignEnd(entry.endedAt()))
                    .withParts(entry.parts().stream()
                            .map(part -> new Part(
                                    part.operationId(),
                                    part.requestId(),
                                    part.member(),
                                    align(part.startedAt()).toString(),
                                    alignEnd(part.endedAt()),
                                    part.requestedBy(),
                                    part.message()))
                            .toList());
        }

        private @Nullable String alignEnd(@Nullable String time) {
            return time == null ? null : align(time).toString();
        }
    }

    /** An incident according to one host. */
    private record Report(Source source, Incident incident, Instant start, Instant end) {

        /** Returns whether this is a degradation that only repeats the cause of a member's outage at that time. */
        private boolean retells(Report outage) {
            return incident.kind() == IncidentKind.DEGRADED
                    && outage.incident.kind() == IncidentKind.MEMBER_DOWN
                    && incident.members().equals(outage.incident.members())
                    && Objects.equals(incident.diagnosis(), outage.incident.diagnosis())
                    && start.isAfter(outage.start.minus(MAX_DETECTION_DELAY))
                    && end.isBefore(outage.end.plus(MAX_DETECTION_DELAY));
        }

        private boolean isRepeatedBy(Report later) {
            if (incident.kind() != later.incident.kind()) {
                return false;
            }
            if (incident.kind() == IncidentKind.ELECTION) {
                // Each host sees only some elections of a series, so neither the members nor the starts need agree.
                return later.start.isBefore(end.plus(MAX_DETECTION_DELAY));
            }
            // Between the occurrences of one entry, something else may have happened.
            boolean overlaps = incident.count() == 1 && later.start.isBefore(end);
            return incident.members().equals(later.incident.members())
                    && (overlaps || later.start.isBefore(start.plus(MAX_DETECTION_DELAY)));
        }
    }

    /**
     * A request, a part of one, or an incident.
     *
     * @param remark follows the event, on the same line if it fits
     * @param cause the sentences below an incident
     */
    private record Row(Instant start, String duration, String id, String event, String remark, String cause) {}

    private Timeline() {}

    /** Returns the requests of all hosts, each once and on the caller's clock. */
    static List<HistoryEntry> requests(Collection<Source> sources) {
        return HistoryEntry.merge(sources.stream()
                .flatMap(source -> source.history().requests().stream().map(source::align))
                .toList());
    }

    /** Returns the present on the clock of {@link #requests}. There must be a source. */
    static Instant now(Collection<Source> sources) {
        Source source = sources.iterator().next();
        return source.align(source.history().time());
    }

    static List<String> format(Collection<Source> sources, int columns) {
        List<Row> rows = new ArrayList<>();
        requests(sources).forEach(request -> rows.add(toRow(request, now(sources))));
        List<List<Report>> incidents = groupIncidents(sources);
        for (List<Report> reports : incidents) {
            if (incidents.stream().flatMap(List::stream).noneMatch(reports.get(0)::retells)) {
                rows.add(toRow(reports, sources.size() > 1));
            }
        }
        return rows.isEmpty() ? List.of("No requests or incidents are recorded.") : layOut(rows, columns);
    }

    /** Formats one request: what it was, who has asked for it, and its parts. */
    static List<String> formatParts(HistoryEntry request, Instant now, int columns) {
        Row whole = toRow(request, now);
        List<String> lines = new ArrayList<>();
        lines.add(whole.event() + Text.prefixed(" ", whole.remark()));
        lines.add("Requested by " + request.requestedBy() + (request.kind().isRollout() ? " (unverified)" : ""));
        lines.addAll(layOut(
                request.parts().stream().map(part -> toRow(request, part, now)).toList(), columns));
        return lines;
    }

    private static List<String> layOut(List<Row> rows, int columns) {
        List<String> lines = new ArrayList<>();
        String day = "";
        for (Row row : rows.stream().sorted(Comparator.comparing(Row::start)).toList()) {
            if (!day.equals(DATE.format(row.start()))) {
                day = DATE.format(row.start());
                lines.add(Color.BOLD.apply(day + " (UTC)"));
            }
            String line = COLUMNS.formatted(TIME.format(row.start()), row.duration(), row.id()) + row.event();
            if (row.remark().isEmpty() || Paragraph.fits(line + " " + row.remark(), columns)) {
                lines.add(line + Text.prefixed(" ", row.remark()));
            } else {
                lines.add(line);
                lines.add(INDENT + row.remark());
            }
            if (!row.cause().isEmpty()) {
                lines.add(CAUSE_INDENT + row.cause());
            }
        }
        return Paragraph.wrap(lines, columns);
    }

    /** Groups the reports of each incident. The closest are joined first, because some hosts may have missed one of two. */
    private static List<List<Report>> groupIncidents(Collection<Source> sources) {
        record Pair(int earlier, int later, Duration distance) {}
        List<Report> reports = sources.stream()
                .flatMap(source -> source.history().incidents().stream()
                        .map(incident -> new Report(
                                source,
                                incident,
                                source.align(incident.startedAt()),
                                source.align(incident.endedAt()))))
                .sorted(Comparator.comparing(Report::start))
                .toList();
        List<List<Report>> groupOf = new ArrayList<>();
        List<Pair> pairs = new ArrayList<>();
        for (int later = 0; later < reports.size(); later++) {
            groupOf.add(List.of(reports.get(later)));
            for (int earlier = 0; earlier < later; earlier++) {
                if (reports.get(earlier).isRepeatedBy(reports.get(later))) {
                    pairs.add(new Pair(
                            earlier,
                            later,
                            Duration.between(
                                    reports.get(earlier).start(),
                                    reports.get(later).start())));
                }
            }
        }
        pairs.sort(Comparator.comparing(Pair::distance));
        for (Pair pair : pairs) {
            List<Report> joined = Stream.concat(
                            groupOf.get(pair.earlier()).stream(), groupOf.get(pair.later()).stream())
                    .distinct()
                    .sorted(Comparator.comparing(Report::start))
                    .toList();
            boolean oneForEachHost =
                    joined.stream().map(Report::source).distinct().count() == joined.size();
            if (oneForEachHost || joined.get(0).incident().kind() == IncidentKind.ELECTION) {
                joined.forEach(report -> groupOf.set(reports.indexOf(report), joined));
            }
        }
        return groupOf.stream().distinct().toList();
    }

    private static Row toRow(HistoryEntry request, Instant now) {
        RequestOutcome outcome = request.outcome();
        String event = request.kind().describe(request.subject());
        if (outcome != RequestOutcome.SUCCEEDED) {
            event += " " + (outcome == RequestOutcome.FAILED ? Color.RED : Color.YELLOW).apply(outcome.wireName());
        }
        if (request.count() > 1) {
            event += " " + request.count() + " times";
        }
        // A new cluster concerns all members, and a removal only the one that it names.
        if (!request.kind().createsCluster() && request.kind() != RequestKind.REMOVE) {
            event += Text.prefixed(": ", String.join(", ", request.members()));
        }
        return new Row(
                Instant.parse(request.startedAt()),
                formatDuration(request.startedAt(), request.endedAt(), now),
                HistoryEntry.shorten(request.id()),
                event,
                request.reason().isEmpty() ? "" : "(" + request.reason() + ")",
                "");
    }

    private static Row toRow(HistoryEntry request, Part part, Instant now) {
        boolean otherCommand = part.operationId() != null
                && !request.id().equals(part.operationId())
                && !request.id().equals(part.requestId());
        return new Row(
                Instant.parse(part.startedAt()),
                formatDuration(part.startedAt(), part.endedAt(), now),
                HistoryEntry.shorten(Objects.requireNonNullElse(part.operationId(), "")),
                part.describe(),
                otherCommand ? "(by " + part.requestedBy() + ")" : "",
                "");
    }

    private static String formatDuration(String start, @Nullable String end, Instant now) {
        return Durations.format(Text.elapsed(start, end, now).orElseThrow().truncatedTo(ChronoUnit.SECONDS));
    }

    /** Returns the earliest start, the longest duration, and a diagnosed cause if any host has one. */
    private static Row toRow(List<Report> reports, boolean showHosts) {
        List<Incident> incidents = reports.stream().map(Report::incident).toList();
        Incident longest = Collections.max(
                incidents, Comparator.comparingLong(Incident::durationMillis).thenComparingInt(Incident::count));
        String detail = incidents.stream()
                .filter(incident -> incident.diagnosis() != null)
                .findFirst()
                .orElse(longest)
                .cause();
        long count = Math.max(
                longest.count(),
                incidents.stream()
                        .flatMap(incident -> Stream.ofNullable(incident.terms()))
                        .flatMap(List::stream)
                        .distinct()
                        .count());
        if (count > 1) {
            Instant end = Collections.max(reports.stream().map(Report::end).toList());
            detail += " Until " + DATE.format(end) + " " + TIME.format(end) + ".";
        }
        if (showHosts) {
            detail += reports.stream()
                    .map(report -> report.source().history().host())
                    .distinct()
                    .sorted()
                    .collect(Collectors.joining(", ", " Seen by ", "."));
        }
        return new Row(
                reports.get(0).start(),
                longest.kind() == IncidentKind.ELECTION
                        ? "-"
                        : Durations.format(Duration.ofSeconds(longest.durationMillis() / 1000)),
                "",
                Color.RED.apply(longest.kind().wireName())
                        + Text.prefixed(
                                ": ",
                                incidents.stream()
                                        .flatMap(incident -> incident.members().stream())
                                        .distinct()
                                        .collect(Collectors.joining(", ")))
                        + (count > 1 ? " (" + count + " times)" : "")
                        + (longest.endedAt() == null ? " (ongoing)" : ""),
                "",
                detail);
    }

    /** Returns the line for {@code health}. It leaves out the member's name if only that keeps it from fitting. */
    static String formatLast(LastIncident incident, String command, int columns) {
        String end = ", " + Durations.format(Duration.ofSeconds(incident.ageMillis() / 1000)) + " ago. See: "
                + Paragraph.keepTogether(command);
        String named = summarize(incident, String.join(", ", incident.members())) + end;
        String unnamed = summarize(incident, "member") + end;
        boolean shorten = !Paragraph.fits(named, columns) && Paragraph.fits(unnamed, columns);
        return shorten ? unnamed : named;
    }

    private static String summarize(LastIncident incident, String member) {
        boolean repeated = incident.count() > 1;
        String times = repeated ? " " + incident.count() + " times" : "";
        String extent =
                repeated ? times : " for " + Durations.format(Duration.ofSeconds(incident.durationMillis() / 1000));
        String summary = switch (incident.kind()) {
            case NO_QUORUM -> "no quorum" + extent;
            case MEMBER_DOWN -> member + " down" + extent;
            case PAUSE -> member + " paused" + extent;
            case DEGRADED -> "degraded" + extent;
            case ELECTION -> repeated ? incident.count() + " elections" : "an unplanned election";
            // After a crash, the duration is only an upper limit.
            case AGENT_DOWN -> "agent down" + times;
        };
        return "Last incident: " + summary;
    }
}
