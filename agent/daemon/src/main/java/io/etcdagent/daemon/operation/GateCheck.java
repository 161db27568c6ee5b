package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.assessment.AssessmentSource;
import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.coordination.MemberState;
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
import io.etcdagent.daemon.operation.preflight.Examiner;
import io.etcdagent.daemon.operation.preflight.FactTable;
import io.etcdagent.daemon.operation.preflight.FactTable.Effect;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.Procedure;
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
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Collects the input of the gates (the safety checks), and evaluates the gates for stopping etcd: in dry runs, in rollouts and
 * before each critical step of an operation. Every collection observes the cluster again, and blocks.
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
            // If another program stops etcd, the agent needs no control of it under systemd. Under
            // the kubelet that is refused, because the agent could not end the maintenance by starting etcd.
            boolean guarded = MemberState.plannedBy(kind).isGuarded()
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

    /** Evaluates the stop gates. Once the record is written, skips the slow preflight, which runs again before etcd starts. */
    public List<GateView> checkStop(GateStage stage) {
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

    /** Returns a failed gate if the local member is unhealthy, and an examination of its data shows that a start is unsafe. */
    private Optional<GateView> findUnsafeStart(HealthObservation observation) {
        ClusterView cluster = observation.cluster();
        return cluster.localMember()
                .filter(member -> !cluster.isHealthy(member))
                .map(member ->
                        PreflightGate.checkStart(assessor.assess(observation).start(), localEtcd.spelling()))
                .filter(gate -> !gate.passed());
    }

    /** Evaluates the gates for {@link SafeStop#stopAgain}. The member's disruption record takes the place of the restart lock. */
    public List<GateView> checkRepeatedStop(GateStage stage, LocalNode node) {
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
     * Evaluates the gates that depend only on this host, and so need no quorum: that no fact about it refuses the procedure,
     * and that no other unit stops with etcd. Every operation adds them to its own gates.
     */
    public List<GateView> checkHost(GateStage stage) {
        return checkHost(stage, localEtcd::runPreflight);
    }

    /** Like {@link #checkHost(GateStage)}, with the caller's preflight. A join checks against the cluster that it is joining. */
    public List<GateView> checkHost(GateStage stage, Supplier<PreflightReport> preflight) {
        OperationKind kind = stage.request().kind();
        List<GateView> gates = new ArrayList<>();
        // The final check before the point of no return has to be quick, but a new member's start is judged only here.
        // The other steps of a rebuild rely on its dry run, which the client requests on every host.
        if (kind.createsNewMember() || !(stage.recordWritten() || kind.isPartOfRebuild())) {
            checkFacts(stage, preflight).ifPresent(gates::add);
        }
        // A preparation stops nothing, but must fail wherever its rebuild would.
        if (!(kind.stopsEtcd() || kind.createsNewMember()) || stage.recordWritten()) {
            return gates;
        }
        if (Procedure.of(kind) == Procedure.REBOOT) {
            gates.add(checkBoot());
        }
        checkBoundUnits(stage).ifPresent(gates::add);
        return gates;
    }

    /** Applies the table to the facts about this host. Returns empty if a procedure that starts no etcd has nothing to show. */
    private Optional<GateView> checkFacts(GateStage stage, Supplier<PreflightReport> preflight) {
        Procedure procedure = Procedure.of(stage.request().kind());
        List<PreflightFinding> examined =
                stage.recordWritten() ? List.of() : localEtcd.examiner().examine(procedure);
        // The preflight reads etcd's disk, which may hang, so only a procedure that needs its facts waits for it.
        boolean needsPreflight = Stream.of(Kind.values())
                .filter(fact -> !Examiner.FACTS.contains(fact))
                .anyMatch(fact -> FactTable.effectOf(fact, procedure) != Effect.NONE);
        PreflightReport report = PreflightReport.PASSED;
        if (needsPreflight) {
            report = preflight.get();
        }
        report = report.with(examined);
        // If etcd's files were deleted or replaced, the health report shows it already, and the stop is the repair.
        // With --allow-outage, no quorum may remain, so the WAL counts.
        if (procedure == Procedure.STOP
                && report.has(Kind.WAL_UNUSABLE)
                && !stage.request().allowOutage()
                && preflight.get().has(Kind.NO_DATA)) {
            report = report.excluding(Set.of(Kind.WAL_UNUSABLE));
        }
        return needsPreflight || !report.concerning(procedure).findings().isEmpty()
                ? Optional.of(PreflightGate.check(report, procedure, stage.overrides(), localEtcd.spelling()))
                : Optional.empty();
    }

    /** Passes if etcd and the agent start at boot. A reboot cancels the rescue timer, and only the agent removes the record. */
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
                observer.lostFiles(),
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
                return stage.recordWritten() ? new RecordState.Removed() : new RecordState.None();
            }
            return (stage.holdsLock() && disruption.operation().equals(operation)) || reusable.test(disruption)
                    ? new RecordState.Owned(disruption.operation())
                    : new RecordState.OwnedByOther(disruption.describe());
        } catch (CoordinationException e) {
            return new RecordState.Unknown(e.getMessage());
        }
    }
}
