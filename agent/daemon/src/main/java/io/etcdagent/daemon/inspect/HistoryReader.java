package io.etcdagent.daemon.inspect;

import com.google.protobuf.ByteString;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.inspect.DataReader.HistoryQuery;
import io.etcdagent.daemon.inspect.DataReader.LocalDatabase;
import io.etcdagent.daemon.inspect.HeldSnapshot.AbortedException;
import io.etcdagent.datadir.backend.MvccStore.Change;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.function.LongSupplier;

/**
 * Answers one {@link HistoryQuery} from the local member's file, after its header has been written. The changes are sent
 * while they are read, because they need not fit in memory. Only the trailer says that the read was verified.
 */
final class HistoryReader {

    private static final int MAX_VALUE_BYTES = 4 << 20;

    /** How many times longer than another read of the file this one may take, since it waits for the client. */
    private static final int TIMEOUT_FACTOR = 6;

    private final HistoryQuery query;
    private final ByteString selector;
    private final EtcdConnection member;
    private final Duration fileTimeout;
    private final LocalDatabase local;
    private final JsonLinesWriter lines;
    private final LongSupplier nanoClock;
    private final Deadline deadline;
    private long count;
    private boolean hasOversizedValue;
    private volatile boolean disconnected;

    HistoryReader(
            HistoryQuery query,
            EtcdConnection member,
            long databaseBytes,
            LocalDatabase local,
            JsonLinesWriter lines,
            LongSupplier nanoClock) {
        this.query = query;
        this.selector = ByteString.copyFrom(query.key());
        this.member = member;
        this.fileTimeout = HeldSnapshot.timeoutFor(databaseBytes);
        this.local = local;
        this.lines = lines;
        this.nanoClock = nanoClock;
        this.deadline = Deadline.after(timeout(), nanoClock);
    }

    private Duration timeout() {
        return fileTimeout.multipliedBy(TIMEOUT_FACTOR);
    }

    /** Writes the changes up to a revision, and completes the response. */
    void read(long revision, Output output) throws EtcdException, ClientDisconnectedException {
        output.onDisconnect(() -> disconnected = true);
        long written;
        try {
            written = HeldSnapshot.read(member, local.file().get(), timeout(), store -> {
                store.forEachChange(revision, query.newestFirst(), this::isSelected, this::write);
                return count;
            });
        } catch (HeldSnapshot.DamageException e) {
            throw confirmDamage();
        } catch (AbortedException e) {
            if (disconnected) {
                throw new ClientDisconnectedException("the client disconnected");
            }
            throw new EtcdException(
                    EtcdException.Kind.TOO_LARGE,
                    hasOversizedValue
                            ? "A value exceeds the agent's limit of " + FileSize.format(MAX_VALUE_BYTES) + "."
                            : "The history was not read within " + Durations.format(timeout()) + ".");
        } catch (IOException e) {
            throw new EtcdException(EtcdException.Kind.REFUSED, FileErrors.describe(e));
        }
        lines.writeTrailer(written);
    }

    private boolean isSelected(ByteString key, long valueBytes) {
        boolean isSelected = query.isPrefix() ? key.startsWith(selector) : key.equals(selector);
        hasOversizedValue = isSelected && valueBytes > MAX_VALUE_BYTES;
        abortIfDue();
        return isSelected;
    }

    private void write(Change change) {
        try {
            lines.writeEvent(change);
            count++;
        } catch (ClientDisconnectedException e) {
            disconnected = true;
        }
        abortIfDue();
    }

    private void abortIfDue() {
        if (disconnected || hasOversizedValue || deadline.isExpired()) {
            throw new AbortedException();
        }
    }

    /** If etcd has restarted while the client kept this read waiting, an intact file can look damaged. */
    private EtcdException confirmDamage() throws EtcdException {
        try {
            Optional<String> damage =
                    HeldSnapshot.findDamage(member, local.file().get(), fileTimeout, nanoClock);
            return damage.map(local.damage()::add)
                    .orElseGet(() -> new EtcdException(
                            EtcdException.Kind.REFUSED, "the database file has changed during the read"));
        } catch (IOException e) {
            return new EtcdException(EtcdException.Kind.REFUSED, FileErrors.describe(e));
        }
    }
}
