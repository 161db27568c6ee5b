package io.etcdagent.ctl.operate;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.multihost.CommandFiles;
import io.etcdagent.ctl.multihost.PreviewScreen;
import io.etcdagent.ctl.multihost.RebuildScreen;
import io.etcdagent.ctl.multihost.RestartScreen;
import io.etcdagent.ctl.multihost.RestoreFile;
import io.etcdagent.ctl.multihost.Survey;
import io.etcdagent.ctl.restart.Hooks;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.ctl.restore.ClusterRebuild;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RequestKind;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.Upload;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The commands that start and cancel operations on the local member, such as {@code restart}. */
public final class OperationCommands {

    private OperationCommands() {}

    /** The base class of commands that start an operation. */
    abstract static class OperationCommand implements Subcommand {

        @Mixin
        final RequestOptions.ReasonOption reason = new RequestOptions.ReasonOption();

        @Mixin
        private final RequestOptions.OverrideOption overrides = new RequestOptions.OverrideOption();

        OperationRequest request(OperationKind kind) throws CommandException {
            return OperationRequest.of(kind).withReason(reason.text()).withOverrides(overrides.gates(reason));
        }
    }

    /** The base class of commands that replace the member's data. */
    abstract static class ReplacingCommand extends OperationCommand {

        @Mixin
        private final RequestOptions.LossOption loss = new RequestOptions.LossOption();

        @Mixin
        private final RequestOptions.SettleOption settle = new RequestOptions.SettleOption();

        @Override
        OperationRequest request(OperationKind kind) throws CommandException {
            return super.request(kind).withAcceptLoss(loss.members()).withSettleSeconds(settle.seconds());
        }
    }

    /** The base class of commands that make the member temporarily unavailable. */
    private abstract static class StoppingCommand extends OperationCommand {

        @Option(names = "--allow-outage", description = "Accept an outage in a cluster of one or two members")
        private boolean allowOutage;

        @Option(names = "--dry-run", description = "Check the gates without changing anything")
        private boolean dryRun;

        @Override
        OperationRequest request(OperationKind kind) throws CommandException {
            return super.request(kind).withDryRun(dryRun).withAllowOutage(allowOutage);
        }
    }

    @Command(
            name = "restart",
            description = {
                "Restart the member, with a command or a reboot in between",
                "Waits for the restart lock, checks the gates, transfers leadership, restarts"
                        + " etcd, and waits until the member is healthy. During the restart, 'etcd-agentctl health' shows the reason on all nodes. Ctrl-C does not stop the restart; use 'cancel'.",
                "Refused if the other members would have no quorum. In a cluster of one or two members, use"
                        + " --allow-outage. To check in advance, add --dry-run.",
                "With -- COMMAND, waits for its turn, stops the member, runs COMMAND on its host, and starts the member."
                        + " etcd is also started if COMMAND fails or is interrupted; the exit status is then not 0. COMMAND gets the variables"
                        + " MEMBER_NAME and MEMBER_HOST.",
                "With --reboot, asks for confirmation, and reboots the host unless COMMAND has failed. That needs root or sudo there.",
                "For all members, use 'rolling-restart'. A list in --host does the same for the listed members."
            },
            footer = {
                "  etcd-agentctl restart --dry-run",
                "  etcd-agentctl restart --reason 'new settings'",
                "  etcd-agentctl restart --if-required",
                "  etcd-agentctl restart -- apt-get -y upgrade",
                "  etcd-agentctl restart --reboot --reason 'new kernel'"
            })
    public static final class RestartCommand extends StoppingCommand {

        @Mixin
        private final RequestOptions.YesOption yes = new RequestOptions.YesOption();

        /** Set by the client that has logged in to this host, to find the result after a boot and for the history. */
        @Option(names = "--request-id", hidden = true)
        private @Nullable String requestId;

        /** Set by that client for this host's part of an upgrade. */
        @Option(names = "--target-version", hidden = true)
        private @Nullable String targetVersion;

        /** Set by that client to compare the hosts. */
        @Option(names = CommandFiles.OPTION, hidden = true)
        private boolean listsFiles;

        @Mixin
        private final RequestOptions.RestartOptions options = new RequestOptions.RestartOptions();

        @Mixin
        private final RequestOptions.SettleOption settle = new RequestOptions.SettleOption();

        @Mixin
        private final RequestOptions.CommandParameters command = new RequestOptions.CommandParameters();

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            OperationRequest request = request(OperationKind.RESTART)
                    .withIfRequired(options.isIfRequired())
                    .withSettleSeconds(settle.seconds());
            List<String> words = command.words(ctl);
            if (listsFiles) {
                ctl.terminal().printData(List.of(CommandFiles.describe(words)));
            }
            boolean hasList = ctl.hosts().size() > 1;
            if (words.isEmpty() && !options.isReboot()) {
                return hasList
                        ? RolloutCommands.startOnListedMembers(ctl, RolloutKind.RESTART, request, yes.isSet())
                        : new OperationRunner(ctl).run(request.withRequestId(requestId));
            }
            ctl.agentOptions.requireExplicitHosts();
            RestartScreen screen = new RestartScreen(
                    ctl,
                    RestartTask.of(
                            request.withRequestId(requestId).withTargetVersion(targetVersion),
                            words,
                            options.isReboot()));
            return hasList
                    ? screen.runOnList(yes.isSet(), /* members= */ null, Hooks.NONE)
                    : screen.runOnMember(yes.isSet());
        }
    }

    @Command(
            name = "stop",
            description = {
                "Stop the local member for maintenance",
                "Does not ask for confirmation. Until you run 'start', no other member can be stopped, and 'etcd-agentctl health' shows the reason"
                        + " on all nodes. If the host reboots, etcd may start automatically, but you must still run 'start' before another member can be restarted.",
                "Before replacing the disk, run 'systemctl disable etcd', so that a reboot does not start etcd without"
                        + " its data. Re-enable it when you are done."
            },
            footer = {"  etcd-agentctl stop --dry-run", "  etcd-agentctl stop --reason 'memory upgrade'"})
    public static final class StopCommand extends StoppingCommand {

        @Mixin
        final RequestOptions.IgnoredYesOption yes = new RequestOptions.IgnoredYesOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            return new OperationRunner(ctl).run(request(OperationKind.STOP));
        }
    }

    @Command(
            name = "start",
            description = {
                "Start the local member after maintenance",
                "Waits until the member is healthy, and fails on timeout. No other member is restarted until this"
                        + " one is healthy. Also releases the lock of a reboot that did not take place."
                        + " With a list in --host, starts all of them at once, as after an unfinished restore.",
                "Refused if it is unsafe to start etcd: the data is missing or rolled back, force-new-cluster is set, or the etcd version"
                        + " is incompatible with the cluster. If the data is lost, run 'recover' instead, which also ends the maintenance."
            },
            footer = {"  etcd-agentctl start", "  etcd-agentctl start --settle 30s"})
    public static final class StartCommand extends OperationCommand {

        @Mixin
        private final RequestOptions.SettleOption settle = new RequestOptions.SettleOption();

        @Mixin
        final RequestOptions.IgnoredYesOption yes = new RequestOptions.IgnoredYesOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            OperationRequest request = request(OperationKind.START).withSettleSeconds(settle.seconds());
            if (ctl.hosts().size() == 1) {
                return new OperationRunner(ctl).run(request);
            }
            new RebuildScreen(ctl, request.derive(OperationKind.REBUILD))
                    .connect()
                    .releaseStoppedMembers();
            return OperationRunner.runOnAll(ctl, request);
        }
    }

    @Command(
            name = "defragment",
            description = {
                "Shrink the database file by releasing unused space",
                "A member with a large database is stopped meanwhile if that is possible, so that clients use the others. Otherwise it is unresponsive. The lock and gates are those of a"
                        + " restart. To see whether it is needed, run 'etcd-agentctl prefixes'. For a schedule, enable etcd-agent-defragment.timer.",
                "A list in --host selects the listed members. In a cluster of one or two members, use --allow-outage on each host instead."
            },
            footer = {
                "  etcd-agentctl defragment --dry-run",
                "  etcd-agentctl defragment --cluster --reason 'after the cleanup'"
            })
    public static final class DefragmentCommand extends StoppingCommand {

        @Option(names = "--cluster", description = "Defragment all members, one at a time")
        private boolean cluster;

        @Option(
                names = "--if-required",
                description = "Skip a member unless its file would shrink by at least half and by 100 MiB")
        private boolean ifRequired;

        @Option(
                names = {"-y", "--yes"},
                description = "For several members: do not ask for confirmation")
        private boolean yes;

        @Override
        public boolean worksOnAnyMember() {
            return cluster;
        }

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            OperationRequest request = request(OperationKind.DEFRAGMENT).withIfRequired(ifRequired);
            if (cluster) {
                return RolloutCommands.start(
                        ctl, RolloutCommands.toRollout(RolloutKind.DEFRAGMENT, request), yes, /* detach= */ false);
            }
            return ctl.hosts().size() > 1
                    ? RolloutCommands.startOnListedMembers(ctl, RolloutKind.DEFRAGMENT, request, yes)
                    : new OperationRunner(ctl).run(request);
        }
    }

    @Command(
            name = "recover",
            description = {
                "Replace the local member if its data is lost or rolled back",
                "The new member copies its data from the other members, and the old data is kept. This also works on"
                        + " a new host whose etcd has the name and peer URL of the lost member. To check whether"
                        + " recovery is needed, run 'etcd-agentctl health'.",
                "The old member is removed permanently. Refused while the local member is responding (run 'stop' first),"
                        + " while another member is unhealthy, or without quorum (see 'rebuild'). If"
                        + " the member was stopped for maintenance, the recovery also ends the maintenance.",
                "If the old data may have writes that the cluster lacks, you must type this member's name, or pass it with --accept-loss. --yes does not accept a loss."
            },
            footer = {
                "  etcd-agentctl recover --dry-run",
                "  etcd-agentctl recover --reason 'restored from a disk snapshot'"
            })
    public static final class RecoverCommand extends ReplacingCommand {

        @Mixin
        private final RequestOptions.ConfirmationOptions confirmation = new RequestOptions.ConfirmationOptions();

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            return confirmation.run(
                    ctl,
                    request(OperationKind.RECOVER),
                    plan -> "The old data will be moved aside, not deleted. Replace " + plan.memberName() + "?");
        }
    }

    /** The base class of commands that create a new cluster. */
    private abstract static class RebuildingCommand extends ReplacingCommand {

        @Option(names = "--dry-run", description = "Show each member's data and the plan without changing anything")
        private boolean dryRun;

        @Mixin
        @SuppressWarnings("unused") // Scripts may pass --yes, but only --accept-loss is consent.
        final RequestOptions.IgnoredYesOption yes = new RequestOptions.IgnoredYesOption();

        ExitCode rebuild(EtcdAgentCtl ctl, @Nullable String backup)
                throws AgentException, CommandException, IOException, InterruptedException {
            OperationRequest request = request(backup == null ? OperationKind.REBUILD : OperationKind.RESTORE)
                    .withBackup(backup == null ? null : RestoreFile.resolve(ctl, backup))
                    .withDryRun(dryRun);
            if (ctl.hosts().size() > 1) {
                return new RebuildScreen(ctl, request).run();
            }
            if (!request.restoresFile()) {
                return rebuildOneHost(ctl, request);
            }
            OperationRequest withId = request.withRequestId(UUID.randomUUID().toString());
            AgentHost host = ctl.host();
            ctl.terminal()
                    .printError(
                            ClusterRebuild.describeCopy(request, host.address().isEmpty() ? "the agent" : host.name()));
            Upload copy = RestoreFile.upload(ctl, host, withId);
            try (copy) {
                return rebuildOneHost(ctl, withId);
            }
        }

        private ExitCode rebuildOneHost(EtcdAgentCtl ctl, OperationRequest request)
                throws AgentException, CommandException, IOException, InterruptedException {
            PreviewScreen.format(PreviewScreen.request(ctl, ctl.host(), request))
                    .forEach(ctl.terminal()::printError);
            OperationRunner runner = new OperationRunner(ctl);
            // The agent refuses every rebuild without consent, and says whom to name.
            return dryRun || request.acceptLoss() != null || !ctl.terminal().interactive()
                    ? runner.run(request)
                    : runner.runWithPrompt(request, plan -> "Rebuild the cluster?");
        }
    }

    @Command(
            name = "restore",
            description = {
                "Replace the cluster's data with a backup",
                "All writes since the backup are lost, and the old data is kept aside. You must type the names of the"
                        + " members whose data is given up, or pass them with --accept-loss.",
                "With all hosts in --host, checks each of them, and restores and tests the backup while the cluster still"
                        + " serves. Only then does it stop the members, start a new cluster, and join the other hosts."
                        + " After an interruption, run it again. Once all hosts have joined, that restores the backup anew.",
                "On one host, makes that host the first member of a new cluster. Refused while other members have a quorum."
            },
            footer = {
                "  etcd-agentctl --host ssh://e1,ssh://e2,ssh://e3 backup list",
                "  etcd-agentctl --host ssh://e1,ssh://e2,ssh://e3 restore /srv/etcd.db",
                "  etcd-agentctl restore etcd-20261123T030000Z-r41.db --dry-run"
            })
    public static final class RestoreCommand extends RebuildingCommand {

        @Parameters(paramLabel = "BACKUP", description = "A file on this machine, or a name from 'backup list'")
        private String backup = "";

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            return rebuild(ctl, backup);
        }
    }

    @Command(
            name = "rebuild",
            description = {
                "Rebuild the cluster after a permanent loss of quorum",
                "Makes this node the first member of a new cluster, using its own data. Writes that"
                        + " are missing from that data are lost. Run this on one node only: the one with the"
                        + " latest data. Then join the other nodes, one at a time, with the printed command."
                        + " Their old data is kept. If no member has its data, see 'restore'.",
                "Refused while a quorum of voters is running. You must type the names of the members whose data is given up, or pass them with --accept-loss.",
                "With a list in --host, does all of that with one consent: compares the hosts' data, stops etcd, rebuilds on the best"
                        + " source, and joins the others. After an interruption, run it again.",
                "Bumps the revision, so that watch clients such as Kubernetes do not need a restart. Prints a warning if"
                        + " the installed etcd is too old to support this."
            },
            footer = {
                "  etcd-agentctl rebuild --dry-run",
                "  etcd-agentctl --host ssh://etcd-1,ssh://etcd-2,ssh://etcd-3 rebuild"
            })
    public static final class RebuildCommand extends RebuildingCommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            return rebuild(ctl, /* backup= */ null);
        }
    }

    @Command(
            name = "cancel",
            description = "Cancel an operation that has not stopped etcd yet",
            footer = {"  etcd-agentctl history", "  etcd-agentctl cancel 20261123-030000-0a1b2c3d"})
    public static final class CancelCommand implements Subcommand {

        @Parameters(paramLabel = "ID", description = "Operation ID, as shown by 'etcd-agentctl history'")
        private String id = "";

        @Mixin
        final RequestOptions.IgnoredYesOption yes = new RequestOptions.IgnoredYesOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            if (ctl.hosts().size() > 1) {
                ctl.select(findHost(ctl));
            }
            return ctl.print(
                    ctl.host(), cancel(ctl), operation -> OperationRunner.formatResult(operation, ctl.steps()));
        }

        /** Returns the host of a list whose history has the ID, and of several one on which the request still runs. */
        private Optional<AgentHost> findHost(EtcdAgentCtl ctl) throws CommandException, InterruptedException {
            Map<AgentHost, AgentException> failures = new LinkedHashMap<>();
            Optional<AgentHost> owner =
                    Survey.askAll(ctl.hosts(), host -> host.client().history(), failures).entrySet().stream()
                            .flatMap(history -> history.getValue().requests().stream()
                                    .filter(request -> request.ids().anyMatch(known -> HistoryEntry.matches(known, id)))
                                    .map(request -> Map.entry(history.getKey(), request.endedAt() != null)))
                            .min(Map.Entry.comparingByValue())
                            .map(Map.Entry::getKey);
            if (owner.isEmpty() && !failures.isEmpty()) {
                throw new CommandException(
                        ExitCode.UNREACHABLE,
                        Notice.of(id + " is on none of the hosts that respond. Nothing was canceled.")
                                .withDetails(Survey.reportSilent(ctl, failures)));
            }
            return owner;
        }

        /** Cancels the operation with the ID, or else the latest one of the request that the history shows under it. */
        private OperationView cancel(EtcdAgentCtl ctl) throws AgentException, CommandException {
            try {
                return ctl.agent().cancelOperation(id);
            } catch (AgentProblemException e) {
                if (e.problem().status() != HttpURLConnection.HTTP_NOT_FOUND) {
                    throw e;
                }
                HistoryEntry request = ctl.agent().history().requests().stream()
                        .filter(entry -> HistoryEntry.matches(entry.id(), id))
                        .findFirst()
                        .orElseThrow(() -> e);
                if (request.kind().isRollout()) {
                    Notice notice = request.endedAt() == null
                            ? Notice.of(id + " is a rollout.")
                                    .withNext(NextStep.here("To abort it", Call.of(Call.Kind.ABORT_ROLLOUT)))
                            : Notice.of("The rollout " + id + " has already ended.");
                    throw new CommandException(ExitCode.REFUSED, ctl.steps().apply(notice), e);
                }
                if (request.kind() == RequestKind.UNDELETE) {
                    throw new CommandException(
                            ExitCode.REFUSED, Notice.of(id + " is an undelete, which ends with its own command."), e);
                }
                return ctl.agent()
                        .cancelOperation(Objects.requireNonNull(
                                request.parts().get(request.parts().size() - 1).operationId()));
            }
        }
    }
}
