package io.etcdagent.ctl.health;

import static io.etcdagent.ctl.terminal.Text.prefixed;

import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.health.RowBudget.Section;
import io.etcdagent.ctl.operate.LockCommands;
import io.etcdagent.ctl.operate.RolloutFormatter;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FailureTolerance;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.LastIncident;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Reason.Impact;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.text.Color;
import io.etcdagent.protocol.text.Paragraph;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Lays out a health report: the cause, its evidence, the members, and the next step. The agent decides what is said,
 * and in which order. The summary fits a terminal and counts what it leaves out, and the detailed view has everything.
 */
final class HealthScreen {

    /** The 24 rows of a terminal, less one for the shell's prompt. */
    private static final int ROWS = 23;

    /** How many paragraphs are shortened rather than left out: the cause, its quotation, and a change. */
    private static final int LEADING_PARAGRAPHS = 3;

    /** The rows that each of those gets ahead of the plan and the table. */
    private static final int MIN_PARAGRAPH_ROWS = 2;

    /** How many warnings are shown beside a problem. */
    private static final int WARNINGS_BESIDE_PROBLEM = 2;

    /**
     * A paragraph above the table.
     *
     * @param isEvidence whether it is a quotation or a list of changes, which is cut before any cause is
     */
    private record Cause(List<String> lines, boolean isEvidence) {}

    private final HealthReport report;
    private final int columns;
    private final List<String> lastIncident;
    private final List<Reason> problems;

    HealthScreen(HealthReport report, String historyCommand, int columns) {
        LastIncident last = report.lastIncident();
        this.lastIncident = last == null ? List.of() : List.of(Timeline.formatLast(last, historyCommand, columns));
        this.report = report;
        this.columns = columns;
        this.problems = reasons(Impact.PROBLEM).toList();
    }

    /**
     * Returns the summary. Its rows go to, in this order: the whole cause, the beginning of its evidence, the plan, the
     * table, the rest of that evidence, further problems, and the warnings.
     *
     * @param detailCommand the command line that shows the rest
     * @param otherWays the lines that say where the plan's other steps are
     * @param merged whether the report combines several hosts. Their causes and plans are shown at any length
     */
    List<String> formatSummary(String detailCommand, List<String> otherWays, boolean merged) {
        int reserved =
                Paragraph.countRows(formatWarningsHeading(99), columns) + Paragraph.countRows(otherWays, columns);
        RowBudget budget = new RowBudget(merged && !problems.isEmpty() ? Integer.MAX_VALUE : ROWS - reserved, columns);
        List<Cause> paragraphs = formatCauses(problems);
        List<Section> causes =
                paragraphs.stream().map(cause -> budget.section(cause.lines())).toList();
        List<Section> leading = causes.stream().limit(LEADING_PARAGRAPHS).toList();
        List<Section> statements = IntStream.range(0, leading.size())
                .filter(index -> !paragraphs.get(index).isEvidence())
                .mapToObj(leading::get)
                .toList();

        causes.get(0).showRegardless();
        leading.stream().skip(1).limit(1).forEach(section -> section.showMore(MIN_PARAGRAPH_ROWS));
        Section plan = showPlan(budget, nextSteps(), detailCommand);
        leading.stream().filter(Section::isHidden).forEach(section -> section.showMore(MIN_PARAGRAPH_ROWS));
        Section table = budget.section(formatShortTable());
        table.showWhole();
        statements.forEach(section -> section.showMore(Integer.MAX_VALUE));
        leading.forEach(section -> section.showMore(Integer.MAX_VALUE));
        for (Section cause : causes) {
            if (!cause.showWhole()) {
                break;
            }
        }
        // Beside a present problem, a past one would read as its cause.
        Section state = budget.section(Stream.of(
                        formatTolerance(),
                        formatWorkInProgress(),
                        problems.isEmpty() ? lastIncident : List.<String>of())
                .flatMap(List::stream)
                .toList());
        state.showWhole();

        List<Section> body =
                Stream.concat(causes.stream(), Stream.of(table, state)).toList();
        List<String> lines = new ArrayList<>();
        body.forEach(section -> lines.addAll(section.visibleLines()));
        List<String> warnings = showWarnings(budget);
        lines.addAll(
                warnings.isEmpty() && !body.stream().allMatch(Section::isComplete)
                        ? List.of("More: " + Paragraph.keepTogether(detailCommand))
                        : warnings);
        lines.addAll(plan.visibleLines());
        lines.addAll(otherWays);
        return lines;
    }

    /** Returns the plan, or for a healthy cluster, the step of the first warning. */
    private List<NextStep> nextSteps() {
        return report.next().isEmpty() && problems.isEmpty()
                ? reasons(Impact.WARNING).findFirst().map(Reason::next).orElse(List.of())
                : report.next();
    }

    /** Shows as many warnings as fit. The first may take more rows, because the next step is about it. */
    private List<String> showWarnings(RowBudget budget) {
        Collection<List<Reason>> groups = reasons(Impact.WARNING)
                .collect(Collectors.groupingBy(Reason::statement, LinkedHashMap::new, Collectors.toList()))
                .values();
        List<String> lines = new ArrayList<>();
        int shown = 0;
        for (List<Reason> group : groups) {
            boolean leads = shown == 0 && problems.isEmpty();
            List<String> text = new ArrayList<>(List.of("  " + describe(group)));
            text.addAll(leads ? formatLogLine(group.get(0)) : List.of());
            String caution = group.get(0).caution();
            // A healthy cluster invites the restart that would end it.
            text.addAll(
                    caution != null && group.get(0).is(DiagnosisId.PREFLIGHT)
                            ? List.of("      " + caution)
                            : List.of());
            Section section = budget.section(text);
            section.showMore(shown == 0 ? LEADING_PARAGRAPHS * MIN_PARAGRAPH_ROWS : MIN_PARAGRAPH_ROWS);
            lines.addAll(section.visibleLines());
            shown += section.isHidden() ? 0 : 1;
            if (section.isHidden() || (shown == WARNINGS_BESIDE_PROBLEM && !problems.isEmpty())) {
                break;
            }
        }
        if (shown > 0) {
            lines.addAll(0, formatWarningsHeading(groups.size() - shown));
        } else if (!groups.isEmpty()) {
            lines.add("No room for warnings (" + groups.size() + " more with --detail).");
        }
        return lines;
    }

    private static List<String> formatWarningsHeading(int hidden) {
        return List.of(
                Color.YELLOW.apply("Warnings") + " (" + (hidden == 0 ? "" : hidden + " ") + "more with --detail):");
    }

    /** Describes the same warning of several hosts in one sentence. */
    private String describe(List<Reason> group) {
        List<String> hosts = new ArrayList<>();
        for (MemberHealth member : HealthCommands.sortByName(report.members())) {
            group.stream()
                    .filter(reason ->
                            reason.summary() != null && reason.memberIds().contains(member.id()))
                    .findFirst()
                    .ifPresent(reason -> hosts.add(
                            member.name() + (reason.measurement() == null ? "" : " (" + reason.measurement() + ")")));
        }
        return hosts.isEmpty()
                ? group.get(0).message()
                : group.get(0).summary() + " on " + Place.joinWords(hosts) + ".";
    }

    /** Names the running rollout or operation, unless a problem does. */
    private List<String> formatWorkInProgress() {
        RolloutView rollout = report.rollout();
        OperationView operation = report.operation();
        if (problems.stream().anyMatch(reason -> reason.is(DiagnosisId.MAINTENANCE))) {
            return List.of();
        }
        if (rollout != null && rollout.state() == RolloutState.RUNNING) {
            return List.of("In progress: " + rollout.describeProgress() + ".");
        }
        return operation == null
                ? List.of()
                : List.of("In progress: " + operation.kind().wireName() + " on " + operation.memberName()
                        + prefixed(": ", operation.message()));
    }

    /** Returns everything, including consequences, Raft positions, endpoints and the checks that pass. */
    List<String> formatDetail() {
        List<String> lines = new ArrayList<>();
        formatCauses(Stream.concat(problems.stream(), reasons(Impact.CONSEQUENCE))
                        .toList())
                .forEach(cause -> lines.addAll(cause.lines()));
        if (isAboutNode()) {
            lines.add("Cluster is " + format(report.cluster().verdict()));
        }
        lines.addAll(formatActivity());
        if (!report.members().isEmpty()) {
            lines.add("");
            lines.addAll(HealthCommands.formatMembers(report.members()));
        }
        lines.addAll(formatTolerance());
        lines.addAll(lastIncident);
        lines.add(formatUnit(report.node().unit()));
        lines.add("Agent version " + report.node().agentVersion()
                + prefixed(", cluster ", report.cluster().id()));
        lines.add("");
        if (report.checks().isEmpty()) {
            lines.add("No checks are enabled.");
        }
        report.checks().forEach(check -> lines.addAll(formatCheck(check)));
        List<Reason> warnings = reasons(Impact.WARNING).toList();
        lines.addAll(warnings.isEmpty() ? List.of() : List.of(Color.YELLOW.apply("Warnings") + ":"));
        for (Reason warning : warnings) {
            lines.add("  " + warning.message());
            lines.addAll(formatLogLine(warning));
            lines.addAll(NoticeLayout.indent(NoticeLayout.formatSteps(warning.next())));
        }
        lines.addAll(NoticeLayout.formatNextSteps(report.next()));
        return Paragraph.wrap(lines, columns);
    }

    /**
     * Shows all steps, or only where to read them. A part of a procedure could lack the condition that makes it safe.
     */
    private Section showPlan(RowBudget budget, List<NextStep> steps, String detailCommand) {
        Section plan = budget.section(NoticeLayout.formatNextSteps(steps));
        if (!plan.showWhole()) {
            NextStep read = NextStep.forCaller("The steps do not fit this screen. To read them", detailCommand);
            plan = budget.section(NoticeLayout.formatNextSteps(List.of(read)));
            plan.showWhole();
        }
        return plan;
    }

    private Stream<Reason> reasons(Impact impact) {
        return report.reasons().stream().filter(reason -> reason.impact() == impact);
    }

    private boolean isAboutNode() {
        return report.node().stale()
                || (report.cluster().verdict() == Verdict.HEALTHY
                        && report.node().verdict() != Verdict.HEALTHY);
    }

    /** Returns a paragraph for each cause and each quotation. The first one begins with the verdict. */
    private List<Cause> formatCauses(List<Reason> causes) {
        NodeHealth node = report.node();
        String verdict = isAboutNode()
                ? "Host " + node.host() + " is " + format(node.verdict())
                : "Cluster is " + format(report.cluster().verdict());
        List<Cause> paragraphs = new ArrayList<>();
        for (Reason cause : causes) {
            paragraphs.add(new Cause(
                    List.of((paragraphs.isEmpty() ? verdict + ": " : "  ") + cause.message()),
                    cause.is(DiagnosisId.CHANGED)));
            if (cause.logLine() != null) {
                paragraphs.add(new Cause(formatLogLine(cause), /* isEvidence= */ true));
            }
            if (cause.is(DiagnosisId.UNIQUE_WRITES)) {
                paragraphs.add(new Cause(NoticeLayout.formatSteps(cause.next()), /* isEvidence= */ false));
            }
        }
        return causes.isEmpty() ? List.of(new Cause(List.of(verdict), /* isEvidence= */ false)) : paragraphs;
    }

    private List<String> formatLogLine(Reason reason) {
        return reason.logLine() == null ? List.of() : List.of("  Log: " + reason.logLine());
    }

    private static String format(Verdict verdict) {
        Color color = switch (verdict) {
            case HEALTHY -> Color.GREEN;
            case DEGRADED -> Color.YELLOW;
            case UNKNOWN, UNAVAILABLE -> Color.RED;
        };
        return color.apply(verdict.wireName());
    }

    /** Formats the running operation, the disruption record and the active rollout, if any. */
    private List<String> formatActivity() {
        List<String> lines = new ArrayList<>();
        OperationView operation = report.operation();
        if (operation != null) {
            lines.add(OperationRunner.formatTitle(operation) + ": "
                    + operation.state().wireName());
            lines.add("  Phase " + operation.phase().wireName() + prefixed(": ", operation.message()));
        }
        DisruptionView disruption = report.disruption();
        if (disruption != null) {
            lines.addAll(LockCommands.formatDisruption(disruption));
            lines.add("  Operation " + disruption.operation() + ", fencing token "
                    + Long.toUnsignedString(disruption.token()));
        }
        RolloutView rollout = report.rollout();
        if (rollout != null) {
            lines.addAll(RolloutFormatter.formatSummary(rollout));
        }
        return lines;
    }

    /** Formats the failure tolerance, without the number of healthy voters if the table would contradict it. */
    private List<String> formatTolerance() {
        FailureTolerance tolerance = report.cluster().failureTolerance();
        if (tolerance == null) {
            return List.of();
        }
        long shownAsHealthy = report.members().stream()
                .filter(member -> member.verdict() == MemberVerdict.HEALTHY)
                .count();
        boolean contradicts = shownAsHealthy < tolerance.healthyVoters()
                || report.members().stream().anyMatch(this::isImpaired);
        return List.of(contradicts ? tolerance.summarize() + "." : tolerance.describe());
    }

    private List<String> formatShortTable() {
        if (report.members().isEmpty()) {
            return List.of();
        }
        Table table = new Table("NAME", "VERDICT", "ROLE", "VERSION", "DB SIZE", "");
        List<String> names = report.members().stream().map(MemberHealth::name).toList();
        for (MemberHealth member : HealthCommands.sortByName(report.members())) {
            boolean hasOwnName = !member.name().isEmpty() && Collections.frequency(names, member.name()) == 1;
            table.addRow(
                    hasOwnName ? member.name() : member.id(),
                    isImpaired(member) ? format(Verdict.DEGRADED) : HealthCommands.formatVerdict(member),
                    HealthCommands.formatRole(member),
                    HealthCommands.orDash(member.version()),
                    HealthCommands.formatSize(member.dbSize()),
                    member.id().equals(report.node().memberId()) ? "(this host)" : "");
        }
        return Stream.concat(Stream.of(""), table.lines().stream()).toList();
    }

    /** Returns whether the member serves but a problem is about it, so that it must not be shown as healthy. */
    private boolean isImpaired(MemberHealth member) {
        return member.verdict() == MemberVerdict.HEALTHY
                && problems.stream().anyMatch(reason -> reason.memberIds().contains(member.id()));
    }

    private List<String> formatCheck(CheckView check) {
        String label =
                color(check.state()).apply("%-10s".formatted(check.state().wireName())) + Color.BOLD.apply(check.id());
        List<String> lines = new ArrayList<>(List.of(label + ": " + check.message()));
        lines.addAll(check.state() == CheckState.WARNING ? List.of() : NoticeLayout.formatSteps(check.next()));
        Double threshold = check.threshold();
        String prefix = threshold == null ? "" : "Threshold: " + formatValue(threshold, check.unit()) + ". ";
        lines.add("  " + Color.FAINT.apply(prefix + check.rationale()));
        return lines;
    }

    private static String formatUnit(UnitView unit) {
        String result = unit.result();
        return "Unit " + formatActiveState(unit)
                + (unit.subState().isEmpty() || unit.subState().equals(unit.activeState())
                        ? ""
                        : " (" + unit.subState() + ')')
                + (result.isEmpty() || result.equals("success") ? "" : " (Result: " + result + ')')
                + prefixed(" since ", unit.since())
                + formatPid(unit);
    }

    private static String formatActiveState(UnitView unit) {
        return unit.name() + (unit.activeState().equals("failed") ? " has " : " is ") + unit.activeState();
    }

    private static String formatPid(UnitView unit) {
        return unit.mainPid() == 0 ? "" : ", pid " + unit.mainPid();
    }

    private static Color color(CheckState state) {
        return switch (state) {
            case OK -> Color.GREEN;
            case WARNING -> Color.YELLOW;
            case CRITICAL -> Color.RED;
            case UNKNOWN -> Color.FAINT;
        };
    }

    private static String formatValue(double value, String unit) {
        return switch (unit) {
            case "percent" -> formatNumber(value) + "%";
            case "seconds" -> Durations.format(Durations.ofSeconds(value));
            default -> formatNumber(value);
        };
    }

    private static String formatNumber(double value) {
        return String.format(Locale.ROOT, value == Math.rint(value) ? "%.0f" : "%.1f", value);
    }
}
