package io.etcdagent.ctl.restart;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Place;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * What an upgrade adds to a {@link ClusterRestart}: a backup before it, and a verification of the finished hosts after each step.
 * The checks of each host are gates of its stop. Nothing is stored, because the members' versions show how far an upgrade
 * has come.
 */
public record ClusterUpgrade(RestartTask task, ClusterRestart restart, Console console) {
    private static final String INCOMPLETE = "The upgrade is not complete.";

    /** Returns what the operator must know before confirming, such as the point of no return. */
    public static Optional<String> findPrecautions(List<OperationView> dryRuns) {
        return dryRuns.stream()
                .flatMap(dryRun -> dryRun.gates().stream())
                .filter(gate -> gate.is(GateId.UPGRADE_PATH))
                .map(GateView::remedy)
                .filter(Objects::nonNull)
                .findFirst();
    }

    /**
     * Returns the members that an upgrade still has to change, or none for another task. Learners count too, because etcd raises
     * the cluster version only when they have the version.
     */
    public static List<MemberHealth> findOutdated(RestartTask task, List<MemberHealth> members) {
        return members.stream()
                .filter(member -> task.isUpgrade()
                        && !member.version().equals(task.options().targetVersion()))
                .toList();
    }

    /** Runs the upgrade. All hosts must have passed {@link ClusterRestart#check}. */
    public ExitCode run() throws CommandException, IOException, InterruptedException {
        if (!restart.remaining().isEmpty()) {
            Agent first = restart.order().get(0);
            console.showProgress("Backup on " + first.node().memberName() + ": "
                    + first.backUp(Objects.requireNonNull(task.options().targetVersion())));
        }
        Optional<List<String>> state = recheckDoneHosts();
        while (state.isPresent() && !restart.remaining().isEmpty()) {
            ExitCode result = restart.runNext();
            if (result != ExitCode.OK) {
                return result;
            }
            state = recheckDoneHosts();
        }
        if (state.isEmpty()) {
            return ExitCode.FAILED;
        }
        // A member may have joined meanwhile.
        Agent agent = restart.done().get(0);
        List<String> outdated = findOutdated(task, agent.health().members()).stream()
                .map(MemberHealth::name)
                .toList();
        if (!outdated.isEmpty()) {
            agent.showFailure(describeLack(outdated));
            return ExitCode.FAILED;
        }
        state.get().forEach(console::showProgress);
        return ExitCode.OK;
    }

    /**
     * Verifies that the hosts that are done still have the version. Configuration management may have put the old one back,
     * which would not start once the last member has been upgraded.
     *
     * @return what the agents say about the cluster version, or empty if the upgrade must not go on
     */
    private Optional<List<String>> recheckDoneHosts() throws CommandException, InterruptedException {
        List<String> state = List.of();
        for (Agent agent : restart.done()) {
            OperationView result = restart.recheck(agent).orElse(null);
            if (result == null) {
                return Optional.empty();
            }
            if (!result.skipped()) {
                List<String> causes = GateView.rootCauses(result.gates()).stream()
                        .filter(gate -> !gate.passed())
                        .map(GateView::evidence)
                        .toList();
                agent.showFailure(
                        causes.isEmpty()
                                ? describeLack(List.of(agent.node().memberName()))
                                : Notice.of(INCOMPLETE).withDetails(causes));
                return Optional.empty();
            }
            state = Objects.requireNonNull(result.notice()).details();
        }
        return Optional.of(state);
    }

    private Notice describeLack(List<String> members) {
        return Notice.of(INCOMPLETE)
                .withDetail("etcd " + task.options().targetVersion() + " is not running on " + Place.joinNames(members)
                        + ", or was replaced there.");
    }
}
