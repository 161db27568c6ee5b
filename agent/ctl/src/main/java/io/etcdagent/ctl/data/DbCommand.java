package io.etcdagent.ctl.data;

import static io.etcdagent.ctl.core.CommandException.usage;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.data.ValuePrinter.Absence;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.datadir.Corruption;
import io.etcdagent.datadir.CorruptionCollector;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.PrefixSizes;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.backend.BoltCheck;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.backend.MvccStore.Change;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.ReadDatabase;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.DatabaseUsage;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.InspectLine.PrefixSizeView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

@Command(
        name = "db",
        synopsisSubcommandLabel = "prefixes|keys|get|leases|members|meta|hash|check",
        scope = ScopeType.INHERIT,
        description = {
            "Read or check a database file without etcd",
            "FILE is member/snap/db in etcd's data directory, a copy of it, or a snapshot. The file is never modified."
                    + " If it is corrupt, the readable part is shown and the exit status is 1.",
            "The file can be read while etcd is running, but writes from the last 100 ms may be missing. Under a"
                    + " heavy write load, read a snapshot instead."
        },
        footer = {
            "  etcd-agentctl db check --file /var/lib/etcd/member/snap/db",
            "  etcd-agentctl db keys /registry/pods/ --file etcd.db"
        })
public final class DbCommand {

    private static final String NOT_RECORDED = "not recorded";

    @Option(
            names = "--file",
            required = true,
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "Database file (required)")
    private Path file = Path.of("");

    public static CommandLine commandLine() {
        DbCommand db = new DbCommand();
        return new CommandLine(db)
                .addSubcommand(db.new DbPrefixesCommand())
                .addSubcommand(db.new DbKeysCommand())
                .addSubcommand(db.new DbGetCommand())
                .addSubcommand(db.new DbLeasesCommand())
                .addSubcommand(db.new DbMembersCommand())
                .addSubcommand(db.new DbMetaCommand())
                .addSubcommand(db.new DbHashCommand())
                .addSubcommand(db.new DbCheckCommand());
    }

    @Command(
            name = "prefixes",
            description = "Show what takes the space of the database, by key prefix",
            footer = "  etcd-agentctl db prefixes --file etcd.db")
    final class DbPrefixesCommand implements Subcommand {

        @Mixin
        private final DataCommands.PrefixParameter prefix = new DataCommands.PrefixParameter();

        @Mixin
        private final DataCommands.DepthOption depth = new DataCommands.DepthOption();

        @Mixin
        private final DataCommands.RevisionOption revision = new DataCommands.RevisionOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            byte[] prefixBytes = prefix.bytes();
            OptionalLong requestedRevision = revision.requested();
            OptionalInt levels = depth.levels();
            MvccStore.Query<MvccStore.Usage> query = store -> {
                try (ProgressLine progress = new ProgressLine(ctl.terminal())) {
                    return store.usage(
                            requestedRevision,
                            prefixBytes,
                            levels,
                            bytes -> progress.update(() -> PrefixPrinter.formatProgress(bytes)));
                }
            };
            return read(ctl, query, NextStep.here("To have the agent read it", Show.PREFIXES), (usage, corruptions) -> {
                Stream<InspectLine> lines = Stream.concat(
                        Stream.of(toUsageLine(usage)), usage.prefixes().stream().map(DbCommand::toPrefixLine));
                return new PrefixPrinter(ctl, levels.isEmpty(), requestedRevision.isPresent())
                        .print(toKeySource(usage.revision(), lines, corruptions), prefixBytes);
            });
        }

        /** A file has neither the quota nor the state of the cluster, which the steps depend on. */
        private InspectLine toUsageLine(MvccStore.Usage usage) {
            List<NextStep> steps = isInUse()
                    ? List.of(NextStep.here("To see the quota, and how to free space", Show.PREFIXES))
                    : List.of();
            return InspectLine.of(new DatabaseUsage(
                    usage.databaseBytes(), null, usage.liveBytes(), usage.oldRevisionBytes(), null, steps));
        }
    }

    @Command(
            name = "keys",
            description = "List keys with the sizes of their values",
            footer = "  etcd-agentctl db keys /registry/pods/ --file /var/lib/etcd/member/snap/db")
    final class DbKeysCommand implements Subcommand {

        @Mixin
        private final DataCommands.PrefixParameter prefix = new DataCommands.PrefixParameter();

        @Mixin
        private final DataCommands.DetailOption detail = new DataCommands.DetailOption();

        @Mixin
        private final DataCommands.RevisionOption revision = new DataCommands.RevisionOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            byte[] prefixBytes = prefix.bytes();
            OptionalLong requestedRevision = revision.requested();
            return read(ctl, store -> store.keys(requestedRevision, prefixBytes), (result, corruptions) -> {
                Stream<InspectLine> keys =
                        result.keys().stream().filter(key -> !key.deleted()).map(DbCommand::toKeyLine);
                return new KeyPrinter(ctl)
                        .printKeys(
                                toKeySource(result.revision(), keys, corruptions), prefixBytes, detail.columns(true));
            });
        }
    }

    @Command(
            name = "get",
            description = "Show the value or history of a key, or the values under a prefix",
            footer = "  etcd-agentctl db get /registry/namespaces/default --history --file etcd.db")
    final class DbGetCommand implements Subcommand {

        @Mixin
        private final DataCommands.KeyParameter key = new DataCommands.KeyParameter();

        @Option(names = "--history", description = "Show every change since the last compaction")
        private boolean history;

        @Mixin
        private final DataCommands.ValueOptions value = new DataCommands.ValueOptions();

        @Mixin
        private final DataCommands.RevisionOption revision = new DataCommands.RevisionOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            value.validate(ctl);
            if (history && value.prefix) {
                throw usage("--history shows one key, so it cannot be used with --prefix.");
            }
            byte[] name = key.bytes(value.prefix);
            OptionalLong requestedRevision = revision.requested();
            return read(ctl, store -> find(store, requestedRevision, name), (result, corruptions) -> {
                Stream<InspectLine> lines = result.changes().stream()
                        .map(change ->
                                history ? InspectLine.of(toEventView(change)) : InspectLine.of(toKeyView(change)));
                return new ValuePrinter(ctl, value)
                        .print(
                                toKeySource(result.revision(), lines, corruptions),
                                !history && !value.prefix,
                                name,
                                result.absence());
            });
        }

        private record Found(long revision, List<Change> changes, Absence absence) {}

        private Found find(MvccStore store, OptionalLong requestedRevision, byte[] name)
                throws IOException, CorruptionException {
            MvccStore.Changes result = value.prefix
                    ? store.values(requestedRevision, name)
                    : store.history(requestedRevision, name, history);
            List<Change> changes = result.changes();
            if (value.prefix
                    || (!changes.isEmpty() && (history || !changes.get(0).deleted()))) {
                return new Found(result.revision(), changes, Absence.UNKNOWN);
            }
            long deletedAt = changes.isEmpty() ? 0 : changes.get(0).revision();
            boolean isPrefix =
                    store.keys(requestedRevision, name).keys().stream().anyMatch(other -> !other.deleted());
            return new Found(result.revision(), List.of(), new Absence(deletedAt, isPrefix));
        }
    }

    @Command(
            name = "leases",
            description = "List leases and their keys",
            footer = "  etcd-agentctl db leases --file /var/lib/etcd/member/snap/db")
    final class DbLeasesCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return read(ctl, MvccStore::leases, (result, corruptions) -> {
                Stream<InspectLine> leases = result.leases().stream().map(DbCommand::toLeaseLine);
                return new KeyPrinter(ctl).printLeases(toKeySource(result.revision(), leases, corruptions));
            });
        }
    }

    @Command(
            name = "members",
            description = "List the members of the cluster",
            footer = "  etcd-agentctl db members --file /var/lib/etcd/member/snap/db")
    final class DbMembersCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return read(
                    ctl, MvccStore::members, (members, corruptions) -> ctl.print(members, DbMembersCommand::format));
        }

        private static List<String> format(MvccStore.Members view) {
            Table table = new Table("ID", "NAME", "ROLE", "PEER URLS", "CLIENT URLS");
            for (StoredMember member : view.members()) {
                table.addRow(
                        member.id(),
                        member.name().isEmpty() ? "-" : member.name(),
                        member.learner() ? "learner" : "voter",
                        member.peerUrls().isEmpty() ? "-" : String.join(",", member.peerUrls()),
                        member.clientUrls().isEmpty() ? "-" : String.join(",", member.clientUrls()));
            }
            List<String> lines = new ArrayList<>(table.lines());
            if (!view.removed().isEmpty()) {
                lines.add("Removed members: " + String.join(", ", view.removed()));
            }
            return lines;
        }
    }

    @Command(
            name = "meta",
            description = "Show the revision, applied index and other metadata",
            footer = "  etcd-agentctl db meta --file /var/lib/etcd/member/snap/db")
    final class DbMetaCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return read(ctl, MvccStore::info, (info, corruptions) -> ctl.print(info, DbMetaCommand::format));
        }

        private static List<String> format(MvccStore.Info info) {
            List<String> lines = new ArrayList<>();
            lines.add(
                    info.file() + ", " + FileSize.format(info.fileBytes()) + (info.inUse() ? ", in use by etcd" : ""));
            lines.add("  revision        " + info.revision());
            lines.add("  compacted       "
                    + (info.compacted() == 0 ? "never" : "before " + info.compacted())
                    + (info.compactionFinished() ? "" : ", in progress"));
            lines.add("  applied index   "
                    + (info.consistentIndex().isEmpty()
                            ? NOT_RECORDED
                            : Long.toUnsignedString(info.consistentIndex().getAsLong()))
                    + (info.term().isEmpty() ? "" : " (term " + info.term().getAsLong() + ")"));
            lines.add("  cluster version " + info.clusterVersion().orElse(NOT_RECORDED)
                    + info.storageVersion()
                            .map(version -> ", storage version " + version)
                            .orElse(""));
            lines.add("  authentication  " + (info.authentication() ? "enabled, " : "disabled, ") + info.users()
                    + " users, " + info.roles() + " roles");
            lines.add("  leases          " + info.leases()
                    + (info.leaseBytes() == 0
                            ? ""
                            : ", using " + FileSize.format(info.leaseBytes()) + " ("
                                    + 100 * info.leaseBytes() / info.fileBytes() + "% of the file)"));
            lines.add("  alarms          " + (info.alarms().isEmpty() ? "none" : String.join(", ", info.alarms())));
            lines.add("  pages           " + info.pageSize() + " bytes each, high-water mark at "
                    + FileSize.format(info.usedBytes()));
            return lines;
        }
    }

    @Command(
            name = "hash",
            description = "Print the key-value hash, as in etcdctl endpoint hashkv",
            footer = "  etcd-agentctl db hash --rev 1200 --file etcd.db")
    final class DbHashCommand implements Subcommand {

        @Mixin
        private final DataCommands.RevisionOption revision = new DataCommands.RevisionOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            OptionalLong requestedRevision = revision.requested();
            return read(
                    ctl,
                    store -> store.hash(requestedRevision),
                    (result, corruptions) -> ctl.print(result, hash -> List.of(Long.toString(hash.hash()))));
        }
    }

    @Command(
            name = "check",
            description = "Check the file for corruption",
            footer = "  etcd-agentctl db check --file /var/lib/etcd/member/snap/db")
    final class DbCheckCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return read(ctl, MvccStore::check, (result, corruptions) -> {
                ctl.print(result, DbCheckCommand::format);
                return result.valid() ? ExitCode.OK : ExitCode.FAILED;
            });
        }

        private static List<String> format(BoltCheck.CheckResult result) {
            String pages = result.usedPages() + " pages in use (" + result.freePages() + " free), " + result.buckets()
                    + " buckets and " + result.entries() + " entries";
            if (result.valid()) {
                String checksum = result.checksumValid().isEmpty() ? "" : ", and its checksum matches";
                return NoticeLayout.format(
                        Notice.of(result.file() + " is intact" + checksum + ".").withDetail("The file has " + pages),
                        Color.GREEN);
            }
            Notice notice = Notice.of(result.file() + " is corrupt (" + result.corruptionCount()
                            + (result.corruptionCount() == 1 ? " error)." : " errors).")
                            + " Do not start etcd with this file or restore from it.")
                    .withDetails(formatCorruptions(result.corruptions(), result.corruptionCount()))
                    .withDetail("The readable part contains " + pages)
                    .withNext(NextStep.forUnit(
                            Place.HERE,
                            "If this is a member's database file",
                            new Operate(
                                    OperationRequest.of(OperationKind.RECOVER).withDryRun(true))))
                    .withNext(NextStep.here(
                            "If this is a copy or a snapshot, save a new one", Call.of(Call.Kind.SNAPSHOT, "FILE")));
            return NoticeLayout.format(notice, Color.RED);
        }
    }

    @FunctionalInterface
    private interface ResultPrinter<T> {
        /** Prints a result, which is incomplete if {@code corruptions} is not empty. */
        ExitCode print(T result, CorruptionCollector corruptions) throws AgentException, CommandException;
    }

    private <T> ExitCode read(EtcdAgentCtl ctl, MvccStore.Query<T> query, ResultPrinter<T> printer)
            throws AgentException, CommandException {
        return read(ctl, query, NextStep.here("To save a copy to read", Call.of(Call.Kind.SNAPSHOT, "FILE")), printer);
    }

    /**
     * Runs a query, and prints its result.
     *
     * @param ifChanging what to do instead if etcd keeps changing the file
     */
    private <T> ExitCode read(EtcdAgentCtl ctl, MvccStore.Query<T> query, NextStep ifChanging, ResultPrinter<T> printer)
            throws AgentException, CommandException {
        ctl.agentOptions.requireLocalHost();
        if (!Files.isRegularFile(file) && Files.exists(file)) {
            throw usage(file + " is not a regular file. The database file is member/snap/db in etcd's data directory.");
        }
        MvccStore.QueryResult<T> result;
        try {
            result = MvccStore.read(file, query);
        } catch (NoSuchFileException e) {
            throw new CommandException(ExitCode.USAGE, Notice.of(e.getFile() + " does not exist."), e);
        } catch (AccessDeniedException e) {
            throw CommandException.accessDenied(e);
        } catch (MvccStore.FileChangedException e) {
            throw new CommandException(
                    ExitCode.FAILED, Notice.of(String.valueOf(e.getMessage())).withNext(ifChanging), e);
        } catch (IOException | CorruptionException e) {
            throw new CommandException(ExitCode.FAILED, Notice.of(String.valueOf(e.getMessage())), e);
        }
        ExitCode code = printer.print(result.value(), result.corruptions());
        CorruptionCollector corruptions = result.corruptions();
        if (corruptions.count() == 0) {
            return code;
        }
        throw new CommandException(
                ExitCode.FAILED,
                Notice.of(file + " is corrupt. The output is incomplete.")
                        .withDetails(formatCorruptions(corruptions.retained(), corruptions.count()))
                        .withNext(NextStep.here("To check the entire file", new ReadDatabase("check", file))));
    }

    /** Formats the given corruptions, followed by the number that were omitted. */
    private static List<String> formatCorruptions(List<Corruption> corruptions, long count) {
        List<String> lines = new ArrayList<>();
        corruptions.forEach(corruption -> lines.add("Offset " + corruption.offset() + ": " + corruption.problem()));
        if (count > corruptions.size()) {
            lines.add((count - corruptions.size()) + " more not shown");
        }
        return lines;
    }

    private KeySource toKeySource(long revision, Stream<InspectLine> lines, CorruptionCollector corruptions) {
        return KeySource.fromFile(revision, isInUse(), lines, corruptions.count() == 0);
    }

    private boolean isInUse() {
        return LockTable.system().isLocked(file);
    }

    private static InspectLine toPrefixLine(PrefixSizes.Size size) {
        return InspectLine.of(new PrefixSizeView(
                encodeBase64(size.prefix().toByteArray()),
                size.remainder(),
                size.keys(),
                size.liveBytes(),
                size.oldRevisionBytes()));
    }

    private static InspectLine toKeyLine(MvccStore.Key key) {
        return InspectLine.of(new KeyView(
                encodeBase64(key.name()),
                key.createRevision(),
                key.modRevision(),
                key.version(),
                formatLeaseId(key.lease()),
                (long) key.valueSize(),
                null));
    }

    private static EventView toEventView(Change change) {
        return change.deleted()
                ? new EventView(
                        EventKind.DELETE,
                        new KeyView(
                                encodeBase64(change.key().toByteArray()), 0, change.revision(), 0, null, null, null))
                : new EventView(EventKind.PUT, toKeyView(change));
    }

    private static KeyView toKeyView(Change change) {
        return new KeyView(
                encodeBase64(change.key().toByteArray()),
                change.createRevision(),
                change.modRevision(),
                change.version(),
                formatLeaseId(change.lease()),
                (long) change.value().size(),
                encodeBase64(change.value().toByteArray()));
    }

    private static InspectLine toLeaseLine(MvccStore.Lease lease) {
        List<String> keys = lease.keys().stream().map(DbCommand::encodeBase64).toList();
        return InspectLine.of(new LeaseView(HexFormat.of().toHexDigits(lease.id()), lease.ttl(), null, keys, null));
    }

    private static @Nullable String formatLeaseId(long id) {
        return id == 0 ? null : HexFormat.of().toHexDigits(id);
    }

    private static String encodeBase64(byte[] bytes) {
        return Base64.getEncoder().encodeToString(bytes);
    }
}
