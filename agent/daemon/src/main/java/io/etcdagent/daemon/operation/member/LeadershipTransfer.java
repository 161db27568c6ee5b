package io.etcdagent.daemon.operation.member;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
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
    private static final Duration POLL_INTERVAL = Duration.ofMillis(100);

    /** Enough for several elections with etcd's default timeout. */
    private static final Duration REVERT_TIMEOUT = Duration.ofSeconds(10);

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
     *
     * <p>One transfer may not be enough. Without pre-vote, which is off by default before etcd 3.5, the voter that was cut
     * off has raised its term. It forces an election as soon as it hears from a leader, and the target can win that.
     */
    public void revert(EtcdConnections connections, Time time) {
        try {
            connections.get(endpoint).moveLeader(origin, TIMEOUT);
            log.info("Took the leadership back from {}", target.label());
            Poller.of(time, POLL_INTERVAL).await(time.after(REVERT_TIMEOUT), () -> {
                if (allFollowOrigin(connections)) {
                    return true;
                }
                if (leaderSeenBy(endpoint, connections).equals(target.id())) {
                    connections.get(endpoint).moveLeader(origin, TIMEOUT);
                }
                return false;
            });
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (EtcdException e) {
            log.warn("Not all voters may follow this member again instead of {}: {}", target.label(), e.getMessage());
        }
    }

    private boolean allFollowOrigin(EtcdConnections connections) throws EtcdException {
        for (URI voter : servingEndpoints) {
            if (!leaderSeenBy(voter, connections).equals(origin)) {
                return false;
            }
        }
        return true;
    }

    private static MemberId leaderSeenBy(URI voter, EtcdConnections connections) throws EtcdException {
        return connections.get(voter).status(TIMEOUT).leader();
    }
}
