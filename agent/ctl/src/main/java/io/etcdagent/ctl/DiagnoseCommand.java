package io.etcdagent.ctl;

import static io.etcdagent.ctl.terminal.Text.member;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.DiagnosisReport.RuledOutView;
import io.etcdagent.protocol.client.AgentException;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;

@Command(
        name = "diagnose",
        description = {
            "Explain why this node's member is down or unhealthy",
            "Works without quorum and while etcd is down. The exit status is 1 if anything is wrong."
        },
        footer = {"  etcd-agentctl diagnose", "  etcd-agentctl diagnose -o json | jq -r '.findings[0].id'"})
final class DiagnoseCommand implements Subcommand {

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
        DiagnosisReport report = ctl.agent().diagnosis();
        ctl.print(report, DiagnoseCommand::lines);
        return report.healthy() && report.findings().isEmpty() ? ExitCode.OK : ExitCode.FAILED;
    }

    private static List<String> lines(DiagnosisReport report) {
        List<String> lines = new ArrayList<>();
        List<FindingView> findings = report.findings();
        if (findings.isEmpty()) {
            String subject = member(report.memberName(), report.memberId()) + " on " + report.host();
            lines.add(
                    report.healthy()
                            ? Color.GREEN.apply("nothing is wrong with " + subject)
                            : Color.RED.apply("something is wrong with " + subject + ", but the cause is unknown"));
            lines.add("  " + report.summary());
        }
        for (int i = 0; i < findings.size(); i++) {
            if (i > 0) {
                lines.add("");
            }
            addFinding(findings.get(i), i == 0 ? Color.RED.apply("PROBLEM") : Color.YELLOW.apply("also"), lines);
        }
        for (RuledOutView ruledOut : report.ruledOut()) {
            lines.add("");
            lines.add(Color.FAINT.apply("ruled out: ") + ruledOut.id() + ". " + ruledOut.reason());
            lines.add("  log line:   " + ruledOut.line());
        }
        for (String unavailable : report.skippedChecks()) {
            lines.add("");
            lines.add(Color.YELLOW.apply("could not be checked: ") + unavailable);
        }
        if (!report.healthy() && findings.isEmpty()) {
            lines.add("");
            lines.add(report.logTail().isEmpty() ? "etcd logged nothing" : "last lines of the etcd log:");
            report.logTail().forEach(line -> lines.add("  " + line));
        }
        return lines;
    }

    private static void addFinding(FindingView finding, String label, List<String> lines) {
        lines.add(label + ' ' + finding.id() + ": " + finding.diagnosis());
        String evidence = finding.evidence();
        if (evidence != null) {
            lines.add("  log line:   " + evidence);
        }
        finding.reasons().forEach(reason -> lines.add("  because:    " + reason));
        finding.nextSteps().forEach(step -> lines.add("  next:       " + step));
        lines.add("  caution:    " + finding.avoid());
        lines.add("  recover:    "
                + switch (finding.recovery()) {
                    case RECOMMENDED -> "fixes this, by replacing the member";
                    case NOT_RECOMMENDED -> "does not fix this";
                    case OPERATOR_DECISION -> "may or may not fix this; you have to decide";
                });
    }
}
