package io.etcdagent.ctl.data;

import static io.etcdagent.ctl.core.CommandException.usage;
import static io.etcdagent.ctl.core.EtcdAgentCtl.IDLE_TIMEOUT;

import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.DataQuery;
import java.util.Locale;
import java.util.OptionalLong;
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
                "List keys with their revisions, leases and sizes",
                "Unprintable bytes are shown as \\xNN, and \\ as \\\\. Use the same escapes in PREFIX."
            },
            footer = {"  etcd-agentctl keys /registry/pods/", "  etcd-agentctl keys --consistency=s --keys-only"})
    public static final class KeysCommand implements ClusterCommand {

        @Mixin
        private final PrefixParameter prefix = new PrefixParameter();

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
                    .printKeys(KeySource.fromAgent(ctl.agent().keys(query, IDLE_TIMEOUT)), prefixBytes);
        }
    }

    @Command(
            name = "get",
            description = {
                "Show a key and its value",
                "Also shows the kind and name of a Kubernetes object. The exit status is 1 if the key does not"
                        + " exist.",
                "Unprintable bytes are shown as \\xNN, and \\ as \\\\. Use the same escapes in KEY."
            },
            footer = {"  etcd-agentctl get /registry/namespaces/default", "  etcd-agentctl get /blob --raw > blob"})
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
            byte[] name = key.bytes();
            DataQuery query = consistency.applyTo(revision.applyTo(DataQuery.all()));
            KeySource source = KeySource.fromAgent(ctl.agent().key(name, query));
            return new KeyPrinter(ctl).printKey(source, name, OptionalLong.empty(), value);
        }
    }

    @Command(
            name = "prefixes",
            description = {
                "Show the space used by each key prefix, largest first",
                "Keys are grouped by their slash-separated prefixes.",
                "Old revisions are not counted. The IN USE column of 'etcd-agentctl members' includes them, and DB SIZE also"
                        + " includes free pages. To reclaim the space, run 'etcdctl compact', then 'etcd-agentctl defragment'."
            },
            footer = {"  etcd-agentctl prefixes", "  etcd-agentctl prefixes --depth 3 /registry/"})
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
            DataQuery query = DataQuery.all().prefix(prefixBytes).depth(depth.levels());
            return new KeyPrinter(ctl)
                    .printPrefixes(
                            KeySource.fromAgent(
                                    ctl.agent().prefixes(consistency.applyTo(revision.applyTo(query)), IDLE_TIMEOUT)),
                            prefixBytes);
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

        byte[] bytes() throws CommandException {
            if (key.isEmpty()) {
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

    static final class DepthOption {

        private static final int MAX_DEPTH = 32;

        @Option(
                names = "--depth",
                paramLabel = "N",
                defaultValue = "2",
                description = "Number of prefix levels to show (default: 2)")
        private int depth = 2;

        int levels() throws CommandException {
            if (depth < 0 || depth > MAX_DEPTH) {
                throw usage("--depth must be between 0 and " + MAX_DEPTH + ".");
            }
            return depth;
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

    /** The options that control how a value is printed. */
    static final class ValueOptions {

        @Option(names = "--full", description = "Show the entire value, not just the first 512 bytes")
        boolean full;

        @Option(names = "--raw", description = "Print only the raw value (not allowed on a terminal)")
        boolean raw;

        void validate(EtcdAgentCtl ctl) throws CommandException {
            if (raw && ctl.isJson()) {
                throw usage("--raw cannot be used with -o json, which prints base64.");
            }
            if (raw && ctl.terminal().tty()) {
                throw usage("--raw cannot write to a terminal. Redirect the output to a file or a pipe.");
            }
        }
    }
}
