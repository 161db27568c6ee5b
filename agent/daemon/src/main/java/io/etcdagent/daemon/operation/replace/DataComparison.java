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
    sealed interface Outcome {

        /**
         * Both have the same keys.
         *
         * @param other the member that it was compared with, for operators
         */
        record Equal(long revision, String other) implements Outcome {}

        /** The hashes differ at the same revision, with the history compacted to the same revision. */
        record Different(String words) implements Outcome {}

        /**
         * The data could not be compared this time, for instance because a member lagged behind or had just compacted
         * its history.
         */
        record Unknown(String why) implements Outcome {}
    }

    private DataComparison() {}

    /**
     * Compares the member with another healthy voter, which takes minutes if they have gigabytes. A member applies no
     * writes while it hashes its keys, and a leader renews no leases either, so that they expire. So the leader is
     * asked only if there is no other.
     */
    static Outcome of(MemberId member, ClusterView cluster, EtcdConnections connections) {
        Optional<MemberObservation> own = cluster.observation(member).filter(MemberObservation::isHealthy);
        Optional<MemberObservation> other = cluster.observations().stream()
                .filter(seen -> !seen.member().id().equals(member)
                        && !seen.member().learner()
                        && cluster.isHealthy(seen.member()))
                .min(Comparator.comparing(MemberObservation::isLeader));
        if (own.isEmpty() || other.isEmpty()) {
            return new Outcome.Unknown("not all members answer");
        }
        String ownLabel = own.get().member().label();
        String otherLabel = other.get().member().label();
        try {
            long revision = connection(own.get(), connections).revision(CALL_TIMEOUT);
            KvHash ours = hash(own.get(), revision, connections);
            KvHash theirs = hash(other.get(), revision, connections);
            if (!ours.isComparableTo(theirs)) {
                return new Outcome.Unknown(otherLabel + " has compacted its history to another revision");
            }
            return ours.hash() == theirs.hash()
                    ? new Outcome.Equal(revision, otherLabel)
                    : new Outcome.Different("at revision " + revision + " the keys of " + ownLabel + " have the hash "
                            + ours.hash() + ", but those of " + otherLabel + " have " + theirs.hash());
        } catch (EtcdException e) {
            return new Outcome.Unknown(e.getMessage());
        }
    }

    private static KvHash hash(MemberObservation of, long revision, EtcdConnections connections) throws EtcdException {
        Duration within = of.status().orElseThrow().fullScanTimeout();
        return connection(of, connections).hashKv(revision, within);
    }

    private static EtcdConnection connection(MemberObservation to, EtcdConnections connections) {
        return connections.get(to.endpoint().orElseThrow());
    }
}
