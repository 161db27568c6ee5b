package io.etcdagent.ctl.inspect;

import static io.etcdagent.ctl.core.CommandException.usage;

import com.google.protobuf.ByteString;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.inspect.KeyPrinter.Column;
import io.etcdagent.ctl.inspect.ValuePrinter.Absence;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.datadir.Corruption;
import io.etcdagent.datadir.CorruptionCollector;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.PrefixSizes;
import io.etcdagent.datadir.backend.BoltCheck;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.backend.MvccStore.Change;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.ReadDatabase;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.DatabaseUsage;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.InspectLine.PrefixSizeView;
import io.etcdagent.protocol.InspectLine.WritesView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Reads the database file that {@code --file} names, and prints its keys as if an agent had sent them. */
record DatabaseFile(EtcdAgentCtl ctl, Path file) {

    private static final NextStep SAVE_COPY =
            NextStep.here("To save a copy to read", Call.of(Call.Kind.SNAPSHOT, "FILE"));

    /** Takes a name that {@code backup list} shows for that backup of this host, unless there is such a file. */
    static DatabaseFile of(EtcdAgentCtl ctl, Path file) throws CommandException {
        boolean isBackup =
                file.getParent() == null && BackupName.parse(file.toString()).isPresent() && !Files.exists(file);
        try {
            if (isBackup && ctl.hosts().get(0).address().isEmpty()) {
                return new DatabaseFile(
                        ctl, Path.of(ctl.agent().backups().directory()).resolve(file));
            }
        } catch (AgentException ignored) {
            // This machine need not have an agent. The read reports that the file does not exist.
        }
        return new DatabaseFile(ctl, file);
    }

    ExitCode printKeys(byte[] prefix, OptionalLong revision, boolean keysOnly, List<Column> columns)
            throws AgentException, CommandException {
        return read(store -> store.keys(revision, prefix), (result, corruptions) -> {
            Stream<InspectLine> keys =
                    result.keys().stream().filter(key -> !key.deleted()).map(key -> toKeyLine(key, keysOnly));
            return new KeyPrinter(ctl).printKeys(toKeySource(result.revision(), keys, corruptions), prefix, columns);
        });
    }

    ExitCode printValues(byte[] name, OptionalLong revision, ValueOptions options)
            throws AgentException, CommandException {
        return read(store -> find(store, revision, name, options), (result, corruptions) -> {
            Stream<InspectLine> lines = result.changes().stream()
                    .map(change ->
                            options.history ? InspectLine.of(toEventView(change)) : InspectLine.of(toKeyView(change)));
            return new ValuePrinter(ctl, options)
                    .print(toKeySource(result.revision(), lines, corruptions), name, result.absence());
        });
    }

    private record Found(long revision, List<Change> changes, Absence absence) {}

    private static Found find(MvccStore store, OptionalLong revision, byte[] name, ValueOptions options)
            throws IOException, CorruptionException {
        ByteString selector = ByteString.copyFrom(name);
        Predicate<ByteString> keys = options.prefix ? key -> key.startsWith(selector) : selector::equals;
        MvccStore.Changes result = options.prefix && !options.history
                ? store.values(revision, name)
                : store.history(revision, keys, options.history);
        List<Change> changes = result.changes();
        if (options.prefix
                || (!changes.isEmpty() && (options.history || !changes.get(0).deleted()))) {
            return new Found(result.revision(), changes, Absence.UNKNOWN);
        }
        long deletedAt = changes.isEmpty() ? 0 : changes.get(0).revision();
        boolean isPrefix = store.keys(revision, name).keys().stream().anyMatch(other -> !other.deleted());
        return new Found(result.revision(), List.of(), new Absence(deletedAt, isPrefix));
    }

    ExitCode printPrefixes(byte[] prefix, OptionalLong revision, OptionalInt depth, PrefixPrinter printer)
            throws AgentException, CommandException {
        MvccStore.Query<MvccStore.Usage> query = store -> {
            try (ProgressLine progress = new ProgressLine(ctl.terminal())) {
                return store.usage(
                        revision, prefix, depth, bytes -> progress.update(() -> PrefixPrinter.formatProgress(bytes)));
            }
        };
        return read(query, NextStep.here("To have the agent read it", Show.PREFIXES), (usage, corruptions) -> {
            Stream<InspectLine> lines = Stream.concat(
                    Stream.of(toUsageLine(usage)), usage.prefixes().stream().map(DatabaseFile::toPrefixLine));
            return printer.print(toKeySource(usage.revision(), lines, corruptions), prefix);
        });
    }

    /** A file has neither the quota nor the state of the cluster, which the steps depend on. */
    private InspectLine toUsageLine(MvccStore.Usage usage) {
        List<NextStep> steps = isInUse()
                ? List.of(NextStep.here("To see the quota, and how to free space", Show.PREFIXES))
                : List.of();
        WritesView writes = new WritesView(usage.writes(), usage.compactedRevision(), null);
        return InspectLine.of(new DatabaseUsage(
                usage.databaseBytes(), null, usage.liveBytes(), usage.oldRevisionBytes(), writes, null, steps));
    }

    ExitCode printLeases() throws AgentException, CommandException {
        return read(MvccStore::leases, (result, corruptions) -> {
            Stream<InspectLine> leases = result.leases().stream().map(DatabaseFile::toLeaseLine);
            return new KeyPrinter(ctl).printLeases(toKeySource(result.revision(), leases, corruptions));
        });
    }

    @FunctionalInterface
    interface ResultPrinter<T> {
        /** Prints a result, which is incomplete if {@code corruptions} is not empty. */
        ExitCode print(T result, CorruptionCollector corruptions) throws AgentException, CommandException;
    }

    <T> ExitCode read(MvccStore.Query<T> query, ResultPrinter<T> printer) throws AgentException, CommandException {
        return read(query, SAVE_COPY, printer);
    }

    /**
     * Runs a query, and prints its result.
     *
     * @param ifChanging what to do instead if etcd keeps changing the file
     */
    private <T> ExitCode read(MvccStore.Query<T> query, NextStep ifChanging, ResultPrinter<T> printer)
            throws AgentException, CommandException {
        ctl.agentOptions.requireLocalHost();
        MvccStore.QueryResult<T> result = run(query, ifChanging);
        ExitCode code = printer.print(result.value(), result.corruptions());
        CorruptionCollector corruptions = result.corruptions();
        if (corruptions.count() == 0) {
            return code;
        }
        throw CommandException.failed(Notice.of(file + " is corrupt. The output is incomplete.")
                .withDetails(formatCorruptions(corruptions.retained(), corruptions.count()))
                .withNext(NextStep.here("To check the entire file", new ReadDatabase("check", file))));
    }

    /** Runs a query whose result is going to be written to etcd, and so checks every page and the checksum first. */
    <T> T readIntact(MvccStore.Query<T> query) throws CommandException {
        return run(
                        store -> {
                            BoltCheck.CheckResult check = store.checkInParallel();
                            if (!check.valid()) {
                                throw new IOException(file + " is corrupt, so nothing is taken from it: "
                                        + check.corruptions().get(0).problem() + ".");
                            }
                            return query.apply(store);
                        },
                        SAVE_COPY)
                .value();
    }

    private <T> MvccStore.QueryResult<T> run(MvccStore.Query<T> query, NextStep ifChanging) throws CommandException {
        if (!Files.isRegularFile(file) && Files.exists(file)) {
            throw usage(file + " is not a regular file. The database file is member/snap/db in etcd's data directory.");
        }
        try {
            return MvccStore.read(file, query);
        } catch (NoSuchFileException e) {
            throw new CommandException(ExitCode.USAGE, Notice.of(e.getFile() + " does not exist."), e);
        } catch (AccessDeniedException e) {
            throw CommandException.accessDenied(e);
        } catch (MvccStore.FileChangedException e) {
            throw new CommandException(
                    ExitCode.FAILED, Notice.of(String.valueOf(e.getMessage())).withNext(ifChanging), e);
        } catch (IOException | CorruptionException e) {
            throw new CommandException(ExitCode.FAILED, Notice.of(String.valueOf(e.getMessage())), e);
        }
    }

    /** Formats the given corruptions, followed by the number that were omitted. */
    static List<String> formatCorruptions(List<Corruption> corruptions, long count) {
        List<String> lines = new ArrayList<>();
        corruptions.forEach(corruption -> lines.add("Offset " + corruption.offset() + ": " + corruption.problem()));
        if (count > corruptions.size()) {
            lines.add((count - corruptions.size()) + " more not shown");
        }
        return lines;
    }

    private KeySource toKeySource(long revision, Stream<InspectLine> lines, CorruptionCollector corruptions) {
        return KeySource.fromFile(revision, isInUse(), lines, corruptions.count() == 0);
    }

    private boolean isInUse() {
        return LockTable.system().isLocked(file);
    }

    private static InspectLine toPrefixLine(PrefixSizes.Size size) {
        return InspectLine.of(new PrefixSizeView(
                encodeBase64(size.prefix().toByteArray()),
                size.remainder(),
                size.keys(),
                size.liveBytes(),
                size.oldRevisionBytes(),
                size.writes()));
    }

    private static InspectLine toKeyLine(MvccStore.Key key, boolean keysOnly) {
        return InspectLine.of(new KeyView(
                encodeBase64(key.name()),
                key.createRevision(),
                key.modRevision(),
                key.version(),
                formatLeaseId(key.lease()),
                keysOnly ? null : Long.valueOf(key.valueSize()),
                null));
    }

    private static EventView toEventView(Change change) {
        return change.deleted()
                ? new EventView(
                        EventKind.DELETE,
                        new KeyView(
                                encodeBase64(change.key().toByteArray()), 0, change.revision(), 0, null, null, null))
                : new EventView(EventKind.PUT, toKeyView(change));
    }

    private static KeyView toKeyView(Change change) {
        return new KeyView(
                encodeBase64(change.key().toByteArray()),
                change.createRevision(),
                change.modRevision(),
                change.version(),
                formatLeaseId(change.lease()),
                (long) change.value().size(),
                encodeBase64(change.value().toByteArray()));
    }

    private static InspectLine toLeaseLine(MvccStore.Lease lease) {
        List<String> keys =
                lease.keys().stream().map(DatabaseFile::encodeBase64).toList();
        return InspectLine.of(new LeaseView(HexFormat.of().toHexDigits(lease.id()), lease.ttl(), null, keys, null));
    }

    private static @Nullable String formatLeaseId(long id) {
        return id == 0 ? null : HexFormat.of().toHexDigits(id);
    }

    private static String encodeBase64(byte[] bytes) {
        return Base64.getEncoder().encodeToString(bytes);
    }
}
