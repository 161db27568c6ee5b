package io.etcdagent.ctl;

import static io.etcdagent.ctl.terminal.Text.duration;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.BackupsView.BackupView;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.client.AgentException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;

@Command(
        name = "backup",
        synopsisSubcommandLabel = "[list|now|verify]",
        description = {
            "List, make or verify the backups of this node",
            "If ETCD_AGENT_BACKUP_INTERVAL is set, one of the nodes makes a backup per interval; see BACKUPS in"
                    + " etcd-agent(8). To restore a backup, see etcd-agentctl rebuild."
        },
        footer = {"  etcd-agentctl backup", "  etcd-agentctl backup now"})
class BackupCommand implements Subcommand {

    private static final long POLL_INTERVAL_MILLIS = 500;

    static CommandLine commandLine() {
        return new CommandLine(new BackupCommand())
                .addSubcommand(new ListCommand())
                .addSubcommand(new NowCommand())
                .addSubcommand(new VerifyCommand());
    }

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
        return ctl.print(ctl.agent().backups(), BackupCommand::lines);
    }

    private static List<String> lines(BackupsView view) {
        List<String> lines = new ArrayList<>();
        Long interval = view.intervalSeconds();
        if (interval == null) {
            lines.add("no regular backups are made; to change that, set ETCD_AGENT_BACKUP_INTERVAL");
        } else {
            lines.add(newest(view.latest()) + "; a new one is made every " + duration(Duration.ofSeconds(interval)));
        }
        if (view.backups().isEmpty()) {
            lines.add("no backups on this node, in " + view.directory());
        } else {
            lines.add("on this node, in " + view.directory() + ":");
            Table table = new Table("FILE", "STARTED", "REVISION", "SIZE", "");
            for (BackupView backup : view.backups()) {
                table.row(
                        backup.file(),
                        backup.startedAt(),
                        backup.revision(),
                        FileSize.format(backup.bytes()),
                        backup.corrupt() ? "damaged, do not restore it" : "");
            }
            lines.addAll(table.lines());
        }
        String lastError = view.error();
        if (lastError != null) {
            lines.add(Color.YELLOW.apply("warning: ") + lastError);
        }
        return lines;
    }

    private static String newest(@Nullable LatestBackup describeLatest) {
        return describeLatest == null
                ? Color.YELLOW.apply("no backup of the cluster is known")
                : "newest backup of the cluster: " + describeLatest.file() + " on " + describeLatest.host() + ", "
                        + duration(Duration.ofSeconds(describeLatest.ageSeconds())) + " old";
    }

    @Command(
            name = "list",
            description = "List this node's backups and the cluster's newest one",
            footer = "  etcd-agentctl backup list")
    static final class ListCommand extends BackupCommand {}

    @Command(
            name = "now",
            description = {
                "Make a backup of this node's member now",
                "Works without quorum. The agent verifies the backup and keeps it with the others. Ctrl-C does not stop"
                        + " it."
            },
            footer = "  etcd-agentctl backup now")
    static final class NowCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            return runTask(ctl, new BackupRequest(false));
        }
    }

    @Command(
            name = "verify",
            description = {
                "Check this node's backups for damage, and rename damaged ones",
                "The exit status is 1 if a backup is damaged. If it is the newest one of the cluster, the next regular"
                        + " one is made at once. To check the backups of another node, use --host."
            },
            footer = "  etcd-agentctl backup verify")
    static final class VerifyCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            return runTask(ctl, new BackupRequest(true));
        }
    }

    /** Starts a task and waits for its end, which takes minutes for a large database. */
    private static ExitCode runTask(EtcdAgentCtl ctl, BackupRequest request)
            throws AgentException, CommandException, InterruptedException {
        BackupTask started = requireTask(ctl.request(agent -> agent.startBackup(request)));
        BackupTask task = started;
        while (task.state() == OperationState.RUNNING) {
            TimeUnit.MILLISECONDS.sleep(POLL_INTERVAL_MILLIS);
            task = requireTask(ctl.agent().backups());
            if (!task.id().equals(started.id())) {
                throw agentRestarted();
            }
        }
        boolean succeeded = task.state() == OperationState.SUCCEEDED;
        String outcome = succeeded ? Color.GREEN.apply("succeeded") : Color.RED.apply("failed");
        ctl.print(task, result -> List.of(outcome + ": " + result.message()));
        return succeeded ? ExitCode.OK : ExitCode.FAILED;
    }

    private static BackupTask requireTask(BackupsView view) throws CommandException {
        BackupTask task = view.task();
        if (task == null) {
            throw agentRestarted();
        }
        return task;
    }

    private static CommandException agentRestarted() {
        return new CommandException(
                ExitCode.FAILED,
                "the agent was restarted, and the result is not known; to see the backups: etcd-agentctl backup list");
    }
}
