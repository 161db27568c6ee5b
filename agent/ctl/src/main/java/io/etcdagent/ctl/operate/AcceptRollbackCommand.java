package io.etcdagent.ctl.operate;

import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.text.Color;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

@Command(
        name = "accept-rollback",
        description = {
            "Accept a restore that was performed without the agent",
            "After a snapshot or a disk image is restored, the agents report lost writes, rolled-back members or a"
                    + " cluster ID mismatch, and refuse all restarts. Run this once on any restored member to"
                    + " continue with the restored data. The command compares the members' data, which may need a"
                    + " longer --timeout, and aborts any active rollout. Refused while both the old and the restored cluster are running.",
            "Voters that are not serving are removed, so that they cannot return with the discarded data. You must type"
                    + " their names, or this member's name if there are none, or pass them with --accept-loss."
        },
        footer = {"  etcd-agentctl accept-rollback"})
public final class AcceptRollbackCommand implements ClusterCommand {

    @Mixin
    private final RequestOptions.ReasonOption reason = new RequestOptions.ReasonOption();

    @Mixin
    private final RequestOptions.LossOption loss = new RequestOptions.LossOption();

    @Mixin
    final RequestOptions.IgnoredYesOption yes = new RequestOptions.IgnoredYesOption();

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, IOException {
        try {
            return accept(ctl, loss.members());
        } catch (AgentProblemException e) {
            List<String> members = GateView.missingConsent(e.gates());
            if (members.isEmpty() || loss.members() != null || !ctl.terminal().interactive()) {
                throw e;
            }
            Failure.of(e, ctl.steps()).format().forEach(ctl.terminal()::printError);
            return ctl.confirmLoss(members) ? accept(ctl, members) : ctl.reportNotConfirmed();
        }
    }

    private ExitCode accept(EtcdAgentCtl ctl, @Nullable List<String> members) throws AgentException, CommandException {
        AcceptRollbackRequest request = new AcceptRollbackRequest(reason.text(), members);
        AcceptedRollback accepted = ctl.request(host -> host.client().acceptRollback(request));
        return ctl.print(accepted, result -> format(result, ctl.steps()));
    }

    private static List<String> format(AcceptedRollback result, RemoteSteps steps) {
        Notice notice = Notice.of("Accepted the current data of cluster " + result.clusterId() + " at revision "
                        + result.revision() + ".")
                .withDetail("The other agents will pick up the change within a few seconds.");
        if (result.abortedRollout() != null) {
            notice = notice.withDetail("The rollout was aborted.");
        }
        for (String member : result.excluded()) {
            notice = notice.withDetail(member + " was removed from the cluster. Its data is still on its host.");
        }
        notice = notice.withDetail(
                "Restart clients that cache revisions, unless the restore used --bump-revision and --mark-compacted.");
        return NoticeLayout.format(notice.withNext(steps.apply(result.next())), Color.GREEN);
    }
}
