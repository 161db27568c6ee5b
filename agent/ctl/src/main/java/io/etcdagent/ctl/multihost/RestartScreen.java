package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.core.Interruption;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.restart.Agent;
import io.etcdagent.ctl.restart.ClusterRestart;
import io.etcdagent.ctl.restart.Console;
import io.etcdagent.ctl.restart.MemberRestart;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Text;
import io.etcdagent.datadir.files.CurrentUser;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;

/** Checks and confirms a restart with a command or a reboot, and connects its procedure to the terminal and the hosts. */
public final class RestartScreen implements Console {

    private final EtcdAgentCtl ctl;
    private final RestartTask task;
    private final Interruption interruption;

    public RestartScreen(EtcdAgentCtl ctl, RestartTask task) {
        this.ctl = ctl;
        this.task = task;
        this.interruption = ctl.delayExit();
    }

    /**
     * Runs the task on the selected hosts.
     *
     * @param confirmed whether a reboot needs no prompt
     */
    public ExitCode run(boolean confirmed) throws AgentException, CommandException, IOException, InterruptedException {
        // systemd starts nothing during a shutdown, and another host starts its member by itself.
        interruption.exitOnShutdown(this::reportShutdown);
        requireUsableHosts();
        Survey survey = Survey.of(ctl.hosts());
        survey.requireAll();
        requireOneCluster(survey);
        List<ConnectedAgent> agents = survey.reports().entrySet().stream()
                .map(report -> new ConnectedAgent(
                        ctl, report.getKey(), report.getValue().node(), interruption))
                .toList();
        RemoteRestart remote = new RemoteRestart(ctl, task, agents, interruption);
        remote.checkHosts();
        ClusterRestart restart = new ClusterRestart(task, agents, remote, this);
        if (task.options().dryRun()) {
            return dryRun(agents, restart);
        }
        if (task.reboot() || agents.size() > 1) {
            requireStartable(agents);
        }
        if (task.reboot()) {
            List<Agent> order = restart.order();
            if (!confirmed && !confirm(order)) {
                return ctl.reportNotConfirmed();
            }
            if (order.size() > 1 && order.stream().anyMatch(remote::isOwnHost)) {
                showProgress("This host goes last, because its reboot ends this command.");
            }
        }
        ConnectedAgent first = agents.get(0);
        if (first.host().ssh().isEmpty()) {
            return new MemberRestart(task, first, new LocalMachine(ctl.terminal(), first.node(), interruption), this)
                    .run();
        }
        try {
            return restart.run();
        } finally {
            if (agents.size() > 1) {
                summarize(restart, remote);
            }
            if (ctl.isJson()) {
                collectResults(agents);
            }
        }
    }

    private void reportShutdown() {
        Notice notice = Notice.of("This host is shutting down.")
                .withNext(NextStep.findCause().withPurpose("After the boot"));
        NoticeLayout.format(notice, Color.PLAIN).forEach(this::showProgress);
    }

    private void requireUsableHosts() throws CommandException {
        ctl.agentOptions.requireExplicitHosts();
        for (AgentHost host : ctl.hosts()) {
            if (host.address().isEmpty()) {
                requireLocalPrivileges();
            } else if (host.ssh().isEmpty()) {
                Notice notice = Notice.of("A command cannot run on " + host.name() + " over TLS. Nothing was stopped.")
                        .withDetail("Use ssh:// in --host, or do your work between these steps, one host at a time.")
                        .withNext(NextStep.forUnit(Place.HERE, "To stop the member", Operate.STOP))
                        .withNext(NextStep.forUnit(Place.HERE, "To start it afterward", Operate.START));
                throw new CommandException(ExitCode.USAGE, ctl.steps(host).apply(notice));
            }
        }
    }

    private void requireLocalPrivileges() throws CommandException {
        if (!task.command().isEmpty() && !ctl.isExecutable(task.command().get(0))) {
            throw CommandException.usage("Command not found: " + task.command().get(0) + ". Nothing was stopped.");
        }
        if (task.reboot() && !CurrentUser.isRoot()) {
            throw CommandException.usage("Only root can reboot the host. Use sudo.");
        }
    }

    private static void requireOneCluster(Survey survey) throws CommandException {
        List<String> ids = survey.reports().values().stream()
                .map(report -> report.node().memberId())
                .filter(Objects::nonNull)
                .toList();
        if (survey.hostsByCluster().size() > 1 || Set.copyOf(ids).size() < ids.size()) {
            throw CommandException.refused(
                    Notice.of("Restart refused. Nothing was stopped.")
                            .withDetail(
                                    survey.hostsByCluster().size() > 1
                                            ? survey.describeClusters()
                                            : "Two of the hosts have the same member."),
                    List.of());
        }
    }

    /** Shows the first host that would be refused, or else the order. */
    private ExitCode dryRun(List<ConnectedAgent> agents, ClusterRestart restart)
            throws AgentException, CommandException, InterruptedException {
        if (agents.size() == 1) {
            return new OperationRunner(ctl).run(task.dryRun());
        }
        List<Agent> planned = new ArrayList<>();
        for (Agent agent : restart.order()) {
            OperationView result = agent.run(task.dryRun());
            if (result.state() != OperationState.SUCCEEDED) {
                showProgress("On " + agent.node().memberName() + ":");
                agent.showResult(result);
                return ExitCode.of(result.state());
            }
            if (result.skipped()) {
                agent.showResult(result);
            } else {
                planned.add(agent);
                ctl.setResult(agents.get(agents.indexOf(agent)).host(), result);
            }
        }
        if (!planned.isEmpty()) {
            Notice notice =
                    Notice.of("Dry run: all gates pass. The order would be " + String.join(", ", names(planned)) + ".");
            ctl.terminal().print(notice.summary());
            ctl.json().setSummary(notice);
        }
        return ExitCode.OK;
    }

    /** Refuses if a member would not come back. The other gates may pass by the time of its turn. */
    private void requireStartable(List<ConnectedAgent> agents) throws CommandException, InterruptedException {
        for (ConnectedAgent agent : agents) {
            List<GateView> failed = agent.run(task.dryRun()).gates().stream()
                    .filter(gate -> !gate.passed() && (gate.is(GateId.START_AT_BOOT) || gate.is(GateId.PREFLIGHT)))
                    .toList();
            if (!failed.isEmpty()) {
                throw CommandException.refused(
                        Notice.of((task.reboot() ? "Reboot" : "Restart") + " refused because of "
                                + agent.node().memberName() + ". Nothing was stopped."),
                        ctl.steps(agent.host()).applyToGates(failed));
            }
        }
    }

    private boolean confirm(List<Agent> order) throws IOException {
        interruption.setDelaysExit(false);
        try {
            return !isInterrupted()
                    && ctl.terminal()
                            .confirm(Text.rebootQuestion(
                                    names(order), task.options().ifRequired()));
        } finally {
            interruption.setDelaysExit(true);
        }
    }

    private void summarize(ClusterRestart restart, RemoteRestart remote) throws CommandException {
        List<Agent> done = restart.done();
        String count = done.size() + " of " + ctl.hosts().size() + " hosts are done";
        Notice notice = Notice.of(count + (done.isEmpty() ? "." : ": " + String.join(", ", names(done)) + "."));
        if (!restart.remaining().isEmpty()) {
            notice = notice.withNext(remote.stepToContinue(restart.remaining()));
        }
        NoticeLayout.format(notice, done.size() == ctl.hosts().size() ? Color.GREEN : Color.YELLOW)
                .forEach(this::showProgress);
        ctl.json().setSummary(notice);
    }

    /** Asks for the last operation of the task on each host, because the process there has printed only text. */
    private void collectResults(List<ConnectedAgent> agents) {
        for (ConnectedAgent agent : agents) {
            try {
                agent.operations().stream()
                        .filter(task::includes)
                        .findFirst()
                        .ifPresent(operation -> setResult(agent.host(), operation));
            } catch (CommandException ignored) {
                // The exit status says whether the host is done.
            }
        }
    }

    /** The start after a failed command succeeds, but the task has not. */
    private void setResult(AgentHost host, OperationView last) {
        String failure = last.failure();
        if (failure == null) {
            ctl.setResult(host, last);
        } else {
            ctl.setFailure(host, Failure.of(ExitCode.FAILED, Notice.of(failure)));
        }
    }

    private static List<String> names(List<Agent> agents) {
        return agents.stream().map(agent -> agent.node().memberName()).toList();
    }

    @Override
    public void showProgress(String message) {
        ctl.terminal().printError(message);
    }

    @Override
    public boolean isInterrupted() {
        return interruption.isRequested();
    }

    @Override
    public void sleep(Duration duration) throws InterruptedException {
        interruption.sleep(duration);
    }

    @Override
    public Duration elapsed() {
        return Duration.ofNanos(System.nanoTime());
    }
}
