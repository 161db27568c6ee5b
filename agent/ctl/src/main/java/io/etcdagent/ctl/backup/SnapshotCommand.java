package io.etcdagent.ctl.backup;

import static io.etcdagent.ctl.core.CommandException.usage;

import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.ctl.core.Utf8Input;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.ReadDatabase;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.SavedSnapshot;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.Download;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "snapshot",
        description = {
            "Save a snapshot to a file",
            "Works without quorum. FILE is created only after the snapshot has been verified, and is readable only"
                    + " by its owner."
        },
        footer = {
            "  etcd-agentctl snapshot /var/backups/etcd.db",
            "  etcd-agentctl snapshot --from etcd-2 --force etcd.db"
        })
public final class SnapshotCommand implements ClusterCommand {

    /** The subcommands of {@code etcdctl snapshot} and of {@code backup}, which nobody means as a file name. */
    private static final Set<String> FOREIGN_SUBCOMMANDS =
            Set.of("save", "status", "restore", "list", "now", "verify", "help");

    @Parameters(index = "0", paramLabel = "FILE", description = "The file to create")
    private String file = "";

    /** Lets {@code snapshot save FILE} get an answer about {@code save}. */
    @Parameters(index = "1", arity = "0..1", hidden = true)
    private @Nullable String surplus;

    @Option(
            names = "--from",
            paramLabel = "MEMBER",
            defaultValue = "",
            description = "Name or ID of another member to read from")
    private String from = "";

    @Option(names = "--force", description = "Replace FILE if it exists")
    private boolean force;

    @Mixin
    final RequestOptions.IgnoredYesOption yes = new RequestOptions.IgnoredYesOption();

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, IOException {
        SnapshotTarget target = target(ctl);
        target.validate(ctl.findOtherEtcdUser());
        SavedSnapshot result;
        try (Download download = ctl.agent().snapshot(from, EtcdAgentCtl.IDLE_TIMEOUT);
                ProgressLine progress = new ProgressLine(ctl.terminal())) {
            result = target.save(download, progress.trackTransfer(download.contentLength()));
        } catch (AgentProblemException e) {
            Failure failure = Failure.of(e, ctl.steps());
            Notice notice = failure.notice().withNext(ctl.steps().apply(suggestOtherSource(e)));
            throw new CommandException(failure.withNotice(notice), e);
        } catch (IOException e) {
            throw new CommandException(
                    ExitCode.FAILED, Notice.of("No snapshot was saved.").withDetail(String.valueOf(e.getMessage())), e);
        }
        return ctl.print(
                result,
                snapshot -> List.of(
                        "Saved and verified " + snapshot.file() + " (" + FileSize.format(snapshot.bytes()) + ").",
                        "SHA-256: " + snapshot.sha256()));
    }

    private SnapshotTarget target(EtcdAgentCtl ctl) throws CommandException {
        if (FOREIGN_SUBCOMMANDS.contains(file)) {
            throw new CommandException(
                    ExitCode.USAGE,
                    Notice.of("snapshot has no subcommands. For a file named '" + file + "', use './" + file + "'.")
                            .withNext(ctl.steps()
                                    .apply(List.of(suggestCommand(Objects.requireNonNullElse(surplus, "FILE"))))));
        }
        if (surplus != null) {
            throw usage("Unexpected argument: '" + surplus + "'");
        }
        if (file.isEmpty()) {
            throw usage("FILE must not be empty.");
        }
        if (file.equals("-")) {
            throw usage("A snapshot cannot be written to standard output. For a file named '-', use './-'.");
        }
        return new SnapshotTarget(Utf8Input.toPath(file).toAbsolutePath().normalize(), force);
    }

    private NextStep suggestCommand(String meantFile) {
        return switch (file) {
            case "status", "verify" ->
                NextStep.forCaller("To check a file", new ReadDatabase("check", Path.of(meantFile)).line());
            case "restore" -> NextStep.forCaller("To see how to restore a file", "etcd-agentctl restore --help");
            case "list" -> NextStep.here("To list the backups", Show.BACKUPS);
            default -> NextStep.here("To save a snapshot", Call.of(Call.Kind.SNAPSHOT, meantFile));
        };
    }

    private List<NextStep> suggestOtherSource(AgentProblemException failure) {
        if (!from.isEmpty()) {
            return List.of(NextStep.here("To list the members", Show.MEMBERS));
        }
        return failure.kind() == AgentProblemException.Kind.UNAVAILABLE
                ? List.of(NextStep.here(
                        "To save a snapshot of another member",
                        Call.of(Call.Kind.SNAPSHOT, "--from", "MEMBER", "FILE")))
                : List.of();
    }
}
