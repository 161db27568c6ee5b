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
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.KvHash;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.Notice;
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
 * Accepts, on behalf of all agents, a restore that was performed without them. This only resets their recorded history:
 * other running clusters are still detected and reported.
 */
public record RollbackAcceptance(
        LocalEtcd localEtcd,
        ClusterObserver observer,
        EtcdConnections connections,
        Time time,
        OtherClusters otherClusters,
        RollbackDetector detector,
        RolloutAborter rollouts) {

    private static final Duration TIMEOUT = Duration.ofSeconds(5);
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);
    private static final String DATA_MISMATCH_REMEDY =
            "Restore all members from the same snapshot, or stop etcd on the minority and try again.";

    /**
     * Aborts the active rollout. A restore can revive a rollout that had ended, which only the rollback findings have
     * blocked so far.
     */
    @FunctionalInterface
    public interface RolloutAborter {

        /** Returns the ID of the aborted rollout, or empty if none was active. */
        Optional<String> abortActive(String requestedBy, String reason) throws RequestRefusedException;
    }

    /** Verifies the restored cluster, then records and applies the acceptance. Idempotent. */
    public AcceptedRollback accept(String requestedBy, String reason, boolean force) throws RequestRefusedException {
        otherClusters.scan();
        // Observe twice: after a restart of etcd, the first observation only identifies the cluster at each address.
        observer.observeCluster();
        ClusterView cluster = observer.observeCluster();
        MemberList restored = selectRestoredCluster(
                cluster, force, localEtcd.unit().manualCommands().unit());
        boolean hasNewId = cluster.clusterMismatch().isPresent();
        try {
            Map<Member, EtcdConnection> serving = servingVoters(restored, cluster);
            if (serving.size() < restored.quorum()) {
                throw notReady(
                        "Only " + serving.size() + " of " + restored.voters().size() + " voters are serving reads.");
            }
            EtcdConnection etcd = serving.values().iterator().next();
            requireSameRevision(serving);
            long revision = etcd.revision(TIMEOUT);
            requireSameData(serving, revision, force);
            // The agents already ignore a rollout from another cluster.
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
                otherClusters.switchTo(restored);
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

    /** Returns the cluster to accept. It must be the only running cluster and consistent with the local etcd. */
    static MemberList selectRestoredCluster(ClusterView cluster, boolean force, String unit)
            throws RequestRefusedException {
        Optional<OtherCluster> replacement = cluster.replacementCluster();
        Optional<OtherClusters.Conflict> conflict = OtherClusters.findConflict(cluster, unit);
        if (replacement.isEmpty() && conflict.isPresent()) {
            throw refused(conflict.get().cause() + " " + conflict.get().remedy());
        }
        if (replacement.isEmpty()) {
            if (cluster.clusterMismatch().isPresent()
                    || cluster.isListStale()
                    || cluster.servingVoters().isEmpty()) {
                throw notReady("The restored cluster has no quorum.");
            }
            return cluster.members().orElseThrow();
        }
        int quorum = cluster.members().orElseThrow().quorum();
        List<Member> alive = previousVoters(cluster, liveness -> liveness == Liveness.ALIVE);
        List<Member> possiblyAlive = previousVoters(cluster, liveness -> liveness != Liveness.DEAD);
        if (alive.size() >= quorum || (possiblyAlive.size() >= quorum && !force)) {
            throw refused("The previous cluster may still have a quorum on " + names(possiblyAlive)
                    + ". Stop etcd there and try again."
                    + (alive.size() >= quorum ? "" : " If those hosts are permanently lost, add --force."));
        }
        return replacement.get().members();
    }

    /** Returns the voters of the previous cluster whose addresses do not serve the restored cluster. */
    private static List<Member> previousVoters(ClusterView cluster, Predicate<Liveness> liveness) {
        List<URI> replaced =
                cluster.otherClusters().stream().map(OtherCluster::endpoint).toList();
        return cluster.observations().stream()
                .filter(observation ->
                        !observation.endpoint().map(replaced::contains).orElse(false))
                .filter(observation -> !observation.member().learner() && liveness.test(observation.liveness()))
                .map(MemberObservation::member)
                .toList();
    }

    private Map<Member, EtcdConnection> servingVoters(MemberList restored, ClusterView cluster) {
        Map<Member, EtcdConnection> serving = new LinkedHashMap<>();
        MemberId localId = cluster.clusterMismatch()
                .map(ClusterView.ClusterMismatch::member)
                .or(cluster::localId)
                .orElse(null);
        for (Member member : restored.voters()) {
            List<URI> urls = new ArrayList<>();
            if (member.id().equals(localId)) {
                urls.add(localEtcd.endpoint());
            }
            urls.addAll(member.clientUrls());
            urls.stream()
                    .map(connections::get)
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

    /**
     * Checks that linearizable reads return monotonic revisions across all members, as they must in a single history.
     */
    private static void requireSameRevision(Map<Member, EtcdConnection> serving)
            throws EtcdException, RequestRefusedException {
        long highest = 0;
        for (int round = 0; round < 2; round++) {
            for (Map.Entry<Member, EtcdConnection> entry : serving.entrySet()) {
                long revision = entry.getValue().revision(TIMEOUT);
                if (revision < highest) {
                    throw refused(
                            "The members have different data: " + entry.getKey().name() + " is at revision " + revision
                                    + ", another at " + highest + ". " + DATA_MISMATCH_REMEDY);
                }
                highest = revision;
            }
        }
    }

    /** Compares the hashes, because Raft does not detect members that were restored from different snapshots. */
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
            throw refused("The members have different data at revision " + revision + ": " + groups + ". "
                    + DATA_MISMATCH_REMEDY);
        }
        if (byHash.size() > 1 && !force) {
            throw refused("Cannot compare the data, because the members have different compact revisions: " + groups
                    + ". Try again, or add --force if they were restored from the same snapshot.");
        }
    }

    /**
     * Uses the clock so that the generation increases even if a restore has removed the previous acceptance from both
     * etcd and the local disk.
     */
    private long nextGeneration(EtcdConnection etcd) throws EtcdException {
        long stored = etcd.get(detector.acceptanceKey(), TIMEOUT)
                .flatMap(RollbackDetector::parseAcceptance)
                .map(Acceptance::generation)
                .orElse(0L);
        return Math.max(time.now().toEpochMilli(), Math.max(stored, detector.acceptedGeneration()) + 1);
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
                Notice.of("Cannot accept the rollback.")
                        .withDetail(reason)
                        .withNext("To check the cluster", "etcd-agentctl health"));
    }
}
