package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.assessment.AssessmentSource;
import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.gates.BoundUnitsGate;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateInput;
import io.etcdagent.daemon.operation.gates.PeerConnectivityGate;
import io.etcdagent.daemon.operation.gates.PreflightGate;
import io.etcdagent.daemon.operation.gates.StopGates;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.systemd.Systemctl;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Collects the input of the gates and evaluates those of a stop, for dry runs, rollouts and each critical step of an
 * operation. Every collection observes the cluster again, and blocks.
 */
public final class GateCheck {

    /** The lock must remain valid for at least its TTL divided by this value: 5 seconds with a TTL of 30 seconds. */
    private static final int MIN_LOCK_VALIDITY_DIVISOR = 6;

    /** The reason given for not reading the lock and the record without a quorum, when reads would only time out. */
    private static final String NO_QUORUM = "no member serves linearizable reads";

    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final AssessmentSource assessor;
    private final Coordination coordination;

    public GateCheck(
            LocalEtcd localEtcd, ClusterObserver observer, AssessmentSource assessor, Coordination coordination) {
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.assessor = assessor;
        this.coordination = coordination;
    }

    /** Evaluates the gates of a stop or a restart that has not been submitted. */
    public List<GateView> dryRun(OperationRequest request) {
        Optional<GateView> noControl = checkControl(request.kind());
        return checkStop(new GateStage(request, null, null, false)).stream()
                .map(gate -> gate.is(GateId.UNIT_STATE) ? noControl.orElse(gate) : gate)
                .toList();
    }

    /** Returns a failed gate if the operation stops or starts etcd, and the agent cannot do that. */
    public Optional<GateView> checkControl(OperationKind kind) {
        try {
            // The jobs that the guard permits are run by other programs, but only a start ends their maintenance.
            boolean guarded = (kind == OperationKind.GUARD || kind == OperationKind.REBOOT_LOCK)
                    && localEtcd.spelling().supervisor() == Supervisor.SYSTEMD;
            if (!kind.leavesEtcdRunning() && !guarded) {
                localEtcd.unit().checkControl();
            }
            return Optional.empty();
        } catch (UnitException e) {
            return Optional.of(
                    e.kind() == UnitException.Kind.UNMANAGED
                            ? GateView.fail(
                                    GateId.UNIT_STATE, e.getMessage() + ".", NextStep.manual("See " + Guides.KUBEADM))
                            : GateView.fail(
                                    GateId.UNIT_STATE,
                                    "The agent cannot stop or start etcd: " + e.getMessage() + ".",
                                    NextStep.here("To repair the helper", new Shell(Systemctl.HELPER_REPAIR_COMMAND))));
        }
    }

    /** Evaluates the stop gates. The recheck skips the slow preflight, which runs again before the start. */
    List<GateView> checkStop(GateStage stage) {
        GateInput input = collect(stage);
        List<GateView> gates = checkCluster(stage, input);
        if (!stage.recordWritten()) {
            gates.addAll(checkHost(stage));
            gates.replaceAll(gate -> gate.is(GateId.PREFLIGHT)
                            && gate.passed()
                            && stage.request().kind().beginsRestart()
                    ? findUnsafeStart(input.observation()).orElse(gate)
                    : gate);
        }
        return gates;
    }

    /** Examines a member that is not healthy, so that a restart refuses the same data as a start. */
    private Optional<GateView> findUnsafeStart(HealthObservation observation) {
        ClusterView cluster = observation.cluster();
        return cluster.localMember()
                .filter(member -> !cluster.isHealthy(member))
                .map(member ->
                        PreflightGate.checkStart(assessor.assess(observation).start(), localEtcd.spelling()))
                .filter(gate -> !gate.passed());
    }

    /** Evaluates the gates of another stop of a member that still has its record, which takes the place of the lock. */
    List<GateView> checkRepeatedStop(GateStage stage, LocalNode node) {
        List<GateView> gates = checkCluster(stage, collect(stage, (cluster, disruption) -> node.owns(disruption)));
        gates.removeIf(gate -> gate.is(GateId.LOCK_AVAILABLE));
        return gates;
    }

    private static List<GateView> checkCluster(GateStage stage, GateInput input) {
        List<GateView> gates = new ArrayList<>(Gate.check(StopGates.GATES, input, stage.overrides()));
        gates.add(PeerConnectivityGate.check(input.cluster(), stage.overrides()));
        return gates;
    }

    /**
     * Evaluates the gates that every stop of etcd needs: that etcd could start again, and that no other unit stops with it. They
     * depend only on this host, and so need no quorum. Every operation that stops etcd adds them to its own gates.
     */
    public List<GateView> checkHost(GateStage stage) {
        return checkHost(stage, localEtcd::runPreflight);
    }

    /** Like {@link #checkHost(GateStage)}, with a preflight that judges the next start against another cluster. */
    public List<GateView> checkHost(GateStage stage, Supplier<PreflightReport> preflight) {
        OperationKind kind = stage.request().kind();
        List<GateView> gates = new ArrayList<>();
        if (kind.createsNewMember()) {
            gates.add(PreflightGate.checkReplacement(preflight.get(), kind, stage.overrides(), localEtcd.spelling()));
        }
        if (!kind.stopsEtcd() || stage.recordWritten()) {
            // The recheck just before the stop has to be quick.
            return gates;
        }
        // In the other cases, the member's data is about to be given up.
        if (!kind.changesLocalMember() && !kind.isPartOfRebuild()) {
            checkNextStart(stage, preflight).ifPresent(gates::add);
        }
        if (kind == OperationKind.STOP_FOR_REBOOT) {
            gates.add(checkBoot());
        }
        checkBoundUnits(stage).ifPresent(gates::add);
        return gates;
    }

    /** Checks that etcd could start again with its data. Returns empty if a plain stop has nothing to report. */
    private Optional<GateView> checkNextStart(GateStage stage, Supplier<PreflightReport> preflight) {
        Optional<PreflightFinding> wal = localEtcd.checkWal();
        PreflightReport report = PreflightReport.PASSED;
        if (stage.request().kind().beginsRestart()) {
            report = preflight.get();
        } else if (wal.isEmpty()
                || (!stage.request().allowOutage() && preflight.get().has(PreflightFinding.Kind.NO_DATA))) {
            // The operator may be stopping etcd to fix whatever the preflight finds, except for its WAL. If the files
            // were replaced
            // under etcd, that is reported already, and the stop is the repair as long as a quorum remains.
            return Optional.empty();
        }
        return Optional.of(PreflightGate.checkRestart(report.with(wal), stage.overrides(), localEtcd.spelling()));
    }

    /** Passes if etcd and the agent start at boot. The rescue timer does not survive it, and only the agent ends the record. */
    private GateView checkBoot() {
        try {
            return localEtcd
                    .unit()
                    .findBootObstacle()
                    .map(obstacle -> GateView.fail(
                            GateId.START_AT_BOOT,
                            obstacle.summary(),
                            obstacle.next().get(0)))
                    .orElseGet(() -> GateView.pass(GateId.START_AT_BOOT, "etcd and the agent start at boot."));
        } catch (UnitException e) {
            return GateView.fail(GateId.START_AT_BOOT, "Cannot tell what starts at boot: " + e.getMessage() + ".");
        }
    }

    /** Checks whether other units would stop along with etcd. Returns empty if none would. */
    private Optional<GateView> checkBoundUnits(GateStage stage) {
        try {
            List<String> units = localEtcd.unit().boundUnits();
            return units.isEmpty() ? Optional.empty() : Optional.of(BoundUnitsGate.bound(units, stage.overrides()));
        } catch (UnitException e) {
            return Optional.of(BoundUnitsGate.unknown(e.getMessage(), stage.overrides()));
        }
    }

    public GateInput collect(GateStage stage) {
        return collect(stage, (cluster, disruption) -> false);
    }

    /**
     * Observes the cluster, and reads the lock and the record.
     *
     * @param reusable matches the records of other operations that do not block this one
     */
    public GateInput collect(GateStage stage, BiPredicate<ClusterView, Disruption> reusable) {
        HealthObservation observation = observer.observe();
        ClusterView cluster = observation.cluster();
        boolean readable = stage.holdsLock() || !cluster.servingVoters().isEmpty();
        return new GateInput(
                observation,
                readable ? readLock(stage) : new LockState.Unknown(NO_QUORUM),
                readable
                        ? readRecord(stage, coordination.record(), disruption -> reusable.test(cluster, disruption))
                        : new RecordState.Unknown(NO_QUORUM),
                localEtcd.configuredMember(),
                Optional.ofNullable(stage.run()).map(run -> run.node().member()),
                stage.request().allowOutage(),
                localEtcd.spelling());
    }

    public LockState readLock(GateStage stage) {
        RestartLock lock = coordination.lock();
        RestartLock.Claim claim = stage.claim();
        if (claim != null) {
            return new LockState.Held(claim.remainingValidity(), lock.leaseTtl().dividedBy(MIN_LOCK_VALIDITY_DIVISOR));
        }
        try {
            return lock.queue()
                    .holder()
                    .<LockState>map(holder -> new LockState.HeldByOther(lock.describe(holder)))
                    .orElseGet(LockState.Free::new);
        } catch (CoordinationException e) {
            return new LockState.Unknown(e.getMessage());
        }
    }

    /** Returns the state of the given disruption record, which may belong to another cluster. */
    public static RecordState readRecord(GateStage stage, DisruptionRecord record, Predicate<Disruption> reusable) {
        String operation = stage.run() == null ? "" : stage.run().id();
        try {
            Disruption disruption =
                    record.read().map(StoredDisruption::disruption).orElse(null);
            if (disruption == null) {
                RecordState none = new RecordState.None();
                return stage.recordWritten() ? none.expectWrittenBy(operation) : none;
            }
            return (stage.holdsLock() && disruption.operation().equals(operation)) || reusable.test(disruption)
                    ? new RecordState.Owned(disruption.operation())
                    : new RecordState.OwnedByOther(disruption.describe());
        } catch (CoordinationException e) {
            return new RecordState.Unknown(e.getMessage());
        }
    }
}
