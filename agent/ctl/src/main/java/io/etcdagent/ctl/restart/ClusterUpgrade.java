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
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What an upgrade adds to a {@link ClusterRestart}: a backup before it, and a verification of the finished hosts after each step.
 * The checks of each host are gates of its stop. The members' versions show how far an upgrade has come.
 *
 * @param listed all hosts in {@code --host}, of which the restart may have only some
 */
public record ClusterUpgrade(ClusterRestart restart, List<Agent> listed, Console console) {
    private static final String INCOMPLETE = "The upgrade is not complete.";

    /** Gives the next of the remaining hosts its turn. */
    @FunctionalInterface
    interface NextHost {
        ExitCode run() throws CommandException, IOException, InterruptedException;
    }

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
    ExitCode run(NextHost next) throws CommandException, IOException, InterruptedException {
        RestartTask task = restart.task();
        List<String> outdatedAtFirst = findOutdated(task, listed.get(0).health().members()).stream()
                .map(MemberHealth::id)
                .toList();
        // Of the hosts that --members leaves out, some have gone first, and the others stay behind on purpose.
        Map<Boolean, List<Agent>> leftOut = listed.stream()
                .filter(agent -> !restart.agents().contains(agent))
                .collect(Collectors.partitioningBy(
                        agent -> outdatedAtFirst.contains(agent.node().memberId())));
        List<Agent> ahead = leftOut.getOrDefault(false, List.of());
        List<Agent> behind = leftOut.getOrDefault(true, List.of());
        if (!restart.remaining().isEmpty()) {
            Agent first = restart.order().get(0);
            console.showProgress("Backup on " + first.node().memberName() + ": "
                    + first.backUp(Objects.requireNonNull(task.options().targetVersion())));
        }
        Optional<List<String>> state = recheckDoneHosts(ahead);
        while (state.isPresent() && !restart.remaining().isEmpty()) {
            ExitCode result = next.run();
            if (result != ExitCode.OK) {
                return result;
            }
            state = recheckDoneHosts(ahead);
        }
        if (state.isEmpty()) {
            return ExitCode.FAILED;
        }
        // A member may have joined meanwhile.
        Agent agent = restart.done().get(0);
        List<String> outdated = findOutdated(task, agent.health().members()).stream()
                .filter(member -> behind.stream()
                        .noneMatch(host -> member.id().equals(host.node().memberId())))
                .map(MemberHealth::name)
                .toList();
        if (!outdated.isEmpty()) {
            agent.showFailure(describeLack(outdated));
            return ExitCode.FAILED;
        }
        state.get().forEach(console::showProgress);
        if (!behind.isEmpty()) {
            console.showProgress("To upgrade "
                    + Place.joinNames(behind.stream()
                            .map(host -> host.node().memberName())
                            .toList())
                    + " later, repeat the command without --members.");
        }
        return ExitCode.OK;
    }

    /**
     * Verifies that the hosts that are done still have the version. Configuration management may have put the old one back,
     * which would not start once the last member has been upgraded.
     *
     * @param ahead the other hosts that have the version
     * @return what the agents say about the cluster version, or empty if the upgrade must not go on
     */
    private Optional<List<String>> recheckDoneHosts(List<Agent> ahead) throws CommandException, InterruptedException {
        List<String> state = List.of();
        for (Agent agent :
                Stream.concat(ahead.stream(), restart.done().stream()).toList()) {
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
                .withDetail("etcd " + restart.task().options().targetVersion() + " is not running on "
                        + Place.joinNames(members) + ", or was replaced there.");
    }
}
