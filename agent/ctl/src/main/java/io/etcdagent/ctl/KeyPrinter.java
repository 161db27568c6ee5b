package io.etcdagent.ctl;

import static io.etcdagent.ctl.terminal.Text.duration;
import static io.etcdagent.ctl.terminal.Text.prefixed;

import io.etcdagent.ctl.DataCommands.ValueOptions;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.datadir.KubernetesObject;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.InspectLine.TableView;
import io.etcdagent.protocol.client.AgentException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Prints the data of a {@link KeySource}: in columns for people, and as JSON lines for programs. */
final class KeyPrinter {

    /** How many bytes of a value to show, unless all of it was requested. */
    private static final int MAX_VALUE_BYTES_SHOWN = 512;

    /** How many keys of a lease to name. */
    private static final int MAX_LEASE_KEYS_SHOWN = 3;

    /** How many leases to list, of those with keys and of the others. Some clients grant one for every write. */
    private static final int MAX_LEASES_SHOWN = 20;

    private static final int[] COLUMN_WIDTHS = {12, 12, 8, 16, 8};
    private static final String LEASE_ROW_FORMAT = "%-16s  %9s  %9s  %s";

    private final EtcdAgentCtl ctl;
    private final Terminal terminal;

    KeyPrinter(EtcdAgentCtl ctl) {
        this.ctl = ctl;
        this.terminal = ctl.terminal();
    }

    /** Prints keys, one on each line. */
    ExitCode keys(KeySource source, byte[] prefix) throws AgentException, CommandException {
        if (!ctl.isJson()) {
            terminal.line(Color.BOLD.apply(row("KEY", "MODIFIED", "CREATED", "VERSION", "LEASE", "SIZE")));
        }
        boolean hasRows = print(source, line -> {
            KeyView key = line.key();
            if (key != null) {
                terminal.line(row(
                        text(key.name()),
                        Long.toString(key.modRevision()),
                        Long.toString(key.createRevision()),
                        Long.toString(key.version()),
                        key.lease() == null ? "-" : key.lease(),
                        valueSize(key)));
            }
        });
        if (!hasRows) {
            reportNoKeys(prefix, source);
        }
        return ExitCode.OK;
    }

    /** The columns have a fixed width. There may be millions of keys, so their widest field is not known in time. */
    private static String row(String key, String... fields) {
        StringBuilder line = new StringBuilder(128);
        for (int i = 0; i < COLUMN_WIDTHS.length; i++) {
            line.append(" ".repeat(Math.max(0, COLUMN_WIDTHS[i] - fields[i].length())))
                    .append(fields[i])
                    .append("  ");
        }
        return line.append(key).toString();
    }

    /**
     * Prints a key, or its history, with values.
     *
     * @param otherwise what else is known about the key if it does not exist
     */
    ExitCode key(KeySource source, byte[] name, String otherwise, ValueOptions options)
            throws AgentException, CommandException {
        // Wait for the whole answer, because it might be cut off.
        List<InspectLine> lines = new ArrayList<>();
        if (!print(source, lines::add)) {
            terminal.printError("no key " + KeyFormat.text(name) + " at revision "
                    + source.head().revision() + otherwise);
            return ExitCode.FAILED;
        }
        for (InspectLine line : lines) {
            EventView event = line.event();
            KeyView key = event == null ? line.key() : event.key();
            if (key == null) {
                continue;
            }
            if (event != null && event.kind() == EventKind.DELETE) {
                if (!options.raw) {
                    terminal.line("deleted at revision " + key.modRevision());
                }
            } else if (key.size() == null) {
                terminal.printError("the value is too large for the agent; use etcdctl get");
                return ExitCode.FAILED;
            } else if (options.raw) {
                byte[] value = value(key);
                terminal.out().write(value, 0, value.length);
            } else {
                terminal.print(details(key, options.full));
            }
        }
        return ExitCode.OK;
    }

    private static List<String> details(KeyView key, boolean full) {
        List<String> lines = new ArrayList<>();
        lines.add(Color.BOLD.apply(text(key.name())));
        lines.add("  modified at revision " + key.modRevision() + ", created at " + key.createRevision() + ", version "
                + key.version() + prefixed(", lease ", key.lease()));
        byte[] value = value(key);
        KubernetesObject.of(value).ifPresent(object -> lines.add("  Kubernetes " + describe(object)));
        lines.add("  value of " + valueSize(key) + " bytes:");
        boolean complete = full || value.length <= MAX_VALUE_BYTES_SHOWN;
        lines.add(KeyFormat.text(complete ? value : Arrays.copyOf(value, MAX_VALUE_BYTES_SHOWN)));
        if (!complete) {
            lines.add("  (first " + MAX_VALUE_BYTES_SHOWN + " bytes; for all: --full)");
        }
        return lines;
    }

    /** Prints the sizes of prefixes as a tree. */
    ExitCode tables(KeySource source, byte[] prefix) throws AgentException, CommandException {
        Table table = new Table("KEYS", "BYTES", "NEWEST", "PREFIX");
        long[] keys = {0};
        print(source, line -> {
            TableView view = line.table();
            if (view != null) {
                keys[0] += view.keys();
                table.row(
                        view.keys(),
                        FileSize.format(view.bytes()),
                        view.maxModRevision() == 0 ? "" : view.maxModRevision(),
                        ". ".repeat(view.depth()) + name(view));
            }
        });
        if (!ctl.isJson()) {
            terminal.print(table.lines());
        }
        if (keys[0] == 0) {
            reportNoKeys(prefix, source);
        }
        return ExitCode.OK;
    }

    private static String name(TableView table) {
        String prefix = text(table.prefix());
        String name = table.depth() == 0 && prefix.isEmpty() ? "(all keys)" : prefix;
        return table.mergedTables() == null ? name : table.mergedTables() + " smaller prefixes in " + name;
    }

    /** Prints the first leases with their keys, one on each line, and counts all of them. */
    ExitCode leases(KeySource source) throws AgentException, CommandException {
        if (!ctl.isJson()) {
            terminal.line(Color.BOLD.apply(LEASE_ROW_FORMAT.formatted("LEASE", "GRANTED", "REMAINING", "KEYS")));
        }
        LeaseCounts counts = new LeaseCounts();
        print(source, line -> {
            LeaseView lease = line.lease();
            if (lease != null && counts.add(lease)) {
                terminal.line(LEASE_ROW_FORMAT
                        .formatted(
                                lease.id(),
                                formatSeconds(lease.grantedSeconds()),
                                formatSeconds(lease.remainingSeconds()),
                                keys(lease))
                        .stripTrailing());
            }
        });
        if (!ctl.isJson()) {
            terminal.line(counts.summary());
        }
        return ExitCode.OK;
    }

    private static final class LeaseCounts {
        private long withKeys;
        private long withoutKeys;
        private long unknown;

        /** Counts a lease, and returns whether to list it. */
        boolean add(LeaseView lease) {
            List<String> keys = lease.keys();
            if (keys == null) {
                return ++unknown <= MAX_LEASES_SHOWN;
            }
            return (keys.isEmpty() ? ++withoutKeys : ++withKeys) <= MAX_LEASES_SHOWN;
        }

        String summary() {
            long total = withKeys + withoutKeys + unknown;
            boolean truncated = Math.max(unknown, Math.max(withKeys, withoutKeys)) > MAX_LEASES_SHOWN;
            return total + (total == 1 ? " lease: " : " leases: ") + withKeys + " with keys, " + withoutKeys
                    + " without a key"
                    + (unknown == 0 ? "" : ", " + unknown + " unknown")
                    + (truncated ? "; to list all of them, add: -o json" : "");
        }
    }

    private static String formatSeconds(@Nullable Long seconds) {
        return seconds == null ? "?" : duration(Duration.ofSeconds(seconds));
    }

    private static String keys(LeaseView lease) {
        List<String> keys = lease.keys();
        if (keys == null) {
            return "(" + lease.error() + ")";
        }
        int omitted = Math.max(0, keys.size() - MAX_LEASE_KEYS_SHOWN);
        return keys.stream().limit(MAX_LEASE_KEYS_SHOWN).map(KeyPrinter::text).collect(Collectors.joining(" "))
                + (omitted == 0 ? "" : " and " + omitted + " more");
    }

    /**
     * Prints a whole answer.
     *
     * @param textPrinter prints a line between the head and the end; not used for JSON
     * @return whether there was any such line
     */
    private boolean print(KeySource source, Consumer<InspectLine> textPrinter) throws AgentException, CommandException {
        try (source) {
            source.warning().ifPresent(terminal::printError);
            Consumer<InspectLine> printer = textPrinter;
            if (ctl.isJson()) {
                printer = line -> terminal.line(ctl.toJsonLine(line));
                printer.accept(InspectLine.of(source.head()));
            }
            boolean hasRows = false;
            InspectLine line = source.lines().next();
            while (line.trailer() == null && line.problem() == null) {
                hasRows = true;
                printer.accept(line);
                ctl.flushIfDue();
                line = source.lines().next();
            }
            if (ctl.isJson()) {
                printer.accept(line);
            }
            return hasRows;
        }
    }

    /** Says that there are no keys, because headings alone might look like an answer that was cut off. */
    private void reportNoKeys(byte[] prefix, KeySource source) {
        if (!ctl.isJson()) {
            terminal.printError("no keys" + (prefix.length == 0 ? "" : " with prefix " + KeyFormat.text(prefix))
                    + " at revision " + source.head().revision());
        }
    }

    private static String valueSize(KeyView key) {
        return key.size() == null ? "?" : key.size().toString();
    }

    /** Formats a key or a prefix, which answers have in base64. */
    static String text(String base64) {
        return KeyFormat.text(Base64.getDecoder().decode(base64));
    }

    /** The part of the value that the agent has sent. */
    static byte[] value(KeyView key) {
        String value = key.value();
        return value == null ? new byte[0] : Base64.getDecoder().decode(value);
    }

    /** For example {@code apps/v1 Deployment default/web}. */
    static String describe(KubernetesObject object) {
        String name = object.namespace().isEmpty() ? object.name() : object.namespace() + '/' + object.name();
        return object.apiVersion() + ' ' + object.kind() + ' ' + name;
    }
}
