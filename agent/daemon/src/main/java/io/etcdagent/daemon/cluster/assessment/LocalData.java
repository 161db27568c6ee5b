package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalCorruption.EtcdAction;
import io.etcdagent.datadir.wal.WalReader;
import io.etcdagent.datadir.wal.WalRecord;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Whether a WAL directory has a member's data, and whose it is. Only the WAL counts: without a log, etcd bootstraps a
 * cluster or votes as a member that has forgotten its writes, whatever the other files contain.
 *
 * @param cluster the cluster that the WAL names, even if it has no entries; likewise {@code member}
 */
public record LocalData(State state, Optional<ClusterId> cluster, Optional<MemberId> member) {

    public enum State {
        /** There is no WAL, or only the empty one that a start without data leaves behind. */
        ABSENT,
        /** There is a log, which may be corrupt. */
        PRESENT,
        UNREADABLE
    }

    public static final LocalData NONE = new LocalData(State.ABSENT, Optional.empty(), Optional.empty());
    static final LocalData UNKNOWN = new LocalData(State.UNREADABLE, Optional.empty(), Optional.empty());

    /** An empty table, which skips the 10 ms lock check. The start of a WAL never changes, even while etcd runs. */
    private static final LockTable NO_LOCKS = new LockTable(Path.of("/dev/null"));

    /** Reads the WAL up to its first entry. */
    public static LocalData read(Path walDirectory) {
        Optional<ClusterId> cluster = Optional.empty();
        Optional<MemberId> member = Optional.empty();
        try (WalReader reader = WalReader.open(walDirectory, NO_LOCKS)) {
            for (Optional<WalRecord> record = reader.next(); record.isPresent(); record = reader.next()) {
                if (record.get() instanceof WalRecord.Metadata metadata) {
                    cluster = Optional.of(new ClusterId(metadata.clusterId()));
                    member = Optional.of(new MemberId(metadata.memberId()));
                } else if (record.get() instanceof WalRecord.Entry
                        || (record.get() instanceof WalRecord.Snapshot snapshot && snapshot.index() != 0)) {
                    return new LocalData(State.PRESENT, cluster, member);
                }
            }
            boolean corrupt = reader.corruption()
                    .filter(found -> found.etcdAction() == EtcdAction.REFUSE)
                    .isPresent();
            return new LocalData(corrupt ? State.PRESENT : State.ABSENT, cluster, member);
        } catch (NoSuchFileException | NotDirectoryException e) {
            // A segment that is listed but cannot be opened is a broken link, or has just been purged.
            return walDirectory.toString().equals(e.getFile()) ? NONE : UNKNOWN;
        } catch (IOException e) {
            return UNKNOWN;
        }
    }

    /**
     * Returns whether the WAL is missing or has only the initial members, which a bootstrap appends in term 1. Every
     * leader has a later term, and a restore adds a snapshot.
     */
    static boolean endsBeforeFirstElection(Path walDirectory) {
        try (WalReader reader = WalReader.open(walDirectory, NO_LOCKS)) {
            for (Optional<WalRecord> record = reader.next(); record.isPresent(); record = reader.next()) {
                if ((record.get() instanceof WalRecord.Entry entry && (!entry.confChange() || entry.term() != 1))
                        || (record.get() instanceof WalRecord.Snapshot snapshot && snapshot.index() != 0)) {
                    return false;
                }
            }
            return reader.corruption().isEmpty();
        } catch (IOException e) {
            return read(walDirectory).equals(NONE);
        }
    }

    public boolean isAbsent() {
        return state == State.ABSENT;
    }

    public boolean isUnreadable() {
        return state == State.UNREADABLE;
    }

    public boolean belongsTo(MemberId id) {
        return member.equals(Optional.of(id));
    }

    /** Returns whether the data is known to belong to a cluster with another ID. */
    public boolean isForeignTo(ClusterView view) {
        return cluster.flatMap(
                        id -> view.members().filter(list -> !list.clusterId().equals(id)))
                .isPresent();
    }

    /** Returns the entry of the data's owner, if that cluster lists it. */
    public Optional<Member> findOwner(ClusterView view) {
        return isForeignTo(view) ? Optional.empty() : member.flatMap(view::find);
    }
}
