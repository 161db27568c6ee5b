package io.etcdagent.ctl.status;

import static io.etcdagent.ctl.terminal.Text.formatMember;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.HostCommand;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.protocol.GatesReport;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import java.util.List;
import picocli.CommandLine.Command;

@Command(
        name = "gates",
        description = {
            "Show whether the local member can be restarted",
            "A gate is a safety check that must pass before etcd is stopped. The exit status is 3 if a gate fails."
        },
        footer = {"  etcd-agentctl gates", "  etcd-agentctl gates -o json"})
public final class GatesCommand implements HostCommand {

    @Override
    public ExitCode run(EtcdAgentCtl ctl, AgentHost host) throws AgentException {
        GatesReport report = host.client().gates();
        ctl.print(host, report, view -> format(view, ctl.steps(host)));
        return report.passed() ? ExitCode.OK : ExitCode.REFUSED;
    }

    private static List<String> format(GatesReport report, RemoteSteps steps) {
        String member = formatMember(report.memberName(), report.memberId());
        Notice notice = Notice.of(member + (report.passed() ? " can be restarted now." : " cannot be restarted now."));
        return NoticeLayout.formatWithAllGates(
                notice, report.passed() ? Color.GREEN : Color.RED, steps.applyToGates(report.gates()));
    }
}
