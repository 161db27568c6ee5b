package io.etcdagent.daemon.operation.member;

import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.RemainingQuorum;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A transfer of the leadership away from a member that is about to stop.
 *
 * @param endpoint the client URL of the target
 * @param servingEndpoints the client URLs of the voters that served before the transfer
 */
public record LeadershipTransfer(MemberId origin, Member target, URI endpoint, List<URI> servingEndpoints) {

    private static final Logger log = LoggerFactory.getLogger(LeadershipTransfer.class);

    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** Selects the new leader. Returns empty if no other voter serves. */
    public static Optional<LeadershipTransfer> plan(ClusterView cluster, MemberId origin) {
        return RemainingQuorum.of(cluster)
                .without(origin)
                .bestLeader()
                .map(leader -> new LeadershipTransfer(
                        origin, leader.member(), leader.endpoint().orElseThrow(), cluster.servingEndpoints()));
    }

    /** Returns whether no voter was cut off. Unlike a health check, it does not wait for those that were down before. */
    public boolean keptAllServing(EtcdConnections connections) {
        try {
            for (URI voter : servingEndpoints) {
                connections.get(voter).linearizableRead(TIMEOUT);
            }
            return true;
        } catch (EtcdException e) {
            log.info("A voter does not serve after the leadership transfer: {}", e.getMessage());
            return false;
        }
    }

    /**
     * Tries to return the leadership, for a stop that is called off because a voter does not serve under the new leader.
     * That is how a lost link shows that etcd has not reported yet.
     */
    public void revert(EtcdConnections connections) {
        try {
            connections.get(endpoint).moveLeader(origin, TIMEOUT);
            log.info("Took the leadership back from {}", target.label());
        } catch (EtcdException e) {
            log.warn("Cannot take the leadership back from {}: {}", target.label(), e.getMessage());
        }
    }
}
