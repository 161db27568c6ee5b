package io.etcdagent.ctl.backup;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.ClusterCommand;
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
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.BackupsView.BackupView;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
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
    private static final NextStep SAVE_SNAPSHOT =
            NextStep.here("If etcd runs, save its data to a file instead", Call.of(Call.Kind.SNAPSHOT, "member.db"));
    private static final NextStep CREATE_BACKUP = NextStep.here("To create a new backup", Call.of(Call.Kind.BACK_UP));

    public static CommandLine commandLine() {
        return new CommandLine(new BackupCommand())
                .addSubcommand(new ListCommand())
                .addSubcommand(new NowCommand())
                .addSubcommand(new VerifyCommand());
    }

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
        return ctl.hosts().size() > 1 ? listAll(ctl) : ctl.print(ctl.agent().backups(), BackupCommand::format);
    }

    /** Prints the backups of all hosts in one table, the latest first. A host that does not respond hides no other. */
    private static ExitCode listAll(EtcdAgentCtl ctl) throws CommandException, InterruptedException {
        record Row(String host, BackupView backup) {}
        Map<AgentHost, AgentException> failures = new LinkedHashMap<>();
        List<Row> rows = new ArrayList<>();
        List<String> warnings = new ArrayList<>();
        Survey.askAll(ctl.hosts(), host -> host.client().backups(), failures).forEach((host, view) -> {
            ctl.setResult(host, view);
            view.backups().forEach(backup -> rows.add(new Row(host.name(), backup)));
            if (view.error() != null) {
                warnings.add(host.name() + ": " + view.error());
            }
        });
        warnings.addAll(Survey.reportSilent(ctl, failures));
        rows.sort(Comparator.comparing((Row row) -> row.backup().startedAt()).reversed());
        Table table = new Table("FILE", "HOST", "REVISION", "SIZE", "");
        for (Row row : rows) {
            BackupView backup = row.backup();
            table.addRow(backup.file(), row.host(), backup.revision(), FileSize.format(backup.bytes()), remark(backup));
        }
        if (!ctl.isJson()) {
            ctl.terminal().print(rows.isEmpty() ? List.of("No backups were found on these hosts.") : table.lines());
        }
        warnings.forEach(warning -> ctl.terminal().printError(Color.YELLOW.apply("Warning: ") + warning));
        return failures.isEmpty() ? ExitCode.OK : ExitCode.FAILED;
    }

    private static String remark(BackupView backup) {
        return backup.corrupt() ? "corrupt, do not restore" : "";
    }

    private static List<String> format(BackupsView view) {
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
            Table table = new Table("FILE", "STARTED", "REVISION", "SIZE", "");
            for (BackupView backup : view.backups()) {
                table.addRow(
                        backup.file(),
                        backup.startedAt(),
                        backup.revision(),
                        FileSize.format(backup.bytes()),
                        remark(backup));
            }
            lines.addAll(table.lines());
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
                "Back up the local member now",
                "Works without quorum. If the local member is down, a serving one is backed up. The agent verifies the"
                        + " backup and stores it in its backup directory. With a list in --host, the first host that responds does that. Ctrl-C does not stop the backup."
            },
            footer = "  etcd-agentctl backup now")
    static final class NowCommand implements ClusterCommand {

        @Mixin
        final RequestOptions.IgnoredYesOption yes = new RequestOptions.IgnoredYesOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            return runTask(ctl, ctl.host(), new BackupRequest(false));
        }
    }

    @Command(
            name = "verify",
            description = {
                "Verify this node's backups, and rename corrupt ones",
                "The exit status is 1 if a backup is corrupt. If that is the cluster's latest backup, the next"
                        + " scheduled backup starts immediately. To verify those of other nodes, list them in --host."
            },
            footer = "  etcd-agentctl backup verify")
    static final class VerifyCommand implements HostCommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl, AgentHost host)
                throws AgentException, CommandException, InterruptedException {
            return runTask(ctl, host, new BackupRequest(true));
        }
    }

    private static ExitCode runTask(EtcdAgentCtl ctl, AgentHost host, BackupRequest request)
            throws AgentException, CommandException, InterruptedException {
        RemoteSteps steps = ctl.steps(host);
        BackupTask task = new OperationRunner(ctl, host).runBackupTask(request);
        boolean succeeded = task.state() == OperationState.SUCCEEDED;
        String outcome = (request.verify() ? "Verification " : "Backup ")
                + task.state().wireName()
                + (host.address().isPresent() ? " on " + host.name() + "." : ".");
        Notice notice = Notice.of(outcome)
                .withDetail(task.message())
                .withNext(succeeded ? List.of() : List.of(request.verify() ? CREATE_BACKUP : SAVE_SNAPSHOT));
        ctl.print(host, task, result -> NoticeLayout.format(steps.apply(notice), succeeded ? Color.GREEN : Color.RED));
        return succeeded ? ExitCode.OK : ExitCode.FAILED;
    }
}
