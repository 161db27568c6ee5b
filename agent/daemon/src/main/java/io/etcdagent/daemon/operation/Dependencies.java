package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.UnitHistory.BootIdSource;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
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
 * @param diagnosis diagnoses the local member from an observation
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
        OperationStore journal,
        EtcdConnections connections,
        URI localEndpoint,
        Supplier<Optional<ConfiguredMember>> configured,
        Supplier<Optional<LocalNode>> node,
        Function<HealthObservation, DiagnosisReport> diagnosis,
        Duration verifyTimeout,
        Duration stepTimeout,
        Time time) {

    public EtcdStarter starter() {
        return new EtcdStarter(unit, preflight, journal);
    }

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
        return connections.get(localEndpoint);
    }
}
