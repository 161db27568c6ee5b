package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.gates.ConfiguredMember.Membership;
import io.etcdagent.daemon.gates.RebuildGates.DataSource;
import io.etcdagent.daemon.gates.RecoverGates.FailureCause;
import io.etcdagent.daemon.operation.Dependencies;
import io.etcdagent.datadir.wal.WalWrites;
import io.etcdagent.protocol.DiagnosisId;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** What a recovery needs to know if the cluster that it joins was rebuilt on another node. */
final class RebuiltCluster {

    private static final Logger log = LoggerFactory.getLogger(RebuiltCluster.class);
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    private final Dependencies deps;
    private final RestoredData restoredData;
    private final String rebuildKey;

    RebuiltCluster(Dependencies deps, RestoredData restoredData, String rebuildKey) {
        this.deps = deps;
        this.restoredData = restoredData;
        this.rebuildKey = rebuildKey;
    }

    /**
     * Whether this node is no member of the cluster, and has no data of it. This also recognizes a rebuilt cluster that
     * the agent belongs to already, because it had lost its own state.
     */
    boolean isLocalNodeExcluded(ClusterView cluster) {
        if (cluster.members().isEmpty() || cluster.isListStale()) {
            return false;
        }
        MemberList list = cluster.members().get();
        return deps.configured()
                        .get()
                        .filter(configured -> configured.findIn(list) instanceof Membership.Removed)
                        .isPresent()
                && (hasDataOfOtherCluster(cluster)
                        || (restoredData.localClusterId().isEmpty()
                                && readRecord(cluster).isPresent()));
    }

    private boolean hasDataOfOtherCluster(ClusterView cluster) {
        Optional<ClusterId> local = restoredData.localClusterId();
        return local.isPresent() && !local.equals(cluster.members().map(MemberList::clusterId));
    }

    /**
     * However intact the local data is, the new cluster cannot use it. Without a record, no rebuild has made that cluster,
     * so nobody has accepted the loss of this data: it may be an old snapshot that was restored by hand.
     */
    FailureCause failureCause(ClusterView cluster) {
        if (readRecord(cluster).isEmpty() && hasDataOfOtherCluster(cluster)) {
            return new FailureCause.OperatorDecision(
                    DiagnosisId.CLUSTER_REPLACED.wireName(),
                    "Cluster " + cluster.members().orElseThrow().clusterId().hex()
                            + " was not made by etcd-agentctl rebuild, and may lack writes that this node's data has.",
                    "To keep this node's cluster, stop etcd on the hosts of the other one, then run here: etcd-agentctl start. To give up this node's data: etcd-agentctl recover --yes --override data-unusable --reason 'restored by hand'");
        }
        return new FailureCause.RepairedByRecovery(
                DiagnosisId.CLUSTER_REBUILT.wireName(),
                "The cluster was rebuilt as "
                        + cluster.members().orElseThrow().clusterId().hex()
                        + ", which this node can only join as a new member."
                        + newerDataWarning(cluster)
                                .map(warning -> " " + warning)
                                .orElse(""));
    }

    /** Says that the local data is, or may be, newer than what the rebuild took; empty if it is not. */
    Optional<String> newerDataWarning(ClusterView cluster) {

        DataSource local = restoredData.source(Optional.empty());
        if (!local.isReadable() || !hasDataOfOtherCluster(cluster)) {
            return Optional.empty();
        }
        Optional<RebuildRecord> record = readRecord(cluster);
        if (record.isEmpty()) {
            return Optional.of("Cannot determine whether this node's old data (revision " + local.revision()
                    + ") has writes that the cluster lacks; keep the old data.");
        }
        long lostWrites = 0;
        try {
            WalWrites wal = restoredData.readWal();
            lostWrites = wal.count(record.get().index(), wal.commitIndex());
        } catch (IOException e) {
            log.warn("only the revision of the old data is compared: {}", e.toString());
        }
        boolean newer = local.revision() > record.get().revision() || lostWrites > 0;
        return newer
                ? Optional.of("WARNING: this node's old data is newer than what the rebuild took: revision "
                        + local.revision() + " against " + record.get().revision()
                        + (lostWrites > 0 ? ", up to " + lostWrites + " committed writes" : "")
                        + ". The new cluster lacks them; keep the old data.")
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
                        deps.connections().get(member.endpoint().orElseThrow()).get(rebuildKey, CALL_TIMEOUT);
                return stored.isEmpty()
                        ? Optional.empty()
                        : Optional.of(VersionedJson.read(stored.get().value(), RebuildRecord.class, rebuildKey))
                                .filter(record -> record.clusterId().equals(clusterId));
            } catch (EtcdException | CoordinationException e) {
                log.warn("cannot read {}: {}", rebuildKey, e.getMessage());
            }
        }
        return Optional.empty();
    }
}
