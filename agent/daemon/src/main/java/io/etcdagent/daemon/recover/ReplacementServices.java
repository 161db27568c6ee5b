package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.assessment.DataInspector;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.probe.OtherClusterDetector;
import io.etcdagent.daemon.cluster.rollback.RollbackDetector;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.grpc.Credentials;
import io.etcdagent.daemon.etcd.settings.SettingsSource;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.operation.RebuildParticipant;
import io.etcdagent.daemon.operation.preflight.Preflight;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * What the operations that replace the local data need in addition to {@code OperationServices}.
 *
 * @param latestBackup returns the latest backup that this host knows of, without blocking
 * @param recordOf returns the disruption record of a cluster that the agent may not have switched to
 */
public record ReplacementServices(
        MemberData memberData,
        StagingEtcd stagingEtcd,

        RebuildParticipant participant,
        Credentials credentials,
        DataInspector inspector,
        PeerCheck peerCheck,
        Preflight preflight,
        OtherClusterDetector otherClusters,
        RollbackDetector rollbacks,
        Supplier<Optional<LatestBackup>> latestBackup,
        Function<ClusterView, DisruptionRecord> recordOf) {

    public static ReplacementServices create(
            HostContext host,
            ClusterServices cluster,
            Preflight preflight,
            Credentials credentials,
            Supplier<Optional<LatestBackup>> latestBackup) {
        SettingsSource settings = host.settings();
        Optional<DataDirectory> data = host.dataDirectory();
        return new ReplacementServices(
                new MemberData(data),
                new StagingEtcd(settings::readNextStart, settings.current(), host.launcher()),
                new RebuildParticipant(data),
                credentials,
                cluster.inspector(),
                new PeerCheck(settings::discover, host.network(), host.time()),
                preflight,
                cluster.otherClusters(),
                cluster.rollbacks(),
                latestBackup,
                cluster.access()::disruptionRecordOf);
    }
}
