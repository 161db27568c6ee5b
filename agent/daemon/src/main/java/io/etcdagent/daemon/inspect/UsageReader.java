package io.etcdagent.daemon.inspect;

import io.etcdagent.daemon.cluster.assessment.KnownDamage;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.SpaceUsage;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.inspect.DataReader.LocalDatabase;
import io.etcdagent.daemon.inspect.DataReader.PrefixesQuery;
import io.etcdagent.daemon.inspect.HeldSnapshot.AbortedException;
import io.etcdagent.datadir.PrefixSizes;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.DatabaseUsage;
import io.etcdagent.protocol.InspectLine.PrefixSizeView;
import io.etcdagent.protocol.InspectLine.ReadProgress;
import io.etcdagent.protocol.InspectLine.WritesView;
import io.etcdagent.protocol.NextStep;
import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Answers one {@link PrefixesQuery}, after its header has been written. It reads the local member's file, which also
 * has the old revisions. If that fails without a sign of damage, it reads the current keys through the API, at the
 * same revision.
 *
 * <p>The scanner's first page has shown that etcd lets the agent read the prefix, and etcd gives a snapshot only to a
 * user who may read everything. So the file tells no caller more than etcd would.
 */
final class UsageReader {

    private static final Duration PROGRESS_INTERVAL = Duration.ofMillis(500);

    private final PrefixesQuery query;
    private final KeyScanner scanner;
    private final MemberStatus status;
    private final long revision;
    private final LocalDatabase local;
    private final Output output;
    private final JsonLinesWriter lines;
    private final LongSupplier nanoClock;
    private Deadline nextProgress;
    private volatile boolean disconnected;

    /**
     * Creates a reader.
     *
     * @param scanner a scanner that has read only its first page
     * @param status the status of the scanner's member
     */
    UsageReader(
            PrefixesQuery query,
            KeyScanner scanner,
            MemberStatus status,
            LocalDatabase local,
            Output output,
            JsonLinesWriter lines,
            LongSupplier nanoClock) {
        this.query = query;
        this.scanner = scanner;
        this.status = status;
        this.revision = scanner.header().revision();
        this.local = local;
        this.output = output;
        this.lines = lines;
        this.nanoClock = nanoClock;
        this.nextProgress = Deadline.after(PROGRESS_INTERVAL, nanoClock);
    }

    /** Reads the file of the scanner's member, which must be the local one, and completes the response. */
    void readFile(KnownDamage damage) throws EtcdException, ClientDisconnectedException {
        Duration timeout = HeldSnapshot.timeoutFor(status.dbSize());
        Deadline deadline = Deadline.after(timeout, nanoClock);
        LongConsumer progress = bytes -> {
            reportProgress(bytes);
            if (disconnected || deadline.isExpired()) {
                throw new AbortedException();
            }
        };
        output.onDisconnect(() -> disconnected = true);
        MvccStore.Usage usage;
        try {
            usage = HeldSnapshot.read(
                    scanner.member(),
                    local.file().get(),
                    timeout,
                    store -> store.usage(OptionalLong.of(revision), query.prefix(), query.depth(), progress));
        } catch (HeldSnapshot.DamageException e) {
            throw damage.add(FileErrors.describe(e));
        } catch (AbortedException | EtcdException | IOException e) {
            if (disconnected) {
                throw new ClientDisconnectedException("the client disconnected");
            }
            readApi(
                    deadline.isExpired()
                            ? "the database file was not read within " + Durations.format(timeout)
                            : describe(e));
            return;
        }
        write(
                new DatabaseUsage(
                        usage.databaseBytes(),
                        quotaBytes(),
                        usage.liveBytes(),
                        usage.oldRevisionBytes(),
                        new WritesView(
                                usage.writes(), usage.compactedRevision(), secondsSince(usage.compactedRevision())),
                        null,
                        planSteps(usage.liveBytes(), usage.oldRevisionBytes(), usage.slackBytes())),
                usage.prefixes());
    }

    /** The writes up to an earlier revision have not lasted until now. */
    private @Nullable Long secondsSince(long compactedRevision) {
        return query.revision() != 0
                ? null
                : local.advisor()
                        .timeSince(compactedRevision)
                        .map(Duration::toSeconds)
                        .orElse(null);
    }

    private static String describe(Exception failure) {
        return failure instanceof EtcdException e && e.kind() == EtcdException.Kind.PERMISSION_DENIED
                ? "that needs a snapshot, for which the agent's etcd user lacks the role root"
                : FileErrors.describe(failure);
    }

    /**
     * Reads the keys through the API, and completes the response.
     *
     * @param limitation why the file is not read
     */
    void readApi(String limitation) throws EtcdException, ClientDisconnectedException {
        PrefixSizes sizes = new PrefixSizes(query.prefix(), query.depth());
        long[] liveBytes = {0};
        boolean[] hasAllValues = {true};
        scanner.scan((key, hasValue) -> {
            long bytes = (long) key.key().size() + key.value().size();
            sizes.addKey(key.key().toByteArray(), bytes, /* isWrite= */ false);
            liveBytes[0] += bytes;
            hasAllValues[0] &= hasValue;
            reportProgress(liveBytes[0]);
        });
        boolean hasAllKeys = query.prefix().length == 0 && hasAllValues[0];
        String missing = limitation + (hasAllValues[0] ? "" : ". Values over the agent's size limit were not counted");
        // Whatever else is in use may be old revisions.
        List<NextStep> steps =
                hasAllKeys ? planSteps(liveBytes[0], Math.max(0, status.maxBytesInUse() - liveBytes[0]), 0) : List.of();
        write(
                new DatabaseUsage(
                        status.dbSize(), quotaBytes(), hasAllKeys ? liveBytes[0] : null, null, null, missing, steps),
                sizes.split());
    }

    /** Never waits for the client, which must not prolong the hold on etcd's transaction. */
    private void reportProgress(long bytes) {
        if (nextProgress.isExpired() && output.isWritable()) {
            nextProgress = Deadline.after(PROGRESS_INTERVAL, nanoClock);
            try {
                lines.writeLine(InspectLine.of(new ReadProgress(bytes)));
                lines.flush();
            } catch (ClientDisconnectedException e) {
                disconnected = true;
            }
        }
    }

    /** The sizes at an earlier revision do not say what is needed now. */
    private List<NextStep> planSteps(long liveBytes, long oldRevisionBytes, long slackBytes) {
        return query.revision() != 0
                ? List.of()
                : local.advisor().spaceSteps(SpaceUsage.of(status, liveBytes, oldRevisionBytes, slackBytes, revision));
    }

    private @Nullable Long quotaBytes() {
        long quota = local.advisor().quotaBytes().orElse(0);
        return quota > 0 ? quota : null;
    }

    private void write(DatabaseUsage usage, List<PrefixSizes.Size> prefixes) throws ClientDisconnectedException {
        lines.writeLine(InspectLine.of(usage));
        for (PrefixSizes.Size size : prefixes) {
            lines.writeLine(InspectLine.of(new PrefixSizeView(
                    Base64.getEncoder().encodeToString(size.prefix().toByteArray()),
                    size.remainder(),
                    size.keys(),
                    size.liveBytes(),
                    usage.oldRevisionBytes() == null ? null : size.oldRevisionBytes(),
                    usage.writes() == null ? null : size.writes())));
        }
        lines.writeTrailer(prefixes.size());
    }
}
