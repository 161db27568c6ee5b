package io.etcdagent.ctl;

import static io.etcdagent.ctl.CommandException.usage;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.KeyFormat;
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
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.InspectLine.TableView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

@Command(
        name = "db",
        synopsisSubcommandLabel = "tables|keys|get|leases|members|meta|check",
        scope = ScopeType.INHERIT,
        description = {
            "Read or check a database file without etcd",
            "FILE is member/snap/db in etcd's data directory, a copy of it, or a snapshot. The file is never changed."
                    + " If it is damaged, the readable part is shown and the exit status is 1.",
            "You can read the file while etcd is running, but the last tenth of a second may be missing. If etcd writes"
                    + " too fast for that, read a snapshot instead."
        },
        footer = {
            "  etcd-agentctl db check --file /var/lib/etcd/member/snap/db",
            "  etcd-agentctl db keys /registry/pods/ --file etcd.db"
        })
final class DbCommand {

    /** How much memory prefixes may take before the smallest are combined. It is enough for tens of thousands. */
    private static final long MAX_PREFIX_MEMORY_BYTES = 4 << 20;

    /** How many keys to name whose old revisions take the most space. */
    private static final int MAX_KEYS_SHOWN = 3;

    private static final String NOT_RECORDED = "not in this file";

    @Option(
            names = "--file",
            required = true,
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "The database file; required")
    private Path file = Path.of("");

    static CommandLine commandLine() {
        DbCommand db = new DbCommand();
        return new CommandLine(db)
                .addSubcommand(db.new DbTablesCommand())
                .addSubcommand(db.new DbKeysCommand())
                .addSubcommand(db.new DbGetCommand())
                .addSubcommand(db.new DbLeasesCommand())
                .addSubcommand(db.new DbMembersCommand())
                .addSubcommand(db.new DbMetaCommand())
                .addSubcommand(db.new DbCheckCommand());
    }

    @Command(
            name = "tables",
            description = "Show which key prefixes take the most space",
            footer = "  etcd-agentctl db tables --depth 3 --file /var/lib/etcd/member/snap/db")
    final class DbTablesCommand implements Subcommand {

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
            PrefixSizes sizes = new PrefixSizes(prefixBytes, depth.levels(), MAX_PREFIX_MEMORY_BYTES);
            return read(ctl, store -> store.keys(requestedRevision, prefixBytes), (read, corruptions) -> {
                for (MvccStore.Key key : read.keys()) {
                    if (!key.deleted()) {
                        sizes.add(key.name(), (long) key.name().length + key.valueSize(), key.modRevision());
                    }
                }
                List<PrefixSizes.Size> tables = sizes.finish();
                ExitCode code = new KeyPrinter(ctl)
                        .tables(
                                toKeySource(read.revision(), tables.stream().map(DbCommand::table), corruptions),
                                prefixBytes);
                if (!ctl.isJson()) {
                    describeOldRevisions(read, tables.get(0).bytes()).forEach(ctl.terminal()::printError);
                }
                return code;
            });
        }

        /**
         * Explains a file that is large although it has little data: old revisions take more space than the present
         * values. Names the keys with the most; empty if this is not the case.
         */
        private static List<String> describeOldRevisions(MvccStore.Keys read, long currentBytes) {
            long bytes =
                    read.keys().stream().mapToLong(MvccStore.Key::olderBytes).sum();
            if (bytes <= currentBytes) {
                return List.of();
            }
            String largestKeys = read.keys().stream()
                    .sorted(Comparator.comparingLong(MvccStore.Key::olderBytes).reversed())
                    .limit(MAX_KEYS_SHOWN)
                    .filter(key -> key.olderBytes() > 0)
                    .map(key -> KeyFormat.text(key.name()) + " (" + FileSize.format(key.olderBytes()) + ")")
                    .collect(Collectors.joining(", "));
            return List.of(
                    "old revisions of these keys take another " + FileSize.format(bytes) + ", most of it: "
                            + largestKeys,
                    "  to free it: etcdctl compact " + read.revision()
                            + " (or less, if clients still read older ones), then etcd-agentctl defragment --cluster");
        }
    }

    @Command(
            name = "keys",
            description = "List keys with their revisions, leases and sizes",
            footer = "  etcd-agentctl db keys /registry/pods/ --file /var/lib/etcd/member/snap/db")
    final class DbKeysCommand implements Subcommand {

        @Mixin
        private final DataCommands.PrefixParameter prefix = new DataCommands.PrefixParameter();

        @Mixin
        private final DataCommands.RevisionOption revision = new DataCommands.RevisionOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            byte[] prefixBytes = prefix.bytes();
            OptionalLong requestedRevision = revision.requested();
            return read(ctl, store -> store.keys(requestedRevision, prefixBytes), (read, corruptions) -> {
                Stream<InspectLine> keys =
                        read.keys().stream().filter(key -> !key.deleted()).map(DbCommand::key);
                return new KeyPrinter(ctl).keys(toKeySource(read.revision(), keys, corruptions), prefixBytes);
            });
        }
    }

    @Command(
            name = "get",
            description = "Show a key and its value, or all changes to it",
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
            byte[] name = key.bytes();
            OptionalLong requestedRevision = revision.requested();
            return read(ctl, store -> store.history(requestedRevision, name, history), (read, corruptions) -> {
                List<Change> changes = read.changes();
                Stream<InspectLine> lines = history
                        ? changes.stream().map(change -> InspectLine.of(toEventView(change)))
                        : changes.stream()
                                .filter(change -> !change.deleted())
                                .map(change -> InspectLine.of(view(change)));
                String otherwise = changes.isEmpty()
                        ? ""
                        : "; it was deleted at revision " + changes.get(0).revision() + ", see --history";
                return new KeyPrinter(ctl)
                        .key(toKeySource(read.revision(), lines, corruptions), name, otherwise, value);
            });
        }
    }

    @Command(
            name = "leases",
            description = "List leases and their keys",
            footer = "  etcd-agentctl db leases --file /var/lib/etcd/member/snap/db")
    final class DbLeasesCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return read(ctl, MvccStore::leases, (read, corruptions) -> {
                Stream<InspectLine> leases = read.leases().stream().map(DbCommand::lease);
                return new KeyPrinter(ctl).leases(toKeySource(read.revision(), leases, corruptions));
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
            return read(ctl, MvccStore::members, (members, corruptions) -> ctl.print(members, DbMembersCommand::lines));
        }

        private static List<String> lines(MvccStore.Members view) {
            Table table = new Table("ID", "NAME", "ROLE", "PEER URLS", "CLIENT URLS");
            for (StoredMember member : view.members()) {
                table.row(
                        member.id(),
                        member.name().isEmpty() ? "-" : member.name(),
                        member.learner() ? "learner" : "voter",
                        member.peerUrls().isEmpty() ? "-" : String.join(",", member.peerUrls()),
                        member.clientUrls().isEmpty() ? "-" : String.join(",", member.clientUrls()));
            }
            List<String> lines = new ArrayList<>(table.lines());
            if (!view.removed().isEmpty()) {
                lines.add("removed: " + String.join(", ", view.removed()));
            }
            return lines;
        }
    }

    @Command(
            name = "meta",
            description = "Show the revision, the raft index and the state of the file",
            footer = "  etcd-agentctl db meta --file /var/lib/etcd/member/snap/db")
    final class DbMetaCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return read(ctl, MvccStore::info, (info, corruptions) -> ctl.print(info, DbMetaCommand::lines));
        }

        private static List<String> lines(MvccStore.Info info) {
            List<String> lines = new ArrayList<>();
            lines.add(
                    info.file() + ", " + FileSize.format(info.fileBytes()) + (info.inUse() ? ", in use by etcd" : ""));
            lines.add("  revision        " + info.revision());
            lines.add("  compacted       "
                    + (info.compacted() == 0 ? "never" : "before " + info.compacted())
                    + (info.compactionFinished() ? "" : ", not finished yet"));
            lines.add("  raft index      "
                    + (info.consistentIndex().isEmpty()
                            ? NOT_RECORDED
                            : Long.toUnsignedString(info.consistentIndex().getAsLong()))
                    + (info.term().isEmpty() ? "" : " of term " + info.term().getAsLong()));
            lines.add("  cluster version " + info.clusterVersion().orElse(NOT_RECORDED)
                    + info.storageVersion()
                            .map(version -> ", storage version " + version)
                            .orElse(""));
            lines.add("  authentication  " + (info.authentication() ? "on: " : "off: ") + info.users() + " users, "
                    + info.roles() + " roles");
            lines.add("  leases          " + info.leases()
                    + (info.leaseBytes() == 0
                            ? ""
                            : ", in " + FileSize.format(info.leaseBytes()) + " ("
                                    + 100 * info.leaseBytes() / info.fileBytes() + "% of the file)"));
            lines.add("  alarms          " + (info.alarms().isEmpty() ? "none" : String.join(", ", info.alarms())));
            lines.add("  pages           " + info.pageSize() + " bytes each, used up to "
                    + FileSize.format(info.usedBytes()));
            return lines;
        }
    }

    @Command(
            name = "check",
            description = "Check the file for damage",
            footer = "  etcd-agentctl db check --file /var/lib/etcd/member/snap/db")
    final class DbCheckCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return read(ctl, MvccStore::check, (result, corruptions) -> {
                ctl.print(result, DbCheckCommand::lines);
                return result.valid() ? ExitCode.OK : ExitCode.FAILED;
            });
        }

        private static List<String> lines(BoltCheck.CheckResult result) {
            String pages = result.usedPages() + " pages in use, " + result.freePages() + " free; " + result.buckets()
                    + " buckets, " + result.entries() + " entries";
            if (result.valid()) {
                return List.of(result.file() + Color.GREEN.apply(" is sound")
                        + (result.checksumValid().isEmpty() ? "" : ", and its checksum matches") + ": " + pages);
            }
            List<String> lines = new ArrayList<>();
            lines.add(result.file() + Color.RED.apply(" is damaged") + " in " + result.corruptionCount()
                    + (result.corruptionCount() == 1 ? " place" : " places") + "; readable: " + pages);
            lines.addAll(formatCorruptions(result.corruptions(), result.corruptionCount()));
            lines.add(
                    "  if this is a member's file, do not start its etcd; to replace the member: etcd-agentctl recover"
                            + " --dry-run");
            lines.add("  if this is a copy or a snapshot, do not restore it; to save a new one: etcd-agentctl snapshot"
                    + " FILE");
            return lines;
        }
    }

    @FunctionalInterface
    private interface ResultPrinter<T> {
        /** @param corruptions the damaged parts, which are missing in {@code read} */
        ExitCode show(T read, CorruptionCollector corruptions) throws AgentException, CommandException;
    }

    private <T> ExitCode read(EtcdAgentCtl ctl, MvccStore.Query<T> reader, ResultPrinter<T> show)
            throws AgentException, CommandException {
        ctl.agentOptions.requireLocalHost();
        if (!Files.isRegularFile(file) && Files.exists(file)) {
            throw usage(file + " is not a file; the database file is member/snap/db in etcd's data directory");
        }
        MvccStore.QueryResult<T> result;
        try {
            result = MvccStore.read(file, reader);
        } catch (NoSuchFileException e) {
            throw usage("there is no file " + e.getFile());
        } catch (AccessDeniedException e) {
            throw new CommandException(
                    ExitCode.FAILED, "no permission to read " + e.getFile() + "; run this as root or as etcd's user");
        } catch (IOException | CorruptionException e) {
            throw new CommandException(ExitCode.FAILED, String.valueOf(e.getMessage()));
        }
        ExitCode code = show.show(result.value(), result.corruptions());
        CorruptionCollector corruptions = result.corruptions();
        if (corruptions.count() == 0) {
            return code;
        }
        String name = file.toString();
        ctl.terminal().printError("etcd-agentctl: " + name + " is damaged, and the output is incomplete:");
        formatCorruptions(corruptions.retained(), corruptions.count()).forEach(ctl.terminal()::printError);
        ctl.terminal().printError("  to see all damage: etcd-agentctl db check --file " + name);
        return ExitCode.FAILED;
    }

    /** A line for each of the first damaged places, and the number of the others. */
    private static List<String> formatCorruptions(List<Corruption> first, long count) {
        List<String> lines = new ArrayList<>();
        first.forEach(corruption -> lines.add("  byte " + corruption.offset() + ": " + corruption.problem()));
        if (count > first.size()) {
            lines.add("  and " + (count - first.size()) + " more");
        }
        return lines;
    }

    private KeySource toKeySource(long revision, Stream<InspectLine> lines, CorruptionCollector corruptions) {
        Optional<Problem> corruption = corruptions.retained().stream()
                .findFirst()
                .map(first -> Problem.of(
                        "/problems/damaged-file",
                        "The file is damaged, and the output is incomplete",
                        500,
                        first + (corruptions.count() == 1 ? "" : "; and " + (corruptions.count() - 1) + " more"),
                        null));
        return KeySource.fromFile(revision, isInUse(), lines, corruption);
    }

    private boolean isInUse() {
        return LockTable.system().isLocked(file);
    }

    private static InspectLine table(PrefixSizes.Size size) {
        return InspectLine.of(new TableView(
                base64(size.prefix()),
                size.depth(),
                size.keys(),
                size.bytes(),
                size.latestRevision(),
                size.folded() == 0 ? null : size.folded()));
    }

    private static InspectLine key(MvccStore.Key key) {
        return InspectLine.of(new KeyView(
                base64(key.name()),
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
                        new KeyView(base64(change.key().toByteArray()), 0, change.revision(), 0, null, null, null))
                : new EventView(EventKind.PUT, view(change));
    }

    private static KeyView view(Change change) {
        return new KeyView(
                base64(change.key().toByteArray()),
                change.createRevision(),
                change.modRevision(),
                change.version(),
                formatLeaseId(change.lease()),
                (long) change.value().size(),
                base64(change.value().toByteArray()));
    }

    private static InspectLine lease(MvccStore.Lease lease) {
        List<String> keys = lease.keys().stream().map(DbCommand::base64).toList();
        return InspectLine.of(new LeaseView(HexFormat.of().toHexDigits(lease.id()), lease.ttl(), null, keys, null));
    }

    private static @Nullable String formatLeaseId(long id) {
        return id == 0 ? null : HexFormat.of().toHexDigits(id);
    }

    private static String base64(byte[] bytes) {
        return Base64.getEncoder().encodeToString(bytes);
    }
}
