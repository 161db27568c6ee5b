package io.etcdagent.ctl;

import static io.etcdagent.ctl.terminal.Text.member;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GatesReport;
import io.etcdagent.protocol.client.AgentException;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;

@Command(
        name = "gates",
        description = {
            "Show why this node's member can or cannot be restarted",
            "A gate is a check that must pass before etcd is stopped. For each failed gate, this shows what to do next."
                    + " The exit status is 3 if a gate fails."
        },
        footer = {"  etcd-agentctl gates", "  etcd-agentctl gates -o json"})
final class GatesCommand implements Subcommand {

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
        GatesReport report = ctl.agent().gates();
        ctl.print(report, GatesCommand::lines);
        return report.passed() ? ExitCode.OK : ExitCode.REFUSED;
    }

    private static List<String> lines(GatesReport report) {
        List<String> lines = new ArrayList<>(all(report.gates()));
        String member = member(report.memberName(), report.memberId());
        lines.add(
                report.passed()
                        ? Color.GREEN.apply(member + " can be restarted now")
                        : Color.RED.apply(member + " cannot be restarted now"));
        return lines;
    }

    /** What was found at each gate, and what to do about those that fail. */
    static List<String> all(List<GateView> gates) {
        List<String> lines = new ArrayList<>();
        for (GateView gate : gates) {
            // An overridden gate is marked as passed, although it did not pass.
            String mark = gate.overridden()
                    ? Color.YELLOW.apply("SKIP")
                    : gate.passed() ? Color.GREEN.apply("ok  ") : Color.RED.apply("FAIL");
            String aside =
                    gate.overridden() ? " (overridden)" : gate.hard() || gate.passed() ? "" : " (can be overridden)";
            lines.add(mark + ' ' + Color.BOLD.apply(gate.name()) + aside + ": " + gate.evidence());
            gate.advice().forEach(line -> lines.add("     next: " + line));
        }
        return lines;
    }

    /** Only the gates that fail, including those that are overridden. */
    static List<String> notOpen(List<GateView> gates) {
        return all(gates.stream()
                .filter(gate -> !gate.passed() || gate.overridden())
                .toList());
    }
}
