package io.etcdagent.ctl.restart;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Place;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * What an upgrade adds to a {@link ClusterRestart}: a backup before it, and a verification of the whole cluster after it.
 * The checks of each host are gates of its stop. Nothing is stored, because the members' versions show how far an upgrade
 * has come.
 */
public record ClusterUpgrade(RestartTask task, ClusterRestart restart, Console console) {

    /** Returns what the operator must know before confirming, such as the point of no return. */
    public static Optional<String> findPrecautions(List<OperationView> dryRuns) {
        return dryRuns.stream()
                .flatMap(dryRun -> dryRun.gates().stream())
                .filter(gate -> gate.is(GateId.UPGRADE_PATH))
                .map(GateView::remedy)
                .filter(Objects::nonNull)
                .findFirst();
    }

    /** Returns the names of those voters that are not known to run the task's version. */
    public static List<String> findOutdated(RestartTask task, List<MemberHealth> members) {
        return members.stream()
                .filter(member -> !member.learner()
                        && !member.version().equals(task.options().targetVersion()))
                .map(MemberHealth::name)
                .toList();
    }

    /** Runs the upgrade. All hosts must have passed {@link ClusterRestart#check}. */
    public ExitCode run() throws CommandException, IOException, InterruptedException {
        if (!restart.remaining().isEmpty()) {
            Agent first = restart.order().get(0);
            console.showProgress("Backup on " + first.node().memberName() + ": " + first.backUp());
        }
        ExitCode result = restart.run();
        return result == ExitCode.OK ? verify(restart.done().get(0)) : result;
    }

    /** Judges by what runs now. Configuration management may have put the old version back, or a member may have joined. */
    private ExitCode verify(Agent agent) throws CommandException, InterruptedException {
        OperationView repeated = agent.run(task.dryRun());
        List<String> outdated = findOutdated(task, agent.health().members());
        if (repeated.skipped() && outdated.isEmpty()) {
            Objects.requireNonNull(repeated.notice()).details().forEach(console::showProgress);
            return ExitCode.OK;
        }
        List<String> causes = outdated.isEmpty()
                ? repeated.gates().stream()
                        .filter(gate -> !gate.passed())
                        .map(GateView::evidence)
                        .toList()
                : List.of("etcd " + task.options().targetVersion() + " is not running on " + Place.joinNames(outdated)
                        + ".");
        agent.showFailure(
                Notice.of("The upgrade is not complete.").withDetails(causes).withNext(NextStep.findCause()));
        return ExitCode.FAILED;
    }
}
