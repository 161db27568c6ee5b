package io.etcdagent.ctl.status;

import static io.etcdagent.ctl.terminal.Text.formatDuration;
import static io.etcdagent.ctl.terminal.Text.prefixed;

import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.operate.LockCommands;
import io.etcdagent.ctl.operate.RolloutFormatter;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Paragraph;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.protocol.FailureTolerance;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Reason.Impact;
import io.etcdagent.protocol.ReasonKind;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/**
 * Lays out a health report: the outcome, the causes, the members, and the next step. The agent decides what is said,
 * and in which order. Consequences, Raft positions and endpoints are shown only in detail.
 */
final class HealthScreen {

    private static final double SECONDS_PER_DAY = 86_400;

    private final HealthReport report;
    private final boolean detail;

    /** Whether the report combines several hosts, so that a diagnosis and a check may be of different ones. */
    private final boolean merged;

    private final int columns;
    private final List<Reason> reasons;
    private final List<String> lines = new ArrayList<>();

    private HealthScreen(HealthReport report, boolean detail, boolean merged, int columns) {
        this.report = report;
        this.detail = detail;
        this.merged = merged;
        this.columns = columns;
        this.reasons = report.reasons();
    }

    static List<String> format(HealthReport report, boolean detail, boolean merged, int columns) {
        HealthScreen screen = new HealthScreen(report, detail, merged, columns);
        screen.addReasons();
        screen.addActivity();
        screen.addMembers();
        screen.addChecks();
        screen.lines.addAll(NoticeLayout.formatNextSteps(report.next(), columns));
        return screen.lines;
    }

    private void add(String indent, String text) {
        lines.addAll(Paragraph.wrap(indent + text, indent + "    ", columns));
    }

    private void addReasons() {
        NodeHealth node = report.node();
        Verdict cluster = report.cluster().verdict();
        boolean aboutNode = node.stale() || (cluster == Verdict.HEALTHY && node.verdict() != Verdict.HEALTHY);
        String prefix =
                aboutNode ? "Host " + node.host() + " is " + format(node.verdict()) : "Cluster is " + format(cluster);
        List<Reason> causes = reasons.stream()
                .filter(reason ->
                        reason.impact() == Impact.PROBLEM || (detail && reason.impact() == Impact.CONSEQUENCE))
                .toList();
        if (causes.isEmpty()) {
            lines.add(prefix);
        }
        for (Reason cause : causes) {
            if (lines.isEmpty()) {
                add("", prefix + ": " + cause.message());
            } else {
                add("  ", cause.message());
            }
            addLogLine(cause);
        }
        if (aboutNode) {
            lines.add("Cluster is " + format(cluster));
        }
        reasons.stream().filter(reason -> reason.impact() == Impact.WARNING).forEach(warning -> {
            add("", Color.YELLOW.apply("Warning: ") + warning.message());
            addLogLine(warning);
        });
    }

    private void addLogLine(Reason reason) {
        if (reason.logLine() != null) {
            add("  ", "etcd's log: " + reason.logLine());
        }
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
        return reasons.stream().anyMatch(reason -> reason.is(kind) && reason.impact() == Impact.PROBLEM);
    }

    /** Adds the running operation, the disruption record and the active rollout, if any. */
    private void addActivity() {
        OperationView operation = report.operation();
        if (operation != null) {
            add(
                    "",
                    OperationRunner.formatTitle(operation) + ": "
                            + operation.state().wireName());
            add("  ", "Phase " + operation.phase().wireName() + prefixed(": ", operation.message()));
        }
        DisruptionView disruption = report.disruption();
        if (disruption != null && (detail || !has(ReasonKind.MAINTENANCE))) {
            LockCommands.formatDisruption(disruption).forEach(line -> add("", line));
        }
        RolloutView rollout = report.rollout();
        if (rollout != null) {
            RolloutFormatter.formatSummary(rollout).forEach(line -> add("", line));
        }
    }

    private void addMembers() {
        if (!report.members().isEmpty()) {
            lines.add("");
            lines.addAll(detail ? HealthCommands.formatMembers(report.members(), null) : formatShortTable());
        }
        FailureTolerance tolerance = report.cluster().failureTolerance();
        if (tolerance != null) {
            add("", tolerance.describe());
        }
        if (detail) {
            lines.add(formatUnit(report.node().unit()));
            lines.add("Agent version " + report.node().agentVersion()
                    + prefixed(", cluster ", report.cluster().id()));
        }
    }

    private List<String> formatShortTable() {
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
        return table.lines();
    }

    /** Returns whether the member serves but a problem is about it, so that it must not be shown as healthy. */
    private boolean isImpaired(MemberHealth member) {
        return member.verdict() == MemberVerdict.HEALTHY
                && reasons.stream()
                        .anyMatch(reason -> reason.impact() == Impact.PROBLEM
                                && reason.memberIds().contains(member.id()));
    }

    /**
     * Adds the checks that warn, or all checks in the detailed view. The short view avoids repetition: a critical check
     * is among the reasons, and a diagnosis includes what the preflight has found.
     */
    private void addChecks() {
        List<CheckView> checks = report.checks().stream()
                .filter(check -> detail || check.state() == CheckState.WARNING)
                .filter(check -> detail
                        || merged
                        || isSkippedPreflight(check)
                        || !(check.id().equals(CheckView.PREFLIGHT) && has(ReasonKind.DIAGNOSIS)))
                .toList();
        if (checks.isEmpty()) {
            lines.addAll(detail ? List.of("", "No checks are enabled.") : List.of());
            return;
        }
        lines.add("");
        if (!detail) {
            checks.forEach(this::addWarning);
            return;
        }
        Table table = new Table();
        for (CheckView check : checks) {
            table.addRow(
                    color(check.state()).apply(check.state().wireName()),
                    Color.BOLD.apply(check.id()),
                    check.message());
            check.steps().forEach(step -> table.addRow("", "", step.text()));
            Double threshold = check.threshold();
            String prefix = threshold == null ? "" : "Threshold: " + formatValue(threshold, check.unit()) + ". ";
            table.addRow("", "", Color.FAINT.apply(prefix + check.rationale()));
        }
        lines.addAll(NoticeLayout.indent(table.lines()));
    }

    private void addWarning(CheckView check) {
        String text = Color.YELLOW.apply("Warning") + " (" + check.id() + "): " + check.message();
        List<NextStep> manual =
                check.steps().stream().takeWhile(NextStep::isManual).toList();
        if (isSkippedPreflight(check)) {
            add("", text);
            // Not wrapped, so that its command can be pasted.
            lines.add("    " + NextStep.join(manual));
        } else {
            add("", (text + " " + NextStep.join(manual)).strip());
        }
        check.steps().stream()
                .skip(manual.size())
                .forEach(step -> lines.addAll(NoticeLayout.formatStep(step, columns)));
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
            case "seconds" -> formatSeconds(value);
            default -> formatNumber(value);
        };
    }

    private static String formatSeconds(double value) {
        if (value < 1) {
            return formatNumber(value * 1000) + " ms";
        }
        return value < SECONDS_PER_DAY
                ? formatDuration(Duration.ofMillis(Math.round(value * 1000)))
                : formatNumber(value / SECONDS_PER_DAY) + " d";
    }

    private static String formatNumber(double value) {
        return String.format(Locale.ROOT, value == Math.rint(value) ? "%.0f" : "%.1f", value);
    }
}
