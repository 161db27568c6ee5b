package io.etcdagent.ctl.operate;

import static io.etcdagent.ctl.core.CommandException.usage;

import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.EventFollower;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.multihost.RestartScreen;
import io.etcdagent.ctl.multihost.Survey;
import io.etcdagent.ctl.restart.Hooks;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.ctl.terminal.LiveScreen;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The commands that go through the members one at a time. The agents run such a rollout, unless a command or a reboot needs a login. */
public final class RolloutCommands {

    private RolloutCommands() {}

    @Command(
            name = "rolling-restart",
            description = {
                "Restart all members, or reboot their hosts, one at a time",
                "The leader is restarted last. The agents run the restart as a rollout, which a failure pauses. Ctrl-C does not stop it; use 'rollout pause' or 'rollout abort'.",
                "With -- COMMAND, --reboot, --before or --after, this command runs the rollout itself: it goes through the ssh:// hosts in --host, and does on each what 'restart' does."
                        + " Every host is checked first, and the first failure ends the run. If it is interrupted, 'health' names the members that are left.",
                "Gates that can be overridden: preflight, and same-files with a command."
            },
            footer = {
                "  etcd-agentctl rolling-restart --dry-run",
                "  etcd-agentctl rolling-restart --reason 'new settings'",
                "  etcd-agentctl rolling-restart --if-required --yes",
                "  etcd-agentctl --host ssh://e1,ssh://e2,ssh://e3 rolling-restart -- ./patch",
                "  etcd-agentctl --host ssh://e1,ssh://e2,ssh://e3 rolling-restart --reboot"
            })
    public static final class RollingRestartCommand implements Subcommand {
        @Mixin
        private final RequestOptions.RestartOptions restart = new RequestOptions.RestartOptions();

        @Option(names = "--detach", description = "Return as soon as the rollout has started")
        private boolean detach;

        @Mixin
        private final StartOptions options = new StartOptions();

        @Mixin
        private final RequestOptions.CommandParameters command = new RequestOptions.CommandParameters();

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            OperationRequest request = options.toRequest().withIfRequired(restart.isIfRequired());
            List<String> words = command.words(ctl);
            if (!words.isEmpty() || restart.isReboot() || !options.hooks().equals(Hooks.NONE)) {
                if (detach) {
                    throw usage("--detach cannot be used with a command, --reboot, --before or --after.");
                }
                return new RestartScreen(ctl, RestartTask.of(request, words, restart.isReboot()))
                        .runOnList(options.isConfirmed(), options.parseMembers(), options.hooks());
            }
            if (request.dryRun() && detach) {
                throw usage("--detach and --dry-run cannot be used together.");
            }
            RolloutRequest rollout = toRollout(RolloutKind.RESTART, request).withMembers(options.parseMembers());
            ctl.selectResponding();
            return start(ctl, rollout, options.isConfirmed(), detach);
        }
    }

    @Command(
            name = "upgrade",
            description = {
                "Upgrade etcd on all members, one at a time",
                "Checks every ssh:// host in --host for settings and data that VERSION would reject, and creates a backup."
                        + " Then, on each host, stops the member, runs COMMAND, starts the member, and verifies its version.",
                "Members that already run VERSION are skipped, so repeat the command to continue after a failure. Until the last"
                        + " member is upgraded, an upgrade to the previous version reverts it. With --members, one can go first and the others days later.",
                "Gates that can be overridden: preflight, same-files."
            },
            footer = {
                "  etcd-agentctl --host ssh://e1,ssh://e2,ssh://e3 upgrade 3.6.17 -- ./install",
                "  etcd-agentctl --host HOSTS upgrade 3.6.17 --dry-run -- install-etcd 3.6.17",
                "  etcd-agentctl --host HOSTS upgrade 3.6.17 --members etcd-1 -- ./install"
            })
    public static final class UpgradeCommand implements Subcommand {
        @Parameters(index = "0", paramLabel = "VERSION", description = "The etcd release to run, such as 3.6.17")
        private String version = "";

        @Parameters(
                index = "1..*",
                paramLabel = "-- COMMAND",
                hideParamSyntax = true,
                description = "The command that installs VERSION, while etcd is stopped")
        private List<String> command = new ArrayList<>();

        @Mixin
        private final StartOptions options = new StartOptions();

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            if (!version.matches("v?[0-9]+[.][0-9]+[.][0-9]+")) {
                throw usage("VERSION must be a release, such as 3.6.17, but was '" + version + "'.");
            }
            if (command.isEmpty() || !command.equals(ctl.trailingArguments())) {
                throw usage("An upgrade needs the command that installs etcd on a host, as in: upgrade " + version
                        + " -- COMMAND");
            }
            OperationRequest request = options.toRequest().withTargetVersion(version.replaceFirst("^v", ""));
            return new RestartScreen(ctl, RestartTask.of(request, command, /* reboot= */ false))
                    .runOnList(options.isConfirmed(), options.parseMembers(), options.hooks());
        }
    }

    /** The options that a rolling restart and an upgrade have in common. */
    static final class StartOptions {

        @Mixin
        private final RequestOptions.ConfirmationOptions confirmation = new RequestOptions.ConfirmationOptions();

        @Mixin
        private final RequestOptions.ReasonOption reason = new RequestOptions.ReasonOption();

        @Mixin
        private final RequestOptions.SettleOption settle = new RequestOptions.SettleOption();

        @Mixin
        private final RequestOptions.OverrideOption overrides = new RequestOptions.OverrideOption();

        @Option(
                names = RestartScreen.MEMBERS,
                paramLabel = "MEMBER[,MEMBER...]",
                description = "Names or IDs of the members that get a turn (default: all)")
        private @Nullable String members;

        @Option(
                names = "--before",
                paramLabel = "LINE",
                description =
                        "Shell line to run on this machine before each member is stopped, with MEMBER_NAME and MEMBER_HOST")
        private @Nullable String before;

        @Option(
                names = "--after",
                paramLabel = "LINE",
                description = "The same, once that member is verified, or if its stop was refused after --before")
        private @Nullable String after;

        /** Returns the selected members, or null for all members. */
        @Nullable
        List<String> parseMembers() throws CommandException {
            if (members == null) {
                return null;
            }
            // Split manually, because picocli would parse a lone comma as an empty list, which selects all members.
            List<String> names =
                    Stream.of(members.split(",", -1)).map(String::strip).toList();
            if (names.contains("")) {
                throw usage("--members contains an empty name. Example: --members etcd-1,etcd-2");
            }
            return names;
        }

        Hooks hooks() {
            return new Hooks(before, after);
        }

        /** Returns the restart of each member. */
        OperationRequest toRequest() throws CommandException {
            return OperationRequest.of(OperationKind.RESTART)
                    .withReason(reason.text())
                    .withSettleSeconds(settle.seconds())
                    .withDryRun(confirmation.isDryRun())
                    .withOverrides(overrides.gates(reason));
        }

        boolean isConfirmed() {
            return confirmation.isConfirmed();
        }
    }

    @Command(
            name = "rollout",
            synopsisSubcommandLabel = "[status|watch|pause|resume|abort]",
            description = {
                "Watch or control a cluster-wide operation",
                "A rollout is a restart, a reboot, an upgrade or a defragmentation of several members. These commands work on any node."
            },
            footer = {"  etcd-agentctl rollout", "  etcd-agentctl rollout pause --reason 'disk alert on etcd-2'"})
    public static class RolloutCommand implements ClusterCommand {

        public static CommandLine commandLine() {
            return new CommandLine(new RolloutCommand())
                    .addSubcommand(new RolloutStatusCommand())
                    .addSubcommand(new RolloutWatchCommand())
                    .addSubcommand(new RolloutPauseCommand())
                    .addSubcommand(new RolloutResumeCommand())
                    .addSubcommand(new RolloutAbortCommand());
        }

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return show(ctl, ctl.agent().rollout());
        }
    }

    @Command(
            name = "status",
            description = "Show the current or latest rollout",
            footer = "  etcd-agentctl rollout status")
    static final class RolloutStatusCommand extends RolloutCommand {}

    @Command(
            name = "watch",
            description = {
                "Follow the rollout until it finishes or is paused",
                "The exit status is 0 only if the rollout succeeded. With -o json, prints a line for each change."
            },
            footer = "  etcd-agentctl rollout watch")
    static final class RolloutWatchCommand implements ClusterCommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            return watch(ctl, ctl.agent().rollout(), /* asStream= */ ctl.isJson());
        }
    }

    /**
     * The base class of commands that change a rollout. Sends the rollout ID, so that a newer rollout is never changed
     * by accident.
     */
    abstract static class RolloutChangeCommand implements ClusterCommand {

        @Mixin
        private final RequestOptions.ReasonOption reason = new RequestOptions.ReasonOption();

        @Mixin
        final RequestOptions.IgnoredYesOption yes = new RequestOptions.IgnoredYesOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            AgentClient agent = ctl.agent();
            String rolloutId = agent.rollout().id();
            RolloutView changed = change(agent, new RolloutChangeRequest(rolloutId, reason.text()));
            return show(ctl, changed);
        }

        abstract RolloutView change(AgentClient agent, RolloutChangeRequest request) throws AgentException;
    }

    @Command(
            name = "pause",
            description = "Pause the rollout after the current member has finished",
            footer = "  etcd-agentctl rollout pause --reason 'disk alert on etcd-2'")
    static final class RolloutPauseCommand extends RolloutChangeCommand {

        @Override
        RolloutView change(AgentClient agent, RolloutChangeRequest request) throws AgentException {
            return agent.pauseRollout(request);
        }
    }

    @Command(
            name = "resume",
            description = "Resume a paused rollout and retry failed members",
            footer = "  etcd-agentctl rollout resume")
    static final class RolloutResumeCommand extends RolloutChangeCommand {

        @Override
        RolloutView change(AgentClient agent, RolloutChangeRequest request) throws AgentException {
            return agent.resumeRollout(request);
        }
    }

    @Command(
            name = "abort",
            description = {
                "Abort the rollout after the current member has finished",
                "If none is running or paused, ends the warning about the members that an interrupted one has left."
            },
            footer = "  etcd-agentctl rollout abort --reason 'wrong certificates'")
    static final class RolloutAbortCommand extends RolloutChangeCommand {

        @Override
        RolloutView change(AgentClient agent, RolloutChangeRequest request) throws AgentException {
            return agent.abortRollout(request);
        }
    }

    private static ExitCode show(EtcdAgentCtl ctl, RolloutView rollout) {
        return ctl.print(rollout, view -> RolloutFormatter.format(view, ctl.now(), true, ctl.steps()));
    }

    /** Returns the rollout that runs the request on all members. */
    static RolloutRequest toRollout(RolloutKind kind, OperationRequest request) throws CommandException {
        if (request.allowOutage() || (kind == RolloutKind.DEFRAGMENT && request.overrides() != null)) {
            throw usage((request.allowOutage() ? "--allow-outage" : "--override")
                    + " applies to one member. Run the command on each host, without --cluster or a list in --host.");
        }
        return RolloutRequest.of(kind)
                .withReason(request.reason())
                .withIfRequired(request.ifRequired())
                .withSettleSeconds(request.settleSeconds())
                .withDryRun(request.dryRun())
                .withOverrides(request.overrides());
    }

    /** Starts a rollout for the members of the hosts in {@code --host}. */
    static ExitCode startOnListedMembers(
            EtcdAgentCtl ctl, RolloutKind kind, OperationRequest request, boolean confirmed)
            throws AgentException, CommandException, IOException, InterruptedException {
        RolloutRequest rollout = toRollout(kind, request);
        Survey survey = Survey.ofOneCluster(ctl);
        List<String> listed = survey.reports().values().stream()
                .map(report -> Objects.requireNonNullElse(
                        report.node().memberId(), report.node().memberName()))
                .toList();
        ctl.selectResponding();
        return start(
                ctl,
                survey.findUnlisted().isEmpty() ? rollout : rollout.withMembers(listed),
                confirmed,
                /* detach= */ false);
    }

    /**
     * Starts a rollout and watches it. Shows the plan and asks for confirmation first, unless {@code confirmed} is set.
     * A dry run only shows the plan.
     */
    static ExitCode start(EtcdAgentCtl ctl, RolloutRequest request, boolean confirmed, boolean detach)
            throws AgentException, CommandException, IOException, InterruptedException {
        if (request.dryRun()) {
            return showPlan(ctl, submit(ctl, request), /* prompting= */ false);
        }
        if (!confirmed) {
            ctl.requireInteractive();
            RolloutView plan = submit(ctl, request.withDryRun(true));
            if (plan.membersInState(RolloutMemberState.PENDING).isEmpty()) {
                return showPlan(ctl, plan, /* prompting= */ false);
            }
            if (showPlan(ctl, plan, /* prompting= */ true) != ExitCode.OK) {
                return ExitCode.REFUSED;
            }
            if (!ctl.terminal().confirm(RolloutFormatter.formatQuestion(plan))) {
                return ctl.reportNotConfirmed();
            }
        }
        RolloutView initialState = submit(ctl, request);
        if (initialState.state() == RolloutState.SUCCEEDED) {
            return ctl.print(initialState, RolloutFormatter::formatSummary);
        }
        return detach ? show(ctl, initialState) : watch(ctl, initialState, /* asStream= */ false);
    }

    private static ExitCode showPlan(EtcdAgentCtl ctl, RolloutView plan, boolean prompting) {
        boolean passed = plan.gates().stream().allMatch(GateView::passed);
        RolloutView shown = plan;
        if (prompting) {
            // The agent's summary speaks of a dry run, which the operator has not asked for.
            String summary = passed
                    ? "The safety checks pass. The plan is:"
                    : plan.kind().displayName() + " refused. Nothing was started.";
            Notice notice = Objects.requireNonNullElse(plan.notice(), Notice.of(summary));
            shown = plan.toBuilder()
                    .notice(new Notice(summary, notice.details(), notice.next()))
                    .build();
        }
        ctl.json().setResult(plan);
        ctl.terminal().print(RolloutFormatter.format(shown, ctl.now(), !prompting, ctl.steps()));
        return passed ? ExitCode.OK : ExitCode.REFUSED;
    }

    private static RolloutView submit(EtcdAgentCtl ctl, RolloutRequest request)
            throws AgentException, CommandException {
        return ctl.request(
                host -> host.client().startRollout(request, UUID.randomUUID().toString()));
    }

    /**
     * Shows the progress of a rollout until it finishes or is paused.
     *
     * @param asStream whether each state is printed as a line of JSON
     */
    private static ExitCode watch(EtcdAgentCtl ctl, RolloutView initialState, boolean asStream)
            throws AgentException, CommandException, InterruptedException {
        Terminal terminal = ctl.terminal();
        RolloutView result;
        if (asStream) {
            result = follow(ctl, initialState, ctl.json()::printLineNow, terminal::printError);
        } else if (terminal.tty()) {
            // One line per member, redrawn in place.
            try (LiveScreen screen = new LiveScreen(terminal)) {
                result = follow(
                        ctl,
                        initialState,
                        rollout -> screen.show(() -> RolloutFormatter.formatFrame(rollout, ctl.now())),
                        message -> screen.showNotice(Color.YELLOW.apply(message)));
            }
        } else {
            AtomicReference<@Nullable RolloutView> previous = new AtomicReference<>();
            result = follow(
                    ctl,
                    initialState,
                    rollout -> terminal.print(
                            RolloutFormatter.formatChanges(previous.getAndSet(rollout), rollout, ctl.now())),
                    terminal::printError);
        }
        if (!result.id().equals(initialState.id())) {
            Call showFirst = Call.of(Call.Kind.SHOW_OPERATION, initialState.id());
            Notice notice = Notice.of("The rollout has finished, and another one has been started.")
                    .withNext(NextStep.here("To see the result of the first", showFirst));
            throw CommandException.failed(ctl.steps().apply(notice));
        }
        ctl.json().setResult(result);

        terminal.print(RolloutFormatter.formatResult(result, ctl.steps()));
        return result.state() == RolloutState.SUCCEEDED ? ExitCode.OK : ExitCode.FAILED;
    }

    private static RolloutView follow(
            EtcdAgentCtl ctl, RolloutView initialState, Consumer<RolloutView> listener, Consumer<String> statusListener)
            throws AgentException, CommandException, InterruptedException {
        AgentClient agent = ctl.agent();
        Notice interruptNotice = new Notice(
                "The rollout continues in the background.", List.of(), RolloutFormatter.controlSteps(initialState));
        return new EventFollower<RolloutView>(
                        () -> agent.followRollout(EtcdAgentCtl.IDLE_TIMEOUT),
                        rollout -> rollout.isIdle() || !rollout.id().equals(initialState.id()),
                        statusListener,
                        EventFollower.RECONNECT_TIMEOUT,
                        ctl.steps())
                .follow(ctl.terminal(), () -> interruptNotice, listener);
    }
}
