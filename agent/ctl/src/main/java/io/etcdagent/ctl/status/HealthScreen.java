package io.etcdagent.ctl.status;

import static io.etcdagent.ctl.terminal.Text.prefixed;

import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.ctl.operate.LockCommands;
import io.etcdagent.ctl.operate.RolloutFormatter;
import io.etcdagent.ctl.status.RowBudget.Section;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Paragraph;
import io.etcdagent.ctl.terminal.Table;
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
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Reason.Impact;
import io.etcdagent.protocol.ReasonKind;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Lays out a health report: the cause, its evidence, the members, and the next step. The agent decides what is said,
 * and in which order. The summary fits a terminal and counts what it leaves out, and the detailed view has everything.
 */
final class HealthScreen {

    /** The 24 rows of a terminal, less one for the shell's prompt. Each member beyond the third adds a row. */
    private static final int ROWS = 23;

    private static final int USUAL_MEMBERS = 3;

    /** How many paragraphs are shortened rather than left out: the cause, its quotation, and a change. */
    private static final int LEADING_PARAGRAPHS = 3;

    /** The rows that each of those gets ahead of the plan and the table. */
    private static final int MIN_PARAGRAPH_ROWS = 2;

    /** How many steps make up a correction, the start that applies it, and one alternative. */
    private static final int LEADING_STEPS = 3;

    private final HealthReport report;
    private final int columns;
    private final List<String> lastIncident;
    private final List<Reason> problems;

    HealthScreen(HealthReport report, String historyCommand, int columns) {
        LastIncident last = report.lastIncident();
        this.lastIncident = last == null ? List.of() : Timeline.formatLast(last, historyCommand, columns);
        this.report = report;
        this.columns = columns;
        this.problems = reasons(Impact.PROBLEM).toList();
    }

    /** A warning of either source: a reason or a check. */
    private record Warning(Section text, List<NextStep> steps) {}

    /**
     * Returns the summary. Its rows go to, in this order: the beginning of the cause and its evidence, the plan, the
     * table, the rest of that evidence, the agents' activity, further problems, warnings, and the warnings' steps.
     *
     * @param detailCommand the command line that shows the rest
     * @param merged whether the report combines several hosts. Their causes and plans are shown at any length
     */
    List<String> formatSummary(String detailCommand, boolean merged) {
        int rows = ROWS + Math.max(0, report.members().size() - USUAL_MEMBERS);
        int reserved = Paragraph.countRows(formatOmissions(99, 99, true, detailCommand), columns);
        RowBudget budget = new RowBudget(merged ? Integer.MAX_VALUE : rows - reserved, columns);

        List<Section> causes =
                formatCauses(problems).stream().map(budget::section).toList();
        List<Section> leading = causes.stream().limit(LEADING_PARAGRAPHS).toList();
        leading.forEach(section -> section.showMore(MIN_PARAGRAPH_ROWS));
        List<NextStep> steps = merged ? report.next() : selectSteps(report.next());
        Section plan = showPlan(budget, steps, detailCommand);
        Section table = budget.section(formatShortTable());
        table.showWhole();
        leading.forEach(section -> section.showMore(Integer.MAX_VALUE));
        Section activity = budget.section(formatActivity(/* detail= */ false));
        activity.showMore(MIN_PARAGRAPH_ROWS);
        for (Section cause : causes) {
            if (!cause.showWhole()) {
                break;
            }
        }
        Section tolerance = budget.section(formatTolerance());
        tolerance.showWhole();
        // Beside a present problem, a past one would read as its cause.
        Section incident = budget.section(problems.isEmpty() ? lastIncident : List.of());
        incident.showWhole();
        activity.showMore(Integer.MAX_VALUE);

        List<Warning> findings = reasons(Impact.WARNING)
                .filter(this::isRelevant)
                .map(reason -> new Warning(budget.section(formatWarning(reason)), List.of()))
                .toList();
        List<CheckView> warningChecks = warningChecks(merged);
        List<Warning> checks = warningChecks.stream()
                .filter(check -> problems.isEmpty() || check.id().equals(CheckView.PREFLIGHT))
                .map(check -> new Warning(budget.section(formatWarning(check)), check.next()))
                .toList();
        long hiddenWarnings = reasons(Impact.WARNING).count() + warningChecks.size();
        for (Warning warning : Stream.concat(findings.stream(), checks.stream()).toList()) {
            if (!warning.text().showWhole() && problems.isEmpty()) {
                warning.text().showMore(MIN_PARAGRAPH_ROWS);
            }
            hiddenWarnings -= warning.text().isHidden() ? 0 : 1;
        }

        List<Section> body = new ArrayList<>(causes);
        findings.forEach(warning -> body.add(warning.text()));
        body.addAll(List.of(activity, table, tolerance, incident));
        body.addAll(showWithSteps(budget, checks, steps));
        List<String> lines = new ArrayList<>();
        body.forEach(section -> lines.addAll(section.visibleLines()));
        boolean shortened = !body.stream().allMatch(Section::isComplete);
        lines.addAll(formatOmissions(hiddenWarnings, report.next().size() - steps.size(), shortened, detailCommand));
        lines.addAll(plan.visibleLines());
        return lines;
    }

    /** Returns everything, including consequences, Raft positions, endpoints and the checks that pass. */
    List<String> formatDetail() {
        List<String> lines = new ArrayList<>();
        formatCauses(Stream.concat(problems.stream(), reasons(Impact.CONSEQUENCE))
                        .toList())
                .forEach(lines::addAll);
        if (isAboutNode()) {
            lines.add("Cluster is " + format(report.cluster().verdict()));
        }
        reasons(Impact.WARNING).forEach(warning -> lines.addAll(formatWarning(warning)));
        lines.addAll(formatActivity(/* detail= */ true));
        if (!report.members().isEmpty()) {
            lines.add("");
            lines.addAll(HealthCommands.formatMembers(report.members(), null));
        }
        lines.addAll(formatTolerance());
        lines.addAll(lastIncident);
        lines.addAll(wrap("", formatUnit(report.node().unit())));
        lines.add("Agent version " + report.node().agentVersion()
                + prefixed(", cluster ", report.cluster().id()));
        lines.add("");
        if (report.checks().isEmpty()) {
            lines.add("No checks are enabled.");
        }
        report.checks().forEach(check -> lines.addAll(formatCheck(check)));
        lines.addAll(NoticeLayout.formatNextSteps(report.next(), columns));
        return lines;
    }

    /** Leaves out the minor steps that follow the first alternative, unless that would save only one. */
    private static List<NextStep> selectSteps(List<NextStep> plan) {
        int leading = LEADING_STEPS;
        for (int i = 0; i < plan.size(); i++) {
            if (plan.get(i).condition() == null) {
                // The step after it may say when it is unsafe.
                leading = Math.max(leading, i + 2);
            }
        }
        List<NextStep> selected = Stream.concat(
                        plan.stream().limit(leading),
                        plan.stream().skip(leading).filter(step -> !isMinor(step)))
                .toList();
        return plan.size() - selected.size() > 1 ? selected : plan;
    }

    /** Returns false for whatever could be the way back: a last resort, an operation, or a step on other hosts. */
    private static boolean isMinor(NextStep step) {
        return step.condition() == NextStep.Condition.OTHER
                && step.where().isHere()
                && step.actions() != null
                && RemoteSteps.actions(step).stream().allMatch(action -> action.request() == null);
    }

    /**
     * Shows all steps, or only where to read them. A part of a procedure could lack the condition that makes it safe.
     */
    private Section showPlan(RowBudget budget, List<NextStep> steps, String detailCommand) {
        Section plan = budget.section(NoticeLayout.formatNextSteps(steps, columns));
        if (!plan.showWhole()) {
            NextStep read = NextStep.forCaller("The steps do not fit this screen. To read them", detailCommand);
            plan = budget.section(NoticeLayout.formatNextSteps(List.of(read), columns));
            plan.showWhole();
        }
        return plan;
    }

    /** Returns the warnings, each followed by its steps if they fit and are not on the screen yet. */
    private List<Section> showWithSteps(RowBudget budget, List<Warning> warnings, List<NextStep> plan) {
        Set<NextStep> shown = new HashSet<>(plan);
        List<Section> sections = new ArrayList<>();
        for (Warning warning : warnings) {
            sections.add(warning.text());
            if (warning.text().isComplete() && !shown.containsAll(warning.steps())) {
                Section steps = budget.section(formatSteps(warning.steps()));
                steps.showWhole();
                sections.add(steps);
                shown.addAll(warning.steps());
            }
        }
        return sections;
    }

    /** Returns the line that counts what is left out, if anything is. */
    private static List<String> formatOmissions(long warnings, int steps, boolean shortened, String detailCommand) {
        List<String> parts = new ArrayList<>();
        if (warnings > 0) {
            parts.add(warnings + (warnings == 1 ? " other warning" : " other warnings"));
        }
        if (steps > 0) {
            parts.add(steps + " other steps");
        }
        if (shortened) {
            parts.add(parts.isEmpty() ? "More" : "and more");
        }
        return parts.isEmpty() ? List.of() : List.of(String.join(", ", parts) + ": " + detailCommand);
    }

    private Stream<Reason> reasons(Impact impact) {
        return report.reasons().stream().filter(reason -> reason.impact() == impact);
    }

    /**
     * Returns whether a warning belongs in the summary. During an incident, it must be about the agent's unfinished
     * work, or about an affected member. Beside a quotation, it must also have a different one.
     */
    private boolean isRelevant(Reason warning) {
        if (problems.isEmpty() || warning.is(ReasonKind.AGENT)) {
            return true;
        }
        if (warning.is(ReasonKind.CHECK)) {
            // Only counted, like the checks of this host.
            return false;
        }
        List<String> quoted = problems.stream()
                .flatMap(problem -> Stream.ofNullable(problem.logLine()))
                .toList();
        return problems.stream().anyMatch(problem -> !Collections.disjoint(problem.memberIds(), warning.memberIds()))
                && (warning.logLine() == null ? quoted.isEmpty() : !quoted.contains(warning.logLine()));
    }

    private List<String> wrap(String label, String message) {
        return Paragraph.wrapMessage(label, message, label.startsWith(" ") ? "      " : "    ", columns);
    }

    private boolean isAboutNode() {
        return report.node().stale()
                || (report.cluster().verdict() == Verdict.HEALTHY
                        && report.node().verdict() != Verdict.HEALTHY);
    }

    /** Returns a paragraph for each cause and each quotation. The first one begins with the verdict. */
    private List<List<String>> formatCauses(List<Reason> causes) {
        NodeHealth node = report.node();
        String verdict = isAboutNode()
                ? "Host " + node.host() + " is " + format(node.verdict())
                : "Cluster is " + format(report.cluster().verdict());
        List<List<String>> paragraphs = new ArrayList<>();
        for (Reason cause : causes) {
            paragraphs.add(wrap(paragraphs.isEmpty() ? verdict + ": " : "  ", cause.message()));
            if (cause.logLine() != null) {
                paragraphs.add(formatLogLine(cause));
            }
        }
        return causes.isEmpty() ? List.of(wrap("", verdict)) : paragraphs;
    }

    private List<String> formatLogLine(Reason reason) {
        return reason.logLine() == null ? List.of() : Paragraph.wrap("  Log: " + reason.logLine(), "      ", columns);
    }

    private List<String> formatWarning(Reason warning) {
        List<String> lines = new ArrayList<>(wrap(Color.YELLOW.apply("Warning: "), warning.message()));
        lines.addAll(formatLogLine(warning));
        return lines;
    }

    private List<String> formatWarning(CheckView check) {
        return wrap(Color.YELLOW.apply("Warning") + " (" + check.id() + "): ", check.message());
    }

    private static String format(Verdict verdict) {
        Color color = switch (verdict) {
            case HEALTHY -> Color.GREEN;
            case DEGRADED -> Color.YELLOW;
            case UNKNOWN, UNAVAILABLE -> Color.RED;
        };
        return color.apply(verdict.wireName());
    }

    private boolean has(ReasonKind kind) {
        return problems.stream().anyMatch(reason -> reason.is(kind));
    }

    /** Formats the running operation, the disruption record and the active rollout, if any. */
    private List<String> formatActivity(boolean detail) {
        List<String> lines = new ArrayList<>();
        OperationView operation = report.operation();
        if (operation != null) {
            lines.add(OperationRunner.formatTitle(operation) + ": "
                    + operation.state().wireName());
            lines.add("  Phase " + operation.phase().wireName() + prefixed(": ", operation.message()));
        }
        DisruptionView disruption = report.disruption();
        if (disruption != null && (detail || !has(ReasonKind.MAINTENANCE))) {
            lines.addAll(LockCommands.formatDisruption(disruption));
        }
        RolloutView rollout = report.rollout();
        if (rollout != null) {
            lines.addAll(RolloutFormatter.formatSummary(rollout));
        }
        return lines.stream().flatMap(line -> wrap("", line).stream()).toList();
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
        return wrap("", contradicts ? tolerance.summarize() + "." : tolerance.describe());
    }

    private List<String> formatShortTable() {
        if (report.members().isEmpty()) {
            return List.of();
        }
        Table table = new Table("NAME", "VERDICT", "ROLE", "VERSION", "DB SIZE", "");
        for (MemberHealth member : HealthCommands.sortByName(report.members())) {
            boolean hasOwnName = !member.name().isEmpty()
                    && report.members().stream()
                                    .filter(other -> other.name().equals(member.name()))
                                    .count()
                            == 1;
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

    /**
     * Returns the checks that warn, with those of the setup before the measurements. A critical check is among the
     * reasons, and a diagnosis includes what the preflight of its host has found.
     */
    private List<CheckView> warningChecks(boolean merged) {
        return report.checks().stream()
                .filter(check -> check.state() == CheckState.WARNING)
                .filter(check -> merged
                        || isSkippedPreflight(check)
                        || !(check.id().equals(CheckView.PREFLIGHT) && has(ReasonKind.DIAGNOSIS)))
                .sorted(Comparator.comparing(check -> check.threshold() != null))
                .toList();
    }

    private List<String> formatCheck(CheckView check) {
        String label =
                color(check.state()).apply("%-10s".formatted(check.state().wireName())) + Color.BOLD.apply(check.id());
        List<String> lines = new ArrayList<>(wrap(label + ": ", check.message()));
        lines.addAll(formatSteps(check.next()));
        Double threshold = check.threshold();
        String prefix = threshold == null ? "" : "Threshold: " + formatValue(threshold, check.unit()) + ". ";
        wrap("  ", prefix + check.rationale()).forEach(line -> lines.add(Color.FAINT.apply(line)));
        return lines;
    }

    private List<String> formatSteps(List<NextStep> steps) {
        return steps.stream()
                .flatMap(step -> NoticeLayout.formatStep(step, columns).stream())
                .toList();
    }

    /**
     * Returns whether a warning is that of a preflight which could not read the settings, and so counts no blockers.
     */
    private static boolean isSkippedPreflight(CheckView warning) {
        Double blockers = warning.value();
        return warning.id().equals(CheckView.PREFLIGHT) && blockers != null && blockers == 0;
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
