package io.etcdagent.ctl.operate;

import static io.etcdagent.ctl.terminal.Text.formatMember;

import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** The commands that remove a member. */
public final class MembershipCommands {

    private MembershipCommands() {}

    /** The base class of commands that show their plan and ask for confirmation. */
    private abstract static class MembershipCommand extends OperationCommands.OperationCommand {

        @Mixin
        private final RequestOptions.ConfirmationOptions confirmation = new RequestOptions.ConfirmationOptions();

        abstract OperationRequest request() throws CommandException;

        abstract String confirmationPrompt(OperationView plan);

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            return new OperationRunner(ctl).runIfConfirmed(request(), confirmation, this::confirmationPrompt);
        }
    }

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
    public static final class LeaveCommand extends MembershipCommand {

        @Override
        OperationRequest request() throws CommandException {
            return request(OperationKind.LEAVE);
        }

        @Override
        String confirmationPrompt(OperationView plan) {
            return "Permanently remove " + formatMember(plan.memberName(), plan.memberId()) + " from the cluster?";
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
    public static final class RemoveCommand extends MembershipCommand implements ClusterCommand {

        @Parameters(paramLabel = "MEMBER", description = "Name or ID, as shown by 'etcd-agentctl members'")
        private String member = "";

        @Override
        OperationRequest request() throws CommandException {
            return request(OperationKind.REMOVE).withMember(member);
        }

        @Override
        String confirmationPrompt(OperationView plan) {
            return "Permanently remove " + member + " from the cluster?";
        }
    }
}
