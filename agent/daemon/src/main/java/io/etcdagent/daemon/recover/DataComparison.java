package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.time.Duration;
import java.util.Comparator;
import java.util.Optional;

/** Compares the key-value data of two members by their hashes at the same revision. */
final class DataComparison {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);

    sealed interface ComparisonResult {

        /**
         * Both members have the same data.
         *
         * @param peer the label of the other member
         */
        record Equal(long revision, String peer) implements ComparisonResult {}

        /** The hashes differ although both the revision and the compact revision are the same. */
        record Mismatch(String message) implements ComparisonResult {}

        /**
         * The data could not be compared, for example because a member was lagging or had just compacted its history.
         */
        record Inconclusive(String reason) implements ComparisonResult {}
    }

    private DataComparison() {}

    /**
     * Compares the member with another healthy voter, which can take minutes for a large database. Hashing blocks
     * writes on a member, and on the leader it also blocks lease renewals, so the leader is used only as a last resort.
     */
    static ComparisonResult compare(MemberId member, ClusterView cluster, EtcdConnections connections) {
        Optional<MemberObservation> local = cluster.observation(member).filter(MemberObservation::isHealthy);
        Optional<MemberObservation> peer = cluster.observations().stream()
                .filter(observation -> !observation.id().equals(member)
                        && !observation.member().learner()
                        && cluster.isHealthy(observation.member()))
                .min(Comparator.comparing(MemberObservation::isLeader));
        if (local.isEmpty() || peer.isEmpty()) {
            return new ComparisonResult.Inconclusive("the new member or all other voters are unhealthy");
        }
        String localLabel = local.get().member().label();
        String peerLabel = peer.get().member().label();
        try {
            long revision = connection(local.get(), connections).revision(CALL_TIMEOUT);
            KvHash localHash = hash(local.get(), revision, connections);
            KvHash peerHash = hash(peer.get(), revision, connections);
            if (!localHash.isComparableTo(peerHash)) {
                return new ComparisonResult.Inconclusive(peerLabel + " has a different compact revision");
            }
            return localHash.hash() == peerHash.hash()
                    ? new ComparisonResult.Equal(revision, peerLabel)
                    : new ComparisonResult.Mismatch("At revision " + revision + ", " + localLabel + " has hash "
                            + localHash.hash() + ", but " + peerLabel + " has hash " + peerHash.hash() + ".");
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
