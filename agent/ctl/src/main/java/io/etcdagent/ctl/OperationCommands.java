package io.etcdagent.ctl;

import static io.etcdagent.ctl.terminal.Text.duration;
import static io.etcdagent.ctl.terminal.Text.member;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.OperationsView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The commands that start, list and cancel operations on this node's member, such as {@code restart}. */
final class OperationCommands {

    private OperationCommands() {}

    /** The options of all commands that start an operation which gates may refuse. */
    private abstract static class OperationCommand implements Subcommand {

        @Mixin
        final RequestOptions.ReasonOption reason = new RequestOptions.ReasonOption();

        @Option(
                names = "--override",
                paramLabel = "NAME",
                description = "Ignore a gate, see etcd-agentctl(1); needs --reason")
        private List<String> overrides = new ArrayList<>();

        OperationRequest request(OperationKind kind) throws CommandException {
            if (!overrides.isEmpty()) {
                reason.require("--override");
            }
            // The agent checks the names.
            return OperationRequest.of(kind)
                    .withReason(reason.text())
                    .withOverrides(overrides.isEmpty() ? null : overrides);
        }
    }

    /** The options of all commands that stop the member or keep it from answering, even for a moment. */
    private abstract static class StoppingCommand extends OperationCommand {

        @Option(names = "--allow-outage", description = "Accept an outage in a cluster of one or two members")
        private boolean allowOutage;

        @Option(names = "--dry-run", description = "Check the gates but change nothing")
        private boolean dryRun;

        @Override
        OperationRequest request(OperationKind kind) throws CommandException {
            return super.request(kind).withDryRun(dryRun).withAllowOutage(allowOutage);
        }
    }

    @Command(
            name = "restart",
            description = {
                "Restart this node's member, or reboot its host",
                "Waits for the restart lock for as long as necessary, checks the gates, hands over leadership, restarts"
                        + " etcd, and waits until the member is healthy. Meanwhile etcd-agentctl health shows your"
                        + " --reason on all nodes. If you press Ctrl-C, the restart continues; see cancel.",
                "Refuses if the other members would have no quorum; with one or two members, see --allow-outage. To"
                        + " see why a restart is refused, run etcd-agentctl gates.",
                "You can override these gates: no-alarm, no-learner-joining, caught-up, settled."
            },
            footer = {
                "  etcd-agentctl restart --dry-run",
                "  etcd-agentctl restart --reason 'new certificates'",
                "  etcd-agentctl restart --hook upgrade-etcd --reason 'etcd 3.5.21'",
                "  etcd-agentctl restart --reboot --reason 'new kernel'"
            })
    static final class RestartCommand extends StoppingCommand {

        @Mixin
        private final RequestOptions.HookOptions step = new RequestOptions.HookOptions();

        @Mixin
        private final RequestOptions.SettleOption settle = new RequestOptions.SettleOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            return runOperation(
                    ctl, request(OperationKind.RESTART).withHook(step.name()).withSettleSeconds(settle.seconds()));
        }
    }

    @Command(
            name = "stop",
            description = {
                "Stop this node's member and keep it down until you run start",
                "Until then, no agent stops another member, and etcd-agentctl health shows your --reason on all nodes."
                        + " If the host reboots, etcd may start by itself. Even then, run start; until you do, no"
                        + " other member can be restarted.",
                "Before you replace its disk, run systemctl disable etcd, so that a reboot does not start etcd without"
                        + " its data. Enable it again afterwards.",
                "You can override these gates: no-alarm, no-learner-joining, caught-up."
            },
            footer = {"  etcd-agentctl stop --dry-run", "  etcd-agentctl stop --reason 'more memory'"})
    static final class StopCommand extends StoppingCommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            return runOperation(ctl, request(OperationKind.STOP));
        }
    }

    @Command(
            name = "start",
            description = {
                "Start this node's member again after a stop",
                "Waits until the member is healthy, and fails if that takes too long. Until then, no other member is"
                        + " restarted.",
                "Refuses a start that would do harm: without data, with force-new-cluster, or with a version that does not fit the cluster. If the data is gone, run recover instead; that ends the stop too.",
                "You can override these gates: no-alarm, settled."
            },
            footer = {"  etcd-agentctl start", "  etcd-agentctl start --settle 30s"})
    static class StartCommand extends OperationCommand {

        @Mixin
        private final RequestOptions.SettleOption settle = new RequestOptions.SettleOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            return runOperation(ctl, request(OperationKind.START).withSettleSeconds(settle.seconds()));
        }
    }

    @Command(
            name = "reboot-lock",
            synopsisSubcommandLabel = "acquire|release",
            description = {
                "Keep other members up while another tool reboots this host",
                "Tools that reboot hosts can acquire this lock first, so that only one etcd host is down at a time."
                        + " Without other tools, use restart --reboot or rolling-restart --reboot. To have every reboot"
                        + " acquire it, see REBOOTS in etcd-agent(8)."
            },
            footer = "  etcd-agentctl reboot-lock acquire --reason 'new kernel' && systemctl reboot")
    static final class RebootLockCommand {

        static CommandLine commandLine() {
            return new CommandLine(new RebootLockCommand())
                    .addSubcommand(new AcquireCommand())
                    .addSubcommand(new ReleaseCommand());
        }

        /**
         * The disruption record of this node's member that lasts until a start; empty if there is none. Without success
         * there is no reboot lock: the agent is about to remove the record.
         */
        private static Optional<DisruptionView> currentRecord(EtcdAgentCtl ctl)
                throws AgentException, CommandException {
            DisruptionView record = ctl.agent().lock().disruption();
            if (record == null || !record.kind().needsExplicitStart() || record.phase() != Phase.HOOK) {
                return Optional.empty();
            }
            String operation = record.operation();
            boolean active = ctl.agent().operations().operations().stream()
                    .filter(candidate -> candidate.id().equals(operation))
                    .anyMatch(candidate ->
                            candidate.kind() == OperationKind.STOP || candidate.state() == OperationState.SUCCEEDED);
            return active ? Optional.of(record) : Optional.empty();
        }
    }

    @Command(
            name = "acquire",
            description = {
                "Acquire the lock; if this succeeds, reboot the host",
                "Waits for the restart lock and checks the gates, as restart does. etcd keeps running until the reboot"
                        + " stops it. No other member is stopped until the host is back and its member is healthy; then"
                        + " the lock is released.",
                "You can override these gates: no-alarm, no-learner-joining, caught-up, settled."
            },
            footer = "  etcd-agentctl reboot-lock acquire --reason 'new kernel' && systemctl reboot")
    static final class AcquireCommand extends StoppingCommand {

        /** If the lock is held already, that is a success, so that a script may be run again. */
        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            OperationRequest request = request(OperationKind.REBOOT_LOCK);
            Optional<DisruptionView> currentRecord = RebootLockCommand.currentRecord(ctl);
            if (currentRecord.isEmpty()) {
                return runOperation(ctl, request);
            }
            requireOthersHealthy(ctl);
            return ctl.print(currentRecord.get(), record -> {
                List<String> lines = new ArrayList<>();
                lines.add(Color.GREEN.apply("this host already holds the reboot lock; you can reboot it now"));
                lines.addAll(LockCommands.disruption(record));
                return lines;
            });
        }

        /**
         * Refuses if another member has failed since. The other gates cannot be checked: this node's record closes
         * them.
         */
        private static void requireOthersHealthy(EtcdAgentCtl ctl) throws AgentException, CommandException {
            for (GateView gate : ctl.agent().gates().gates()) {
                if (gate.is(GateId.OTHERS_HEALTHY) && !gate.passed()) {
                    throw new CommandException(
                            ExitCode.REFUSED,
                            "do not reboot this host now. " + gate.evidence(),
                            "next: " + String.join("; ", gate.advice()));
                }
            }
        }
    }

    @Command(
            name = "release",
            description = {
                "Release the lock if the host was not rebooted",
                "Does the same as start: waits until the member is healthy, then releases the lock. After a reboot, the"
                        + " agent does this by itself."
            },
            footer = "  etcd-agentctl reboot-lock release")
    static final class ReleaseCommand extends StartCommand {

        /** A script that cleans up after a refusal must not start an etcd that was stopped on purpose. */
        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            if (RebootLockCommand.currentRecord(ctl)
                    .filter(record -> record.kind() == OperationKind.STOP)
                    .isPresent()) {
                throw new CommandException(
                        ExitCode.REFUSED,
                        "this member was stopped on purpose and stays down",
                        "to start it: etcd-agentctl start");
            }
            return super.run(ctl);
        }
    }

    @Command(
            name = "defragment",
            description = {
                "Shrink the database file by freeing its unused space",
                "The member does not answer while etcd rewrites the file, so the same lock and gates apply as for a"
                        + " restart. To see how much space is unused, compare DB SIZE and IN USE in etcd-agentctl"
                        + " members.",
                "You can override these gates: no-alarm, no-learner-joining, caught-up, settled."
            },
            footer = {
                "  etcd-agentctl defragment --dry-run",
                "  etcd-agentctl defragment --cluster --reason 'after the cleanup'"
            })
    static final class DefragmentCommand extends StoppingCommand {

        @Option(names = "--cluster", description = "Defragment all members, one at a time")
        private boolean cluster;

        @Option(
                names = {"-y", "--yes"},
                description = "With --cluster: do not ask for confirmation")
        private boolean yes;

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            OperationRequest request = request(OperationKind.DEFRAGMENT);
            if (!cluster) {
                return runOperation(ctl, request);
            }
            if (request.allowOutage() || request.overrides() != null) {
                throw CommandException.usage("--allow-outage and --override cannot be used with --cluster");
            }
            return RolloutCommands.start(
                    ctl,
                    RolloutRequest.of(RolloutKind.DEFRAGMENT)
                            .withReason(reason.text())
                            .withDryRun(request.dryRun()),
                    yes,
                    false);
        }
    }

    @Command(
            name = "recover",
            description = {
                "Replace this node's member if data is lost or rolled back",
                "The new member copies its data from the others; the old data is kept. This also works on a new host,"
                        + " if its etcd has the name and the peer URL of the lost one. To check whether you need this,"
                        + " run etcd-agentctl diagnose.",
                "Refuses while this member answers (run etcd-agentctl stop first; recover ends the stop too), while"
                        + " another is unhealthy, or without quorum (see rebuild). The old member is removed for good.",
                "You can override these gates: data-unusable, no-alarm, settled."
            },
            footer = {
                "  etcd-agentctl recover --dry-run",
                "  etcd-agentctl recover --reason 'restored from a disk snapshot'"
            })
    static final class RecoverCommand extends OperationCommand {

        @Option(names = "--dry-run", description = "Show the gates and the plan, but change nothing")
        private boolean dryRun;

        @Option(
                names = {"-y", "--yes"},
                description = "Do not ask for confirmation")
        private boolean yes;

        @Mixin
        private final RequestOptions.SettleOption settle = new RequestOptions.SettleOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            OperationRequest request = request(OperationKind.RECOVER)
                    .withSettleSeconds(settle.seconds())
                    .withDryRun(dryRun);
            return dryRun || yes
                    ? runOperation(ctl, request)
                    : runIfConfirmed(ctl, request, RecoverCommand::confirmationPrompt);
        }

        private static String confirmationPrompt(OperationView plan) {
            return "Replace " + member(plan.memberName(), plan.memberId())
                    + " as shown above? Its data is moved aside, not deleted";
        }
    }

    @Command(
            name = "rebuild",
            description = {
                "Rebuild the whole cluster when its quorum is lost for good",
                "Makes this node the first member of a new cluster, with its own data or with a backup. Writes that"
                        + " are missing from that data or backup are lost. Run it on one node only, the one with the"
                        + " newest data. Then let the others join, one at a time, with the command that it prints;"
                        + " their old data is kept.",
                "Refuses while a quorum of voters is running, or if there may be newer data. Asks you to type the name"
                        + " of the cluster. To take a healthy cluster back to a backup, stop etcd on the other hosts.",
                "Bumps the revision, so that clients that watch etcd, such as Kubernetes, need no restart; says so if"
                        + " the installed etcd is too old for that.",
                "You can override these gates: members-lost, intact-data, wal-applied, latest-data, no-alarm, settled."
            },
            footer = {
                "  etcd-agentctl rebuild --dry-run",
                "  etcd-agentctl rebuild --backup etcd-20261123T030000Z-r41.db"
            })
    static final class RebuildCommand extends OperationCommand {

        @Option(names = "--dry-run", description = "Only show each member's data, the gates and the plan")
        private boolean dryRun;

        @Option(
                names = "--backup",
                paramLabel = "FILE",
                description = "Use this backup, not the member's own data: a name from etcd-agentctl backup list, or a"
                        + " path")
        private @Nullable String backup;

        @Option(
                names = "--confirm",
                paramLabel = "NAME",
                description =
                        "The name of the cluster, instead of typing it: its ETCD_INITIAL_CLUSTER_TOKEN, or without one its ID")
        private @Nullable String name;

        @Mixin
        private final RequestOptions.SettleOption settle = new RequestOptions.SettleOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            if (dryRun) {
                OperationView plan = runToCompletion(ctl, rebuild(name));
                if (plan.state() == OperationState.SUCCEEDED && !ctl.isJson()) {
                    ctl.retryCommand(plan.gates())
                            .ifPresent(command ->
                                    ctl.terminal().print("to rebuild: " + command.removeOption("--dry-run")));
                }
                return exitCode(plan);
            }
            if (name != null) {
                return runOperation(ctl, rebuild(name));
            }
            if (!ctl.terminal().interactive()) {
                throw CommandException.usage("there is no terminal to ask for the name of the cluster; add --confirm"
                        + " NAME, or --dry-run to see the plan");
            }
            if (runToCompletion(ctl, rebuild(null).withDryRun(true)).state() != OperationState.SUCCEEDED) {
                return ExitCode.REFUSED;
            }
            Optional<String> input = ctl.terminal()
                    .prompt("Everything written after that revision is lost. To rebuild the cluster, type its name"
                            + " (see the gate confirmed):")
                    .filter(text -> !text.isEmpty());
            if (input.isEmpty()) {
                ctl.terminal().printError(OperationKind.REBUILD.nothingDone());
                return ExitCode.FAILED;
            }
            return runOperation(ctl, rebuild(input.get()));
        }

        private OperationRequest rebuild(@Nullable String cluster) throws CommandException {
            return request(OperationKind.REBUILD)
                    .withSettleSeconds(settle.seconds())
                    .withDryRun(dryRun)
                    .withCluster(cluster)
                    .withBackup(backup);
        }
    }

    @Command(
            name = "operations",
            description = "List the last fifty operations of this node, newest first",
            footer = {"  etcd-agentctl operations", "  etcd-agentctl operations -o json"})
    static final class OperationsCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return ctl.print(ctl.agent().operations(), OperationsCommand::lines);
        }

        private static List<String> lines(OperationsView view) {
            if (view.operations().isEmpty()) {
                return List.of("no operations on this node yet");
            }
            Table table = new Table("ID", "KIND", "STATE", "PHASE", "STARTED", "REQUESTED BY", "MESSAGE");
            for (OperationView operation : view.operations()) {
                table.row(
                        operation.id(),
                        operation.kind().wireName(),
                        color(operation.state()).apply(operation.state().wireName()),
                        operation.phase().wireName(),
                        operation.startedAt(),
                        operation.requestedBy(),
                        operation.message());
            }
            return table.lines();
        }
    }

    @Command(
            name = "cancel",
            description = "Cancel an operation that has not stopped etcd yet",
            footer = {"  etcd-agentctl operations", "  etcd-agentctl cancel 20261123-030000-0a1b2c3d"})
    static final class CancelCommand implements Subcommand {

        @Parameters(paramLabel = "ID", description = "Operation ID, as shown by etcd-agentctl operations")
        private String id = "";

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return ctl.print(ctl.agent().cancelOperation(id), OperationCommands::result);
        }
    }

    /** Starts an operation and shows its progress until it ends. */
    static ExitCode runOperation(EtcdAgentCtl ctl, OperationRequest request)
            throws AgentException, CommandException, InterruptedException {
        return exitCode(runToCompletion(ctl, request));
    }

    private static ExitCode exitCode(OperationView result) {
        return switch (result.state()) {
            case SUCCEEDED -> ExitCode.OK;
            case REFUSED -> ExitCode.REFUSED;
            case RUNNING, CANCELED, FAILED -> ExitCode.FAILED;
        };
    }

    /** Like {@link #runOperation}, but only after a successful dry run, and if the operator confirms it. */
    static ExitCode runIfConfirmed(
            EtcdAgentCtl ctl, OperationRequest request, Function<OperationView, String> confirmationPrompt)
            throws AgentException, CommandException, IOException, InterruptedException {
        ctl.requireInteractive();
        OperationView plan = runToCompletion(ctl, request.withDryRun(true));
        if (plan.state() != OperationState.SUCCEEDED) {
            return ExitCode.REFUSED;
        }
        if (!ctl.terminal().confirm(confirmationPrompt.apply(plan))) {
            ctl.terminal().printError(request.kind().nothingDone());
            return ExitCode.FAILED;
        }
        return runOperation(ctl, request);
    }

    private static OperationView runToCompletion(EtcdAgentCtl ctl, OperationRequest request)
            throws AgentException, CommandException, InterruptedException {
        Terminal terminal = ctl.terminal();
        OperationView started = ctl.request(
                agent -> agent.startOperation(request, UUID.randomUUID().toString()));
        OperationView result = started;
        if (started.state() == OperationState.RUNNING) {
            if (!ctl.isJson()) {
                terminal.print("operation " + started.id() + ": " + describe(started));
            }
            AgentClient agent = ctl.agent();
            result = new EventFollower<OperationEvent>(
                            () -> agent.followOperation(started.id(), EtcdAgentCtl.IDLE_TIMEOUT),
                            event -> event.operation().state() != OperationState.RUNNING,
                            terminal::printError,
                            EventFollower.RECONNECT_TIMEOUT)
                    .follow(terminal, interruptNotice(started), new EventPrinter(ctl))
                    .operation();
        } else if (ctl.isJson()) {
            // Answered at once, so there are no events.
            terminal.print(ctl.toJsonLine(started));
        }
        if (!ctl.isJson()) {
            terminal.print(request.dryRun() ? dryRunResult(result) : result(result));
            if (result.state() == OperationState.REFUSED) {
                ctl.retryHint(result.gates()).ifPresent(terminal::print);
            }
        }
        return result;
    }

    private static String interruptNotice(OperationView started) {
        String notice = "The operation continues without this command; to check: etcd-agentctl status";
        // A start cannot be cancelled, because its member is down already.
        return started.kind() == OperationKind.START
                ? notice
                : notice + "; to cancel: etcd-agentctl cancel " + started.id();
    }

    /** Prints each event once. After a reconnection the stream begins again with the first event. */
    private static final class EventPrinter implements Consumer<OperationEvent> {

        private final EtcdAgentCtl ctl;
        private Optional<OperationEvent> previous = Optional.empty();

        EventPrinter(EtcdAgentCtl ctl) {
            this.ctl = ctl;
        }

        @Override
        public void accept(OperationEvent event) {
            if (previous.filter(seen -> seen.sequence() >= event.sequence()).isPresent()) {
                return;
            }
            if (ctl.isJson()) {
                ctl.terminal().print(ctl.toJsonLine(event));
            } else if (previous.filter(seen -> isDuplicate(seen.operation(), event.operation()))
                    .isEmpty()) {
                ctl.terminal().print(line(event));
            }
            previous = Optional.of(event);
        }

        private static boolean isDuplicate(OperationView before, OperationView now) {
            return before.phase() == now.phase() && before.message().equals(now.message());
        }

        private static String line(OperationEvent event) {
            String elapsed = duration(Duration.ofMillis(event.elapsedMillis()));
            String phase = event.operation().phase().wireName();
            return Color.FAINT.apply(" ".repeat(Math.max(0, 7 - elapsed.length())) + elapsed) + "  "
                    + Color.BOLD.apply(phase) + " ".repeat(Math.max(1, 10 - phase.length()))
                    + event.operation().message();
        }
    }

    /** The result of an operation. */
    private static List<String> result(OperationView operation) {
        List<String> lines = new ArrayList<>();
        lines.add(resultLine(operation));
        DbSizeChange space = operation.dbSize();
        if (space != null) {
            lines.add(describeFreedSpace(space));
        }
        lines.addAll(GatesCommand.notOpen(operation.gates()));
        return lines;
    }

    /** The result of a dry run. */
    private static List<String> dryRunResult(OperationView operation) {
        if (operation.kind() == OperationKind.RESTART
                && operation.state() == OperationState.SUCCEEDED
                && operation.gates().isEmpty()) {
            // No gate was checked, because the host needs no reboot.
            return List.of("dry run: " + operation.message());
        }
        List<String> lines = new ArrayList<>(GatesCommand.all(operation.gates()));
        String nothing = "; " + operation.kind().nothingDone();
        lines.add(
                switch (operation.state()) {
                    case SUCCEEDED -> "dry run: " + describe(operation) + " is possible now" + nothing;
                    case REFUSED ->
                        Color.YELLOW.apply("dry run: " + describe(operation) + " is not possible now") + nothing;
                    case RUNNING, CANCELED, FAILED -> resultLine(operation);
                });
        return lines;
    }

    /** If it was refused or cancelled, the agent's message already says that nothing was done. */
    private static String resultLine(OperationView operation) {
        String ending = switch (operation.state()) {
            case RUNNING -> " is still running: ";
            case SUCCEEDED -> " succeeded: ";
            case REFUSED -> " was refused; ";
            case CANCELED -> ": ";
            case FAILED -> " failed: ";
        };
        return color(operation.state()).apply(describe(operation) + ending) + operation.message();
    }

    private static Color color(OperationState state) {
        return switch (state) {
            case RUNNING -> Color.PLAIN;
            case SUCCEEDED -> Color.GREEN;
            case REFUSED, CANCELED -> Color.YELLOW;
            case FAILED -> Color.RED;
        };
    }

    /** For example {@code restart of etcd-1 (7c37f7dc10558fae)}. */
    static String describe(OperationView operation) {
        String describe = switch (operation.kind()) {
            case RESTART, STOP, START -> operation.kind().wireName() + " of ";
            case REBOOT_LOCK -> "reboot lock for ";
            case DEFRAGMENT -> "defragmentation of ";
            case RECOVER -> "recovery of ";
            case REBUILD -> "rebuild on ";
            case CLEAR_ALARM -> "NOSPACE cleanup by ";
        };
        return describe + member(operation.memberName(), operation.memberId());
    }

    /** What a defragmentation freed, such as {@code freed 12.3 MiB (40.1 MiB -> 27.8 MiB)}. */
    static String describeFreedSpace(DbSizeChange space) {
        long bytes = space.bytesBefore() - space.bytesAfter();
        // A file without free pages may even come out a little larger.
        return "freed " + (bytes > 0 ? FileSize.format(bytes) : "nothing") + " (" + FileSize.format(space.bytesBefore())
                + " -> " + FileSize.format(space.bytesAfter()) + ')';
    }
}
