package io.etcdagent.ctl.status;

import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Paragraph;
import io.etcdagent.ctl.terminal.Text;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.Incident;
import io.etcdagent.protocol.IncidentKind;
import io.etcdagent.protocol.LastIncident;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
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
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Lays out the histories of one or more hosts in the order of time. An incident that several have seen is one row. */
final class Timeline {

    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("uuuu-MM-dd HH:mm:ss", Locale.ROOT).withZone(ZoneOffset.UTC);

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
    }

    /** An incident according to one host. */
    private record Report(Source source, Incident incident) {

        private Instant start() {
            return source.align(incident.startedAt());
        }

        private boolean isRepeatedBy(Report later) {
            Incident other = later.incident;
            // Between the occurrences of one entry, something else may have happened.
            boolean overlaps = incident.count() == 1 && later.start().isBefore(source.align(incident.endedAt()));
            return !source.equals(later.source)
                    && incident.kind() == other.kind()
                    && incident.members().equals(other.members())
                    && (overlaps || later.start().isBefore(start().plus(MAX_DETECTION_DELAY)));
        }
    }

    private record Row(Instant start, String duration, String event, String detail) {}

    private Timeline() {}

    static List<String> format(Collection<Source> sources, int columns) {
        List<Row> rows = new ArrayList<>();
        sources.forEach(source ->
                source.history().operations().forEach(operation -> rows.add(0, toRow(source, operation))));
        groupIncidents(sources).forEach(reports -> rows.add(toRow(reports, sources.size() > 1)));
        if (rows.isEmpty()) {
            return List.of("No incidents or operations are recorded.");
        }
        rows.sort(Comparator.comparing(Row::start));
        List<String> lines = new ArrayList<>(List.of(Color.BOLD.apply("START (UTC)          DURATION  EVENT")));
        for (Row row : rows) {
            String heading = "%s  %-8s  %s".formatted(TIME.format(row.start()), row.duration(), row.event());
            lines.addAll(Paragraph.wrap(heading, "    ", columns));
            lines.addAll(Paragraph.wrap("    " + row.detail(), "    ", columns));
        }
        return lines;
    }

    private static List<List<Report>> groupIncidents(Collection<Source> sources) {
        List<List<Report>> groups = new ArrayList<>();
        sources.stream()
                .flatMap(source -> source.history().incidents().stream().map(incident -> new Report(source, incident)))
                .sorted(Comparator.comparing(Report::start))
                .forEachOrdered(report -> groups.stream()
                        .filter(group -> group.stream().allMatch(earlier -> earlier.isRepeatedBy(report)))
                        .findFirst()
                        .ifPresentOrElse(
                                group -> group.add(report), () -> groups.add(new ArrayList<>(List.of(report)))));
        return groups;
    }

    private static Row toRow(Source source, OperationView operation) {
        Instant start = source.align(operation.startedAt());
        Notice notice = operation.notice();
        // A dry run, or an operation that has found nothing to do.
        boolean onlyChecked = operation.state() == OperationState.SUCCEEDED && operation.phase() == Phase.CHECK;
        return new Row(
                start,
                Durations.format(Duration.between(start, source.align(operation.endedAt()))
                        .truncatedTo(ChronoUnit.SECONDS)),
                operation.kind().wireName() + " "
                        + OperationRunner.color(operation.state())
                                .apply(
                                        onlyChecked
                                                ? "checked"
                                                : operation.state().wireName())
                        + Text.prefixed(": ", operation.memberName()),
                operation.id() + ": " + (notice == null ? operation.message() : notice.summary()));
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
        if (longest.count() > 1) {
            Report last = reports.get(incidents.indexOf(longest));
            detail += " Until " + TIME.format(last.source().align(longest.endedAt())) + ".";
        }
        if (showHosts) {
            detail += reports.stream()
                    .map(report -> report.source().history().host())
                    .sorted()
                    .collect(Collectors.joining(", ", " Seen by ", "."));
        }
        return new Row(
                reports.get(0).start(),
                longest.kind() == IncidentKind.ELECTION
                        ? "-"
                        : Durations.format(Duration.ofSeconds(longest.durationMillis() / 1000)),
                Color.RED.apply(longest.kind().wireName())
                        + Text.prefixed(": ", String.join(", ", longest.members()))
                        + (longest.count() > 1 ? " (" + longest.count() + " times)" : "")
                        + (longest.endedAt() == null ? " (ongoing)" : ""),
                detail);
    }

    /** Returns the line for {@code health}. It leaves out the member's name if only that keeps it from fitting. */
    static List<String> formatLast(LastIncident incident, String command, int columns) {
        String end = ", " + Durations.format(Duration.ofSeconds(incident.ageMillis() / 1000)) + " ago. See: " + command;
        String named = summarize(incident, String.join(", ", incident.members())) + end;
        String unnamed = summarize(incident, "member") + end;
        boolean shorten = !Paragraph.fits(named, columns) && Paragraph.fits(unnamed, columns);
        return Paragraph.wrapMessage("", shorten ? unnamed : named, "    ", columns);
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
