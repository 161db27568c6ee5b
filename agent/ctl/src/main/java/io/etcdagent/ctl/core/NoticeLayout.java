package io.etcdagent.ctl.core;

import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.ctl.terminal.Text;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.text.Color;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * Lays out results, refusals and errors: one line for the outcome, then the causes, then the next commands.
 *
 * <pre>
 * Restart refused. Nothing was stopped.
 *   others-healthy  e3 is unreachable: connection refused.
 * Next: on e3, run: etcd-agentctl health
 * </pre>
 *
 * <p>A gate that fails only because another gate fails is not listed.
 */
public final class NoticeLayout {

    private static final String INDENT = "  ";

    private NoticeLayout() {}

    public static List<String> format(Notice notice, Color color) {
        return format(notice, color, List.of());
    }

    /** Formats a notice with the failed and overridden gates as its causes. */
    public static List<String> format(Notice notice, Color color, List<GateView> gates) {
        return format(notice, color, formatFailedGates(gates), gates);
    }

    /** Formats a notice whose summary goes on with its cause, if a single gate has failed. */
    static List<String> formatWithCause(Notice notice, Color color, List<GateView> gates) {
        List<GateView> causes = GateView.rootCauses(gates);
        if (causes.size() != 1) {
            return format(notice, color, gates);
        }
        String summary = Text.continueSentence(notice.summary(), causes.get(0).evidence());
        Notice joined = new Notice(summary, notice.details(), notice.next())
                .withDetails(Stream.ofNullable(causes.get(0).remedy()).toList());
        return format(joined, color, List.of(), gates);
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
        return indent(table.wrappableLines());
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
        List<String> texts =
                steps.stream().map(NextStep::textForTerminal).distinct().toList();
        if (texts.size() <= 1) {
            return texts.stream()
                    .map(text -> "Next: " + Text.decapitalize(text))
                    .toList();
        }
        return Stream.concat(Stream.of("Next:"), indent(texts).stream()).toList();
    }

    /** Formats steps as the items of a list. */
    public static List<String> formatSteps(List<NextStep> steps) {
        return indent(steps.stream().map(NextStep::textForTerminal).toList());
    }

    public static List<String> indent(List<String> lines) {
        return lines.stream().map(line -> INDENT + line).toList();
    }
}
