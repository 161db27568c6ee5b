package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.assessment.DataInspector;
import io.etcdagent.daemon.cluster.assessment.KnownDamage;
import io.etcdagent.daemon.cluster.assessment.LocalIdentity;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.monitor.HealthMonitor;
import io.etcdagent.daemon.cluster.probe.AddressProbe;
import io.etcdagent.daemon.cluster.probe.ClusterProbe;
import io.etcdagent.daemon.cluster.probe.MemberCache;
import io.etcdagent.daemon.cluster.probe.OtherClusterDetector;
import io.etcdagent.daemon.cluster.rollback.RollbackDetector;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.settings.SettingsSource;
import io.etcdagent.daemon.host.time.Time;
import java.util.List;

/** Creates the components that observe the cluster, on which every feature builds. Nothing runs until they are started. */
public final class ClusterServices {

    private final LocalIdentity identity;
    private final RollbackDetector rollbacks;
    private final ClusterAccess access;
    private final OtherClusterDetector otherClusters;
    private final DataInspector inspector;
    private final KnownDamage damage;

    public ClusterServices(HostContext host) {
        SettingsSource settings = host.settings();
        EtcdConnections connections = host.connections();
        Time time = host.time();
        identity = new LocalIdentity(settings::current, this::latestView, host.name());
        rollbacks = new RollbackDetector(
                host.stateDirectory(),
                host.unit(),
                identity::configuredMember,
                connections,
                host.keys().highWaterMarks(),
                host.name(),
                time);
        ClusterProbe probe = new ClusterProbe(
                connections,
                settings::endpoint,
                settings::current,
                new AddressProbe(host.network(), host.newHttpClient(), host.probeExecutor()),
                new MemberCache(host.stateDirectory(), time),
                host.probeExecutor(),
                time,
                rollbacks::lossesIn);
        HealthMonitor health = new HealthMonitor(probe, host.unit(), host.healthInterval(), time);
        access = new ClusterAccess(
                probe, health, connections, settings::endpoint, host.keys(), host.healthInterval(), time);
        otherClusters = new OtherClusterDetector(
                connections,
                settings.current()
                        .map(member -> member.guessPeerClientUrls(settings.endpoint()))
                        .orElse(List.of()),
                access::latestView,
                access::switchTo,
                members -> access.preview(members, rollbacks::publishedLosses),
                time);
        inspector = new DataInspector(settings::current, connections, host.keys(), rollbacks::highWaterMark);
        damage = new KnownDamage(
                host.stateDirectory(),
                host::databaseFile,
                () -> latestView().localStatus().map(MemberStatus::memberId));
    }

    /** Returns the result of the latest health check. Does not block. */
    public ClusterView latestView() {
        return access.latestView();
    }

    public LocalIdentity identity() {
        return identity;
    }

    public RollbackDetector rollbacks() {
        return rollbacks;
    }

    public ClusterAccess access() {
        return access;
    }

    public OtherClusterDetector otherClusters() {
        return otherClusters;
    }

    public KnownDamage damage() {
        return damage;
    }

    public DataInspector inspector() {
        return inspector;
    }
}
