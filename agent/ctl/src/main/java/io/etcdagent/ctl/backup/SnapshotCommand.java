package io.etcdagent.ctl.backup;

import static io.etcdagent.ctl.core.CommandException.usage;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.core.Utf8Input;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.datadir.snapshot.Members.Member;
import io.etcdagent.datadir.snapshot.Proof;
import io.etcdagent.datadir.snapshot.ProvenCopy;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.ReadDatabase;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.SavedSnapshot;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "snapshot",
        description = {
            "Save a snapshot to a file",
            "Copies a member that serves, and compares the copy with another member's data. FILE is readable only by its"
                    + " owner. A copy that fails that comparison gets another name, with exit status 1. Without a quorum, the"
                    + " local member is copied, but not verified, and no file is replaced."
        },
        footer = {
            "  etcd-agentctl snapshot /var/backups/etcd.db",
            "  etcd-agentctl snapshot --from etcd-2 --force etcd.db"
        })
public final class SnapshotCommand implements Subcommand {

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
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, IOException, InterruptedException {
        SnapshotTarget target = target(ctl);
        target.validate(ctl.findOtherEtcdUser());
        CopySource source = CopySource.select(ctl);
        ProvenCopy.Choice choice = choose(ctl.agent().backups(), source.memberName());
        SnapshotTarget.Saved saved = save(ctl, target, choice);
        SavedSnapshot snapshot = saved.snapshot();
        Proof proof = saved.proof();
        if (!saved.asRequested()) {
            throw CommandException.failed(Notice.of(
                            "The snapshot is " + (proof.verdict() == Proof.Verdict.CORRUPT ? "corrupt" : "not verified")
                                    + ", and has replaced no file.")
                    .withDetails(proof.remarks())
                    .withDetail("It was kept as " + snapshot.file())
                    .withNext(ctl.steps().apply(suggestAfter(proof, choice))));
        }
        List<String> remarks = new ArrayList<>(proof.remarks());
        if (!proof.source().name().equals(choice.fallback().name())) {
            remarks.add("It has the data of " + proof.source().name() + ".");
        }
        remarks.addAll(source.remarks());
        String name = snapshot.file() + " (" + FileSize.format(snapshot.bytes()) + ")";
        List<String> lines = new ArrayList<>();
        lines.add(
                proof.isVerified() ? "Saved and verified " + name + "." : "Saved " + name + ", which is not verified.");
        lines.add("SHA-256: " + snapshot.sha256());
        lines.addAll(remarks);
        return ctl.print(snapshot, ignored -> lines);
    }

    private ProvenCopy.Choice choose(BackupsView view, String localName) {
        List<Member> serving = Stream.ofNullable(view.sources())
                .flatMap(List::stream)
                .map(member -> new Member(member.id(), member.name()))
                .toList();
        String wanted = from.isEmpty() ? localName : from;
        Member fallback = serving.stream()
                .filter(member -> member.name().equals(wanted) || member.id().equals(wanted))
                .findFirst()
                .orElse(new Member(from, wanted));
        return new ProvenCopy.Choice(serving, view.voters(), fallback, !from.isEmpty());
    }

    private SnapshotTarget.Saved save(EtcdAgentCtl ctl, SnapshotTarget target, ProvenCopy.Choice choice)
            throws AgentException, CommandException {
        try (ProgressLine progress = new ProgressLine(ctl.terminal())) {
            return target.save(ctl.agent(), choice, progress);
        } catch (IOException e) {
            if (e.getCause() instanceof AgentProblemException problem) {
                Failure failure = Failure.of(problem, ctl.steps());
                Notice notice = failure.notice().withNext(ctl.steps().apply(suggestOtherSource(problem)));
                throw new CommandException(failure.withNotice(notice), e);
            }
            if (e.getCause() instanceof AgentException failure) {
                throw failure;
            }
            throw new CommandException(ExitCode.FAILED, Notice.of("No snapshot was saved: " + e.getMessage() + "."), e);
        }
    }

    private List<NextStep> suggestAfter(Proof proof, ProvenCopy.Choice choice) {
        if (proof.verdict() == Proof.Verdict.NO_ROOM) {
            return List.of(NextStep.manual("Free up space there, or choose a directory on another disk"));
        }
        Stream<String> target = force ? Stream.of(file, "--force") : Stream.of(file);
        return List.of(choice.serving().stream()
                .filter(member -> proof.verdict() == Proof.Verdict.CORRUPT && !member.equals(proof.source()))
                .findFirst()
                .map(member -> Stream.concat(Stream.of("--from", member.name()), target)
                        .toList())
                .map(operands ->
                        NextStep.here("To save the data of another member", new Call(Call.Kind.SNAPSHOT, operands)))
                .orElse(NextStep.findCause()));
    }

    private SnapshotTarget target(EtcdAgentCtl ctl) throws CommandException {
        if (FOREIGN_SUBCOMMANDS.contains(file)) {
            throw new CommandException(
                    ExitCode.USAGE,
                    Notice.of("snapshot has no subcommands. For a file named '" + file + "', use './" + file + "'.")
                            .withNext(ctl.steps(ctl.hosts().get(0))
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
