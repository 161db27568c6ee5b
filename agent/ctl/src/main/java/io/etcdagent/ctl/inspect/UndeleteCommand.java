package io.etcdagent.ctl.inspect;

import static io.etcdagent.ctl.core.EtcdAgentCtl.IDLE_TIMEOUT;

import com.google.protobuf.ByteString;
import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.FollowUpCommand;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.ctl.inspect.DeletedKeys.MissingKey;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.protocol.UndeleteRequest;
import io.etcdagent.protocol.UndeleteResult;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.AgentUnreachableException;
import io.etcdagent.protocol.text.Color;
import io.etcdagent.protocol.transfer.Frames;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "undelete",
        description = {
            "Bring deleted keys back",
            "Creates the keys with PREFIX that were there and are absent now, each with its last value in etcd's history,"
                    + " which ends at the last compaction. It shows when they went, and asks first.",
            "It never changes an existing key, so it can be repeated after an interruption. Keys with a lease, and those"
                    + " of the agents, are left out."
        },
        footer = {
            "  etcd-agentctl undelete /shop/",
            "  etcd-agentctl undelete /shop/ --rev 1200 --dry-run",
            "  etcd-agentctl undelete /shop/ --file etcd.db"
        })
public final class UndeleteCommand implements ClusterCommand {

    private static final ByteString KUBERNETES_PREFIX = ByteString.copyFromUtf8("/registry/");

    private static final String KUBERNETES_NEEDS =
            "Kubernetes sees these objects at once, and does not validate them. It deletes one again that has a"
                    + " deletionTimestamp, or whose namespace or owner is missing. So use a --rev from before the deletion"
                    + " began, and keep every kube-controller-manager stopped until the namespace and the owners are"
                    + " back too. An object that is still terminating is not reset, unless you delete its key first.";

    private static final String HISTORY_FILE = "etcd-history.db";

    /** A key that etcd may refuse for its size. */
    private static final int LARGE_KEY_BYTES = 1 << 20;

    /** Owners were created before what depends on them. The largest keys go last, so that they hold up no others. */
    private static final Comparator<MissingKey> CREATION_ORDER = Comparator.<MissingKey>comparingLong(
                    key -> Math.max(key.bytes(), LARGE_KEY_BYTES))
            .thenComparingLong(MissingKey::createRevision);

    @Parameters(paramLabel = "PREFIX", description = "The prefix of the keys, with the escapes that keys prints")
    private String prefixText = "";

    @Option(names = "--rev", paramLabel = "REVISION", description = "Take the keys as they were at this revision")
    private @Nullable Long revision;

    @Option(
            names = "--file",
            paramLabel = "FILE",
            description = "Take the keys that a snapshot or a backup on this machine has")
    private @Nullable Path file;

    @Mixin
    private final RequestOptions.ConfirmationOptions confirmation = new RequestOptions.ConfirmationOptions();

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, IOException {
        byte[] prefix = DataCommands.parseKey(prefixText);
        DeletedKeySearch search = new DeletedKeySearch(ctl, prefix, DataCommands.RevisionOption.validate(revision));
        boolean asks = !confirmation.isDryRun() && !confirmation.isConfirmed();
        if (asks) {
            ctl.requireInteractive();
        }
        DeletedKeys deleted = find(ctl, search);
        UndeleteResult check = send(ctl, prefix, deleted.found(), /* dryRun= */ true);

        ByteString agentPrefix = ByteString.copyFromUtf8(check.agentPrefix());
        List<MissingKey> keys = deleted.found().stream()
                .filter(key -> !key.name().startsWith(agentPrefix))
                .sorted(CREATION_ORDER)
                .toList();
        UndeletePlan plan = UndeletePlan.of(deleted, name -> name.startsWith(agentPrefix));
        ctl.json().setResult(plan);
        if (keys.isEmpty()) {
            return reportNothing(ctl, prefix, deleted, plan);
        }
        printPlan(ctl, plan, keys);
        requireSuccess(ctl, check, plan);
        if (confirmation.isDryRun()) {
            ctl.terminal().print("Dry run: nothing was changed.");
            return ExitCode.OK;
        }
        if (asks && !ctl.terminal().confirm("Create " + UndeletePlan.countKeys(keys.size()) + "?")) {
            return ctl.reportNotConfirmed();
        }
        return create(ctl, prefix, keys, plan);
    }

    private DeletedKeys find(EtcdAgentCtl ctl, DeletedKeySearch search) throws AgentException, CommandException {
        DeletedKeys deleted;
        try {
            deleted = file == null ? search.inHistory() : search.inFile(DatabaseFile.of(ctl, file));
        } catch (AgentProblemException e) {
            if (e.kind() == AgentProblemException.Kind.UNAVAILABLE) {
                // The agent offers a stale read, which is no use for a write.
                Notice notice = Notice.of(EtcdAgentCtl.toNotice(e.problem()).summary())
                        .withNext(NextStep.here("To check the cluster", Show.PROGRESS));
                throw new CommandException(ExitCode.UNAVAILABLE, ctl.steps().apply(notice), e);
            }
            if (e.kind() != AgentProblemException.Kind.COMPACTED || file != null || revision == null) {
                throw e;
            }
            Notice notice = Notice.of("Revision " + revision + " has been compacted. Nothing was changed.");
            throw new CommandException(ExitCode.FAILED, notice.withNext(backupSteps(ctl)), e);
        }
        if (deleted.isOverLimit()) {
            throw CommandException.failed(Notice.of("These keys take more than "
                            + FileSize.format(DeletedKeySearch.MAX_MEMORY_BYTES) + " of memory. Nothing was changed.")
                    .withNext(NextStep.manual("Bring them back in parts, with longer prefixes")));
        }
        return deleted;
    }

    /** That the keys are back already is a success, so that the command can be repeated. That none was found is not. */
    private ExitCode reportNothing(EtcdAgentCtl ctl, byte[] prefix, DeletedKeys deleted, UndeletePlan plan)
            throws CommandException {
        UndeletePlan.EarlierDeletions earlier = plan.deletedEarlier();
        boolean isDone = deleted.hasPresentKey() && plan.compacted() == 0 && (earlier == null || revision != null);
        String origin =
                " with the prefix '" + KeyFormat.format(prefix) + "' from " + (file == null ? "etcd's history" : file)
                        + (revision == null ? "." : " at revision " + revision + ".");
        Notice notice = Notice.of((isDone ? "Nothing is left to bring back" : "No key can be brought back") + origin)
                .withDetails(plan.describeOmissions());
        if (earlier != null) {
            FollowUpCommand before =
                    repeat(ctl).removeOption("--rev").addOption("--rev", Long.toString(earlier.fromRevision() - 1));
            notice = notice.withNext(
                    NextStep.forCaller("To take the keys from before those deletions", before.toString()));
        } else if (file == null && revision == null && plan.leased() + plan.own() == 0) {
            notice = notice.withDetail("That history ends at the last compaction.")
                    .withNext(isDone ? List.of() : backupSteps(ctl));
        }
        if (!isDone) {
            throw CommandException.failed(notice);
        }
        ctl.terminal().print(NoticeLayout.format(notice, Color.PLAIN));
        return ExitCode.OK;
    }

    private void printPlan(EtcdAgentCtl ctl, UndeletePlan plan, List<MissingKey> keys) {
        ctl.terminal().print(plan.summarize());
        ctl.terminal().printData(plan.formatTable());
        ctl.terminal().print(plan.describeOmissions());
        if (revision == null && file == null && plan.deletions().size() > 1) {
            ctl.terminal().print("To take only the keys that were there at one revision, add --rev.");
        }
        if (file != null && plan.deletions().get(0).toRevision() == 0) {
            ctl.terminal()
                    .print("Until it is compacted, etcd's history may have newer values. To check, leave out --file.");
        }
        if (keys.stream().anyMatch(key -> key.name().startsWith(KUBERNETES_PREFIX))) {
            ctl.terminal().print(KUBERNETES_NEEDS);
        }
    }

    private ExitCode create(EtcdAgentCtl ctl, byte[] prefix, List<MissingKey> keys, UndeletePlan plan)
            throws AgentException, CommandException, IOException {
        UndeleteResult result;
        try {
            result = send(ctl, prefix, keys, /* dryRun= */ false);
        } catch (AgentUnreachableException e) {
            Notice notice = Notice.of("The undelete was interrupted, and may have created some of the keys.")
                    .withDetail(e.notice().summary())
                    .withNext(NextStep.forCaller(
                            "To create the rest", ctl.commandLine().toString()));
            throw new CommandException(ExitCode.UNREACHABLE, notice, e);
        }
        ctl.json().setResult(plan.withResult(result));
        requireSuccess(ctl, result, plan);
        ctl.terminal().print(Color.GREEN.apply(result.describeCounts()));
        return ExitCode.OK;
    }

    private static UndeleteResult send(EtcdAgentCtl ctl, byte[] prefix, List<MissingKey> keys, boolean dryRun)
            throws AgentException, CommandException, IOException {
        long bytes = keys.stream().mapToLong(MissingKey::bytes).sum();
        UndeleteRequest request =
                new UndeleteRequest(Base64.getEncoder().encodeToString(prefix), keys.size(), bytes, dryRun);
        List<byte[]> frames = dryRun
                ? List.of()
                : keys.stream()
                        .flatMap(key -> Stream.of(key.name().toByteArray(), key.value()))
                        .toList();
        try (ProgressLine progress = new ProgressLine(ctl.terminal())) {
            return ctl.agent()
                    .undelete(request, frames, IDLE_TIMEOUT, progress.trackTransfer(Frames.countBytes(frames)));
        }
    }

    private void requireSuccess(EtcdAgentCtl ctl, UndeleteResult result, UndeletePlan plan) throws CommandException {
        if (result.outcome() == RequestOutcome.SUCCEEDED) {
            return;
        }
        boolean refused = result.outcome() == RequestOutcome.REFUSED;
        long left = plan.keys() - result.created() - result.existing();
        Notice notice = Notice.of(
                        refused
                                ? "Undelete refused. Nothing was changed."
                                : "Undelete failed with " + UndeletePlan.countKeys(left) + " left. "
                                        + result.describeCounts())
                .withDetail(Objects.requireNonNullElse(result.cause(), "The agent gave no cause."))
                .withNext(retrySteps(ctl, result.lacksSpace(), plan));
        throw refused ? CommandException.refused(notice) : CommandException.failed(notice);
    }

    /** Freeing space takes a compaction, and any delay allows one. So the history is saved first. */
    private List<NextStep> retrySteps(EtcdAgentCtl ctl, boolean lacksSpace, UndeletePlan plan) {
        List<NextStep> steps = new ArrayList<>();
        FollowUpCommand retry = repeat(ctl);
        if (file == null) {
            steps.add(NextStep.here(
                    "First, to save the keys from the next compaction", Call.of(Call.Kind.SNAPSHOT, HISTORY_FILE)));
            retry.addOption("--file", HISTORY_FILE);
            if (revision == null) {
                retry.addOption("--rev", Long.toString(plan.deletions().get(0).fromRevision() - 1));
            }
        }
        steps.add(
                lacksSpace
                        ? NextStep.here("To see how to free space", Show.PREFIXES)
                        : NextStep.here("To check the cluster", Show.PROGRESS));
        return Stream.concat(
                        ctl.steps().apply(steps).stream(),
                        Stream.of(NextStep.forCaller("After that", retry.toString())))
                .toList();
    }

    private static List<NextStep> backupSteps(EtcdAgentCtl ctl) throws CommandException {
        NextStep fromBackup = NextStep.forCaller(
                ctl.host().address().isEmpty()
                        ? "To take the keys from one, fill in its name"
                        : "To take the keys from one, copy it to this machine, and fill in its path",
                repeat(ctl).removeOption("--rev").addOption("--file", "FILE").toString());
        return Stream.concat(
                        ctl.steps().apply(List.of(NextStep.here("To list the backups", Show.BACKUPS))).stream(),
                        Stream.of(fromBackup))
                .toList();
    }

    /** Returns this command without {@code --yes}, because another source or revision makes another plan. */
    private static FollowUpCommand repeat(EtcdAgentCtl ctl) {
        return ctl.commandLine().removeOption("--yes");
    }
}
