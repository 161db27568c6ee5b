package io.etcdagent.ctl.operate;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.GuardResponse;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(
        name = "guard",
        description = {
            "Acquire the lock for a pending systemd job",
            "When enabled, etcd-agent-guard.service delays 'systemctl restart' and reboots so that only one member is"
                    + " down at a time. The service runs this command while the job is pending. See THE GUARD in etcd-agent(8).",
            "The exit status is 0 if the job may proceed, 3 if it must be canceled, and 1 if it must wait."
        },
        footer = {"  systemctl enable --now etcd-agent-guard", "  etcd-agentctl reboot-lock guard --job restart"})
public final class GuardCommand implements Subcommand {

    /**
     * The hidden parent command. The command line must not change, because a guard that was started before a package
     * upgrade runs the new binary.
     */
    @Command(
            name = "reboot-lock",
            hidden = true,
            description = "Used by etcd-agent-guard.service",
            footer = "  systemctl enable --now etcd-agent-guard")
    private static final class Parent {}

    @Option(names = "--job", required = true, paramLabel = "TYPE", description = "restart or reboot")
    private GuardRequest.Job job = GuardRequest.Job.RESTART;

    @Option(names = "--no-wait", description = "Decide without waiting for another member")
    private boolean lastAttempt;

    public static CommandLine commandLine() {
        return new CommandLine(new Parent()).addSubcommand(new GuardCommand());
    }

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
        GuardResponse response = ctl.agent().guard(new GuardRequest(job, lastAttempt));
        ctl.print(response, result -> NoticeLayout.format(result.notice(), Color.PLAIN));
        return switch (response.decision()) {
            case PROCEED -> ExitCode.OK;
            case WAIT -> ExitCode.FAILED;
            case REFUSE -> ExitCode.REFUSED;
        };
    }
}
