package io.etcdagent.ctl.inspect;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Prints the keys or leases of a {@link KeySource} as a table or as JSON lines. */
final class KeyPrinter {

    private static final int MAX_LEASE_KEYS_SHOWN = 3;

    private static final String LEASE_ROW_FORMAT = "%-16s  %9s  %9s  %s";

    private final EtcdAgentCtl ctl;
    private final Terminal terminal;

    KeyPrinter(EtcdAgentCtl ctl) {
        this.ctl = ctl;
        this.terminal = ctl.terminal();
    }

    /** A column before the key. Its width is fixed, because computing it would require buffering millions of keys. */
    enum Column {
        MODIFIED(10),
        CREATED(10),
        VERSION(7),
        LEASE(16),
        SIZE(7);

        private final int width;

        Column(int width) {
            this.width = width;
        }

        private String format(KeyView key) {
            return switch (this) {
                case MODIFIED -> Long.toString(key.modRevision());
                case CREATED -> Long.toString(key.createRevision());
                case VERSION -> Long.toString(key.version());
                case LEASE -> Objects.requireNonNullElse(key.lease(), key.size() == null ? "?" : "-");
                case SIZE -> Objects.toString(key.size(), "?");
            };
        }
    }

    ExitCode printKeys(KeySource source, byte[] prefix, List<Column> columns) throws AgentException, CommandException {
        if (!ctl.isJson() && !columns.isEmpty()) {
            terminal.printBuffered(Color.BOLD.apply(formatRow(columns, Column::name, "KEY")));
        }
        boolean hasRows = source.print(ctl, line -> {
            KeyView key = line.key();
            if (key != null) {
                terminal.printBuffered(formatRow(columns, column -> column.format(key), formatKey(key.name())));
            }
        });
        if (!hasRows) {
            source.reportNoKeys(ctl, prefix);
        } else if (prefix.length == 0) {
            source.mentionV2Keys(ctl);
        }
        return ExitCode.OK;
    }

    private static String formatRow(List<Column> columns, Function<Column, String> fields, String key) {
        StringBuilder line = new StringBuilder(128);
        for (Column column : columns) {
            String field = fields.apply(column);
            line.append(" ".repeat(Math.max(0, column.width - field.length())))
                    .append(field)
                    .append("  ");
        }
        return line.append(key).toString();
    }

    /** Prints a limited number of leases with their keys, followed by the totals. */
    ExitCode printLeases(KeySource source) throws AgentException, CommandException {
        if (!ctl.isJson()) {
            terminal.printBuffered(
                    Color.BOLD.apply(LEASE_ROW_FORMAT.formatted("LEASE", "GRANTED", "REMAINING", "KEYS")));
        }
        LeaseSummary summary = new LeaseSummary();
        source.print(ctl, line -> {
            LeaseView lease = line.lease();
            if (lease != null && summary.add(lease)) {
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
            terminal.printBuffered(summary.describe());
        }
        return ExitCode.OK;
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

    /** Formats a base64-encoded key or prefix. */
    static String formatKey(String base64) {
        return KeyFormat.format(Base64.getDecoder().decode(base64));
    }

    /** Decodes the value, which the agent may have truncated or omitted. */
    static byte[] decodeValue(KeyView key) {
        String value = key.value();
        return value == null ? new byte[0] : Base64.getDecoder().decode(value);
    }
}
