package io.etcdagent.ctl.data;

import static io.etcdagent.ctl.terminal.Text.prefixed;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.data.DataCommands.ValueOptions;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.datadir.KubernetesObject;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.InspectLine.PrefixSizeView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Prints a {@link KeySource} as a table or as JSON lines. */
final class KeyPrinter {

    private static final int MAX_VALUE_BYTES_SHOWN = 512;

    private static final int MAX_LEASE_KEYS_SHOWN = 3;

    /** The most leases listed with keys, and again without keys. Some clients create a lease for every write. */
    private static final int MAX_LEASES_SHOWN = 20;

    /** The lease count at which a grouped summary is added, because the listed leases are no longer representative. */
    private static final int MIN_LEASES_FOR_GROUPS = 1000;

    private static final int[] COLUMN_WIDTHS = {12, 12, 8, 16, 8};
    private static final String LEASE_ROW_FORMAT = "%-16s  %9s  %9s  %s";

    private final EtcdAgentCtl ctl;
    private final Terminal terminal;

    KeyPrinter(EtcdAgentCtl ctl) {
        this.ctl = ctl;
        this.terminal = ctl.terminal();
    }

    ExitCode printKeys(KeySource source, byte[] prefix) throws AgentException, CommandException {
        if (!ctl.isJson()) {
            terminal.printBuffered(
                    Color.BOLD.apply(formatRow("KEY", "MODIFIED", "CREATED", "VERSION", "LEASE", "SIZE")));
        }
        boolean hasRows = print(source, line -> {
            KeyView key = line.key();
            if (key != null) {
                terminal.printBuffered(formatRow(
                        formatKey(key.name()),
                        Long.toString(key.modRevision()),
                        Long.toString(key.createRevision()),
                        Long.toString(key.version()),
                        Objects.requireNonNullElse(key.lease(), key.size() == null ? "?" : "-"),
                        formatValueSize(key)));
            }
        });
        if (!hasRows) {
            reportNoKeys(prefix, source);
        }
        return ExitCode.OK;
    }

    /**
     * Formats a row with fixed column widths, because computing the widths would require buffering millions of keys.
     */
    private static String formatRow(String key, String... fields) {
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
     * @param deletedAt the revision at which the key was deleted, reported if the key does not exist
     */
    ExitCode printKey(KeySource source, byte[] name, OptionalLong deletedAt, ValueOptions options)
            throws AgentException, CommandException {
        // Buffer the response, because it may turn out to be truncated.
        List<InspectLine> lines = new ArrayList<>();
        if (!print(source, lines::add)) {
            Notice notice = Notice.of("Key '" + KeyFormat.format(name) + "' does not exist at revision "
                    + source.header().revision() + ".");
            if (deletedAt.isPresent()) {
                notice = notice.withDetail(
                        "It was deleted at revision " + deletedAt.getAsLong() + ". Add --history to see its changes.");
            }
            return reportFailure(notice);
        }
        for (InspectLine line : lines) {
            EventView event = line.event();
            KeyView key = event == null ? line.key() : event.key();
            if (key == null) {
                continue;
            }
            if (event != null && event.kind() == EventKind.DELETE) {
                if (!options.raw) {
                    terminal.printBuffered(Color.BOLD.apply(formatKey(key.name())));
                    terminal.printBuffered("  deleted at revision " + key.modRevision());
                }
            } else if (key.size() == null) {
                return reportFailure(Notice.of("The value exceeds the agent's size limit. Use etcdctl get instead."));
            } else if (options.raw) {
                byte[] value = decodeValue(key);
                terminal.out().write(value, 0, value.length);
            } else {
                terminal.print(formatDetails(key, options.full));
            }
        }
        return ExitCode.OK;
    }

    /**
     * Prints a failure instead of throwing, so that {@link DbCommand} can still report any corruption that caused it.
     */
    private ExitCode reportFailure(Notice notice) {
        NoticeLayout.format(notice, Color.PLAIN).forEach(terminal::printError);
        return ExitCode.FAILED;
    }

    private static List<String> formatDetails(KeyView key, boolean full) {
        List<String> lines = new ArrayList<>();
        lines.add(Color.BOLD.apply(formatKey(key.name())));
        lines.add("  modified at revision " + key.modRevision() + ", created at " + key.createRevision() + ", version "
                + key.version() + prefixed(", lease ", key.lease()));
        byte[] value = decodeValue(key);
        KubernetesObject.of(value).ifPresent(object -> lines.add("  Kubernetes " + describe(object)));
        lines.add("  value (" + formatValueSize(key) + (value.length == 1 ? " byte):" : " bytes):"));
        boolean complete = full || value.length <= MAX_VALUE_BYTES_SHOWN;
        lines.add(KeyFormat.format(complete ? value : Arrays.copyOf(value, MAX_VALUE_BYTES_SHOWN)));
        if (!complete) {
            lines.add("  (truncated to " + MAX_VALUE_BYTES_SHOWN + " bytes; add --full to see the entire value)");
        }
        return lines;
    }

    /** Prints the sizes of prefixes as a tree. */
    ExitCode printPrefixes(KeySource source, byte[] prefix) throws AgentException, CommandException {
        Table table = new Table("KEYS", "BYTES", "MODIFIED", "PREFIX");
        long[] keyCount = {0};
        print(source, line -> {
            PrefixSizeView view = line.prefixSize();
            if (view != null) {
                keyCount[0] += view.keys();
                table.addRow(
                        view.keys(),
                        FileSize.format(view.bytes()),
                        view.maxModRevision() == 0 ? "" : view.maxModRevision(),
                        ". ".repeat(view.depth()) + formatPrefix(view));
            }
        });
        if (!ctl.isJson()) {
            terminal.print(table.lines());
        }
        if (keyCount[0] == 0) {
            reportNoKeys(prefix, source);
        }
        return ExitCode.OK;
    }

    private static String formatPrefix(PrefixSizeView size) {
        String prefix = formatKey(size.prefix());
        String name = size.depth() == 0 && prefix.isEmpty() ? "(all keys)" : prefix;
        return size.mergedPrefixes() == null ? name : size.mergedPrefixes() + " smaller prefixes in " + name;
    }

    /** Prints a limited number of leases with their keys, followed by the totals. */
    ExitCode printLeases(KeySource source) throws AgentException, CommandException {
        if (!ctl.isJson()) {
            terminal.printBuffered(
                    Color.BOLD.apply(LEASE_ROW_FORMAT.formatted("LEASE", "GRANTED", "REMAINING", "KEYS")));
        }
        LeaseCounts counts = new LeaseCounts();
        print(source, line -> {
            LeaseView lease = line.lease();
            if (lease != null && counts.add(lease)) {
                terminal.printBuffered(LEASE_ROW_FORMAT
                        .formatted(
                                lease.id(),
                                formatSeconds(lease.grantedSeconds()),
                                formatSeconds(lease.remainingSeconds()),
                                formatLeaseKeys(lease))
                        .stripTrailing());
            }
        });
        if (!ctl.isJson()) {
            terminal.printBuffered(counts.summary());
            counts.groupLines().forEach(terminal::printBuffered);
        }
        return ExitCode.OK;
    }

    private static final class LeaseCounts {
        private final LeaseGroups groups = new LeaseGroups();
        private long withKeys;
        private long withoutKeys;
        private long unknown;

        /** Counts a lease, and returns whether it should be listed. */
        boolean add(LeaseView lease) {
            groups.add(lease);
            List<String> keys = lease.keys();
            if (keys == null) {
                return ++unknown <= MAX_LEASES_SHOWN;
            }
            return (keys.isEmpty() ? ++withoutKeys : ++withKeys) <= MAX_LEASES_SHOWN;
        }

        private long total() {
            return withKeys + withoutKeys + unknown;
        }

        List<String> groupLines() {
            return total() < MIN_LEASES_FOR_GROUPS ? List.of() : groups.lines();
        }

        String summary() {
            long total = total();
            boolean truncated = Math.max(unknown, Math.max(withKeys, withoutKeys)) > MAX_LEASES_SHOWN;
            return total + (total == 1 ? " lease (" : " leases (") + withKeys + " with keys, " + withoutKeys
                    + " without" + (unknown == 0 ? "" : ", " + unknown + " unknown") + ")."
                    + (truncated ? " Add -o json to list all of them." : "");
        }
    }

    private static String formatSeconds(@Nullable Long seconds) {
        return seconds == null ? "?" : Durations.formatCompact(Duration.ofSeconds(seconds));
    }

    private static String formatLeaseKeys(LeaseView lease) {
        List<String> keys = lease.keys();
        if (keys == null) {
            return "(" + lease.error() + ")";
        }
        int omitted = Math.max(0, keys.size() - MAX_LEASE_KEYS_SHOWN);
        return keys.stream()
                        .limit(MAX_LEASE_KEYS_SHOWN)
                        .map(KeyPrinter::formatKey)
                        .collect(Collectors.joining(" "))
                + (omitted == 0 ? "" : " and " + omitted + " more");
    }

    /**
     * Prints all lines of a source.
     *
     * @param textPrinter prints one data line; not used for JSON output
     * @return whether there was at least one data line
     */
    private boolean print(KeySource source, Consumer<InspectLine> textPrinter) throws AgentException, CommandException {
        try (source) {
            source.warning().ifPresent(terminal::printError);
            Consumer<InspectLine> printer = textPrinter;
            if (ctl.isJson()) {
                printer = line -> terminal.printBuffered(ctl.toJsonLine(line));
                printer.accept(InspectLine.of(source.header()));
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

    /** Reports an empty result explicitly, because a header without rows could be mistaken for truncated output. */
    private void reportNoKeys(byte[] prefix, KeySource source) {
        if (!ctl.isJson()) {
            terminal.printError(
                    "No keys" + (prefix.length == 0 ? "" : " with prefix '" + KeyFormat.format(prefix) + "'")
                            + " at revision " + source.header().revision() + ".");
        }
    }

    private static String formatValueSize(KeyView key) {
        return key.size() == null ? "?" : key.size().toString();
    }

    /** Formats a base64-encoded key or prefix. */
    static String formatKey(String base64) {
        return KeyFormat.format(Base64.getDecoder().decode(base64));
    }

    /** Decodes the value, which the agent may have truncated or omitted. */
    static byte[] decodeValue(KeyView key) {
        String value = key.value();
        return value == null ? new byte[0] : Base64.getDecoder().decode(value);
    }

    /** Returns a description such as {@code apps/v1 Deployment default/web}. */
    static String describe(KubernetesObject object) {
        String name = object.namespace().isEmpty() ? object.name() : object.namespace() + '/' + object.name();
        return object.apiVersion() + ' ' + object.kind() + ' ' + name;
    }
}
