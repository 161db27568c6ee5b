package io.etcdagent.ctl.restart;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutReport.MemberReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Takes a {@link ClusterRestart} through its hosts as a rollout that every host shows, and ends at the first failure. Runs the
 * caller's {@link Hooks}, and follows a pause or an abort between members.
 */
public final class ClientRollout {

    private final ClusterRestart restart;
    private final List<Agent> listed;
    private final Hooks hooks;
    private final Console console;

    /** The hosts whose turn has begun. */
    private final Set<Agent> begun = new LinkedHashSet<>();

    private final Set<Agent> pendingAfterHooks = new LinkedHashSet<>();

    /**
     * Creates a rollout without recording it.
     *
     * @param listed all hosts in {@code --host}, of which the restart may have only some
     */
    public ClientRollout(ClusterRestart restart, List<? extends Agent> listed, Hooks hooks, Console console) {
        this.restart = restart;
        this.listed = List.copyOf(listed);
        this.hooks = hooks;
        this.console = console;
    }

    /** Returns the hosts whose turn has begun, and for which the hook after it has not succeeded. */
    public List<Agent> pendingAfterHooks() {
        return List.copyOf(pendingAfterHooks);
    }

    /** Like {@link ClusterRestart#check}, but does not wait for the members of another rollout. */
    public Optional<List<OperationView>> check() throws CommandException, InterruptedException {
        try {
            return checkRolloutAndHosts();
        } catch (CommandException e) {
            refuseForAnotherOrThrow(e);
            return Optional.empty();
        }
    }

    private Optional<List<OperationView>> checkRolloutAndHosts() throws CommandException, InterruptedException {
        try {
            if (refuseIfAnotherIsActive(listed.get(0))) {
                return Optional.empty();
            }
        } catch (CommandException e) {
            // The hosts' gates say better why a cluster does not answer.
            Optional<List<OperationView>> checks = restart.check();
            return checks.isEmpty() || refuseIfAnotherIsActive(listed.get(0)) ? Optional.empty() : checks;
        }
        return restart.check();
    }

    /** Names a rollout that has begun meanwhile as the cause of a failure, because it may be rebooting the host that was asked. */
    private void refuseForAnotherOrThrow(CommandException failure) throws CommandException {
        if (failure.failure().exitCode() == ExitCode.REFUSED || console.isInterrupted()) {
            throw failure;
        }
        for (Agent agent : listed) {
            try {
                if (refuseIfAnotherIsActive(agent)) {
                    return;
                }
                break;
            } catch (CommandException e) {
                failure.addSuppressed(e);
            }
        }
        throw failure;
    }

    private boolean refuseIfAnotherIsActive(Agent agent) throws CommandException {
        List<GateView> failed = agent.startRollout(toRequest(restart.agents()).withDryRun(true)).gates().stream()
                .filter(gate -> !gate.passed())
                .toList();
        if (!failed.isEmpty()) {
            console.showRefusal(Map.of(agent, failed));
        }
        return !failed.isEmpty();
    }

    private RolloutRequest toRequest(List<Agent> members) {
        return restart.task()
                .toRollout(members.stream().map(ClientRollout::idOf).toList())
                .withClientHost(console.hostName().orElse(null));
    }

    private static String idOf(Agent agent) {
        return Objects.requireNonNullElse(agent.node().memberId(), agent.node().memberName());
    }

    /** Runs the rollout. All hosts must have passed {@link #check}. */
    public ExitCode run() throws CommandException, IOException, InterruptedException {
        RolloutReporter reporter;
        try {
            List<Agent> members = Stream.concat(restart.done().stream(), restart.order().stream())
                    .toList();
            reporter = RolloutReporter.start(toRequest(members), listed, console);
        } catch (CommandException e) {
            refuseForAnotherOrThrow(e);
            return ExitCode.REFUSED;
        }
        restart.recordAs(reporter.id());
        ExitCode result = ExitCode.FAILED;
        try {
            result = restart.task().isUpgrade()
                    ? new ClusterUpgrade(restart, listed, console).run(() -> runNext(reporter))
                    : runAll(reporter);
            return result;
        } finally {
            reporter.end(describe(reporter, toState(result)));
        }
    }

    private RolloutState toState(ExitCode result) {
        if (result == ExitCode.OK) {
            return RolloutState.SUCCEEDED;
        }
        return console.isInterrupted() || result == ExitCode.UNREACHABLE
                ? RolloutState.INTERRUPTED
                : RolloutState.FAILED;
    }

    private ExitCode runAll(RolloutReporter reporter) throws CommandException, IOException, InterruptedException {
        ExitCode result = ExitCode.OK;
        while (result == ExitCode.OK && !restart.remaining().isEmpty()) {
            result = runNext(reporter);
        }
        return result;
    }

    /** Runs the task on the next of the remaining hosts, unless the rollout is paused just before that. */
    private ExitCode runNext(RolloutReporter reporter) throws CommandException, IOException, InterruptedException {
        awaitResumption(reporter);
        // The leader may have changed.
        Agent agent = restart.order().get(0);
        Optional<ExitCode> early = restart.awaitGates(agent);
        if (early.isPresent() || !beginTurn(agent, reporter)) {
            return early.orElse(ExitCode.OK);
        }
        String name = agent.node().memberName();
        runHook("--before", hooks.before(), agent, name + " was not stopped.");
        if (console.isInterrupted()) {
            console.showProgress(name + " was not stopped.");
            runAfter(agent);
            return ExitCode.FAILED;
        }
        ExitCode result = restart.takeTurn(agent);
        if (result == ExitCode.OK || result == ExitCode.REFUSED) {
            runAfter(agent);
        }
        return result;
    }

    private void awaitResumption(RolloutReporter reporter) throws CommandException, InterruptedException {
        RolloutView rollout = reporter.send(describe(reporter, null));
        if (rollout.state() == RolloutState.PAUSED) {
            console.showProgress(rollout.message() + " Waiting for 'rollout resume' or 'rollout abort'.");
        }
        while (rollout.state() == RolloutState.PAUSED && !console.isInterrupted()) {
            console.sleep(RolloutReport.INTERVAL);
            rollout = reporter.send(RolloutReport.heartbeat(reporter.id()));
        }
        if (!rollout.isActive()) {
            throw CommandException.failed(
                    Notice.of("No further member is stopped.").withDetail(rollout.message()));
        }
    }

    /** Returns false if the rollout was paused or aborted while the gates were checked. */
    private boolean beginTurn(Agent agent, RolloutReporter reporter) throws CommandException, InterruptedException {
        boolean permitted = false;
        reporter.avoid(agent);
        begun.add(agent);
        if (hooks.after() != null) {
            pendingAfterHooks.add(agent);
        }
        try {
            permitted = reporter.send(describe(reporter, null)).state() == RolloutState.RUNNING;
            return permitted;
        } finally {
            if (!permitted) {
                begun.remove(agent);
                pendingAfterHooks.remove(agent);
            }
        }
    }

    private void runAfter(Agent agent) throws CommandException, IOException, InterruptedException {
        runHook("--after", hooks.after(), agent, "No further member is stopped.");
        pendingAfterHooks.remove(agent);
    }

    private void runHook(String option, @Nullable String line, Agent agent, String consequence)
            throws CommandException, IOException, InterruptedException {
        if (line == null) {
            return;
        }
        String name = agent.node().memberName();
        console.showProgress("Running " + option + " for " + name + ".");
        int status = console.runHook(line, agent.node());
        if (status != 0) {
            throw CommandException.failed(
                    Notice.of(option + " failed for " + name + " with exit status " + status + ". " + consequence));
        }
    }

    /** A member whose turn has failed stays running, because only its own agent can tell how that has ended. */
    private RolloutReport describe(RolloutReporter reporter, @Nullable RolloutState end) {
        List<MemberReport> members = new ArrayList<>();
        for (Agent agent : restart.agents()) {
            RolloutMemberState state = restart.done().contains(agent)
                    ? (begun.contains(agent) ? RolloutMemberState.SUCCEEDED : RolloutMemberState.SKIPPED)
                    : (begun.contains(agent) ? RolloutMemberState.RUNNING : RolloutMemberState.PENDING);
            members.add(new MemberReport(idOf(agent), state));
        }
        return new RolloutReport(
                reporter.id(),
                members,
                hooks.after() == null
                        ? null
                        : pendingAfterHooks.stream().map(ClientRollout::idOf).toList(),
                end);
    }
}
