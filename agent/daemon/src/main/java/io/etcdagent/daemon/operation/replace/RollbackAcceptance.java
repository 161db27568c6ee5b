package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.ClusterView.OtherCluster;
import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.cluster.RollbackDetector.Acceptance;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.KvHash;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.operation.Dependencies;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.protocol.AcceptedRollback;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Accepts a restore that was made without the agents, for all of them. It only voids what they remember of the past:
 * other live clusters are found by each check, and stay reported.
 */
public record RollbackAcceptance(
        Dependencies deps, OtherClusters otherClusters, RollbackDetector detector, RolloutAborter rollouts) {

    private static final Duration TIMEOUT = Duration.ofSeconds(5);
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);
    private static final String SAME_SNAPSHOT =
            "Restore all of them from the same snapshot, or stop etcd on the minority and try again";

    /** A restore may bring back a rollout that has ended since, and only the findings have held it back. */
    @FunctionalInterface
    public interface RolloutAborter {

        /** Returns the ID of the rollout that was active; empty if none was. */
        Optional<String> abortActive(String requestedBy, String reason) throws RequestRefusedException;
    }

    /** Checks, records and applies the decision. A repeated request does no harm. */
    public AcceptedRollback accept(String requestedBy, String reason, boolean force) throws RequestRefusedException {
        otherClusters.scan();
        // The first check after a restart of etcd only learns which cluster answers at each address.
        deps.cluster();
        ClusterView cluster = deps.cluster();
        MemberList restored = selectRestoredCluster(
                cluster, force, deps.unit().manualCommands().unit());
        boolean hasNewId = cluster.clusterMismatch().isPresent();
        try {
            Map<Member, EtcdConnection> serving = servingVoters(restored, cluster);
            if (serving.size() < restored.quorum()) {
                throw notReady(
                        "only " + serving.size() + " of " + restored.voters().size() + " voters serve reads");
            }
            EtcdConnection etcd = serving.values().iterator().next();
            requireSameRevision(serving);
            long revision = etcd.revision(TIMEOUT);
            requireSameData(serving, revision, force);
            // The agents ignore the rollout of another cluster.
            Optional<String> aborted = hasNewId ? Optional.empty() : rollouts.abortActive(requestedBy, reason);
            Acceptance acceptance = new Acceptance(
                    nextGeneration(etcd),
                    restored.clusterId().hex(),
                    cluster.members().orElseThrow().clusterId().hex(),
                    serving.keySet().stream().map(member -> member.id().hex()).toList(),
                    requestedBy,
                    reason);
            etcd.commit(Transaction.begin().put(detector.acceptanceKey(), VersionedJson.write(acceptance)), TIMEOUT);
            if (hasNewId) {
                otherClusters.moveTo(restored);
            }
            detector.apply(acceptance);
            return new AcceptedRollback(
                    acceptance.clusterId(),
                    revision,
                    restored.voters().stream()
                            .filter(member -> !serving.containsKey(member))
                            .map(Member::name)
                            .toList(),
                    aborted.orElse(null));
        } catch (EtcdException e) {
            throw notReady(e.getMessage());
        }
    }

    /** The cluster to accept: the only live one, and one that this node's etcd does not contradict. */
    static MemberList selectRestoredCluster(ClusterView cluster, boolean force, String unit)
            throws RequestRefusedException {
        Optional<OtherCluster> replacement = cluster.replacement();
        Optional<OtherClusters.Conflict> conflict = OtherClusters.conflict(cluster, unit);
        if (replacement.isEmpty() && conflict.isPresent()) {
            throw refused(conflict.get().cause() + " " + conflict.get().remedy());
        }
        if (replacement.isEmpty()) {
            if (cluster.clusterMismatch().isPresent()
                    || cluster.isListStale()
                    || cluster.servingVoters().isEmpty()) {
                throw notReady("the restored cluster has no quorum");
            }
            return cluster.members().orElseThrow();
        }
        int quorum = cluster.members().orElseThrow().quorum();
        List<Member> alive = previousVoters(cluster, liveness -> liveness == Liveness.ALIVE);
        List<Member> possiblyAlive = previousVoters(cluster, liveness -> liveness != Liveness.DEAD);
        if (alive.size() >= quorum || (possiblyAlive.size() >= quorum && !force)) {
            throw refused("The previous cluster may still have a quorum on " + names(possiblyAlive)
                    + ". Stop etcd there and try again"
                    + (alive.size() >= quorum ? "" : "; if those hosts are permanently gone, add --force"));
        }
        return replacement.get().members();
    }

    /** The voters of the recorded cluster at whose addresses the restored one is not served. */
    private static List<Member> previousVoters(ClusterView cluster, Predicate<Liveness> liveness) {
        List<URI> replaced =
                cluster.otherClusters().stream().map(OtherCluster::endpoint).toList();
        return cluster.observations().stream()
                .filter(observation ->
                        observation.endpoint().filter(replaced::contains).isEmpty())
                .filter(observation -> !observation.member().learner() && liveness.test(observation.liveness()))
                .map(MemberObservation::member)
                .toList();
    }

    private Map<Member, EtcdConnection> servingVoters(MemberList restored, ClusterView cluster) {
        Map<Member, EtcdConnection> serving = new LinkedHashMap<>();
        for (Member member : restored.voters()) {
            List<URI> urls = new ArrayList<>();
            boolean isLocal = cluster.clusterMismatch()
                    .map(ClusterView.ClusterMismatch::member)
                    .or(cluster::localId)
                    .equals(Optional.of(member.id()));
            if (isLocal) {
                urls.add(deps.localEndpoint());
            }
            urls.addAll(member.clientUrls());
            urls.stream()
                    .map(deps.connections()::get)
                    .filter(connection -> isServing(connection, member, restored))
                    .findFirst()
                    .ifPresent(connection -> serving.put(member, connection));
        }
        return serving;
    }

    private static boolean isServing(EtcdConnection connection, Member member, MemberList restored) {
        try {
            MemberStatus status = connection.status(PROBE_TIMEOUT);
            connection.linearizableRead(PROBE_TIMEOUT);
            return status.memberId().equals(member.id()) && status.clusterId().equals(restored.clusterId());
        } catch (EtcdException e) {
            return false;
        }
    }

    /** In one history, linearizable reads return growing revisions, whichever member serves them. */
    private static void requireSameRevision(Map<Member, EtcdConnection> serving)
            throws EtcdException, RequestRefusedException {
        long highest = 0;
        for (int round = 0; round < 2; round++) {
            for (Map.Entry<Member, EtcdConnection> entry : serving.entrySet()) {
                long revision = entry.getValue().revision(TIMEOUT);
                if (revision < highest) {
                    throw refused(
                            "The members have different data: " + entry.getKey().name() + " is at revision " + revision
                                    + ", another at " + highest + ". " + SAME_SNAPSHOT);
                }
                highest = revision;
            }
        }
    }

    /** Members that were restored from different snapshots form a cluster, and raft never notices. */
    private static void requireSameData(Map<Member, EtcdConnection> serving, long revision, boolean force)
            throws EtcdException, RequestRefusedException {
        Map<KvHash, List<Member>> byHash = new LinkedHashMap<>();
        for (Map.Entry<Member, EtcdConnection> entry : serving.entrySet()) {
            EtcdConnection member = entry.getValue();
            member.linearizableRead(TIMEOUT);
            byHash.computeIfAbsent(
                            member.hashKv(revision, member.status(TIMEOUT).fullScanTimeout()),
                            hash -> new ArrayList<>())
                    .add(entry.getKey());
        }
        boolean mismatch =
                byHash.keySet().stream().map(KvHash::compactRevision).distinct().count() < byHash.size();
        String groups = byHash.values().stream().map(RollbackAcceptance::names).collect(Collectors.joining(" / "));
        if (mismatch) {
            throw refused(
                    "The members have different data at revision " + revision + ": " + groups + ". " + SAME_SNAPSHOT);
        }
        if (byHash.size() > 1 && !force) {
            throw refused("The members are compacted to different revisions, so their data cannot be compared: "
                    + groups + ". Try again. If they were restored from the same snapshot, you may add --force");
        }
    }

    /** The clock keeps it growing even if a restore has removed the previous acceptance from etcd and from this disk. */
    private long nextGeneration(EtcdConnection etcd) throws EtcdException {
        long stored = etcd.get(detector.acceptanceKey(), TIMEOUT)
                .flatMap(RollbackDetector::parseAcceptance)
                .map(Acceptance::generation)
                .orElse(0L);
        return Math.max(deps.time().now().toEpochMilli(), Math.max(stored, detector.acceptedGeneration()) + 1);
    }

    private static String names(List<Member> members) {
        return members.stream().map(Member::name).collect(Collectors.joining(", "));
    }

    private static RequestRefusedException refused(String reason) {
        return new RequestRefusedException(RequestRefusedException.Reason.CONFLICT, reason);
    }

    private static RequestRefusedException notReady(String reason) {
        return new RequestRefusedException(
                RequestRefusedException.Reason.NOT_READY,
                "cannot accept the rollback: " + reason + "; see: etcd-agentctl health");
    }
}
