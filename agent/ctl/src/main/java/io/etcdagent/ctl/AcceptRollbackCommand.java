package io.etcdagent.ctl;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.client.AgentException;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(
        name = "accept-rollback",
        description = {
            "Accept a restore that was made without the agent",
            "After a snapshot or a disk image was restored, the agents report lost writes, rolled-back members or another"
                    + " cluster, and restart nothing. Run this once, on the host of any restored member, to continue with"
                    + " the present data. It compares the members' data, which may need a longer --timeout, and aborts an"
                    + " active rollout. It is refused while two clusters are live."
        },
        footer = {"  etcd-agentctl accept-rollback --reason 'restored the nightly snapshot'"})
final class AcceptRollbackCommand implements Subcommand {

    @Mixin
    private final RequestOptions.ReasonOption reason = new RequestOptions.ReasonOption();

    @Option(
            names = "--force",
            description =
                    "Confirm what the agent cannot determine: that unreachable members of the previous cluster are"
                            + " down, or that data which cannot be compared is the same")
    private boolean force;

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
        AcceptRollbackRequest request = new AcceptRollbackRequest(reason.require("accept-rollback"), force);
        return ctl.print(ctl.request(agent -> agent.acceptRollback(request)), AcceptRollbackCommand::lines);
    }

    private static List<String> lines(AcceptedRollback result) {
        List<String> lines = new ArrayList<>();
        lines.add(Color.GREEN.apply("accepted cluster " + result.clusterId() + " at revision " + result.revision())
                + "; the other agents follow within seconds");
        if (result.abortedRollout() != null) {
            lines.add("aborted rollout " + result.abortedRollout());
        }
        for (String member : result.excluded()) {
            lines.add(member + " did not respond and may have other data; do not start it, but run on its host:"
                    + " etcd-agentctl recover --override data-unusable --reason 'the cluster was restored'");
        }
        lines.add(
                "restart clients that remember revisions, unless the restore used --bump-revision and --mark-compacted");
        return lines;
    }
}
