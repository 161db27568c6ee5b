package io.etcdagent.ctl.operate;

import static io.etcdagent.ctl.terminal.Text.formatMember;

import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** The commands that remove a member. */
public final class MembershipCommands {

    private MembershipCommands() {}

    @Command(
            name = "leave",
            description = {
                "Remove the local member from the cluster",
                "Transfers leadership, removes the member permanently, stops etcd and moves its data aside. etcd is then"
                        + " blocked from starting until this host joins a cluster again, so it cannot create a new"
                        + " cluster by accident. Also use this to clean up a host whose member was already removed.",
                "Refused for the last voter, or if the remaining members would have no quorum."
            },
            footer = {"  etcd-agentctl leave --dry-run", "  etcd-agentctl leave --reason 'host retired'"})
    public static final class LeaveCommand extends OperationCommands.OperationCommand {
        @Mixin
        private final RequestOptions.ConfirmationOptions confirmation = new RequestOptions.ConfirmationOptions();

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            return confirmation.run(
                    ctl,
                    request(OperationKind.LEAVE),
                    plan -> question(formatMember(plan.memberName(), plan.memberId())));
        }
    }

    @Command(
            name = "remove",
            description = {
                "Remove a dead member from the cluster",
                "Run this on any other host. Also deletes the member's disruption record, so that other members can"
                        + " be restarted again. To remove a running member, run 'etcd-agentctl leave' on its"
                        + " host.",
                "Refused if the member is responding. A powered-off host is indistinguishable from a partitioned"
                        + " one. Use --override host-lost to confirm that the host is permanently lost."
            },
            footer = {
                "  etcd-agentctl remove etcd-3 --dry-run",
                "  etcd-agentctl remove etcd-3 --override host-lost --reason 'VM deleted'"
            })
    public static final class RemoveCommand extends OperationCommands.OperationCommand implements ClusterCommand {
        @Mixin
        private final RequestOptions.ConfirmationOptions confirmation = new RequestOptions.ConfirmationOptions();

        @Parameters(paramLabel = "MEMBER", description = "Name or ID, as shown by 'etcd-agentctl members'")
        private String member = "";

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            return confirmation.run(ctl, request(OperationKind.REMOVE).withMember(member), plan -> question(member));
        }
    }

    private static String question(String member) {
        return "Permanently remove " + member + " from the cluster?";
    }
}
