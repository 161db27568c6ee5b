package io.etcdagent.daemon.restore;

import io.etcdagent.daemon.cluster.coordination.InvalidValueScanner;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.probe.OtherClusterDetector;
import io.etcdagent.daemon.cluster.rollback.RollbackDetector;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ClusterView.OtherCluster;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Acceptance;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.recover.LossGate;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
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
import org.jspecify.annotations.Nullable;

/**
 * Accepts a manual snapshot restore on behalf of all agents. This resets only their recorded history, so other running
 * clusters are still detected and reported.
 *
 * <p>A voter that is not serving may still have the discarded log, with which it could win an election and drop every
 * write since the restore. It is therefore removed, so that etcd rejects it even after a reboot.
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
    private static final Duration RETRY_DELAY = Duration.ofMillis(250);

    /** How long a removal is retried. etcd refuses it until the others are connected for 5 s (mayRemoveMember). */
    private static final Duration REMOVAL_TIMEOUT = Duration.ofSeconds(7);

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

    /**
     * Verifies the restored cluster, removes its absent voters, and only then records and applies the acceptance. After
     * an interruption, the rollback is therefore still reported, and another call does what remains.
     */
    public AcceptedRollback accept(String requestedBy, String reason, @Nullable List<String> acceptLoss)
            throws RequestRefusedException {
        otherClusters.scan();
        // Observe twice: after a restart of etcd, the first observation only identifies the cluster at each address.
        observer.observeCluster();
        ClusterView cluster = observer.observeCluster();
        MemberList restoredCluster = selectRestoredCluster(cluster);
        MemberList currentCluster = cluster.members().orElseThrow();
        boolean isOtherCluster = !restoredCluster.equals(currentCluster);
        ClusterView restored = isOtherCluster ? otherClusters.preview(restoredCluster) : cluster;
        Map<Member, EtcdConnection> voterConnections = connectToServingVoters(restored);
        EtcdConnection etcd = voterConnections.values().iterator().next();
        try {
            requireSameRevision(voterConnections);
            long revision = etcd.revision(TIMEOUT);
            boolean compared = compareData(voterConnections, revision);
            String localName = localEtcd
                    .configuredMember()
                    .map(ConfiguredMember::name)
                    .orElse(restored.servingVoters().get(0).name());
            GateView consent = checkLoss(cluster, restored, compared, localName, acceptLoss);
            if (!consent.passed()) {
                throw new RequestRefusedException(
                        "The rollback is accepted only if you accept the loss. Nothing was changed.", List.of(consent));
            }
            // The agents already ignore a rollout from another cluster.
            Optional<String> abortedRolloutId =
                    isOtherCluster ? Optional.empty() : rollouts.abortActive(requestedBy, reason);
            for (Member voter : absentVoters(restored)) {
                remove(voter, etcd);
            }
            Acceptance acceptance = new Acceptance(
                    nextGeneration(etcd),
                    restoredCluster.clusterId().hex(),
                    currentCluster.clusterId().hex(),
                    voterConnections.keySet().stream()
                            .map(member -> member.id().hex())
                            .toList(),
                    requestedBy,
                    reason);
            etcd.commit(
                    Transaction.begin()
                            .put(
                                    detector.acceptanceKey(),
                                    VersionedJson.write(StoredFormat.ROLLBACK_ACCEPTANCE, acceptance)),
                    TIMEOUT);
            if (isOtherCluster) {
                otherClusters.switchTo(etcd.members(TIMEOUT));
            }
            detector.apply(acceptance);
            List<String> removed = namedAbsentVoters(cluster, restored).stream()
                    .map(Member::hostName)
                    .toList();
            return AcceptedRollback.of(acceptance.clusterId(), revision, removed, abortedRolloutId.orElse(null));
        } catch (EtcdException e) {
            throw notReady(e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw notReady("The agent is shutting down.");
        }
    }

    private void remove(Member voter, EtcdConnection etcd) throws EtcdException, InterruptedException {
        Deadline deadline = time.after(REMOVAL_TIMEOUT);
        while (etcd.members(TIMEOUT).find(voter.id()).isPresent()) {
            try {
                etcd.removeMember(voter.id(), TIMEOUT);
                return;
            } catch (EtcdException e) {
                if (deadline.isExpired()) {
                    throw e;
                }
                time.signal().await(RETRY_DELAY);
            }
        }
    }

    /**
     * Passes if the operator has named the voters to remove, and those whose state cannot be verified. If there are
     * none, the local member must be named, because the writes since the snapshot are given up in any case.
     *
     * @param compared whether the serving voters were shown to have the same data
     */
    static GateView checkLoss(
            ClusterView cluster,
            ClusterView restored,
            boolean compared,
            String localName,
            @Nullable List<String> acceptLoss) {
        List<Member> members = new ArrayList<>(namedAbsentVoters(cluster, restored));
        String evidence = "Any writes that the restored data lacks will be lost.";
        if (!members.isEmpty()) {
            evidence += " These voters are not serving and may have the only copy. They will be removed from the"
                    + " cluster: " + names(members) + ".";
        }
        List<Member> previous = previousVoters(cluster, liveness -> liveness != Liveness.DEAD);
        if (cluster.replacementCluster().isPresent()
                && previous.size() >= cluster.members().orElseThrow().quorum()) {
            members.addAll(previous);
            evidence += " The previous cluster may still accept writes on " + names(previous) + ".";
        }
        if (!compared) {
            members.addAll(restored.servingVoters());
            evidence += " The members' data cannot be compared, because their compact revisions differ. Try again,"
                    + " unless you know that they were restored from the same snapshot.";
        }
        List<String> names = members.stream().map(Member::hostName).toList();
        return LossGate.check(names.isEmpty() ? List.of(localName) : names, evidence, acceptLoss);
    }

    /** Returns the absent voters. One that never started in the restored cluster is named as in the previous one. */
    private static List<Member> namedAbsentVoters(ClusterView previous, ClusterView restored) {
        return absentVoters(restored).stream()
                .map(voter -> previous.allMembers().stream()
                        .filter(known -> !voter.isStarted() && known.peerUrls().equals(voter.peerUrls()))
                        .findFirst()
                        .orElse(voter))
                .toList();
    }

    private static List<Member> absentVoters(ClusterView restored) {
        return restored.members().orElseThrow().voters().stream()
                .filter(voter -> !restored.isServing(voter))
                .toList();
    }

    /** Returns the cluster to accept. It must be the only running cluster and consistent with the local etcd. */
    static MemberList selectRestoredCluster(ClusterView cluster) throws RequestRefusedException {
        Optional<OtherCluster> replacement = cluster.replacementCluster();
        if (replacement.isEmpty() && !cluster.otherClusters().isEmpty()) {
            throw refused("Cannot accept the rollback while another cluster is live: "
                    + cluster.otherClusters().get(0).describe() + ".");
        }
        if (replacement.isEmpty()) {
            if (cluster.clusterMismatch().isPresent()
                    || cluster.isListUnconfirmed()
                    || cluster.quorum() != Quorum.SERVING) {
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
        List<Member> aliveVoters = previousVoters(cluster, liveness -> liveness == Liveness.ALIVE);
        if (aliveVoters.size() >= cluster.members().orElseThrow().quorum()) {
            throw refused("The previous cluster may still have a quorum on " + names(aliveVoters)
                    + ". Stop etcd there and try again.");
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

    /** Connects to the serving voters. Refuses unless the acceptance can be written, so no voter is removed in vain. */
    private Map<Member, EtcdConnection> connectToServingVoters(ClusterView restored) throws RequestRefusedException {
        if (restored.servingVoters().size() < restored.members().orElseThrow().quorum()) {
            throw refused("Too many voters are down or have different data: " + names(absentVoters(restored)) + ". "
                    + DATA_MISMATCH_REMEDY);
        }
        if (restored.alarms().stream().anyMatch(Alarm::blocksWrites)) {
            throw new RequestRefusedException(
                    RequestRefusedException.Reason.CONFLICT,
                    Notice.of("An alarm blocks the write that records the acceptance.")
                            .withNext(NextStep.findCause()));
        }
        Map<Member, EtcdConnection> voterConnections = new LinkedHashMap<>();
        for (Member voter : restored.servingVoters()) {
            Optional<URI> endpoint = restored.observation(voter.id()).flatMap(MemberObservation::endpoint);
            voterConnections.put(voter, connections.get(endpoint.orElseThrow()));
        }
        return voterConnections;
    }

    /**
     * Checks that linearizable reads return monotonic revisions across all members, as they must in a single history.
     */
    private static void requireSameRevision(Map<Member, EtcdConnection> voterConnections)
            throws EtcdException, RequestRefusedException {
        long maxRevision = 0;
        for (int round = 0; round < 2; round++) {
            for (Map.Entry<Member, EtcdConnection> entry : voterConnections.entrySet()) {
                long revision = entry.getValue().revision(TIMEOUT);
                if (revision < maxRevision) {
                    throw refused(
                            "The members have different data: " + entry.getKey().name() + " is at revision " + revision
                                    + ", another at " + maxRevision + ". " + DATA_MISMATCH_REMEDY);
                }
                maxRevision = revision;
            }
        }
    }

    /**
     * Refuses if the hashes differ, because Raft does not detect members that were restored from different snapshots.
     *
     * @return false if the hashes are not comparable
     */
    private static boolean compareData(Map<Member, EtcdConnection> voterConnections, long revision)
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
        return byHash.size() == 1;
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
        return members.stream().map(Member::hostName).collect(Collectors.joining(", "));
    }

    private static RequestRefusedException refused(String reason) {
        return new RequestRefusedException(RequestRefusedException.Reason.CONFLICT, reason);
    }

    private static RequestRefusedException notReady(String reason) {
        return new RequestRefusedException(
                RequestRefusedException.Reason.NOT_READY,
                Notice.of("Cannot accept the rollback.").withDetail(reason));
    }
}
