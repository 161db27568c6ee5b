package io.etcdagent.ctl.backup;

import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.protocol.BackupsView.BackupView;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The list of backups, latest first, with what an operator needs to choose one. */
final class BackupTable {

    /**
     * A backup.
     *
     * @param host null unless several hosts are listed
     */
    record Row(@Nullable String host, BackupView backup) {}

    private BackupTable() {}

    /** Formats at least one row. */
    static List<String> format(List<Row> rows, Instant now) {
        Table table = new Table(columns(rows.get(0), "FILE", "HOST", "AGE", "SIZE", "WHY", "STATE"));
        rows.stream()
                .sorted(Comparator.comparing(
                                (Row row) -> Instant.parse(row.backup().startedAt()))
                        .reversed())
                .forEach(row -> table.addRow((Object[]) columns(
                        row,
                        row.backup().file(),
                        String.valueOf(row.host()),
                        describeAge(row.backup(), now),
                        FileSize.format(row.backup().bytes()),
                        describeReason(row.backup()),
                        describeState(row.backup()))));
        return table.lines();
    }

    private static String[] columns(Row row, String file, String host, String... others) {
        return Stream.concat(row.host() == null ? Stream.of(file) : Stream.of(file, host), Stream.of(others))
                .toArray(String[]::new);
    }

    private static String describeAge(BackupView backup, Instant now) {
        Duration age = Duration.between(Instant.parse(backup.startedAt()), now);
        return Durations.formatCompact(age.isNegative() ? Duration.ZERO : age);
    }

    private static String describeReason(BackupView backup) {
        if (backup.beforeUpgradeTo() != null) {
            return "before " + backup.beforeUpgradeTo();
        }
        return backup.reason() == null ? "unknown" : backup.reason().wireName();
    }

    private static String describeState(BackupView backup) {
        if (backup.corrupt()) {
            return "corrupt, do not restore";
        }
        String proof = backup.verified() == null ? "not compared" : backup.verified() ? "verified" : "not verified";
        return proof + (backup.copied() ? ", copied" : "") + (backup.rehearsed() ? ", rehearsed" : "");
    }
}
