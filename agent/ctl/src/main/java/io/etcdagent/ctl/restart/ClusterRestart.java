package io.etcdagent.ctl.restart;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EventFollower;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Has each host of a list run a {@link MemberRestart}. It only chooses the order and waits: each host finishes by itself,
 * and the disruption record keeps the next one from stopping too early. {@link ClientRollout} goes through the list.
 */
public final class ClusterRestart {

    private static final Duration REPORT_INTERVAL = Duration.ofMinutes(2);

    /** The way to the listed hosts. */
    public interface Login {

        /** Runs the task on the agent's host. Returns {@link ExitCode#UNREACHABLE} if its result has not arrived. */
        ExitCode restart(Agent agent, RestartTask task) throws CommandException, IOException, InterruptedException;

        /** Returns whether this process runs on the agent's host, and so ends with its reboot. */
        boolean isOwnHost(Agent agent);
    }

    private RestartTask task;
    private final List<Agent> agents;
    private final Login login;
    private final Console console;
    private final Turn turn;
    private final List<Agent> done = new ArrayList<>();
    private final List<Agent> remaining;

    public ClusterRestart(RestartTask task, List<? extends Agent> agents, Login login, Console console) {
        this.task = task;
        this.agents = List.copyOf(agents);
        this.login = login;
        this.console = console;
        this.turn = new Turn(console);
        this.remaining = new ArrayList<>(agents);
    }

    /** Returns the task, with the ID that its operations have. */
    public RestartTask task() {
        return task;
    }

    /** Makes the operations on the hosts the parts of this rollout. */
    void recordAs(String rolloutId) {
        task = task.withRequestId(rolloutId);
    }

    /** Returns the hosts that the task is for. */
    public List<Agent> agents() {
        return agents;
    }

    /** Returns the hosts on which the task has succeeded. */
    public List<Agent> done() {
        return List.copyOf(done);
    }

    /** Returns the hosts that still need the task. */
    public List<Agent> remaining() {
        return List.copyOf(remaining);
    }

    /** Returns the hosts that have had the task, but have not returned from their reboot or have lost a service. */
    public List<Agent> impaired() {
        return agents.stream()
                .filter(agent -> !done.contains(agent) && !remaining.contains(agent))
                .toList();
    }

    /**
     * Returns the order of the remaining hosts: the leader last, unless this process would not survive until then. In an upgrade,
     * a host that has only lost the new binary gets it back before the cluster version can rise.
     */
    public List<Agent> order() throws CommandException {
        if (remaining.size() <= 1) {
            return remaining();
        }
        List<MemberHealth> members = remaining.get(0).health().members();
        List<String> leaders = members.stream()
                .filter(MemberHealth::leader)
                .map(MemberHealth::id)
                .toList();
        List<String> outdated = ClusterUpgrade.findOutdated(task, members).stream()
                .map(MemberHealth::id)
                .toList();
        return remaining.stream()
                .sorted(Comparator.comparing((Agent agent) -> task.reboot() && login.isOwnHost(agent))
                        .thenComparing(agent -> outdated.contains(agent.node().memberId()))
                        .thenComparing(agent -> leaders.contains(agent.node().memberId())))
                .toList();
    }

    /**
     * Checks every host before any member is stopped, so that no run ends halfway for a reason that was known at its
     * beginning. A host that needs nothing counts as done. Each host checks again in its turn.
     *
     * @return the dry runs of the remaining hosts, or empty if the task must not begin
     */
    public Optional<List<OperationView>> check() throws CommandException, InterruptedException {
        List<OperationView> passed = new ArrayList<>();
        Map<Agent, List<GateView>> refused = new LinkedHashMap<>();
        for (Agent agent : orderOfChecks()) {
            // Other maintenance is waited for, unless the task is not going to begin anyway.
            OperationView result = task.options().dryRun() || !refused.isEmpty()
                    ? agent.run(task.dryRun())
                    : turn.take(agent, List.of(task.dryRun())).orElse(null);
            if (result == null) {
                console.showProgress("Nothing was stopped.");
                return Optional.empty();
            }
            List<GateView> failed =
                    result.gates().stream().filter(gate -> !gate.passed()).toList();
            if (!failed.isEmpty()) {
                refused.put(agent, failed);
            } else if (result.state() != OperationState.SUCCEEDED) {
                agent.showResult(result);
                return Optional.empty();
            } else if (result.skipped()) {
                console.showProgress(Objects.requireNonNull(result.notice()).summary());
                remaining.remove(agent);
                done.add(agent);
            } else {
                passed.add(result);
            }
        }
        if (!refused.isEmpty()) {
            console.showRefusal(refused);
            return Optional.empty();
        }
        return Optional.of(passed);
    }

    /**
     * Puts a member that is under maintenance first. An earlier run may have left it so, and then the others would wait for
     * it forever, while its own agent says what to do.
     */
    private List<Agent> orderOfChecks() throws CommandException {
        Optional<String> member =
                remaining.get(0).lock().map(LockView::disruption).map(DisruptionView::memberId);
        return order().stream()
                .sorted(Comparator.comparing(agent ->
                        member.filter(id -> id.equals(agent.node().memberId())).isEmpty()))
                .toList();
    }

    /** Runs the task on the only host, which needs no rollout. */
    public ExitCode runOnSingleHost() throws CommandException, IOException, InterruptedException {
        Agent agent = agents.get(0);
        Optional<ExitCode> early = awaitGates(agent);
        return early.isPresent() ? early.get() : takeTurn(agent);
    }

    /** Waits until the member could be stopped. Returns a result instead if it cannot be, or need not be. */
    Optional<ExitCode> awaitGates(Agent agent) throws CommandException, InterruptedException {
        OperationView check = turn.take(agent, List.of(task.dryRun())).orElse(null);
        if (check == null || console.isInterrupted()) {
            console.showProgress(agent.node().memberName() + " was not stopped.");
            return Optional.of(ExitCode.FAILED);
        }
        if (check.state() != OperationState.SUCCEEDED || check.skipped()) {
            agent.showResult(check);
            return Optional.of(noteResult(agent, ExitCode.of(check.state())));
        }
        if (ClusterUpgrade.findPrecautions(List.of(check)).isPresent()
                && ClusterUpgrade.findOutdated(task, agent.health().members()).size() == 1) {
            console.showProgress(agent.node().memberName() + " is the last member, and so the point of no return.");
        }
        return Optional.empty();
    }

    /** Runs the task on a host, and waits until its member is verified. */
    ExitCode takeTurn(Agent agent) throws CommandException, IOException, InterruptedException {
        return noteResult(agent, restart(agent));
    }

    private ExitCode noteResult(Agent agent, ExitCode result) {
        if (result == ExitCode.OK) {
            remaining.remove(agent);
            done.add(agent);
            turn.extendPatience();
        }
        return result;
    }

    /** Repeats the dry run of a host that should need nothing, and puts it back if it is done but does. Empty after a signal. */
    Optional<OperationView> recheck(Agent agent) throws CommandException, InterruptedException {
        Optional<OperationView> result = turn.take(agent, List.of(task.dryRun()));
        if (result.isPresent() && !result.get().skipped() && done.remove(agent)) {
            remaining.add(agent);
        }
        return result;
    }

    private ExitCode restart(Agent agent) throws CommandException, IOException, InterruptedException {
        ExitCode reported = login.restart(agent, task);
        // A reboot often ends the connection before the result has arrived.
        if (task.reboot() && (reported == ExitCode.OK || reported == ExitCode.UNREACHABLE)) {
            return awaitBoot(agent, reported);
        }
        if (reported == ExitCode.UNREACHABLE) {
            return resultUnknown(agent);
        }
        if (reported == ExitCode.OK) {
            // The command may have begun a reboot, after which a service can be missing.
            return console.isInterrupted() ? reported : awaitBoot(agent, reported);
        }
        try {
            task.findLastOperation(agent).ifPresent(last -> skipIfOnlyServicesFailed(agent, last));
        } catch (CommandException ignored) {
            // The host remains on the list.
        }
        return reported;
    }

    /** Takes a host off the list whose work is done, although a service has stopped. Repeating it would stop that again. */
    private void skipIfOnlyServicesFailed(Agent agent, OperationView last) {
        if (last.stoppedServices() != null
                && last.failure() == null
                && (!task.reboot() || last.kind().endsWithBoot())) {
            remaining.remove(agent);
        }
    }

    private ExitCode awaitBoot(Agent agent, ExitCode reported) throws InterruptedException {
        String name = agent.node().memberName();
        Duration deadline = console.elapsed().plus(EventFollower.RECONNECT_TIMEOUT);
        Duration nextReport = console.elapsed().plus(REPORT_INTERVAL.dividedBy(2));
        Agent neighbor = agents.stream()
                .filter(other -> !other.equals(agent))
                .findFirst()
                .orElse(agent);
        BootPoller poller = new BootPoller(agent, neighbor, console);
        while (!console.isInterrupted() && console.elapsed().compareTo(deadline) < 0) {
            boolean answered = true;
            try {
                OperationView last = task.findLastOperation(agent).orElse(null);
                if (last == null || (last.state() != OperationState.RUNNING && !last.awaitsBoot())) {
                    return conclude(agent, last, reported);
                }
            } catch (CommandException ignored) {
                // The host is down, as expected.
                answered = false;
            }
            if (console.elapsed().compareTo(nextReport) >= 0) {
                console.showProgress("Still waiting for " + name + ". " + describeState(agent));
                nextReport = console.elapsed().plus(REPORT_INTERVAL);
            }
            poller.await(answered);
        }
        if (reported == ExitCode.OK || holdsRebootLock(agent)) {
            remaining.remove(agent);
        }
        neighbor.showFailure(Notice.of(name
                        + (console.isInterrupted()
                                ? " is not back yet."
                                : " has not returned within " + Durations.format(EventFollower.RECONNECT_TIMEOUT)
                                        + "."))
                .withDetail("No other member can be stopped until it is healthy.")
                .withNext(NextStep.findCause().withPurpose("To see its state")));
        return ExitCode.FAILED;
    }

    private static String describeState(Agent agent) {
        try {
            return agent.health().reasons().stream()
                    .findFirst()
                    .map(Reason::message)
                    .orElse("");
        } catch (CommandException e) {
            return "Its agent does not respond.";
        }
    }

    /** Judges by the task's last operation on the host. A boot alone proves nothing: it may be another operator's, or a crash. */
    private ExitCode conclude(Agent agent, @Nullable OperationView last, ExitCode reported) {
        if (last != null && ((last.kind() == OperationKind.STOP_FOR_REBOOT && !last.skipped()) || last.hasLoss())) {
            agent.showResult(last);
            skipIfOnlyServicesFailed(agent, last);
            return ExitCode.of(last.state());
        }
        // No reboot was required, or the command has made it.
        boolean succeeded = reported == ExitCode.OK
                && (last == null
                        ? !task.reboot() || task.options().ifRequired()
                        : last.state() == OperationState.SUCCEEDED);
        return succeeded ? ExitCode.OK : resultUnknown(agent);
    }

    /** Asks the other hosts whether the agent has got as far as the reboot. */
    private boolean holdsRebootLock(Agent agent) {
        for (Agent other : agents) {
            try {
                if (!other.equals(agent)) {
                    return other.lock()
                            .map(LockView::disruption)
                            .filter(record -> record.kind() == OperationKind.REBOOT_LOCK
                                    && record.memberId().equals(agent.node().memberId()))
                            .isPresent();
                }
            } catch (CommandException ignored) {
                // The next host may know.
            }
        }
        return false;
    }

    private ExitCode resultUnknown(Agent agent) {
        Notice notice =
                Notice.of("Result unknown: the connection to " + agent.node().memberName() + " has ended.");
        if (!task.reboot()) {
            notice = notice.withDetail(
                    "That host starts etcd by itself once the command has ended, unless etcd-agentctl was killed there.");
        }
        if (!task.reboot() && !task.isUpgrade() && !console.isInterrupted()) {
            notice = notice.withDetail("If the command reboots the host, leave that to --reboot instead.");
        }
        agent.showFailure(notice.withNext(NextStep.here("To check its progress", Show.PROGRESS)));
        return ExitCode.UNREACHABLE;
    }
}
