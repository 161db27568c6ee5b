package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.cluster.view.RemainingQuorum.Answer;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Removes a local or remote member from the cluster, whether or not it is running. Every method is idempotent. The
 * caller must hold a disruption record, so that no other member is stopped during the removal.
 */
public record MemberRemoval(OperationServices services) {

    /** A reminder that is included in the result of every operation that adds or removes a client URL. */
    public static final String CLIENT_ENDPOINTS_REMINDER =
            "Clients with static endpoints, such as kube-apiserver and Patroni, must be updated.";

    /**
     * How long a removal is retried. etcd refuses to remove a live voter until the other voters have been connected for
     * 5 s (mayRemoveMember in server.go).
     */
    private static final Duration REMOVAL_TIMEOUT = Duration.ofSeconds(30);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(250);

    /**
     * Removes the member, after transferring its leadership if necessary. Retries for 30 seconds, but makes an attempt
     * only while the remaining voters would have a quorum.
     *
     * @return a view in which a quorum confirms that the member is no longer listed
     * @throws EtcdException if the removal was not confirmed; it may have taken effect anyway
     */
    public ClusterView remove(OperationRun run, MemberId member) throws EtcdException, InterruptedException {
        Deadline deadline = run.time().after(REMOVAL_TIMEOUT);
        while (true) {
            ClusterView cluster = services.observer().observeCluster();
            if (cluster.confirmsAbsenceOf(member)) {
                return cluster;
            }
            try {
                requestRemoval(run, cluster, member);
            } catch (EtcdException e) {
                if (deadline.isExpired() || e.kind() == EtcdException.Kind.PERMISSION_DENIED) {
                    throw e;
                }
                run.reportProgress("retrying: " + e.getMessage());
                run.sleep(POLL_INTERVAL);
            }
            run.events().recordHeartbeat();
        }
    }

    private void requestRemoval(OperationRun run, ClusterView cluster, MemberId member) throws EtcdException {
        if (!hasQuorumWithout(cluster, member)) {
            throw new EtcdException(EtcdException.Kind.REFUSED, "the remaining voters would have no quorum");
        }
        Optional<MemberObservation> leader = cluster.observation(member).filter(MemberObservation::isLeader);
        Optional<MemberObservation> successor =
                RemainingQuorum.of(cluster).without(member).bestLeader();
        if (leader.isPresent() && successor.isPresent()) {
            services.connections()
                    .get(leader.get().endpoint().orElseThrow())
                    .moveLeader(successor.get().id(), CALL_TIMEOUT);
            run.reportProgress(
                    "leadership transferred to " + successor.get().member().label());
        }
        services.etcd().call(CALL_TIMEOUT, (connection, timeout) -> connection.removeMember(member, timeout));
    }

    private static boolean hasQuorumWithout(ClusterView cluster, MemberId member) {
        if (cluster.members().isEmpty() || cluster.isListUnconfirmed()) {
            return false;
        }
        MemberList remaining = cluster.members().get().without(member);
        return RemainingQuorum.of(cluster, remaining).ignoringDataLoss().answer() == Answer.YES;
    }

    /**
     * Deletes the agent state of a removed member, including its disruption record, which its own agent can no longer
     * delete. The member's high-water record is deleted by the rollback detector, and its rollout step is skipped by
     * the rollout.
     */
    public void cleanUp(MemberId removedMember) throws CoordinationException {
        Optional<StoredDisruption> stored = findRecord(removedMember);
        if (stored.isPresent()) {
            services.coordination().record().clear(stored.get().token());
        }
        Transaction deletion = Transaction.begin()
                .delete(services.keys().agent(removedMember))
                .delete(services.keys().diskSpace(removedMember));
        CoordinationException.wrap(
                "Cannot delete the agent state of member " + removedMember.hex(),
                () -> services.etcd().commit(deletion, CALL_TIMEOUT));
    }

    /** Returns the disruption record if it is that of the member. */
    public Optional<StoredDisruption> findRecord(MemberId member) throws CoordinationException {
        return services.coordination()
                .record()
                .read()
                .filter(stored -> stored.disruption().memberId().equals(member.hex()));
    }

    /** Describes the consequences of a removal. The view may be from before or after the removal. */
    public static List<String> describeImpact(ClusterObserver observer, ClusterView cluster, MemberId member) {
        RemainingQuorum remaining = cluster.members()
                .map(list -> RemainingQuorum.of(cluster, list.without(member)))
                .orElse(RemainingQuorum.of(cluster));
        String tolerance = observer.failureTolerance(remaining).describe();
        return List.of(
                cluster.find(member).isPresent()
                        ? "Without this member, " + Character.toLowerCase(tolerance.charAt(0)) + tolerance.substring(1)
                        : tolerance,
                CLIENT_ENDPOINTS_REMINDER);
    }
}
