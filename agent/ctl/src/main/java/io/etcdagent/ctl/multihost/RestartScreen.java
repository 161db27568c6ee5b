package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.core.FollowUpCommand;
import io.etcdagent.ctl.core.Interruption;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.restart.Agent;
import io.etcdagent.ctl.restart.ClientRollout;
import io.etcdagent.ctl.restart.ClusterRestart;
import io.etcdagent.ctl.restart.ClusterUpgrade;
import io.etcdagent.ctl.restart.Console;
import io.etcdagent.ctl.restart.Hooks;
import io.etcdagent.ctl.restart.MemberRestart;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.ctl.terminal.Text;
import io.etcdagent.datadir.files.CurrentUser;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.SshTransport;
import io.etcdagent.protocol.text.Color;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Checks and confirms a restart with a command or a reboot, and connects its procedure to the terminal and the hosts. */
public final class RestartScreen {

    /** The option that selects some of the listed hosts by their members. */
    public static final String MEMBERS = "--members";

    private final EtcdAgentCtl ctl;
    private final RestartTask task;
    private final Interruption interruption;
    private final Console console;

    public RestartScreen(EtcdAgentCtl ctl, RestartTask task) {
        this.ctl = ctl;
        this.task = task;
        this.interruption = ctl.delayExit();
        this.console = new TerminalConsole(ctl, task, interruption);
        // systemd starts nothing during a shutdown, and another host starts its member by itself.
        interruption.exitOnShutdown(this::reportShutdown);
    }

    /**
     * Runs the task on the one selected host, which may be the local one.
     *
     * @param confirmed whether a reboot needs no prompt
     */
    public ExitCode runOnMember(boolean confirmed)
            throws AgentException, CommandException, IOException, InterruptedException {
        requireUsable(ctl.host());
        boolean asks = task.reboot() && needsPrompt(confirmed);
        List<ConnectedAgent> agents = connect(Survey.ofOneCluster(ctl));
        RemoteRestart remote = new RemoteRestart(ctl, task, agents, interruption);
        remote.checkHosts();
        if (lacksFiles(remote, List.copyOf(agents), agents)) {
            return ExitCode.REFUSED;
        }
        if (task.options().dryRun()) {
            return new OperationRunner(ctl).run(task.dryRun());
        }
        ClusterRestart restart = new ClusterRestart(task, agents, remote, console);
        if (asks && restart.check().isEmpty()) {
            return ExitCode.REFUSED;
        }
        if (restart.remaining().isEmpty()) {
            return ExitCode.OK;
        }
        if (asks && !confirm(restart.order())) {
            return ctl.reportNotConfirmed();
        }
        ConnectedAgent agent = agents.get(0);
        if (agent.host().ssh().isEmpty()) {
            return new MemberRestart(task, agent, new LocalMachine(ctl.terminal(), agent.node(), interruption), console)
                    .run();
        }
        try {
            return restart.runOnSingleHost();
        } finally {
            collectResults(task, agents);
        }
    }

    /**
     * Runs the task on each of the SSH hosts in {@code --host}, once all have passed the checks.
     *
     * @param confirmed whether no prompt is needed
     * @param members the names or IDs of the members that get a turn, or null for all that are listed
     */
    public ExitCode runOnList(boolean confirmed, @Nullable List<String> members, Hooks hooks)
            throws AgentException, CommandException, IOException, InterruptedException {
        requireSshHosts();
        boolean asks = needsPrompt(confirmed);
        Survey survey = Survey.ofOneCluster(ctl);
        requireAllOutdated(survey);
        List<ConnectedAgent> listed = connect(survey);
        List<ConnectedAgent> agents = members == null ? listed : select(listed, members);
        RemoteRestart remote = new RemoteRestart(ctl, task, agents, interruption);
        console.showProgress("Checking " + Place.joinWords(names(agents)) + ".");
        remote.checkHosts();
        ClusterRestart restart = new ClusterRestart(task, agents, remote, console);
        ClientRollout rollout = new ClientRollout(restart, listed, hooks, console);
        Optional<List<OperationView>> checks = rollout.check();
        if (checks.isEmpty() || lacksFiles(remote, restart.remaining(), listed)) {
            return ExitCode.REFUSED;
        }
        survey.findUnlisted()
                .forEach(member -> console.showProgress(
                        NextStep.sanitizeName(member.name()) + " is left out, because --host does not list it."));
        listed.stream()
                .filter(agent -> !agents.contains(agent))
                .forEach(agent -> console.showProgress(
                        agent.node().memberName() + " is left out, because " + MEMBERS + " does not name it."));
        ClusterUpgrade.findPrecautions(checks.get()).ifPresent(console::showProgress);
        List<Agent> order = restart.order();
        if (task.reboot()
                && order.stream().anyMatch(remote::isOwnHost)
                && (order.size() > 1 || hooks.after() != null)) {
            console.showProgress("This host goes last, because its reboot ends this command."
                    + (hooks.after() == null ? "" : " --after cannot run for it."));
        }
        if (task.options().dryRun()) {
            return showPlan(order, checks.get());
        }
        if (asks && !order.isEmpty() && !confirm(order)) {
            return ctl.reportNotConfirmed();
        }
        ExitCode result = run(rollout);
        summarize(restart, rollout, remote, listed, result);
        collectResults(restart.task(), agents);
        return result;
    }

    /** Returns the listed hosts of these members. */
    private static List<ConnectedAgent> select(List<ConnectedAgent> listed, List<String> members)
            throws CommandException {
        Set<ConnectedAgent> selected = new HashSet<>();
        for (String member : members) {
            List<ConnectedAgent> matches = listed.stream()
                    .filter(agent -> member.equals(agent.node().memberName())
                            || member.equals(agent.node().memberId()))
                    .toList();
            if (matches.size() != 1) {
                throw CommandException.usage((matches.isEmpty() ? "No host in --host has" : "Several hosts have")
                        + " the member '" + member + "'. They have " + Place.joinWords(names(listed)) + ".");
            }
            selected.addAll(matches);
        }
        return listed.stream().filter(selected::contains).toList();
    }

    private boolean lacksFiles(RemoteRestart remote, List<Agent> remaining, List<ConnectedAgent> listed)
            throws IOException, InterruptedException {
        Map<Agent, List<GateView>> missing = remote.findMissingFiles(remaining, listed);
        if (!missing.isEmpty()) {
            console.showRefusal(missing);
        }
        return !missing.isEmpty();
    }

    /** Shows any failure at once, so that it comes before the summary and its step. */
    private ExitCode run(ClientRollout rollout) throws IOException, InterruptedException {
        try {
            return rollout.run();
        } catch (CommandException e) {
            return ctl.report(e.failure());
        }
    }

    /** Refuses an upgrade whose list lacks a member by mistake, which would leave the cluster with several versions. */
    private void requireAllOutdated(Survey survey) throws CommandException {
        List<String> unlisted = ClusterUpgrade.findOutdated(task, survey.findUnlisted()).stream()
                .map(MemberHealth::name)
                .toList();
        if (!unlisted.isEmpty()) {
            throw CommandException.refused(Notice.of("Upgrade refused. Nothing was stopped.")
                    .withNext(NextStep.manual("Add " + Place.joinNames(unlisted)
                            + " to --host. To upgrade only some, name them with " + MEMBERS)));
        }
    }

    private boolean needsPrompt(boolean confirmed) throws CommandException {
        if (confirmed || task.options().dryRun()) {
            return false;
        }
        ctl.requireInteractive();
        return true;
    }

    private List<ConnectedAgent> connect(Survey survey) {
        return survey.reports().entrySet().stream()
                .map(report -> new ConnectedAgent(
                        ctl, report.getKey(), report.getValue().node(), interruption))
                .toList();
    }

    private void reportShutdown() {
        Notice notice = Notice.of("This host is shutting down.")
                .withNext(NextStep.findCause().withPurpose("After the boot"));
        NoticeLayout.format(notice, Color.PLAIN).forEach(console::showProgress);
    }

    private void requireUsable(AgentHost host) throws CommandException {
        if (host.address().isEmpty()) {
            requireLocalPrivileges();
        } else if (host.ssh().isEmpty()) {
            Notice notice = Notice.of(describeNeedForLogin())
                    .withDetail("Use ssh:// in --host, or do your work between these steps.")
                    .withNext(NextStep.forUnit(Place.HERE, "To stop the member", Operate.STOP))
                    .withNext(NextStep.forUnit(Place.HERE, "To start it afterward", Operate.START));
            throw new CommandException(ExitCode.USAGE, ctl.steps(host).apply(notice));
        }
    }

    private String describeNeedForLogin() {
        return (task.command().isEmpty() && task.reboot() ? "A reboot" : "A command")
                + " needs a login over SSH. Nothing was stopped.";
    }

    private void requireLocalPrivileges() throws CommandException {
        if (!task.command().isEmpty() && !ctl.isExecutable(task.command().get(0))) {
            String program = task.command().get(0);
            throw CommandException.usage("Command not found: " + program
                    + (program.contains(" ") ? ". For a shell line, use: -- sh -c '...'" : ""));
        }
        if (task.reboot() && !CurrentUser.isRoot()) {
            throw CommandException.usage("Only root can reboot the host. Use sudo.");
        }
    }

    /** Answers a command line without SSH hosts with the same one that has them. */
    private void requireSshHosts() throws AgentException, CommandException {
        if (ctl.hosts().stream().allMatch(host -> host.ssh().isPresent())) {
            return;
        }
        List<String> hosts = ctl.hosts().size() > 1
                ? ctl.hosts().stream().map(AgentHost::name).toList()
                : findHostNames(ctl.agent().members());
        String list = hosts.stream()
                .map(host -> SshTransport.SCHEME + NextStep.sanitizeName(host))
                .collect(Collectors.joining(","));
        FollowUpCommand command = ctl.commandLine().removeOption("--socket").setHosts(list.isEmpty() ? "HOSTS" : list);
        throw CommandException.usage(
                describeNeedForLogin(), NextStep.forCaller("Where you can log in to all hosts", command.toString()));
    }

    /** Returns the host of each member as its agent calls it, or else the member's name. */
    private static List<String> findHostNames(MembersView cluster) {
        List<AgentView> agents = Objects.requireNonNullElse(cluster.agents(), List.of());
        return cluster.members().stream()
                .map(member -> agents.stream()
                        .filter(agent -> agent.memberId().equals(member.id()))
                        .map(AgentView::host)
                        .findFirst()
                        .orElse(member.name()))
                .sorted()
                .toList();
    }

    private ExitCode showPlan(List<Agent> order, List<OperationView> checks) {
        for (Agent agent : order) {
            checks.stream()
                    .filter(check -> check.memberId().equals(agent.node().memberId()))
                    .forEach(check -> ctl.setResult(ConnectedAgent.hostOf(agent), check));
        }
        if (!order.isEmpty()) {
            Notice notice =
                    Notice.of("Dry run: all gates pass. The order would be " + String.join(", ", names(order)) + ".");
            ctl.terminal().print(notice.summary());
            ctl.json().setSummary(notice);
        }
        return ExitCode.OK;
    }

    private boolean confirm(List<Agent> order) throws IOException {
        interruption.setDelaysExit(false);
        try {
            return !console.isInterrupted()
                    && ctl.terminal()
                            .confirm(Text.question(
                                    task.name(), names(order), task.options().ifRequired()));
        } finally {
            interruption.setDelaysExit(true);
        }
    }

    private void summarize(
            ClusterRestart restart,
            ClientRollout rollout,
            RemoteRestart remote,
            List<ConnectedAgent> listed,
            ExitCode result)
            throws CommandException {
        List<Agent> done = restart.done();
        String count = done.size() + " of " + restart.agents().size() + " hosts are done";
        String outcome = console.isInterrupted() && result != ExitCode.OK ? "Interrupted. " : "";
        Notice notice =
                Notice.of(outcome + count + (done.isEmpty() ? "." : ": " + String.join(", ", names(done)) + "."));
        for (String name : names(restart.impaired())) {
            notice = notice.withDetail(name + " has had its turn, and is not counted among those that are left.");
        }
        for (Agent agent : rollout.pendingAfterHooks()) {
            String name = agent.node().memberName();
            notice = notice.withDetail("--after has not completed for " + name + ".");
            if (!restart.remaining().contains(agent)) {
                notice = notice.withNext(
                        NextStep.manual("Once " + name + " is healthy, run the line of --after for it"));
            }
        }
        // Only a repeated upgrade verifies the cluster version.
        if (!restart.remaining().isEmpty() || (task.isUpgrade() && result != ExitCode.OK)) {
            notice = notice.withNext(remote.stepToContinue(restart.remaining(), listed));
        }
        NoticeLayout.format(notice, result == ExitCode.OK ? Color.GREEN : Color.YELLOW)
                .forEach(console::showProgress);
        ctl.json().setSummary(notice);
    }

    /** Asks for the last operation of the task on each host, because the process there has printed only text. */
    private void collectResults(RestartTask recorded, List<ConnectedAgent> agents) {
        if (!ctl.isJson()) {
            return;
        }
        for (ConnectedAgent agent : agents) {
            try {
                recorded.findLastOperation(agent).ifPresent(operation -> setResult(agent.host(), operation));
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

    private static List<String> names(List<? extends Agent> agents) {
        return agents.stream().map(agent -> agent.node().memberName()).toList();
    }
}
