package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.KvHash;
import io.etcdagent.daemon.etcd.MemberId;
import java.time.Duration;
import java.util.Comparator;
import java.util.Optional;

/** Compares a member's keys with those of another one, by their hashes at one revision. */
final class DataComparison {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);

    /** The result of a comparison. */
    sealed interface ComparisonResult {

        /**
         * Both have the same keys.
         *
         * @param peer the member that it was compared with, for operators
         */
        record Equal(long revision, String peer) implements ComparisonResult {}

        /** The hashes differ at the same revision, with the history compacted to the same revision. */
        record Mismatch(String message) implements ComparisonResult {}

        /**
         * The data could not be compared this time, for instance because a member lagged behind or had just compacted
         * its history.
         */
        record Inconclusive(String reason) implements ComparisonResult {}
    }

    private DataComparison() {}

    /**
     * Compares the member with another healthy voter, which takes minutes if they have gigabytes. A member applies no
     * writes while it hashes its keys, and a leader renews no leases either, so that they expire. So the leader is
     * asked only if there is no other.
     */
    static ComparisonResult compare(MemberId member, ClusterView cluster, EtcdConnections connections) {
        Optional<MemberObservation> local = cluster.observation(member).filter(MemberObservation::isHealthy);
        Optional<MemberObservation> peer = cluster.observations().stream()
                .filter(observation -> !observation.member().id().equals(member)
                        && !observation.member().learner()
                        && cluster.isHealthy(observation.member()))
                .min(Comparator.comparing(MemberObservation::isLeader));
        if (local.isEmpty() || peer.isEmpty()) {
            return new ComparisonResult.Inconclusive("not all members answer");
        }
        String localLabel = local.get().member().label();
        String peerLabel = peer.get().member().label();
        try {
            long revision = connection(local.get(), connections).revision(CALL_TIMEOUT);
            KvHash localHash = hash(local.get(), revision, connections);
            KvHash peerHash = hash(peer.get(), revision, connections);
            if (!localHash.isComparableTo(peerHash)) {
                return new ComparisonResult.Inconclusive(peerLabel + " has compacted its history to another revision");
            }
            return localHash.hash() == peerHash.hash()
                    ? new ComparisonResult.Equal(revision, peerLabel)
                    : new ComparisonResult.Mismatch(
                            "at revision " + revision + " the keys of " + localLabel + " have the hash "
                                    + localHash.hash() + ", but those of " + peerLabel + " have " + peerHash.hash());
        } catch (EtcdException e) {
            return new ComparisonResult.Inconclusive(e.getMessage());
        }
    }

    private static KvHash hash(MemberObservation member, long revision, EtcdConnections connections)
            throws EtcdException {
        Duration timeout = member.status().orElseThrow().fullScanTimeout();
        return connection(member, connections).hashKv(revision, timeout);
    }

    private static EtcdConnection connection(MemberObservation member, EtcdConnections connections) {
        return connections.get(member.endpoint().orElseThrow());
    }
}
