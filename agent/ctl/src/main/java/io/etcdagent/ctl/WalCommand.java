package io.etcdagent.ctl;

import static io.etcdagent.ctl.CommandException.usage;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalCorruption;
import io.etcdagent.datadir.wal.WalCorruption.EtcdAction;
import io.etcdagent.datadir.wal.WalSummary;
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
            "The log is never changed, and you can read it while etcd is running. The exit status is 1 if it is"
                    + " damaged. etcd repairs an incomplete last record by itself; any other damage keeps it from"
                    + " starting."
        },
        footer = "  etcd-agentctl wal summary --dir /var/lib/etcd")
final class WalCommand {

    @Option(
            names = "--dir",
            required = true,
            scope = ScopeType.INHERIT,
            paramLabel = "DIRECTORY",
            description = "etcd's data directory, or the directory that contains the *.wal files; required")
    private Path directory = Path.of("");

    @Option(
            names = "--wal-dir",
            scope = ScopeType.INHERIT,
            paramLabel = "DIRECTORY",
            description = "The directory set with etcd's --wal-dir, if any")
    private @Nullable Path walDirectory;

    static CommandLine commandLine() {
        WalCommand wal = new WalCommand();
        return new CommandLine(wal).addSubcommand(wal.new WalSummaryCommand());
    }

    /** Reads a log and prints the result. */
    @FunctionalInterface
    private interface Reading {
        ExitCode of(MemberFiles files) throws IOException, CommandException;
    }

    private ExitCode read(EtcdAgentCtl ctl, Reading reading) throws CommandException {
        ctl.agentOptions.requireLocalHost();
        try {
            return reading.of(MemberFiles.of(directory, Optional.ofNullable(walDirectory)));
        } catch (NoSuchFileException e) {
            throw usage(e.getFile() + ": " + (e.getReason() == null ? "it does not exist" : e.getReason()));
        } catch (AccessDeniedException e) {
            throw new CommandException(
                    ExitCode.FAILED, "no permission to read " + e.getFile() + "; run this as root or as etcd's user");
        } catch (IOException e) {
            throw new CommandException(ExitCode.FAILED, "the log cannot be read: " + e.getMessage());
        }
    }

    @Command(
            name = "summary",
            description = "Show what the log contains and whether etcd can start from it",
            footer = "  etcd-agentctl wal summary --dir /var/lib/etcd")
    final class WalSummaryCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws CommandException {
            return read(ctl, files -> {
                WalSummary summary = WalSummary.of(files, LockTable.system(), () -> {});
                ctl.print(summary, WalSummaryCommand::lines);
                return summary.corruptions().isEmpty() ? ExitCode.OK : ExitCode.FAILED;
            });
        }

        private static List<String> lines(WalSummary wal) {
            List<String> lines = new ArrayList<>();
            lines.add("log in " + wal.directory() + (wal.running() ? ", in use by etcd" : ""));
            lines.add("  member  "
                    + wal.memberId()
                            .flatMap(member -> wal.clusterId().map(cluster -> member + " of cluster " + cluster))
                            .orElse("unknown: the record with its ID could not be read"));
            lines.add(
                    "  entries " + wal.entries().map(WalSummaryCommand::entries).orElse("none"));
            lines.add("  state   "
                    + wal.hardState()
                            .map(state -> "term " + index(state.term()) + ", voted for "
                                    + (state.vote().equals("0") ? "nobody" : state.vote()) + ", committed up to "
                                    + index(state.commit()))
                            .orElse("none: it never voted, and no entry is known to be committed"));
            lines.add(
                    "  end     " + wal.end().segment() + " at byte " + wal.end().offset());
            lines.add("  start   "
                    + (wal.startable()
                            ? "etcd replays the log from "
                                    + wal.startSnapshot()
                                            .map(name -> "snapshot " + name)
                                            .orElse("the first entry")
                                    + ", up to entry " + index(wal.lastIndexAtStart())
                            : Color.RED.apply("etcd cannot start from this") + "; see below"));
            wal.corruptions().forEach(damage -> lines.addAll(damage(damage)));
            if (wal.running()) {
                return lines;
            }
            if (wal.corruptions().stream().anyMatch(damage -> damage.etcdAction() == EtcdAction.TRUNCATE)) {
                lines.add("  confirmed writes may be lost");
                lines.add("  next: before you start etcd: etcd-agentctl diagnose");
            }
            if (!wal.startable()) {
                lines.add("  next: do not change these files; look for disk errors: dmesg -T | tail -50");
                lines.add("  next: etcd-agentctl diagnose; to replace the member: etcd-agentctl recover --dry-run");
            }
            return lines;
        }

        private static String entries(WalSummary.Entries entries) {
            return index(entries.firstIndex()) + " (term " + index(entries.firstTerm()) + ") to "
                    + index(entries.lastIndex()) + " (term " + index(entries.lastTerm()) + ")";
        }
    }

    /** Describes the damage, its place, and what etcd does about it. */
    private static List<String> damage(WalCorruption damage) {
        Color color = damage.etcdAction() == EtcdAction.REFUSE ? Color.RED : Color.YELLOW;
        String meaning = switch (damage.etcdAction()) {
            case TRUNCATE ->
                "etcd treats this as a write cut off by a crash: it removes the incomplete end when it starts";
            case REFUSE -> "etcd does not start with this";
            case SKIP -> "etcd moves this file aside and starts without it";
        };
        return List.of(color.apply(damage.kind().wireName()) + ": " + damage, "  " + meaning);
    }

    private static String index(long index) {
        return Long.toUnsignedString(index);
    }
}
