package io.etcdagent.ctl.backup;

import io.etcdagent.ctl.backup.BackupTable.Row;
import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.HostCommand;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.multihost.Survey;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

@Command(
        name = "backup",
        synopsisSubcommandLabel = "[list|now|verify]",
        description = {
            "List, create or verify this node's backups",
            "If ETCD_AGENT_BACKUP_INTERVAL is set, one node creates a backup per interval (see BACKUPS in"
                    + " etcd-agent(8)). To restore a backup, use 'etcd-agentctl restore'."
        },
        footer = {"  etcd-agentctl backup", "  etcd-agentctl backup now"})
public class BackupCommand implements Subcommand {
    public static CommandLine commandLine() {
        return new CommandLine(new BackupCommand())
                .addSubcommand(new ListCommand())
                .addSubcommand(new NowCommand())
                .addSubcommand(new VerifyCommand());
    }

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
        if (ctl.hosts().size() > 1) {
            return listAll(ctl);
        }
        BackupsView backups = ctl.agent().backups();
        ExitCode code = ctl.print(backups, view -> format(view, ctl.now()));
        if (!backups.backups().isEmpty()) {
            warnOfV2Keys(ctl, ctl.host());
        }
        return code;
    }

    private static void warnOfV2Keys(EtcdAgentCtl ctl, AgentHost host) {
        try {
            CopySource.describeV2Keys(host.client().health()).forEach(remark -> warn(ctl, remark));
        } catch (AgentException e) {
            // The list is complete without this hint.
        }
    }

    private static void warn(EtcdAgentCtl ctl, String warning) {
        ctl.terminal().printError(Color.YELLOW.apply("Warning: ") + warning);
    }

    /** Prints the backups of all hosts in one table, the latest first. A host that does not respond hides no other. */
    private static ExitCode listAll(EtcdAgentCtl ctl) throws CommandException, InterruptedException {

        Map<AgentHost, AgentException> failures = new LinkedHashMap<>();
        List<Row> rows = new ArrayList<>();
        List<String> warnings = new ArrayList<>();
        Map<AgentHost, BackupsView> views =
                Survey.askAll(ctl.hosts(), host -> host.client().backups(), failures);
        views.forEach((host, view) -> {
            ctl.setResult(host, view);
            view.backups().forEach(backup -> rows.add(new Row(host.name(), backup)));
            if (view.error() != null) {
                warnings.add(host.name() + ": " + view.error());
            }
        });
        warnings.addAll(Survey.reportSilent(ctl, failures));
        if (!ctl.isJson()) {
            ctl.terminal()
                    .print(
                            rows.isEmpty()
                                    ? List.of("No backups were found on these hosts.")
                                    : BackupTable.format(rows, ctl.now()));
        }
        warnings.forEach(warning -> warn(ctl, warning));
        if (!rows.isEmpty()) {
            warnOfV2Keys(ctl, views.keySet().iterator().next());
        }
        return failures.isEmpty() ? ExitCode.OK : ExitCode.FAILED;
    }

    private static List<String> format(BackupsView view, Instant now) {
        List<String> lines = new ArrayList<>();
        Long interval = view.intervalSeconds();
        if (interval == null) {
            lines.add("No backups are scheduled. To schedule them, set ETCD_AGENT_BACKUP_INTERVAL.");
        } else {
            lines.add(describeLatest(view.latest()));
            lines.add("Backup interval: " + Durations.formatCompact(Duration.ofSeconds(interval)));
        }
        if (view.backups().isEmpty()) {
            lines.add("No backups in " + view.directory() + " on this node.");
        } else {
            lines.add("Backups in " + view.directory() + " on this node:");
            lines.addAll(BackupTable.format(
                    view.backups().stream().map(backup -> new Row(null, backup)).toList(), now));
        }
        String lastError = view.error();
        if (lastError != null) {
            lines.add(Color.YELLOW.apply("Warning: ") + lastError);
        }
        return lines;
    }

    private static String describeLatest(@Nullable LatestBackup latest) {
        return latest == null
                ? Color.YELLOW.apply("No backup of the cluster has been recorded.")
                : "Latest backup of the cluster: " + latest.file() + " on " + latest.host() + ", "
                        + Durations.formatCompact(Duration.ofSeconds(latest.ageSeconds())) + " old";
    }

    @Command(
            name = "list",
            description = "List the backups of this node, or of all in --host",
            footer = "  etcd-agentctl backup list")
    static final class ListCommand extends BackupCommand {}

    @Command(
            name = "now",
            description = {
                "Take a backup now",
                "The agent copies a member that serves, its own if it can, and compares the copy with another member's"
                        + " data. A copy that fails that is kept under another name, with exit status 1. Without a quorum,"
                        + " the local member is copied, but not verified. With a list in --host, the first host whose member"
                        + " serves does that. Ctrl-C does not stop the backup."
            },
            footer = "  etcd-agentctl backup now")
    static final class NowCommand implements Subcommand {

        @Mixin
        final RequestOptions.IgnoredYesOption yes = new RequestOptions.IgnoredYesOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            CopySource source = CopySource.select(ctl);
            return runTask(ctl, source.host(), BackupRequest.CREATE, source.remarks());
        }
    }

    @Command(
            name = "verify",
            description = {
                "Verify this node's backups, and rename corrupt ones",
                "The exit status is 1 if there is no backup, or one is corrupt. If that is the cluster's latest backup, the next"
                        + " scheduled backup starts immediately. To verify those of other nodes, list them in --host."
            },
            footer = "  etcd-agentctl backup verify")
    static final class VerifyCommand implements HostCommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl, AgentHost host)
                throws AgentException, CommandException, InterruptedException {
            // The members take turns, so some hosts of a list may rightly have none.
            if (ctl.hosts().size() > 1 && !hasBackup(host) && anyHasBackup(ctl)) {
                return ctl.print(
                        host, host.client().backups(), view -> List.of(host.name() + " has no backup to verify."));
            }
            return runTask(ctl, host, BackupRequest.VERIFY, List.of());
        }

        private static boolean hasBackup(AgentHost host) throws AgentException {
            return host.client().backups().backups().stream().anyMatch(backup -> !backup.corrupt());
        }

        private static boolean anyHasBackup(EtcdAgentCtl ctl) throws CommandException, InterruptedException {
            return Survey.askAll(ctl.hosts(), VerifyCommand::hasBackup, new HashMap<>())
                    .containsValue(true);
        }
    }

    private static ExitCode runTask(EtcdAgentCtl ctl, AgentHost host, BackupRequest request, List<String> remarks)
            throws AgentException, CommandException, InterruptedException {
        RemoteSteps steps = ctl.steps(host);
        BackupTask task = new OperationRunner(ctl, host).runBackupTask(request);
        boolean succeeded = task.state() == OperationState.SUCCEEDED;
        String outcome = (request.verify() ? "Verification " : "Backup ")
                + task.state().wireName()
                + (host.address().isPresent() ? " on " + host.name() + "." : ".");
        Notice result = Objects.requireNonNullElse(task.notice(), Notice.of(task.message()));
        Notice notice = Notice.of(outcome)
                .withDetail(result.summary())
                .withDetails(result.details())
                .withDetails(succeeded ? remarks : List.of())
                .withNext(result.next());
        ctl.print(host, task, ignored -> NoticeLayout.format(steps.apply(notice), succeeded ? Color.GREEN : Color.RED));
        return succeeded ? ExitCode.OK : ExitCode.FAILED;
    }
}
