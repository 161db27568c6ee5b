package io.etcdagent.ctl.health;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.HostCommand;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import io.etcdagent.protocol.text.Paragraph;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import picocli.CommandLine.Command;

@Command(
        name = "diagnose",
        description = {
            "Show what is wrong, with all evidence and steps",
            "Works without quorum and while etcd is down. The exit status is 1 if a problem is found."
        },
        footer = {"  etcd-agentctl diagnose", "  etcd-agentctl diagnose -o json | jq -r '.reasons[0].id'"})
public final class DiagnoseCommand implements HostCommand {

    @Override
    public ExitCode run(EtcdAgentCtl ctl, AgentHost host) throws AgentException {
        DiagnosisReport report = host.client().diagnosis();
        // A consequence is worth showing only with its evidence.
        List<Reason> reasons = report.reasons().stream()
                .filter(reason -> !reason.is(Reason.Impact.CONSEQUENCE) || reason.caution() != null)
                .toList();
        boolean found = !report.healthy()
                || reasons.stream().anyMatch(reason -> reason.is(Reason.Impact.PROBLEM) || reason.caution() != null);
        ctl.print(host, report, view -> format(view.withReasons(reasons), found, ctl, ctl.steps(host)));
        return found ? ExitCode.FAILED : ExitCode.OK;
    }

    private static List<String> format(DiagnosisReport report, boolean found, EtcdAgentCtl ctl, RemoteSteps steps) {
        List<String> lines = new ArrayList<>();
        if (!found) {
            lines.add(Color.GREEN.apply("No problems found. ") + report.summary());
        }
        for (Reason reason : report.reasons()) {
            String other = reason.is(Reason.Impact.WARNING) ? "WARNING" : "ALSO";
            String label = lines.isEmpty() && !reason.is(Reason.Impact.WARNING)
                    ? Color.RED.apply("PROBLEM")
                    : Color.YELLOW.apply(other);
            lines.add(label + ' ' + reason.id() + ": " + reason.message());
            addLabeled("  Log:      ", Stream.ofNullable(reason.logLine()).toList(), lines);
            addLabeled("  Details:  ", reason.details(), lines);
            addLabeled("  Caution:  ", Stream.ofNullable(reason.caution()).toList(), lines);
            lines.addAll(NoticeLayout.formatSteps(steps.apply(reason.next().stream()
                    .filter(step -> !report.next().contains(step))
                    .toList())));
        }
        addLabeled("Not checked: ", report.skippedChecks(), lines);
        if (!report.healthy() && report.reasons().stream().allMatch(reason -> reason.caution() == null)) {
            lines.add("No known cause was found. "
                    + (report.logTail().isEmpty() ? "The etcd log is empty." : "Last lines of the etcd log:"));
            lines.addAll(NoticeLayout.indent(report.logTail()));
        }
        lines.addAll(NoticeLayout.formatNextSteps(steps.apply(report.next())));
        return Paragraph.wrap(lines, ctl.columns());
    }

    /** Adds the label before the first value, and aligns the remaining lines below that value. */
    private static void addLabeled(String label, List<String> values, List<String> lines) {
        String indent = " ".repeat(label.length());
        for (int i = 0; i < values.size(); i++) {
            lines.add((i == 0 ? label : indent) + values.get(i));
        }
    }
}
