package io.etcdagent.ctl.operate;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Adds this host to a cluster. */
@Command(
        name = "join",
        description = {
            "Add this host to a cluster, optionally replacing a member",
            "Run this on the new host once etcd is configured with its own name, addresses and certificates. Its"
                    + " initial-cluster settings are ignored. The command lists the"
                    + " members and asks for confirmation. The host joins"
                    + " as a learner and is promoted once it has caught up. Old data is moved aside, and a failed join is undone.",
            "This is also how a host returns to a cluster that was rebuilt, restored or forked without it.",
            "With --replace, a dead member is removed first. To replace a running one, join, and then run 'leave' on its host.",
            "If the old data may have writes that the cluster lacks, you must type this member's name, or pass it with --accept-loss. --yes does not accept a loss."
        },
        footer = {
            "  etcd-agentctl join https://10.0.0.1:2379 --dry-run",
            "  etcd-agentctl join https://10.0.0.1:2379 --replace etcd-3"
        })
public final class JoinCommand extends OperationCommands.ReplacingCommand {

    @Parameters(paramLabel = "ENDPOINT", description = "Client URL of any voter in the cluster")
    private String endpoint = "";

    @Option(names = "--replace", paramLabel = "MEMBER", description = "Name or ID of the dead member to remove")
    private @Nullable String replace;

    @Mixin
    private final RequestOptions.ConfirmationOptions confirmation = new RequestOptions.ConfirmationOptions();

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, IOException, InterruptedException {
        if (!endpoint.matches("https?://[^/,]+:\\d+/?")) {
            throw CommandException.usage("ENDPOINT must be one client URL, such as https://10.0.0.1:2379.");
        }
        OperationRequest request = request(OperationKind.JOIN)
                .withEndpoint(endpoint.replaceFirst("/$", ""))
                .withMember(replace);
        return confirmation.run(ctl, request, this::confirmationPrompt);
    }

    private String confirmationPrompt(OperationView plan) {
        return "Add " + plan.memberName() + " to this cluster"
                + (replace == null ? "?" : ", and permanently remove the member that it replaces?");
    }
}
