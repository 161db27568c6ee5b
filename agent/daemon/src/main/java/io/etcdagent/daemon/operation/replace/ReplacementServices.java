package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.decision.assessment.DataInspector;
import io.etcdagent.daemon.decision.preflight.Preflight;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord;
import io.etcdagent.daemon.etcd.grpc.Credentials;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.probe.OtherClusterDetector;
import io.etcdagent.daemon.observation.rollback.RollbackDetector;
import io.etcdagent.daemon.operation.RebuildParticipant;
import java.util.function.Function;

/**
 * What the operations that replace the local data need in addition to {@code OperationServices}.
 *
 * @param recordOf returns the disruption record of a cluster that the agent may not have switched to
 */
public record ReplacementServices(
        MemberData memberData,
        StagingEtcd stagingEtcd,
        RestoredData restoredData,
        RebuildParticipant participant,
        Credentials credentials,
        DataInspector inspector,
        PeerCheck peerCheck,
        Preflight preflight,
        OtherClusterDetector otherClusters,
        RollbackDetector rollbacks,
        Function<ClusterView, DisruptionRecord> recordOf) {}
