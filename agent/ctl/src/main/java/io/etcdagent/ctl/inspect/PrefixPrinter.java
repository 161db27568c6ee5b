package io.etcdagent.ctl.inspect;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.datadir.PrefixSizes;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.DatabaseUsage;
import io.etcdagent.protocol.InspectLine.PrefixSizeView;
import io.etcdagent.protocol.InspectLine.WritesView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import io.etcdagent.protocol.text.Paragraph;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Prints what takes the space of a database, and what is written most.
 *
 * <pre>
 * 58.0 MiB of a 64.0 MiB quota: 3.1 live, 49.2 old revisions, 5.7 free or overhead
 * 129 writes since the last compaction, in about 5 min
 *
 *       LIVE  OLD REVISIONS     KEYS   WRITES  PREFIX
 *  390.7 KiB       49.2 MiB        1      129  by-dev/meta/root-coord/collection/4273
 *    2.7 MiB              -     3000        -  by-dev/meta/datacoord-meta/s/
 * </pre>
 */
final class PrefixPrinter {

    private static final String ROW_FORMAT = "%10s  %13s  %7s  %7s  %s";

    /** The rows of a terminal, less those of the command and the next prompt. */
    private static final int SCREEN_ROWS = 22;

    private static final int MIN_PREFIXES = 4;

    private final EtcdAgentCtl ctl;
    private final boolean fitsScreen;
    private final boolean atEarlierRevision;
    private final List<PrefixSizeView> prefixes = new ArrayList<>();
    private @Nullable DatabaseUsage usage;

    /**
     * Creates a printer for one response.
     *
     * @param fitsScreen whether the smallest prefixes are merged if the output would not fit a screen
     * @param atEarlierRevision whether a revision was requested, so that later ones take a part of the space
     */
    PrefixPrinter(EtcdAgentCtl ctl, boolean fitsScreen, boolean atEarlierRevision) {
        this.ctl = ctl;
        this.fitsScreen = fitsScreen;
        this.atEarlierRevision = atEarlierRevision;
    }

    /** Prints nothing until the response is complete, because a part of the sizes would mislead. */
    ExitCode print(KeySource source, byte[] prefix) throws AgentException, CommandException {
        try (ProgressLine progress = new ProgressLine(ctl.terminal())) {
            source.read(ctl, line -> collect(line, progress));
        }
        if (usage == null) {
            throw CommandException.failed(
                    Notice.of("The agent is too old to measure the database for this etcd-agentctl.")
                            .withNext(NextStep.manual("Upgrade the agent, or use the etcd-agentctl on its host")));
        }
        if (ctl.isJson()) {
            ctl.json().setResult(new PrefixReport(source.header(), usage, prefixes));
            return ExitCode.OK;
        }
        List<String> summary = new ArrayList<>(formatSummary(usage));
        if (usage.writes() != null) {
            summary.add(formatWrites(usage.writes()));
        }
        if (source.isFile() || !isShortOfSpace(usage)) {
            moveBusyPrefixesUp();
        }
        List<String> limitation = usage.limitation() == null
                ? List.of()
                : Paragraph.wrap("Old revisions were not measured: " + usage.limitation() + ".", ctl.columns());
        List<String> steps = Paragraph.wrap(
                NoticeLayout.formatNextSteps(
                        source.isFile() ? usage.next() : ctl.steps().apply(usage.next())),
                ctl.columns());
        int freeRows = SCREEN_ROWS - summary.size() - limitation.size() - Paragraph.countRows(steps, ctl.columns());
        while (fitsScreen
                && prefixes.size() > MIN_PREFIXES
                && Paragraph.countRows(formatTable(), ctl.columns()) > freeRows) {
            mergeLastPrefixes();
        }

        ctl.terminal().print(summary);
        if (prefixes.isEmpty()) {
            source.reportNoKeys(ctl, prefix);
        } else {
            ctl.terminal().printData(formatTable());
            source.mentionV2Keys(ctl);
        }
        limitation.forEach(ctl.terminal()::printError);
        ctl.terminal().print(steps);
        return ExitCode.OK;
    }

    /** Then the size matters most. Steps alone do not say so, because any database can be worth a compaction. */
    private static boolean isShortOfSpace(DatabaseUsage database) {
        Long quota = database.quotaBytes();
        return !database.next().isEmpty() && quota != null && database.databaseBytes() > quota / 2;
    }

    /** Puts the rows with at least 1% of the writes first. The others stay in the order of their sizes. */
    private void moveBusyPrefixesUp() {
        long total = prefixes.stream().mapToLong(PrefixPrinter::writesOf).sum();
        if (total >= PrefixSizes.MIN_WRITES) {
            prefixes.sort(Comparator.comparingLong(row -> writesOf(row) >= total / 100 ? -writesOf(row) : 0));
        }
    }

    private static long writesOf(PrefixSizeView row) {
        return Objects.requireNonNullElse(row.writes(), 0L);
    }

    private static String formatWrites(WritesView writes) {
        Long seconds = writes.seconds();
        return (writes.count() == 1 ? "1 write" : writes.count() + " writes")
                + (writes.compactedRevision() == 0 ? ", never compacted" : " since the last compaction")
                + (seconds == null || writes.count() == 0
                        ? ""
                        : ", in about " + Durations.format(Duration.ofSeconds(seconds)));
    }

    /** Replaces the smallest row, and the row of all other keys or else the next smallest, with their sum. */
    private void mergeLastPrefixes() {
        PrefixSizeView other = prefixes.stream()
                .filter(row -> row.prefix().isEmpty())
                .findFirst()
                .orElse(prefixes.get(prefixes.size() - 1));
        prefixes.remove(other);
        PrefixSizeView smallest = prefixes.remove(prefixes.size() - 1);
        Long old = other.oldRevisionBytes();
        prefixes.add(new PrefixSizeView(
                "",
                true,
                other.keys() + smallest.keys(),
                other.bytes() + smallest.bytes(),
                old == null ? null : old + Objects.requireNonNullElse(smallest.oldRevisionBytes(), 0L),
                other.writes() == null ? null : writesOf(other) + writesOf(smallest)));
    }

    private void collect(InspectLine line, ProgressLine progress) {
        if (line.progress() != null) {
            progress.show(formatProgress(line.progress().bytes()));
        } else if (line.usage() != null) {
            usage = line.usage();
        } else if (line.prefixSize() != null) {
            prefixes.add(line.prefixSize());
        }
    }

    static String formatProgress(long bytes) {
        return "Reading the database: " + FileSize.format(bytes);
    }

    private List<String> formatSummary(DatabaseUsage database) {
        long total = database.databaseBytes();
        String size = FileSize.format(total)
                + (database.quotaBytes() == null ? "" : " of a " + FileSize.format(database.quotaBytes()) + " quota");
        Long live = database.liveBytes();
        if (live == null) {
            return List.of("The database has " + size + ".");
        }
        Long old = database.oldRevisionBytes();
        String rest = FileSize.formatAmount(Math.max(0, total - live - (old == null ? 0 : old)), total);
        String parts = FileSize.formatAmount(live, total) + " live, "
                + (old == null
                        ? rest + " other revisions, free or overhead"
                        : FileSize.formatAmount(old, total) + " old revisions, " + rest
                                + (atEarlierRevision ? " later revisions, " : " ") + "free or overhead");
        String line = size + ": " + parts;
        return Paragraph.fits(line, ctl.columns()) ? List.of(line) : List.of(size + ":", "  " + parts);
    }

    private List<String> formatTable() {
        List<String> lines = new ArrayList<>();
        lines.add("");
        lines.add(Color.BOLD.apply(ROW_FORMAT.formatted("LIVE", "OLD REVISIONS", "KEYS", "WRITES", "PREFIX")));
        for (PrefixSizeView row : prefixes) {
            lines.add(ROW_FORMAT.formatted(
                    formatSize(row.bytes()),
                    formatSize(row.oldRevisionBytes()),
                    row.keys(),
                    formatCount(row.writes()),
                    formatPrefix(row)));
        }
        return lines;
    }

    private static String formatSize(@Nullable Long bytes) {
        if (bytes == null) {
            return "?";
        }
        return bytes == 0 ? "-" : FileSize.format(bytes);
    }

    private static String formatCount(@Nullable Long count) {
        return count != null && count == 0 ? "-" : Objects.toString(count, "?");
    }

    private static String formatPrefix(PrefixSizeView row) {
        String prefix = KeyPrinter.formatKey(row.prefix());
        if (prefix.isEmpty()) {
            return row.remainder() ? "(other keys)" : "(all keys)";
        }
        return row.remainder() ? prefix + " (other keys)" : prefix;
    }
}
