package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.cluster.RollbackDetector.HighWater;
import io.etcdagent.daemon.cluster.UnitHistory.BootIdSource;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.Hooks;
import io.etcdagent.protocol.DiagnosisReport;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Everything that operations and rollouts use. They wait, and reach the world outside of this process, only through
 * these objects, so that a test can run them with its own clock and cluster.
 *
 * @param preflight checks etcd's next start at each call
 * @param steps the operator's own steps while etcd is down
 * @param boot identifies the current boot of this host
 * @param freshLook checks the unit and the members at each call
 * @param configured this node's member according to etcd's settings; empty if they are not known
 * @param node this node; empty until its member has answered once
 * @param repairs what only repairs need
 * @param verifyTimeout how long the start gates may take before an operation counts as failed
 * @param stepTimeout how long a step may take while etcd is down, and how long a host may be away for a reboot
 */
public record Dependencies(
        EtcdUnit unit,
        Supplier<PreflightReport> preflight,
        Hooks steps,
        BootIdSource boot,
        Supplier<HealthObservation> freshLook,
        RestartLock lock,
        DisruptionRecord record,
        Journal journal,
        EtcdConnections connections,
        URI localEndpoint,
        Supplier<Optional<ConfiguredMember>> configured,
        Supplier<Optional<LocalNode>> node,
        Repairs repairs,
        Duration verifyTimeout,
        Duration stepTimeout,
        Time time) {

    /**
     * What only repairs need: to replace a dead member, to rebuild the cluster, and to clear NOSPACE.
     *
     * @param etcd the cluster, through whichever member answers, the local one last
     * @param diagnosis diagnoses this node's member from a look that was just taken
     * @param configuredNode this node according to etcd's settings, even if its member is dead or off the member list
     * @param restored makes the data of a new cluster
     * @param clusters other clusters that this node's peers serve
     * @param highWater how far a cluster got, as far as this agent knows
     * @param rebuildKey the key of the {@link RebuildRecord}
     * @param scratchKey written and deleted to see whether a member accepts writes
     */
    public record Repairs(
            EtcdFailover etcd,
            Function<HealthObservation, DiagnosisReport> diagnosis,
            Supplier<Optional<LocalNode>> configuredNode,
            MemberData data,
            RestoredData restored,
            OtherClusters clusters,
            Function<ClusterId, HighWater> highWater,
            String rebuildKey,
            Storage storage,
            String scratchKey) {}

    EtcdStarter starter() {
        return new EtcdStarter(unit, preflight, journal);
    }
    /**
     * The limits on the backend files, in bytes and read at each call; each is empty if it is unknown.
     *
     * @param quota of this node's member; negative if it has none
     * @param localFree on the disk of this node's member
     * @param reportedFree on the disk of another member, according to its agent
     */
    public record Storage(
            Supplier<OptionalLong> quota,
            Supplier<OptionalLong> localFree,
            Function<MemberId, OptionalLong> reportedFree) {}

    public GateCheck gates() {
        return new GateCheck(this);
    }

    /** Checks the cluster now, and returns what that shows. */
    public ClusterView cluster() {
        return freshLook.get().cluster();
    }

    /** The current boot of this host; empty if that cannot be read. */
    Optional<String> bootId() {
        try {
            return Optional.of(boot.id());
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    public EtcdConnection localMember() {
        return connections.to(localEndpoint);
    }
}
