package io.etcdagent.ctl;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(
        name = "accept-rollback",
        description = {
            "Accept a restore that was performed without the agent",
            "After a snapshot or a disk image is restored, the agents report lost writes, rolled-back members or a"
                    + " cluster ID mismatch, and refuse all restarts. Run this once on any restored member to"
                    + " continue with the restored data. The command compares the members' data, which may need a"
                    + " longer --timeout, and aborts any active rollout. Refused while both the old and the restored cluster are running."
        },
        footer = {"  etcd-agentctl accept-rollback --reason 'restored the nightly snapshot'"})
final class AcceptRollbackCommand implements Subcommand {

    @Mixin
    private final RequestOptions.ReasonOption reason = new RequestOptions.ReasonOption();

    @Option(
            names = "--force",
            description = "Assume that unreachable members of the old cluster are down and that the members'"
                    + " data matches, even if this cannot be verified")
    private boolean force;

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
        AcceptRollbackRequest request = new AcceptRollbackRequest(reason.require("accept-rollback"), force);
        return ctl.print(ctl.request(agent -> agent.acceptRollback(request)), AcceptRollbackCommand::format);
    }

    private static List<String> format(AcceptedRollback result) {
        Notice notice = Notice.of("Accepted the current data of cluster " + result.clusterId() + " at revision "
                        + result.revision() + ".")
                .withDetail("The other agents will pick up the change within a few seconds.");
        if (result.abortedRollout() != null) {
            notice = notice.withDetail("Rollout " + result.abortedRollout() + " was aborted.");
        }
        for (String member : result.excluded()) {
            notice = notice.withDetail(member + " is unreachable and may have different data. Do not start it.");
        }
        notice = notice.withDetail(
                "Restart clients that cache revisions, unless the restore used --bump-revision and --mark-compacted.");
        return NoticeLayout.format(notice.withNext(result.next()), Color.GREEN);
    }
}
