package io.etcdagent.ctl.inspect;

import static java.lang.Long.toUnsignedString;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalCorruption;
import io.etcdagent.datadir.wal.WalCorruption.EtcdAction;
import io.etcdagent.datadir.wal.WalSummary;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.text.Color;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

@Command(
        name = "wal",
        synopsisSubcommandLabel = "summary",
        scope = ScopeType.INHERIT,
        description = {
            "Read a member's write-ahead log without etcd",
            "The WAL is never modified, and can be read while etcd is running. The exit status is 1 if it is"
                    + " corrupt. etcd repairs a torn last record automatically. Any other WAL corruption prevents etcd from starting."
        },
        footer = "  etcd-agentctl wal summary --dir /var/lib/etcd")
public final class WalCommand {

    @Option(
            names = "--dir",
            required = true,
            scope = ScopeType.INHERIT,
            paramLabel = "DIRECTORY",
            description = "etcd's data directory, or the directory that contains the *.wal files (required)")
    private Path directory = Path.of("");

    @Option(
            names = "--wal-dir",
            scope = ScopeType.INHERIT,
            paramLabel = "DIRECTORY",
            description = "The directory set with etcd's --wal-dir, if any")
    private @Nullable Path walDirectory;

    public static CommandLine commandLine() {
        WalCommand wal = new WalCommand();
        return new CommandLine(wal).addSubcommand(wal.new WalSummaryCommand());
    }

    private WalSummary readSummary() throws CommandException {
        try {
            return WalSummary.of(
                    MemberFiles.of(directory, Optional.ofNullable(walDirectory)), LockTable.system(), () -> {});
        } catch (NoSuchFileException e) {
            String message = e.getFile() + (e.getReason() == null ? " does not exist." : ": " + e.getReason());
            throw new CommandException(ExitCode.USAGE, Notice.of(message), e);
        } catch (AccessDeniedException e) {
            throw CommandException.accessDenied(e);
        } catch (IOException e) {
            throw new CommandException(ExitCode.FAILED, Notice.of("Cannot read the WAL: " + e.getMessage()), e);
        }
    }

    @Command(
            name = "summary",
            description = "Summarize the WAL and check whether etcd can start from it",
            footer = "  etcd-agentctl wal summary --dir /var/lib/etcd")
    final class WalSummaryCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws CommandException {
            ctl.agentOptions.requireLocalHost();
            WalSummary summary = readSummary();
            ctl.print(summary, WalSummaryCommand::format);
            return summary.corruptions().isEmpty() ? ExitCode.OK : ExitCode.FAILED;
        }

        private static List<String> format(WalSummary wal) {
            List<String> lines = new ArrayList<>();
            lines.add("WAL in " + wal.directory() + (wal.running() ? ", in use by etcd" : ""));
            lines.add("  Member:  "
                    + wal.memberId()
                            .flatMap(member -> wal.clusterId().map(cluster -> member + " of cluster " + cluster))
                            .orElse("unknown (no readable metadata record)"));
            lines.add("  Entries: "
                    + wal.entries().map(WalSummaryCommand::formatRange).orElse("none"));
            lines.add("  State:   "
                    + wal.hardState()
                            .map(state -> "term " + toUnsignedString(state.term()) + ", vote "
                                    + (state.vote().equals("0") ? "none" : state.vote()) + ", commit index "
                                    + toUnsignedString(state.commit()))
                            .orElse("none (no hard state record)"));
            lines.add("  End:     " + wal.end().segment() + " at offset "
                    + wal.end().offset());
            lines.add("  Startup: "
                    + (wal.startable()
                            ? "etcd will replay the WAL from "
                                    + wal.startSnapshot()
                                            .map(name -> "snapshot " + name)
                                            .orElse("the first entry")
                                    + ", up to entry " + toUnsignedString(wal.lastReplayedIndex())
                            : Color.RED.apply("etcd cannot start from this WAL")));
            wal.corruptions().forEach(corruption -> lines.addAll(formatCorruption(corruption)));
            if (wal.running()) {
                return lines;
            }
            if (!wal.startable()) {
                lines.add("Do not modify these files.");
                lines.addAll(NoticeLayout.formatNextSteps(List.of(
                        NextStep.forCaller("To check for disk errors", "dmesg -T | tail -50"),
                        NextStep.findCause(),
                        DbCommand.previewRecovery("To preview the member replacement"))));
            } else if (wal.corruptions().stream()
                    .anyMatch(corruption -> corruption.etcdAction() == EtcdAction.TRUNCATE)) {
                lines.addAll(NoticeLayout.formatNextSteps(List.of(NextStep.here("Before you start etcd", Show.CAUSE))));
            }
            return lines;
        }

        private static String formatRange(WalSummary.Entries entries) {
            return toUnsignedString(entries.firstIndex()) + " (term " + toUnsignedString(entries.firstTerm()) + ") to "
                    + toUnsignedString(entries.lastIndex()) + " (term " + toUnsignedString(entries.lastTerm()) + ")";
        }
    }

    /** Formats a corruption. If etcd can still start, also describes how etcd handles the corruption. */
    private static List<String> formatCorruption(WalCorruption corruption) {
        return switch (corruption.etcdAction()) {
            case TRUNCATE ->
                List.of(
                        Color.YELLOW.apply(corruption.toString()),
                        "  etcd treats this as a torn write and truncates the WAL at startup."
                                + " Acknowledged writes may be lost.");
            case REFUSE -> List.of(Color.RED.apply(corruption.toString()));
            case SKIP ->
                List.of(
                        Color.YELLOW.apply(corruption.toString()),
                        "  etcd moves this file aside and starts without it.");
        };
    }
}
