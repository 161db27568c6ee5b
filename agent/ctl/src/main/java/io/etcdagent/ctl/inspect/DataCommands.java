package io.etcdagent.ctl.inspect;

import static io.etcdagent.ctl.core.CommandException.usage;
import static io.etcdagent.ctl.core.EtcdAgentCtl.IDLE_TIMEOUT;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.inspect.KeyPrinter.Column;
import io.etcdagent.ctl.inspect.ValuePrinter.Absence;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.datadir.PrefixSizes;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.DataQuery;
import io.etcdagent.protocol.client.DataStream;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The commands that read the keyspace through an agent, or from a {@link DatabaseFile}. */
public final class DataCommands {

    private DataCommands() {}

    /** A command that reads from an agent, unless it is given a file. */
    abstract static class ReadCommand implements Subcommand {

        /** The read consistency, with the same values as {@code etcdctl --consistency}. */
        enum ConsistencyLevel {
            /** Linearizable: confirmed by a quorum. */
            L,
            /** Serializable: served from the local member's data. */
            S;

            @Override
            public String toString() {
                return name().toLowerCase(Locale.ROOT);
            }
        }

        @Option(
                names = "--consistency",
                paramLabel = "l|s",
                description =
                        "l (linearizable, default) needs a quorum; s (serializable) does not, but may return stale data")
        private @Nullable ConsistencyLevel consistency;

        @Option(
                names = "--file",
                paramLabel = "FILE",
                description = "Read a snapshot, a backup or member/snap/db, without etcd or an agent")
        private @Nullable Path file;

        @Override
        public boolean worksOnAnyMember() {
            // No agent is contacted for a file, even if a variable lists some.
            return file == null;
        }

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            if (file == null) {
                return readAgent(
                        ctl, consistency == ConsistencyLevel.S ? DataQuery.all().stale() : DataQuery.all());
            }
            if (consistency != null) {
                throw usage("--consistency applies to a running cluster, so it cannot be used with --file.");
            }
            return readFile(ctl, DatabaseFile.of(ctl, file));
        }

        /** Reads from the selected agent, with a query that has only the consistency so far. */
        abstract ExitCode readAgent(EtcdAgentCtl ctl, DataQuery all) throws AgentException, CommandException;

        abstract ExitCode readFile(EtcdAgentCtl ctl, DatabaseFile database) throws AgentException, CommandException;
    }

    @Command(
            name = "keys",
            description = {
                "List keys with the sizes of their values",
                "Unprintable bytes are shown as \\xNN, and \\ as \\\\. Use the same escapes in PREFIX."
            },
            footer = {
                "  etcd-agentctl keys /registry/pods/",
                "  etcd-agentctl keys --consistency=s --keys-only",
                "  etcd-agentctl keys /registry/pods/ --file etcd.db"
            })
    public static final class KeysCommand extends ReadCommand {

        @Mixin
        private final PrefixParameter prefix = new PrefixParameter();

        @Option(names = "--detail", description = "Also show the revisions, the version and the lease")
        private boolean detail;

        @Option(names = "--keys-only", description = "Do not read values. Sizes (and leases on etcd 3.7) are omitted")
        private boolean keysOnly;

        @Mixin
        private final RevisionOption revision = new RevisionOption();

        @Override
        ExitCode readAgent(EtcdAgentCtl ctl, DataQuery all) throws AgentException, CommandException {
            byte[] prefixBytes = prefix.bytes();
            DataQuery baseQuery = revision.applyTo(all.prefix(prefixBytes));
            DataQuery query = keysOnly ? baseQuery.keysOnly() : baseQuery;
            return new KeyPrinter(ctl)
                    .printKeys(KeySource.fromAgent(ctl.agent().keys(query, IDLE_TIMEOUT)), prefixBytes, columns());
        }

        @Override
        ExitCode readFile(EtcdAgentCtl ctl, DatabaseFile database) throws AgentException, CommandException {
            return database.printKeys(prefix.bytes(), revision.requested(), keysOnly, columns());
        }

        private List<Column> columns() {
            return Stream.of(Column.values())
                    .filter(column -> column == Column.SIZE ? !keysOnly : detail)
                    .toList();
        }
    }

    @Command(
            name = "get",
            description = {
                "Show the value of a key, or of all keys with a prefix",
                "Text is printed unchanged, and a Kubernetes object as YAML. The exit status is 1 if there is no such key.",
                "In keys and other values, unprintable bytes are shown as \\xNN, and \\ as \\\\. Use the same escapes in KEY."
            },
            footer = {
                "  etcd-agentctl get /registry/namespaces/default",
                "  etcd-agentctl get /service/ --prefix",
                "  etcd-agentctl get /service/ --prefix --history",
                "  etcd-agentctl get /blob --raw > blob"
            })
    public static final class GetCommand extends ReadCommand {

        @Parameters(paramLabel = "KEY", description = "The key to show")
        private String key = "";

        @Mixin
        private final ValueOptions value = new ValueOptions();

        @Mixin
        private final RevisionOption revision = new RevisionOption();

        @Override
        ExitCode readAgent(EtcdAgentCtl ctl, DataQuery all) throws AgentException, CommandException {
            byte[] name = parseArguments(ctl);
            DataQuery query = revision.applyTo(all);
            ValuePrinter printer = new ValuePrinter(ctl, value);
            if (value.prefix && value.history) {
                DataStream changes = ctl.agent().changes(query.prefix(name), IDLE_TIMEOUT);
                return printer.print(KeySource.fromHistory(changes), name, Absence.UNKNOWN);
            }
            if (value.prefix) {
                DataStream keys = ctl.agent().keys(query.prefix(name).valueBytes(Integer.MAX_VALUE), IDLE_TIMEOUT);
                return printer.print(KeySource.fromAgent(keys), name, Absence.UNKNOWN);
            }
            if (value.history) {
                Absence absence = new Absence(0, hasKeys(ctl, query.prefix(name)));
                return printer.print(
                        KeySource.fromHistory(ctl.agent().keyHistory(name, query, IDLE_TIMEOUT)), name, absence);
            }
            KeyResponse response = ctl.agent().key(name, query);
            boolean isPrefix = response.key() == null && hasKeys(ctl, query.prefix(name));
            return printer.print(KeySource.fromAgent(response), name, new Absence(0, isPrefix));
        }

        @Override
        ExitCode readFile(EtcdAgentCtl ctl, DatabaseFile database) throws AgentException, CommandException {
            return database.printValues(parseArguments(ctl), revision.requested(), value);
        }

        /** Checks the arguments, and returns the key. */
        private byte[] parseArguments(EtcdAgentCtl ctl) throws CommandException {
            value.validate(ctl);
            if (key.isEmpty() && !value.prefix) {
                throw usage("KEY must not be empty.");
            }
            return parseKey(key);
        }

        private static boolean hasKeys(EtcdAgentCtl ctl, DataQuery query) throws CommandException {
            try (DataStream keys = ctl.agent().keys(query.keysOnly(), IDLE_TIMEOUT)) {
                return keys.next().key() != null;
            } catch (AgentException e) {
                // It only decides on a hint. etcd may allow the key and deny the prefix.
                return false;
            }
        }
    }

    @Command(
            name = "prefixes",
            description = {
                "Show what takes the space and what is written most, by prefix",
                "Divides one member's database into live data, old revisions and the rest. Then lists the largest and the"
                        + " busiest keys and slash-separated prefixes, each key in one row, and the steps that free space if"
                        + " that is needed. The writes are the puts and deletions since the last compaction.",
                "The agent reads its member's file, which costs etcd little. If the member has no leader, its data is"
                        + " shown with a warning."
            },
            footer = {"  etcd-agentctl prefixes", "  etcd-agentctl prefixes --depth 1 /registry/"})
    public static final class PrefixesCommand extends ReadCommand {

        @Mixin
        private final PrefixParameter prefix = new PrefixParameter();

        @Option(
                names = "--depth",
                paramLabel = "N",
                description = "List all prefixes N levels down (default: the largest, at any level)")
        private @Nullable Integer depth;

        @Mixin
        private final RevisionOption revision = new RevisionOption();

        @Override
        ExitCode readAgent(EtcdAgentCtl ctl, DataQuery all) throws AgentException, CommandException {
            byte[] prefixBytes = prefix.bytes();
            OptionalInt levels = levels();
            DataQuery baseQuery = revision.applyTo(all.prefix(prefixBytes));
            DataQuery query = levels.isPresent() ? baseQuery.depth(levels.getAsInt()) : baseQuery;
            return printer(ctl).print(KeySource.fromAgent(ctl.agent().prefixes(query, IDLE_TIMEOUT)), prefixBytes);
        }

        @Override
        ExitCode readFile(EtcdAgentCtl ctl, DatabaseFile database) throws AgentException, CommandException {
            return database.printPrefixes(prefix.bytes(), revision.requested(), levels(), printer(ctl));
        }

        private OptionalInt levels() throws CommandException {
            if (depth != null && (depth < 0 || depth > PrefixSizes.MAX_DEPTH)) {
                throw usage("--depth must be between 0 and " + PrefixSizes.MAX_DEPTH + ".");
            }
            return depth == null ? OptionalInt.empty() : OptionalInt.of(depth);
        }

        private PrefixPrinter printer(EtcdAgentCtl ctl) throws CommandException {
            return new PrefixPrinter(ctl, depth == null, revision.requested().isPresent());
        }
    }

    @Command(
            name = "leases",
            description = "List leases and their keys",
            footer = {"  etcd-agentctl leases", "  etcd-agentctl leases --consistency=s"})
    public static final class LeasesCommand extends ReadCommand {

        @Override
        ExitCode readAgent(EtcdAgentCtl ctl, DataQuery all) throws AgentException, CommandException {
            return new KeyPrinter(ctl)
                    .printLeases(KeySource.fromAgent(ctl.agent().leases(all, IDLE_TIMEOUT)));
        }

        @Override
        ExitCode readFile(EtcdAgentCtl ctl, DatabaseFile database) throws AgentException, CommandException {
            return database.printLeases();
        }
    }

    static final class PrefixParameter {

        @Parameters(
                arity = "0..1",
                paramLabel = "PREFIX",
                defaultValue = "",
                description = "Only keys with this prefix (default: all)")
        private String prefix = "";

        byte[] bytes() throws CommandException {
            return parseKey(prefix);
        }
    }

    /** Parses a key or prefix argument, which may contain the escapes of {@link KeyFormat}. */
    static byte[] parseKey(String text) throws CommandException {
        try {
            return KeyFormat.parse(text);
        } catch (IllegalArgumentException e) {
            throw new CommandException(
                    ExitCode.USAGE,
                    Notice.of("Invalid escape sequence in '" + text
                            + "'. Write a backslash as \\\\ and a byte as \\xNN."),
                    e);
        }
    }

    static final class RevisionOption {

        @Option(
                names = "--rev",
                paramLabel = "REVISION",
                description = "Read at this revision, unless it has been compacted (default: latest)")
        private @Nullable Long revision;

        /** Returns the requested revision, or empty for the latest. */
        OptionalLong requested() throws CommandException {
            return validate(revision);
        }

        static OptionalLong validate(@Nullable Long revision) throws CommandException {
            if (revision != null && revision < 1) {
                throw usage("--rev must be at least 1.");
            }
            return revision == null ? OptionalLong.empty() : OptionalLong.of(revision);
        }

        private DataQuery applyTo(DataQuery query) throws CommandException {
            OptionalLong requested = requested();
            return requested.isPresent() ? query.revision(requested.getAsLong()) : query;
        }
    }
}
