package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The contents of a member's data directory. Instances are immutable, so a reference serves as a disk snapshot. Unless
 * stated otherwise, the methods describe the data after etcd has replayed its WAL.
 *
 * @param term the current term in Raft's hard state
 * @param log the last entry in the WAL
 * @param applied the last entry in the database file, which can lag behind the WAL after a crash
 * @param dbSize the size of the database file, which only defragmentation reduces
 */
public record EtcdData(ClusterId clusterId, MemberId memberId, long term, LogEntry log, LogEntry applied, long dbSize) {

    static EtcdData of(ClusterId clusterId, MemberId memberId, LogEntry log) {
        return new EtcdData(
                clusterId, memberId, log.term(), log, log, log.state().sizeInUse());
    }

    public ClusterState state() {
        return log.state();
    }

    public Membership membership() {
        return state().membership();
    }

    public long lastIndex() {
        return log.index();
    }

    public long lastTerm() {
        return log.term();
    }

    /** Returns the consistent index of the database file. */
    long appliedIndex() {
        return applied.index();
    }

    /** Returns whether the entry at an index holds a request that can change keys. */
    boolean isWrite(long index) {
        return log.at(index).isWrite();
    }

    public MemberList members() {
        return new MemberList(clusterId, membership().members());
    }

    /** Returns the hosts of the members, including the unstarted ones. */
    public List<String> hosts() {
        return membership().members().stream()
                .map(member -> member.peerUrls().get(0).getHost())
                .toList();
    }

    public List<MemberId> removedMembers() {
        return membership().removed();
    }

    public long revision() {
        return state().keys().revision();
    }

    /** Returns the revision of the last compaction, or -1. */
    long compactRevision() {
        return state().compactRevision();
    }

    public List<Alarm> alarms() {
        return state().alarms();
    }

    public List<KeyValue> keys(String prefix) {
        return state().keys().list(prefix);
    }

    public Optional<EtcdVersion> clusterVersion() {
        return state().version();
    }

    public long dbSizeInUse() {
        return state().sizeInUse();
    }

    public boolean contains(AcknowledgedWrite write) {
        return writes().contains(write.id());
    }

    public WriteSet writes() {
        return state().keys().clientWrites();
    }

    /** Returns the data in the database file, ignoring the WAL. */
    public EtcdData database() {
        return new EtcdData(clusterId, memberId, term, applied, applied, dbSize);
    }

    /**
     * Returns the result of running {@code etcdutl snapshot restore} on the database file: the data of a new
     * single-member cluster. Keys, leases and alarms are kept.
     *
     * @param bump the value of {@code --bump-revision}, which implies {@code --mark-compacted}, or 0
     */
    public EtcdData restore(String name, URI peerUrl, String token, long bump) {
        Membership membership = Membership.initial(Map.of(name, peerUrl), token);
        ClusterState state = applied.state().withMembership(membership);
        if (bump > 0) {
            SimulatedKeyStore keys = state.keys().bump(bump);
            state = state.withKeys(keys).compactedTo(keys.revision());
        }
        LogEntry first = LogEntry.bootstrap(state);
        return new EtcdData(
                membership.initialClusterId(), membership.members().get(0).id(), 1, first, first, dbSize);
    }

    EtcdData withTerm(long newTerm) {
        return new EtcdData(clusterId, memberId, newTerm, log, applied, dbSize);
    }

    /** Returns the data after the entries up to the given one have been written and applied. */
    EtcdData withLog(LogEntry entry) {
        return new EtcdData(
                clusterId,
                memberId,
                Math.max(term, entry.term()),
                entry,
                entry,
                Math.max(dbSize, entry.state().sizeInUse()));
    }

    EtcdData withApplied(LogEntry entry) {
        return new EtcdData(clusterId, memberId, term, log, entry, dbSize);
    }

    public EtcdData defragmented() {
        return withDbSize(dbSizeInUse());
    }

    public EtcdData withDbSize(long bytes) {
        return new EtcdData(clusterId, memberId, term, log, applied, bytes);
    }

    @Override
    public String toString() {
        return "member " + memberId + " of cluster " + clusterId + " at term " + term + ", index " + lastIndex()
                + ", revision " + revision() + ", with " + writes();
    }
}
