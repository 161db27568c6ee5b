package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.etcd.client.Alarm;
import io.etcdagent.daemon.etcd.client.ClusterId;
import io.etcdagent.daemon.etcd.client.EtcdVersion;
import io.etcdagent.daemon.etcd.client.KeyValue;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberList;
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
record EtcdData(ClusterId clusterId, MemberId memberId, long term, LogEntry log, LogEntry applied, long dbSize) {

    static EtcdData of(ClusterId clusterId, MemberId memberId, LogEntry log) {
        return new EtcdData(
                clusterId, memberId, log.term(), log, log, log.state().sizeInUse());
    }

    ClusterState state() {
        return log.state();
    }

    Membership membership() {
        return state().membership();
    }

    long lastIndex() {
        return log.index();
    }

    long lastTerm() {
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

    MemberList members() {
        return new MemberList(clusterId, membership().members());
    }

    /** Returns the hosts of the members, including the unstarted ones. */
    List<String> hosts() {
        return membership().members().stream()
                .map(member -> member.peerUrls().get(0).getHost())
                .toList();
    }

    List<MemberId> removedMembers() {
        return membership().removed();
    }

    long revision() {
        return state().keys().revision();
    }

    /** Returns the revision of the last compaction, or -1. */
    long compactRevision() {
        return state().compactRevision();
    }

    List<Alarm> alarms() {
        return state().alarms();
    }

    List<KeyValue> keys(String prefix) {
        return state().keys().list(prefix);
    }

    Optional<EtcdVersion> clusterVersion() {
        return state().version();
    }

    long dbSizeInUse() {
        return state().sizeInUse();
    }

    boolean contains(AcknowledgedWrite write) {
        return writes().contains(write.id());
    }

    WriteSet writes() {
        return state().keys().clientWrites();
    }

    /** Returns the data in the database file, ignoring the WAL. */
    EtcdData database() {
        return new EtcdData(clusterId, memberId, term, applied, applied, dbSize);
    }

    /**
     * Returns the result of running {@code etcdutl snapshot restore} on the database file: the data of a new
     * single-member cluster. Keys, leases and alarms are kept.
     *
     * @param bump the value of {@code --bump-revision}, which implies {@code --mark-compacted}, or 0
     */
    EtcdData restore(String name, URI peerUrl, String token, long bump) {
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

    EtcdData defragmented() {
        return new EtcdData(clusterId, memberId, term, log, applied, dbSizeInUse());
    }

    @Override
    public String toString() {
        return "member " + memberId + " of cluster " + clusterId + " at term " + term + ", index " + lastIndex()
                + ", revision " + revision() + ", with " + writes();
    }
}
