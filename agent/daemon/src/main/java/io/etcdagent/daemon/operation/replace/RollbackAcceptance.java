package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.ClusterView.OtherCluster;
import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.cluster.OtherClusterDetector;
import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.cluster.RollbackDetector.Acceptance;
import io.etcdagent.daemon.coordination.InvalidValueScanner;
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
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Accepts a manual snapshot restore on behalf of all agents. This resets only their recorded history, so other running
 * clusters are still detected and reported.
 */
public record RollbackAcceptance(
        LocalEtcd localEtcd,
        ClusterObserver observer,
        EtcdConnections connections,
        Time time,
        OtherClusterDetector otherClusters,
        RollbackDetector detector,
        RolloutAborter rollouts) {

    private static final Duration TIMEOUT = Duration.ofSeconds(5);
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);
    private static final String DATA_MISMATCH_REMEDY =
            "Restore all members from the same snapshot, or stop etcd on the minority and try again.";

    /**
     * Aborts the active rollout. A restore can revive a finished rollout, which would continue as soon as the rollback
     * is accepted.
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
        MemberList restoredCluster = selectRestoredCluster(
                cluster, force, localEtcd.unit().manualCommands().unit());
        MemberList currentCluster = cluster.members().orElseThrow();
        boolean isOtherCluster = !restoredCluster.equals(currentCluster);
        try {
            Map<Member, EtcdConnection> voterConnections = connectToServingVoters(restoredCluster, cluster);
            if (voterConnections.size() < restoredCluster.quorum()) {
                throw notReady("Only " + voterConnections.size() + " of "
                        + restoredCluster.voters().size() + " voters are serving reads.");
            }
            EtcdConnection etcd = voterConnections.values().iterator().next();
            requireSameRevision(voterConnections, cluster);
            long revision = etcd.revision(TIMEOUT);
            requireSameData(voterConnections, revision, force);
            // The agents already ignore a rollout from another cluster.
            Optional<String> abortedRolloutId =
                    isOtherCluster ? Optional.empty() : rollouts.abortActive(requestedBy, reason);
            Acceptance acceptance = new Acceptance(
                    nextGeneration(etcd),
                    restoredCluster.clusterId().hex(),
                    currentCluster.clusterId().hex(),
                    voterConnections.keySet().stream()
                            .map(member -> member.id().hex())
                            .toList(),
                    requestedBy,
                    reason);
            etcd.commit(Transaction.begin().put(detector.acceptanceKey(), VersionedJson.write(acceptance)), TIMEOUT);
            if (isOtherCluster) {
                otherClusters.switchTo(restoredCluster);
            }
            detector.apply(acceptance);
            if (isOtherCluster && cluster.liveFork().isPresent()) {
                // The rollouts of a fork are accessible only after the switch.
                abortedRolloutId = rollouts.abortActive(requestedBy, reason);
            }
            return AcceptedRollback.of(
                    acceptance.clusterId(),
                    revision,
                    restoredCluster.voters().stream()
                            .filter(member -> !voterConnections.containsKey(member))
                            .map(Member::name)
                            .toList(),
                    abortedRolloutId.orElse(null));
        } catch (EtcdException e) {
            throw notReady(e.getMessage());
        }
    }

    /** Returns the cluster to accept. It must be the only running cluster and consistent with the local etcd. */
    static MemberList selectRestoredCluster(ClusterView cluster, boolean force, String unit)
            throws RequestRefusedException {
        // The marks of this agent also apply to a fork, so the host cannot join it until the loss is accepted.
        Optional<OtherCluster> replacement = cluster.replacementCluster().or(cluster::liveFork);
        Optional<OtherClusterDetector.Conflict> conflict = OtherClusterDetector.findConflict(cluster, unit);
        if (replacement.isEmpty() && conflict.isPresent()) {
            throw new RequestRefusedException(
                    RequestRefusedException.Reason.CONFLICT,
                    Notice.of(conflict.get().cause()).withNext(conflict.get().nextSteps()));
        }
        if (replacement.isEmpty()) {
            if (cluster.clusterMismatch().isPresent()
                    || cluster.isListStale()
                    || cluster.servingVoters().isEmpty()) {
                throw notReady("The restored cluster has no quorum.");
            }
            // An acceptance would also clear findings that this agent cannot parse or show to the operator.
            Optional<String> unsupported = cluster.dataLoss().describeUnsupportedKey();
            if (unsupported.isPresent()) {
                throw new RequestRefusedException(
                        RequestRefusedException.Reason.CONFLICT,
                        Notice.of(unsupported.get()).withNext(InvalidValueScanner.COMPARE_VERSIONS));
            }
            return cluster.members().orElseThrow();
        }
        int quorum = cluster.members().orElseThrow().quorum();
        List<Member> aliveVoters = previousVoters(cluster, liveness -> liveness == Liveness.ALIVE);
        List<Member> possiblyAliveVoters = previousVoters(cluster, liveness -> liveness != Liveness.DEAD);
        if (aliveVoters.size() >= quorum || (possiblyAliveVoters.size() >= quorum && !force)) {
            throw refused("The previous cluster may still have a quorum on " + names(possiblyAliveVoters)
                    + ". Stop etcd there and try again."
                    + (aliveVoters.size() >= quorum ? "" : " If those hosts are permanently lost, add --force."));
        }
        return replacement.get().members();
    }

    /** Returns the voters of the previous cluster whose addresses do not serve the restored cluster. */
    private static List<Member> previousVoters(ClusterView cluster, Predicate<Liveness> liveness) {
        List<URI> replacedEndpoints =
                cluster.otherClusters().stream().map(OtherCluster::endpoint).toList();
        return cluster.observations().stream()
                .filter(observation ->
                        !observation.endpoint().map(replacedEndpoints::contains).orElse(false))
                .filter(observation -> !observation.member().learner() && liveness.test(observation.liveness()))
                .map(MemberObservation::member)
                .toList();
    }

    private Map<Member, EtcdConnection> connectToServingVoters(MemberList restoredCluster, ClusterView cluster) {
        Map<Member, EtcdConnection> voterConnections = new LinkedHashMap<>();
        MemberId localId = cluster.clusterMismatch()
                .map(ClusterView.ClusterMismatch::member)
                .or(cluster::localId)
                .orElse(null);
        for (Member member : restoredCluster.voters()) {
            List<URI> urls = new ArrayList<>();
            if (member.id().equals(localId)) {
                urls.add(localEtcd.endpoint());
            }
            urls.addAll(member.clientUrls());
            urls.stream()
                    .map(connections::get)
                    .filter(connection -> isServing(connection, member, restoredCluster))
                    .findFirst()
                    .ifPresent(connection -> voterConnections.put(member, connection));
        }
        return voterConnections;
    }

    private static boolean isServing(EtcdConnection connection, Member member, MemberList restoredCluster) {
        try {
            MemberStatus status = connection.status(PROBE_TIMEOUT);
            connection.linearizableRead(PROBE_TIMEOUT);
            return status.memberId().equals(member.id()) && status.clusterId().equals(restoredCluster.clusterId());
        } catch (EtcdException e) {
            return false;
        }
    }

    /**
     * Checks that linearizable reads return monotonic revisions across all members, as they must in a single history.
     */
    private void requireSameRevision(Map<Member, EtcdConnection> voterConnections, ClusterView cluster)
            throws EtcdException, RequestRefusedException {
        long maxRevision = 0;
        for (int round = 0; round < 2; round++) {
            for (Map.Entry<Member, EtcdConnection> entry : voterConnections.entrySet()) {
                long revision = entry.getValue().revision(TIMEOUT);
                if (revision < maxRevision) {
                    Notice notice = Notice.of(
                            "The members have different data: " + entry.getKey().name() + " is at revision " + revision
                                    + ", another at " + maxRevision + ". " + DATA_MISMATCH_REMEDY);
                    throw new RequestRefusedException(
                            RequestRefusedException.Reason.CONFLICT,
                            notice.withNext(stopDivergedSteps(voterConnections.keySet(), cluster)));
                }
                maxRevision = revision;
            }
        }
    }

    /** A voter that answers reads but does not count as serving has diverged from the leader. */
    private List<NextStep> stopDivergedSteps(Set<Member> answering, ClusterView cluster) {
        boolean hasQuorum = cluster.servingVoters().size()
                >= cluster.members().orElseThrow().quorum();
        return answering.stream()
                .filter(voter -> hasQuorum && !cluster.isServing(voter))
                .map(voter -> new NextStep(
                                "To stop the minority",
                                localEtcd.unit().manualCommands().stop())
                        .on(voter.hostName())
                        .onlyIf(NextStep.Condition.LOSS_ACCEPTED))
                .toList();
    }

    /** Compares the hashes, because Raft does not detect members that were restored from different snapshots. */
    private static void requireSameData(Map<Member, EtcdConnection> voterConnections, long revision, boolean force)
            throws EtcdException, RequestRefusedException {
        Map<KvHash, List<Member>> byHash = new LinkedHashMap<>();
        for (Map.Entry<Member, EtcdConnection> entry : voterConnections.entrySet()) {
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
     * Returns the next acceptance generation. It is based on the clock, so that it increases even if a restore has
     * removed the previous acceptance from both etcd and the local disk.
     */
    private long nextGeneration(EtcdConnection etcd) throws EtcdException {
        long storedGeneration = etcd.get(detector.acceptanceKey(), TIMEOUT)
                .flatMap(detector::parseAcceptance)
                .map(Acceptance::generation)
                .orElse(0L);
        return Math.max(time.now().toEpochMilli(), Math.max(storedGeneration, detector.highestGeneration()) + 1);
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
