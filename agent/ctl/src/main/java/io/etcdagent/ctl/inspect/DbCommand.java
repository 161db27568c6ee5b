package io.etcdagent.ctl.inspect;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.backend.BoltCheck;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

@Command(
        name = "db",
        synopsisSubcommandLabel = "members|meta|hash|check",
        scope = ScopeType.INHERIT,
        description = {
            "Check a database file, or show its members and metadata",
            "FILE is member/snap/db in etcd's data directory, a copy of it, or a snapshot. The file is never modified."
                    + " If it is corrupt, the readable part is shown and the exit status is 1.",
            "The file can be read while etcd is running, but writes from the last 100 ms may be missing. Under a"
                    + " heavy write load, read a snapshot instead.",
            "To see its data, add --file to keys, get, prefixes or leases."
        },
        footer = {
            "  etcd-agentctl db check --file /var/lib/etcd/member/snap/db",
            "  etcd-agentctl db meta --file etcd.db"
        })
public final class DbCommand {

    private static final String NOT_RECORDED = "not recorded";

    @Option(
            names = "--file",
            required = true,
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "Database file (required)")
    private Path file = Path.of("");

    public static CommandLine commandLine() {
        DbCommand db = new DbCommand();
        return new CommandLine(db)
                .addSubcommand(db.new DbMembersCommand())
                .addSubcommand(db.new DbMetaCommand())
                .addSubcommand(db.new DbHashCommand())
                .addSubcommand(db.new DbCheckCommand());
    }

    @Command(
            name = "members",
            description = "List the members of the cluster",
            footer = "  etcd-agentctl db members --file /var/lib/etcd/member/snap/db")
    final class DbMembersCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return DatabaseFile.of(ctl, file)
                    .read(MvccStore::members, (members, corruptions) -> ctl.print(members, DbMembersCommand::format));
        }

        private static List<String> format(MvccStore.Members view) {
            Table table = new Table("ID", "NAME", "ROLE", "PEER URLS", "CLIENT URLS");
            for (StoredMember member : view.members()) {
                table.addRow(
                        member.id(),
                        member.name().isEmpty() ? "-" : member.name(),
                        member.learner() ? "learner" : "voter",
                        member.peerUrls().isEmpty() ? "-" : String.join(",", member.peerUrls()),
                        member.clientUrls().isEmpty() ? "-" : String.join(",", member.clientUrls()));
            }
            List<String> lines = new ArrayList<>(table.lines());
            if (!view.removed().isEmpty()) {
                lines.add("Removed members: " + String.join(", ", view.removed()));
            }
            return lines;
        }
    }

    @Command(
            name = "meta",
            description = "Show the revision, applied index and other metadata",
            footer = "  etcd-agentctl db meta --file /var/lib/etcd/member/snap/db")
    final class DbMetaCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return DatabaseFile.of(ctl, file)
                    .read(MvccStore::info, (info, corruptions) -> ctl.print(info, DbMetaCommand::format));
        }

        private static List<String> format(MvccStore.Info info) {
            List<String> lines = new ArrayList<>();
            lines.add(
                    info.file() + ", " + FileSize.format(info.fileBytes()) + (info.inUse() ? ", in use by etcd" : ""));
            lines.add("  revision        " + info.revision());
            lines.add("  compacted       "
                    + (info.compacted() == 0 ? "never" : "before " + info.compacted())
                    + (info.compactionFinished() ? "" : ", in progress"));
            lines.add("  applied index   "
                    + (info.consistentIndex().isEmpty()
                            ? NOT_RECORDED
                            : Long.toUnsignedString(info.consistentIndex().getAsLong()))
                    + (info.term().isEmpty() ? "" : " (term " + info.term().getAsLong() + ")"));
            lines.add("  cluster version " + info.clusterVersion().orElse(NOT_RECORDED)
                    + info.storageVersion()
                            .map(version -> ", storage version " + version)
                            .orElse(""));
            lines.add("  authentication  " + (info.authentication() ? "enabled, " : "disabled, ") + info.users()
                    + " users, " + info.roles() + " roles");
            lines.add("  leases          " + info.leases()
                    + (info.leaseBytes() == 0
                            ? ""
                            : ", using " + FileSize.format(info.leaseBytes()) + " ("
                                    + 100 * info.leaseBytes() / info.fileBytes() + "% of the file)"));
            lines.add("  alarms          " + (info.alarms().isEmpty() ? "none" : String.join(", ", info.alarms())));
            lines.add("  pages           " + info.pageSize() + " bytes each, high-water mark at "
                    + FileSize.format(info.usedBytes()));
            return lines;
        }
    }

    @Command(
            name = "hash",
            description = "Print the key-value hash, as in etcdctl endpoint hashkv",
            footer = "  etcd-agentctl db hash --rev 1200 --file etcd.db")
    final class DbHashCommand implements Subcommand {

        @Mixin
        private final DataCommands.RevisionOption revision = new DataCommands.RevisionOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            OptionalLong requestedRevision = revision.requested();
            return DatabaseFile.of(ctl, file)
                    .read(
                            store -> store.hash(requestedRevision),
                            (result, corruptions) -> ctl.print(result, hash -> List.of(Long.toString(hash.hash()))));
        }
    }

    @Command(
            name = "check",
            description = "Check the file for corruption",
            footer = "  etcd-agentctl db check --file /var/lib/etcd/member/snap/db")
    final class DbCheckCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return DatabaseFile.of(ctl, file).read(MvccStore::checkInParallel, (result, corruptions) -> {
                ctl.print(result, DbCheckCommand::format);
                return result.valid() ? ExitCode.OK : ExitCode.FAILED;
            });
        }

        private static List<String> format(BoltCheck.CheckResult result) {
            String pages = result.usedPages() + " pages in use (" + result.freePages() + " free), " + result.buckets()
                    + " buckets and " + result.entries() + " entries";
            if (result.valid()) {
                String checksum = result.checksumValid().isEmpty() ? "" : ", and its checksum matches";
                return NoticeLayout.format(
                        Notice.of(result.file() + " is intact" + checksum + ".").withDetail("The file has " + pages),
                        Color.GREEN);
            }
            Notice notice = Notice.of(result.file() + " is corrupt (" + result.corruptionCount()
                            + (result.corruptionCount() == 1 ? " error)." : " errors).")
                            + " Do not start etcd with this file or restore from it.")
                    .withDetails(DatabaseFile.formatCorruptions(result.corruptions(), result.corruptionCount()))
                    .withDetail("The readable part contains " + pages)
                    .withNext(previewRecovery("If this is a member's database file"))
                    .withNext(NextStep.here(
                            "If this is a copy or a snapshot, save a new one", Call.of(Call.Kind.SNAPSHOT, "FILE")));
            return NoticeLayout.format(notice, Color.RED);
        }
    }

    /** Returns the step for a member whose files are corrupt. */
    static NextStep previewRecovery(String purpose) {
        OperationRequest dryRun = OperationRequest.of(OperationKind.RECOVER).withDryRun(true);
        return NextStep.forUnit(Place.HERE, purpose, new Operate(dryRun));
    }
}
