package io.etcdagent.ctl.status;

import static io.etcdagent.ctl.terminal.Text.formatMember;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.client.AgentException;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;

@Command(
        name = "diagnose",
        description = {
            "Show the evidence for the diagnosis of the local member",
            "Works without quorum and while etcd is down. The exit status is 1 if a problem is found."
        },
        footer = {"  etcd-agentctl diagnose", "  etcd-agentctl diagnose -o json | jq -r '.findings[0].id'"})
public final class DiagnoseCommand implements Subcommand {

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
        DiagnosisReport report = ctl.agent().diagnosis();
        ctl.print(report, view -> format(view, ctl.steps()));
        return report.healthy() && report.findings().isEmpty() ? ExitCode.OK : ExitCode.FAILED;
    }

    private static List<String> format(DiagnosisReport report, RemoteSteps steps) {
        List<String> lines = new ArrayList<>();
        List<FindingView> findings = report.findings();
        if (findings.isEmpty()) {
            String subject = formatMember(report.memberName(), report.memberId()) + " on " + report.host();
            lines.add(
                    report.healthy()
                            ? Color.GREEN.apply("No problems found with " + subject + ".")
                            : Color.RED.apply(subject + " is unhealthy, but no known cause was found."));
            lines.add("  " + report.summary());
            lines.addAll(NoticeLayout.formatNextSteps(steps.apply(report.next())));
        }
        for (int i = 0; i < findings.size(); i++) {
            if (i > 0) {
                lines.add("");
            }
            addFinding(findings.get(i), i == 0 ? Color.RED.apply("PROBLEM") : Color.YELLOW.apply("ALSO"), steps, lines);
        }
        for (String skippedCheck : report.skippedChecks()) {
            lines.add("");
            lines.add(Color.YELLOW.apply("Not checked: ") + skippedCheck);
        }
        if (!report.healthy() && findings.isEmpty()) {
            lines.add("");
            lines.add(report.logTail().isEmpty() ? "The etcd log is empty." : "Last lines of the etcd log:");
            report.logTail().forEach(line -> lines.add("  " + line));
        }
        return lines;
    }

    private static void addFinding(FindingView finding, String label, RemoteSteps steps, List<String> lines) {
        lines.add(label + ' ' + finding.id() + ": " + finding.diagnosis());
        String evidence = finding.evidence();
        if (evidence != null) {
            lines.add("  Log:      " + evidence);
        }
        addLabeled("  Details:  ", finding.reasons(), lines);
        lines.add("  Caution:  " + finding.avoid());

        addLabeled(
                "  Next:     ",
                steps.apply(finding.nextSteps()).stream().map(NextStep::text).toList(),
                lines);
    }

    /** Adds the label before the first value, and aligns the remaining values below that value. */
    private static void addLabeled(String label, List<String> values, List<String> lines) {
        for (int i = 0; i < values.size(); i++) {
            lines.add((i == 0 ? label : " ".repeat(label.length())) + values.get(i));
        }
    }
}
