package io.etcdagent.ctl.core;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Paragraph;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Lays out results, refusals and errors: one line for the outcome, then the causes, then the next commands.
 *
 * <pre>
 * Restart refused. Nothing was stopped.
 *   others-healthy  e3 (dcde0b7d26026c29) is unreachable: connection refused.
 * Next: on e3, run: etcd-agentctl health
 * </pre>
 *
 * <p>A gate that fails only because another gate fails is not listed.
 */
public final class NoticeLayout {

    private static final String INDENT = "  ";
    private static final Pattern CAPITALIZED_WORD = Pattern.compile("[A-Z][a-z]+\\b");

    private NoticeLayout() {}

    public static List<String> format(Notice notice, Color color) {
        return format(notice, color, List.of());
    }

    /** Formats a notice with the failed and overridden gates as its causes. */
    public static List<String> format(Notice notice, Color color, List<GateView> gates) {
        return format(notice, color, formatFailedGates(gates), gates);
    }

    /** Formats a notice with both passed and failed gates. */
    public static List<String> formatWithAllGates(Notice notice, Color color, List<GateView> gates) {
        return format(notice, color, formatAllGates(gates), gates);
    }

    private static List<String> format(Notice notice, Color color, List<String> gateLines, List<GateView> gates) {
        List<String> lines = new ArrayList<>();
        lines.add(color.apply(notice.summary()));
        lines.addAll(indent(notice.details()));
        lines.addAll(gateLines);
        lines.addAll(formatNextSteps(Stream.concat(remedySteps(gates).stream(), notice.next().stream())
                .toList()));
        return lines;
    }

    /** Formats the failed and overridden gates. */
    public static List<String> formatFailedGates(List<GateView> gates) {
        return formatGateTable(
                gates.stream()
                        .filter(gate -> !gate.passed() || gate.overridden())
                        .toList(),
                false);
    }

    /** Formats passed and failed gates with their status. Omits failures that are caused by another gate. */
    public static List<String> formatAllGates(List<GateView> gates) {
        return formatGateTable(gates, true);
    }

    private static List<String> formatGateTable(List<GateView> gates, boolean showStatus) {
        Table table = new Table();
        for (GateView gate : GateView.rootCauses(gates)) {
            String status = showStatus ? formatStatus(gate) + ' ' : "";
            table.addRow(status + Color.BOLD.apply(gate.name()), gate.evidence() + formatOverrideNote(gate));
            String remedy = gate.remedy();
            if (remedy != null && (!gate.passed() || gate.wasSkipped())) {
                table.addRow("", remedy);
            }
            if (gate.loss() != null) {
                table.addRow("", "Members whose data is given up: " + String.join(", ", gate.loss()));
            }
        }
        return indent(table.lines());
    }

    /**
     * Returns the gates that a dry run shows: those that have not simply passed, and those that say what would become of
     * the data. The others would push the plan off the screen.
     */
    public static List<GateView> selectNotable(List<GateView> gates) {
        return gates.stream()
                .filter(gate -> !gate.passed()
                        || gate.overridden()
                        || gate.wasSkipped()
                        || gate.is(GateId.DATA_SOURCE)
                        || gate.is(GateId.LOSS_ACCEPTED))
                .toList();
    }

    private static String formatStatus(GateView gate) {
        // The agent reports these gates as passed.
        if (gate.overridden() || gate.wasSkipped()) {
            return Color.YELLOW.apply("SKIP");
        }
        return gate.passed() ? Color.GREEN.apply("ok  ") : Color.RED.apply("FAIL");
    }

    private static String formatOverrideNote(GateView gate) {
        if (gate.overridden()) {
            return " (overridden)";
        }
        return gate.hard() || gate.passed() ? "" : " (can be overridden)";
    }

    /** Returns the commands that the failed gates suggest. */
    public static List<NextStep> remedySteps(List<GateView> gates) {
        return GateView.rootCauses(gates).stream()
                .filter(gate -> !gate.passed())
                .flatMap(gate -> gate.next().stream())
                .toList();
    }

    /** Formats the commands to run next, without duplicates. */
    public static List<String> formatNextSteps(List<NextStep> steps) {
        return formatNextSteps(steps, Integer.MAX_VALUE);
    }

    /** Formats the steps and breaks long lines. A command is never broken, so that it can be pasted. */
    public static List<String> formatNextSteps(List<NextStep> steps, int columns) {
        Map<String, NextStep> distinct = new LinkedHashMap<>();
        steps.forEach(step -> distinct.putIfAbsent(step.text(), step));
        List<String> lines = new ArrayList<>(distinct.size() > 1 ? List.of("Next:") : List.of());
        distinct.forEach((text, step) -> lines.addAll(
                distinct.size() > 1
                        ? formatStep(step, columns)
                        : wrap("Next: ", decapitalize(text), step, INDENT.repeat(4), columns)));
        return lines;
    }

    /** Formats one step of a list. */
    public static List<String> formatStep(NextStep step, int columns) {
        return wrap(INDENT, step.text(), step, INDENT.repeat(3), columns);
    }

    /** Breaks a line that ends with the step's command, if it has one, anywhere before that command. */
    private static List<String> wrap(String label, String text, NextStep step, String indent, int columns) {
        String line = label + text;
        String command = step.command();
        if (command == null || Paragraph.fits(line, columns)) {
            return Paragraph.wrapMessage(label, text, indent, columns);
        }
        List<String> lines = new ArrayList<>(
                Paragraph.wrap(line.substring(0, line.length() - command.length() - 1), indent, columns));
        lines.add(indent + command);
        return lines;
    }

    public static List<String> indent(List<String> lines) {
        return lines.stream().map(line -> INDENT + line).toList();
    }

    /** Lowercases the first letter, unless it starts an acronym such as NOSPACE. */
    private static String decapitalize(String text) {
        return CAPITALIZED_WORD.matcher(text).lookingAt()
                ? Character.toLowerCase(text.charAt(0)) + text.substring(1)
                : text;
    }
}
