package io.etcdagent.daemon.restart;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.protocol.Action.StartRollout;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Step;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/**
 * Stops etcd so that the caller can install another version, provided that this host's settings and data are ready for it.
 * A member that runs the version is skipped. So an upgrade needs no state of its own: repeating it continues, and its
 * last dry run shows whether the cluster has arrived.
 */
public final class UpgradeStopOperation extends StopOperation {
    /** How long to wait for the new cluster version, which etcd's leader determines every few seconds. */
    private static final Duration CLUSTER_VERSION_TIMEOUT = Duration.ofMinutes(1);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

    private static final Step RESTART_ALL = Step.at(Place.WHOLE_CLUSTER, "To restart the members", StartRollout.RESTART)
            .optional();

    private static final Step APPLY_SETTINGS =
            RESTART_ALL.withPurpose("To restart the members after changing their settings");

    private final UpgradeCheck check;
    private final EtcdVersion target;

    public UpgradeStopOperation(OperationRun run, OperationServices services, UpgradeCheck check) {
        super(run, services);
        this.check = check;
        this.target = EtcdVersion.parse(Objects.requireNonNull(run.request().targetVersion()))
                .orElseThrow();
    }

    /** Adds the gates of the upgrade, except to the recheck before the stop, which has to be quick. */
    @Override
    protected List<GateView> checkGates(GateStage stage) {
        List<GateView> gates = new ArrayList<>(super.checkGates(stage));
        if (!stage.recordWritten()) {
            ClusterView cluster = observer.observeCluster();
            GateView path = UpgradePath.check(target, cluster);
            gates.add(path);
            for (GateView gate : check.check(target, cluster)) {
                gates.add(findRestarts(gate, path)
                        .map(step -> gate.withNext(List.of(spell(step))))
                        .orElse(gate));
            }
        }
        return gates;
    }

    /** Returns the restarts that a gate needs. Only a recent release of 3.5 repairs the stored members at its start. */
    static Optional<Step> findRestarts(GateView gate, GateView path) {
        if (gate.is(GateId.STORED_MEMBERS)) {
            return Optional.of(RESTART_ALL).filter(step -> path.passed());
        }
        return Optional.of(APPLY_SETTINGS).filter(step -> gate.is(GateId.NO_V2_DATA));
    }

    /**
     * Returns empty unless the member runs the target version, and nothing is wrong that the gates would name. If its binary was
     * replaced since, as by configuration management, its next start might fail once the cluster version has risen.
     */
    @Override
    protected Optional<OperationResult> findEarlyResult() throws InterruptedException {
        ClusterView cluster = observer.observeCluster();
        Map<Member, EtcdVersion> versions = UpgradePath.versions(cluster);
        boolean runsTarget =
                cluster.localMember().map(versions::get).filter(target::equals).isPresent();
        if (!runsTarget
                || localEtcd.checkPendingRestart().binaryReplaced()
                || !versions.keySet()
                        .containsAll(cluster.members().orElseThrow().members())
                || !UpgradePath.check(target, cluster).passed()) {
            return Optional.empty();
        }
        Notice notice = Notice.of(run.node().memberName() + " already runs etcd " + target + ".");
        return Optional.of(
                versions.values().stream().allMatch(target::equals)
                        ? awaitClusterVersion(notice)
                        : OperationResult.skipped(notice));
    }

    private OperationResult awaitClusterVersion(Notice skipped) throws InterruptedException {
        Optional<EtcdVersion> wanted = Optional.of(target.withoutPatch());
        Optional<EtcdVersion> version = run.poller(POLL_INTERVAL)
                .poll(run.time().after(CLUSTER_VERSION_TIMEOUT), check::clusterVersion, wanted::equals);
        String sentence = "All members run etcd " + target + (version.equals(wanted) ? ", and" : ", but")
                + " the cluster version is "
                + version.map(EtcdVersion::minorVersion).orElse("unknown") + ".";
        return version.equals(wanted)
                ? OperationResult.skipped(skipped.withDetail(sentence))
                : OperationResult.refused(
                        run.request().kind(),
                        List.of(GateView.fail(GateId.UPGRADE_PATH, sentence, spell(Step.FIND_CAUSE))));
    }
}
