package io.etcdagent.ctl.operate;

import static io.etcdagent.ctl.terminal.Text.formatMember;

import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.AlarmsView.AlarmView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(
        name = "alarms",
        synopsisSubcommandLabel = "[list|clear]",
        description = "List active alarms, or clear a NOSPACE alarm",
        footer = {"  etcd-agentctl alarms", "  etcd-agentctl alarms clear --dry-run"})
public class AlarmsCommand implements ClusterCommand {

    public static CommandLine commandLine() {
        return new CommandLine(new AlarmsCommand())
                .addSubcommand(new ListCommand())
                .addSubcommand(new ClearCommand());
    }

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
        return ctl.print(ctl.agent().alarms(), view -> format(view, ctl.steps()));
    }

    private static List<String> format(AlarmsView view, RemoteSteps steps) {
        if (view.alarms().isEmpty()) {
            return List.of("No active alarms.");
        }
        List<String> lines = new ArrayList<>();
        for (AlarmView alarm : view.alarms()) {
            lines.add(Color.RED.apply(alarm.alarm()) + " on "
                    + (alarm.memberName().isEmpty()
                            ? alarm.memberId() + " (not a member)"
                            : formatMember(alarm.memberName(), alarm.memberId())));
            lines.add("  " + alarm.description());
            lines.add("  " + alarm.remedy());
        }
        lines.addAll(
                NoticeLayout.formatNextSteps(steps.apply(List.of(NextStep.here("To see what to do", Show.CAUSE)))));
        return lines;
    }

    @Command(name = "list", description = "List active alarms", footer = "  etcd-agentctl alarms list")
    static final class ListCommand extends AlarmsCommand {}

    @Command(
            name = "clear",
            description = {
                "Reclaim space and clear a NOSPACE alarm",
                "Compacts the keyspace unless the files have room without that, defragments the members one at a time, and disarms the alarm. Current values"
                        + " are kept, but a compaction loses older revisions. Run this on one node only. If the agent is"
                        + " restarted before it finishes, run the command again.",
                "Refused while another alarm is active, a member is unhealthy, or the restart lock is held."
            },
            footer = {
                "  etcd-agentctl alarms clear --dry-run",
                "  etcd-agentctl alarms clear --keep-revisions 1000 --reason 'too many events'"
            })
    static final class ClearCommand implements ClusterCommand {

        @Mixin
        private final RequestOptions.ConfirmationOptions confirmation = new RequestOptions.ConfirmationOptions();

        @Option(
                names = "--keep-revisions",
                paramLabel = "N",
                description = "Number of old revisions to keep (default: 0)")
        private @Nullable Long keepRevisions;

        @Mixin
        private final RequestOptions.ReasonOption reason = new RequestOptions.ReasonOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            OperationRequest request = OperationRequest.of(OperationKind.CLEAR_ALARM)
                    .withReason(reason.text())
                    .withKeepRevisions(keepRevisions);
            return confirmation.run(ctl, request, plan -> "Current values are kept. Clear the alarm as shown above?");
        }
    }
}
