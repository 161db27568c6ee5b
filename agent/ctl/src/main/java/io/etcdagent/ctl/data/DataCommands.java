package io.etcdagent.ctl.data;

import static io.etcdagent.ctl.core.CommandException.usage;
import static io.etcdagent.ctl.core.EtcdAgentCtl.IDLE_TIMEOUT;

import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.data.KeyPrinter.Column;
import io.etcdagent.ctl.data.ValuePrinter.Absence;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.datadir.PrefixSizes;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.DataQuery;
import io.etcdagent.protocol.client.DataStream;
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

/** The commands that read the keyspace through an agent. {@link DbCommand} offers the same commands for a file. */
public final class DataCommands {

    private DataCommands() {}

    @Command(
            name = "keys",
            description = {
                "List keys with the sizes of their values",
                "Unprintable bytes are shown as \\xNN, and \\ as \\\\. Use the same escapes in PREFIX."
            },
            footer = {"  etcd-agentctl keys /registry/pods/", "  etcd-agentctl keys --consistency=s --keys-only"})
    public static final class KeysCommand implements ClusterCommand {

        @Mixin
        private final PrefixParameter prefix = new PrefixParameter();

        @Mixin
        private final DetailOption detail = new DetailOption();

        @Option(names = "--keys-only", description = "Do not read values. Sizes (and leases on etcd 3.7) are omitted")
        private boolean keysOnly;

        @Mixin
        private final RevisionOption revision = new RevisionOption();

        @Mixin
        private final ConsistencyOption consistency = new ConsistencyOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            byte[] prefixBytes = prefix.bytes();
            DataQuery baseQuery =
                    consistency.applyTo(revision.applyTo(DataQuery.all().prefix(prefixBytes)));
            DataQuery query = keysOnly ? baseQuery.keysOnly() : baseQuery;
            return new KeyPrinter(ctl)
                    .printKeys(
                            KeySource.fromAgent(ctl.agent().keys(query, IDLE_TIMEOUT)),
                            prefixBytes,
                            detail.columns(!keysOnly));
        }
    }

    @Command(
            name = "get",
            description = {
                "Show the value of a key, or of all keys with a prefix",
                "Text is printed unchanged. Of a Kubernetes object, the kind and name are shown. The exit status is 1"
                        + " if there is no such key.",
                "In keys and other values, unprintable bytes are shown as \\xNN, and \\ as \\\\. Use the same escapes in KEY."
            },
            footer = {
                "  etcd-agentctl get /registry/namespaces/default",
                "  etcd-agentctl get /service/ --prefix",
                "  etcd-agentctl get /blob --raw > blob"
            })
    public static final class GetCommand implements ClusterCommand {

        @Mixin
        private final KeyParameter key = new KeyParameter();

        @Mixin
        private final ValueOptions value = new ValueOptions();

        @Mixin
        private final RevisionOption revision = new RevisionOption();

        @Mixin
        private final ConsistencyOption consistency = new ConsistencyOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            value.validate(ctl);
            byte[] name = key.bytes(value.prefix);
            DataQuery query = consistency.applyTo(revision.applyTo(DataQuery.all()));
            ValuePrinter printer = new ValuePrinter(ctl, value);
            if (value.prefix) {
                DataStream keys = ctl.agent().keys(query.prefix(name).valueBytes(Integer.MAX_VALUE), IDLE_TIMEOUT);
                return printer.print(KeySource.fromAgent(keys), /* isSingle= */ false, name, Absence.UNKNOWN);
            }
            KeyResponse response = ctl.agent().key(name, query);
            boolean isPrefix = response.key() == null && hasKeys(ctl, query.prefix(name));
            return printer.print(KeySource.fromAgent(response), /* isSingle= */ true, name, new Absence(0, isPrefix));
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
                "Show what takes the space of the database, by key prefix",
                "Divides one member's database into live data, old revisions and the rest. Then lists the largest keys"
                        + " and slash-separated prefixes, each key in one row, and the steps that free space if that is"
                        + " needed.",
                "The agent reads its member's file, which costs etcd little. If the member has no leader, its data is"
                        + " shown with a warning."
            },
            footer = {"  etcd-agentctl prefixes", "  etcd-agentctl prefixes --depth 1 /registry/"})
    public static final class PrefixesCommand implements ClusterCommand {

        @Mixin
        private final PrefixParameter prefix = new PrefixParameter();

        @Mixin
        private final DepthOption depth = new DepthOption();

        @Mixin
        private final RevisionOption revision = new RevisionOption();

        @Mixin
        private final ConsistencyOption consistency = new ConsistencyOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            byte[] prefixBytes = prefix.bytes();
            DataQuery query = consistency.applyTo(
                    revision.applyTo(depth.applyTo(DataQuery.all().prefix(prefixBytes))));
            return new PrefixPrinter(
                            ctl, depth.levels().isEmpty(), revision.requested().isPresent())
                    .print(KeySource.fromAgent(ctl.agent().prefixes(query, IDLE_TIMEOUT)), prefixBytes);
        }
    }

    @Command(
            name = "leases",
            description = "List leases and their keys",
            footer = {"  etcd-agentctl leases", "  etcd-agentctl leases --consistency=s"})
    public static final class LeasesCommand implements ClusterCommand {

        @Mixin
        private final ConsistencyOption consistency = new ConsistencyOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            DataQuery query = consistency.applyTo(DataQuery.all());
            return new KeyPrinter(ctl)
                    .printLeases(KeySource.fromAgent(ctl.agent().leases(query, IDLE_TIMEOUT)));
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

    static final class KeyParameter {

        @Parameters(paramLabel = "KEY", description = "The key to show")
        private String key = "";

        byte[] bytes(boolean isPrefix) throws CommandException {
            if (key.isEmpty() && !isPrefix) {
                throw usage("KEY must not be empty.");
            }
            return parseKey(key);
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

    static final class DetailOption {

        @Option(names = "--detail", description = "Also show the revisions, the version and the lease")
        private boolean detail;

        List<Column> columns(boolean hasSizes) {
            return Stream.of(Column.values())
                    .filter(column -> column == Column.SIZE ? hasSizes : detail)
                    .toList();
        }
    }

    static final class DepthOption {

        @Option(
                names = "--depth",
                paramLabel = "N",
                description = "List all prefixes N levels down (default: the largest, at any level)")
        private @Nullable Integer depth;

        OptionalInt levels() throws CommandException {
            if (depth != null && (depth < 0 || depth > PrefixSizes.MAX_DEPTH)) {
                throw usage("--depth must be between 0 and " + PrefixSizes.MAX_DEPTH + ".");
            }
            return depth == null ? OptionalInt.empty() : OptionalInt.of(depth);
        }

        private DataQuery applyTo(DataQuery query) throws CommandException {
            OptionalInt levels = levels();
            return levels.isPresent() ? query.depth(levels.getAsInt()) : query;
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

    /** The read consistency, with the same values as {@code etcdctl --consistency}. */
    static final class ConsistencyOption {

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
                defaultValue = "l",
                description =
                        "l (linearizable, default) needs a quorum; s (serializable) does not, but may return stale data")
        private ConsistencyLevel level = ConsistencyLevel.L;

        private DataQuery applyTo(DataQuery query) {
            return level == ConsistencyLevel.S ? query.stale() : query;
        }
    }

    /** The options that select the values of {@code get}, and control how they are printed. */
    static final class ValueOptions {

        @Option(names = "--prefix", description = "Show all keys that begin with KEY")
        boolean prefix;

        @Option(names = "--full", description = "Show all of a binary value, not just 512 bytes")
        boolean full;

        @Option(names = "--raw", description = "Print only the value (on a terminal, only text)")
        boolean raw;

        void validate(EtcdAgentCtl ctl) throws CommandException {
            if (raw && ctl.isJson()) {
                throw usage("--raw cannot be used with -o json, which prints base64.");
            }
            if (raw && prefix) {
                throw usage("--raw prints one value, so it cannot be used with --prefix.");
            }
        }
    }
}
