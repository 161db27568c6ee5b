package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.PeerTlsGate;
import io.etcdagent.daemon.decision.gates.PreflightGate;
import io.etcdagent.daemon.decision.gates.StartGates;
import io.etcdagent.daemon.decision.gates.StopGates;
import io.etcdagent.daemon.decision.gates.StopGates.LockState;
import io.etcdagent.daemon.decision.gates.StopGates.RecordState;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.etcd.coordination.RestartLock;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Collects the inputs of the stop gates and evaluates the gates. Used by dry runs and rollouts, and before each
 * critical step of an operation.
 */
public final class GateCheck implements OperationGates {

    /** The lock must remain valid for at least its TTL divided by this value: 5 seconds with a TTL of 30 seconds. */
    private static final int MIN_LOCK_VALIDITY_DIVISOR = 6;

    /** Without a quorum, the lock and the record are not read, because the reads would only time out. */
    private static final String NO_QUORUM = "no member serves linearizable reads";

    /** A gate that is evaluated in addition to the stop gates. */
    @FunctionalInterface
    public interface ExtraGate {
        GateView check(ClusterView cluster, Set<GateId> overrides);
    }

    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final Coordination coordination;
    private final List<ExtraGate> extraGates;

    public GateCheck(LocalEtcd localEtcd, ClusterObserver observer, Coordination coordination) {
        this(localEtcd, observer, coordination, List.of());
    }

    private GateCheck(
            LocalEtcd localEtcd, ClusterObserver observer, Coordination coordination, List<ExtraGate> extraGates) {
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.coordination = coordination;
        this.extraGates = extraGates;
    }

    /** Returns the stop gates followed by the given gates. */
    public OperationGates withExtraGates(ExtraGate... gates) {
        return new GateCheck(localEtcd, observer, coordination, List.of(gates));
    }

    /** Returns the gates that the request overrides. */
    public static Set<GateId> overrides(OperationRequest request) {
        return GateId.findAll(Objects.requireNonNullElse(request.overrides(), List.of()));
    }

    /** Returns the given gates plus the overridable gates of an operation that starts etcd. */
    public static Set<GateId> overridableWithStartGates(Set<GateId> gates) {
        Set<GateId> overridable = new TreeSet<>(gates);
        overridable.addAll(StartGates.overridable());
        overridable.add(GateId.PREFLIGHT);
        return overridable;
    }

    /** Evaluates the gates of a restart. */
    public List<GateView> dryRun() {
        return dryRun(OperationRequest.of(OperationKind.RESTART));
    }

    @Override
    public List<GateView> dryRun(OperationRequest request) {
        return appendPreflightGate(request, evaluateWithoutLock(request));
    }

    /** {@inheritDoc} Skips the slow preflight if all other gates pass, because the operation runs it anyway. */
    @Override
    public List<GateView> failedGates(OperationRequest request) {
        List<GateView> failedGates = Gate.failed(evaluateWithoutLock(request));
        return failedGates.isEmpty() ? failedGates : Gate.failed(appendPreflightGate(request, failedGates));
    }

    /**
     * {@inheritDoc}
     *
     * <p>The recheck after the record is written skips the slow preflight. Later problems are caught by the preflight
     * before the start.
     */
    @Override
    public List<GateView> evaluateUnderLock(OperationRun run, RestartLock.Claim claim, boolean recordWritten) {
        HealthObservation observation = observer.observe();
        LockState lockState = heldLockState(claim);
        RecordState recordState = recordStateUnderLock(run, recordWritten, disruption -> false);
        List<GateView> gates = evaluate(
                run.request(), observation, lockState, recordState, run.node().member());
        return recordWritten ? gates : appendPreflightGate(run.request(), gates);
    }

    private List<GateView> evaluateWithoutLock(OperationRequest request) {
        HealthObservation observation = observer.observe();
        LockState lockState = lockState(observation.cluster());
        RecordState recordState = recordState(observation.cluster(), disruption -> false);
        return evaluate(request, observation, lockState, recordState, null);
    }

    private List<GateView> evaluate(
            OperationRequest request,
            HealthObservation observation,
            LockState lockState,
            RecordState recordState,
            @Nullable MemberId expectedMember) {
        List<GateView> gates = new ArrayList<>(Gate.check(
                StopGates.GATES,
                new StopGates.StopContext(
                        observation,
                        lockState,
                        recordState,
                        localEtcd.configuredMember(),
                        Optional.ofNullable(expectedMember),
                        request.allowOutage(),
                        localEtcd.unit().manualCommands()),
                overrides(request)));
        if (isFollowedByStart(request)) {
            gates.add(PeerTlsGate.check(observation.cluster(), localEtcd.unit().name()));
        }
        extraGates.forEach(gate -> gates.add(gate.check(observation.cluster(), overrides(request))));
        return gates;
    }

    private List<GateView> appendPreflightGate(OperationRequest request, List<GateView> otherGates) {
        List<GateView> gates = new ArrayList<>(otherGates);
        if (isFollowedByStart(request)) {
            gates.add(PreflightGate.checkRestart(localEtcd.runPreflight(), overrides(request)));
        }
        return gates;
    }

    private static boolean isFollowedByStart(OperationRequest request) {
        return request.kind() == OperationKind.RESTART;
    }

    /** Returns the state of the restart lock for a caller that does not hold it. */
    public LockState lockState(ClusterView cluster) {
        return cluster.servingVoters().isEmpty() ? new LockState.Unknown(NO_QUORUM) : readLockState();
    }

    /** Returns the state of the restart lock for its holder. */
    public LockState heldLockState(RestartLock.Claim claim) {
        return new LockState.Held(
                claim.remainingValidity(), coordination.lock().leaseTtl().dividedBy(MIN_LOCK_VALIDITY_DIVISOR));
    }

    /**
     * Returns the state of the disruption record for a caller that does not hold the lock.
     *
     * @param reusable matches a record that does not block the caller
     */
    public RecordState recordState(ClusterView cluster, Predicate<Disruption> reusable) {
        return cluster.servingVoters().isEmpty() ? new RecordState.Unknown(NO_QUORUM) : readRecordState(reusable);
    }

    /**
     * Returns the state of the disruption record for an operation that holds the lock.
     *
     * @param reusable matches records of other operations that do not block the caller
     */
    public RecordState recordStateUnderLock(OperationRun run, boolean recordWritten, Predicate<Disruption> reusable) {
        RecordState state =
                readRecordState(disruption -> disruption.operation().equals(run.id()) || reusable.test(disruption));
        return recordWritten ? state.expectWrittenBy(run.id()) : state;
    }

    private LockState readLockState() {
        RestartLock lock = coordination.lock();
        try {
            return lock.queue()
                    .holder()
                    .<LockState>map(holder -> new LockState.HeldByOther(lock.describe(holder)))
                    .orElseGet(LockState.Free::new);
        } catch (CoordinationException e) {
            return new LockState.Unknown(e.getMessage());
        }
    }

    private RecordState readRecordState(Predicate<Disruption> isOwned) {
        return readRecordState(coordination.record(), isOwned);
    }

    /** Returns the state of the given disruption record, which may belong to another cluster. */
    public static RecordState readRecordState(DisruptionRecord record, Predicate<Disruption> isOwned) {
        try {
            Disruption disruption =
                    record.read().map(StoredDisruption::disruption).orElse(null);
            if (disruption == null) {
                return new RecordState.None();
            }
            return isOwned.test(disruption)
                    ? new RecordState.Owned(disruption.operation())
                    : new RecordState.OwnedByOther(disruption.describe(), disruption.host());
        } catch (CoordinationException e) {
            return new RecordState.Unknown(e.getMessage());
        }
    }
}
