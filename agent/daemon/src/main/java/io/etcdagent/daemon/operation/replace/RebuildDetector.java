package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.assessment.ConfiguredMember;
import io.etcdagent.daemon.assessment.ConfiguredMember.Membership;
import io.etcdagent.daemon.gates.RebuildGates.DataSource;
import io.etcdagent.daemon.gates.RecoverGates.FailureCause;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.datadir.wal.WalWrites;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.ShellWords;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects whether a recovery is joining a cluster that was rebuilt on another node, and whether the local data is newer
 * than the source of the rebuild.
 */
final class RebuildDetector {

    private static final Logger log = LoggerFactory.getLogger(RebuildDetector.class);
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    private final LocalEtcd localEtcd;
    private final EtcdConnections connections;
    private final RestoredData restoredData;
    private final String rebuildKey;

    RebuildDetector(LocalEtcd localEtcd, EtcdConnections connections, RestoredData restoredData, String rebuildKey) {
        this.localEtcd = localEtcd;
        this.connections = connections;
        this.restoredData = restoredData;
        this.rebuildKey = rebuildKey;
    }

    /**
     * Returns whether this node is not a member of the cluster and has none of its data. This also detects a rebuilt
     * cluster if the agent lost its state and has already switched to that cluster.
     */
    boolean isLocalNodeExcluded(ClusterView cluster) {
        if (cluster.members().isEmpty() || cluster.isListStale()) {
            return false;
        }
        MemberList list = cluster.members().get();
        Optional<ConfiguredMember> configuredMember = localEtcd.configuredMember();
        if (configuredMember.isEmpty() || !(configuredMember.get().findIn(list) instanceof Membership.Removed)) {
            return false;
        }
        return hasDataOfOtherCluster(cluster)
                || (restoredData.localClusterId().isEmpty()
                        && readRecord(cluster).isPresent());
    }

    boolean hasDataOfOtherCluster(ClusterView cluster) {
        Optional<ClusterId> localClusterId = restoredData.localClusterId();
        return localClusterId.isPresent()
                && !localClusterId.equals(cluster.members().map(MemberList::clusterId));
    }

    /**
     * Returns why the local data is unusable in the given cluster, even if it is intact. A cluster without a
     * {@link RebuildRecord} may have been restored manually from an old snapshot, so an operator must still accept the
     * loss of the local data. The same applies to newer local data that the rebuild did not expect, for example because
     * the disk of its source had been rolled back.
     */
    FailureCause failureCause(ClusterView cluster) {
        String clusterId = cluster.members().orElseThrow().clusterId().hex();
        boolean hasData = restoredData.localClusterId().isPresent()
                || restoredData.source(Optional.empty()).isReadable();
        if (hasData && !hasDataOfOtherCluster(cluster)) {
            return operatorDecision(
                    "Cluster " + clusterId + " may be a fork that lacks writes that exist on this node.",
                    "writes discarded");
        }
        Optional<RebuildRecord> record = readRecord(cluster);
        if (record.isEmpty() && hasDataOfOtherCluster(cluster)) {
            return operatorDecision(
                    "Cluster " + clusterId
                            + " was not created by etcd-agentctl rebuild and may lack writes that exist on this node.",
                    "restored manually");
        }
        Optional<String> warning = newerDataWarning(cluster);
        if (warning.isPresent() && record.filter(RebuildRecord::isLossless).isPresent()) {
            return operatorDecision(
                    "This node's data is newer than the source of cluster " + clusterId
                            + ", whose rebuild was not expected to lose any writes.",
                    "writes discarded");
        }
        return new FailureCause.Recoverable(
                DiagnosisId.CLUSTER_REBUILT.wireName(),
                "The cluster was rebuilt as " + clusterId + ", which this node can only join as a new member."
                        + warning.map(text -> " " + text).orElse(""));
    }

    private static FailureCause operatorDecision(String description, String overrideReason) {
        return new FailureCause.OperatorDecision(
                DiagnosisId.CLUSTER_REPLACED.wireName(),
                description,
                List.of(
                        new NextStep(
                                        "To keep this node's cluster, stop etcd on the hosts of the other one, then run",
                                        "etcd-agentctl start")
                                .optional(),
                        new NextStep(
                                        "To discard this node's data",
                                        "etcd-agentctl recover --yes --override data-unusable --reason "
                                                + ShellWords.quote(overrideReason))
                                .onlyIf(NextStep.Condition.LOSS_ACCEPTED)));
    }

    /** Returns a warning if the local data is or may be newer than the source of the rebuild. */
    Optional<String> newerDataWarning(ClusterView cluster) {
        DataSource localData = restoredData.source(Optional.empty());
        if (!localData.isReadable()) {
            return Optional.empty();
        }
        Optional<RebuildRecord> record = readRecord(cluster);
        if (record.isEmpty() || !hasDataOfOtherCluster(cluster)) {
            return Optional.of("Cannot determine whether this node's old data (revision " + localData.revision()
                    + ") has writes that the cluster lacks. Keep the old data.");
        }
        long lostWrites = 0;
        try {
            WalWrites wal = restoredData.readWal();
            lostWrites = wal.count(record.get().index(), wal.commitIndex());
        } catch (IOException e) {
            log.warn("Cannot read the WAL, comparing only the revision of the old data: {}", e.toString());
        }
        boolean newer = localData.revision() > record.get().revision() || lostWrites > 0;
        return newer
                ? Optional.of("WARNING: this node's old data (revision " + localData.revision()
                        + ") is newer than the source of the rebuild (revision "
                        + record.get().revision() + "). The new cluster lacks "
                        + (lostWrites > 0 ? "up to " + lostWrites + " committed writes" : "those writes")
                        + ". Keep the old data.")
                : Optional.empty();
    }

    private Optional<RebuildRecord> readRecord(ClusterView cluster) {
        String clusterId = cluster.members().orElseThrow().clusterId().hex();
        for (MemberObservation member : cluster.observations()) {
            if (!member.isHealthy() || member.member().learner()) {
                continue;
            }
            try {
                Optional<KeyValue> stored =
                        connections.get(member.endpoint().orElseThrow()).get(rebuildKey, CALL_TIMEOUT);
                return stored.isEmpty()
                        ? Optional.empty()
                        : Optional.of(RebuildRecord.FORMAT.read(stored.get()))
                                .filter(record -> record.clusterId().equals(clusterId));
            } catch (EtcdException | CoordinationException e) {
                log.warn("Cannot read {}: {}", rebuildKey, e.getMessage());
            }
        }
        return Optional.empty();
    }
}
