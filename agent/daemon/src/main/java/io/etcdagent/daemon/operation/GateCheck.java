package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.NextStartGate;
import io.etcdagent.daemon.gates.PeerTlsGate;
import io.etcdagent.daemon.gates.StartGates;
import io.etcdagent.daemon.gates.StopGates;
import io.etcdagent.daemon.gates.StopGates.LockState;
import io.etcdagent.daemon.gates.StopGates.RecordState;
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

/**
 * Collects the current state that the gates before an operation depend on, and checks the gates: for dry runs, for
 * rollouts, and for operations before each critical step. Also refuses requests that can never be carried out.
 */
public final class GateCheck implements OperationGates {

    /** The lock must stay valid for at least its time to live divided by this, which is 5 of 30 seconds. */
    private static final int LOCK_NEEDED_PART = 6;

    /** Lock and record are not read without a quorum, because an operator would only have to wait for the failure. */
    private static final String NO_QUORUM = "no member can read through a quorum";

    /** A gate that is evaluated in addition to the stop gates. */
    @FunctionalInterface
    public interface ExtraGate {
        GateView check(ClusterView cluster, Set<GateId> overrides);
    }

    private final Dependencies deps;
    private final List<ExtraGate> extraGates;

    GateCheck(Dependencies deps) {
        this(deps, List.of());
    }

    private GateCheck(Dependencies deps, List<ExtraGate> extraGates) {
        this.deps = deps;
        this.extraGates = extraGates;
    }

    /** Returns the stop gates followed by the given gate. */
    public OperationGates withExtraGate(ExtraGate gate) {
        return new GateCheck(deps, List.of(gate));
    }

    // ---- whether it can ever be done ----

    /** Refuses what is never possible, regardless of what the node is doing. May call systemd, which can take long. */
    void refuseIfImpossible(OperationRequest request, Set<GateId> overridable) throws RequestRefusedException {
        OperationKind kind = request.kind();

        List<String> soft = overridable.stream().map(GateId::wireName).sorted().toList();
        for (String name : overrideNames(request)) {
            if (!soft.contains(name)) {
                throw unsupported("the gate " + name + " cannot be overridden for the operation " + kind.wireName()
                        + (soft.isEmpty() ? ", nor can any other" : "; these can: " + String.join(", ", soft)));
            }
        }
        String step = request.hook();
        if (step != null) {
            if (kind != OperationKind.RESTART) {
                throw unsupported("only a restart runs a step between stop and start");
            }
            Optional<String> obstacle = deps.steps().blocker(step);
            if (obstacle.isPresent()) {
                throw unsupported("the step " + step + " cannot be run, so nothing was stopped: " + obstacle.get());
            }
        }
    }

    private static RequestRefusedException unsupported(String words) {
        return new RequestRefusedException(RequestRefusedException.Reason.UNSUPPORTED, words);
    }

    /** The soft gates that the request overrides. */
    public static Set<GateId> overrides(OperationRequest request) {
        return GateId.findAll(overrideNames(request));
    }

    private static List<String> overrideNames(OperationRequest request) {
        return Objects.requireNonNullElse(request.overrides(), List.of());
    }

    /** Returns the given names and those of the start gates that can be overridden. */
    public static Set<GateId> overridableWithStartGates(Set<GateId> names) {
        Set<GateId> overridable = new TreeSet<>(names);
        overridable.addAll(StartGates.overridable());
        return overridable;
    }

    // ---- whether it can be done now ----

    /** Checks the gates that a restart would have to pass now. */
    public List<GateView> dryRun() {
        return dryRun(OperationRequest.of(OperationKind.RESTART));
    }

    @Override
    public List<GateView> dryRun(OperationRequest request) {
        return withNextStart(request, withoutLock(request));
    }

    /**
     * Adds the gate next-start. A restart checks it once before its stop, because it takes longer than all other gates, and
     * what goes wrong after that is found by the check before the start.
     */
    private List<GateView> withNextStart(OperationRequest request, List<GateView> others) {
        List<GateView> gates = new ArrayList<>(others);
        if (request.kind() == OperationKind.RESTART || request.kind() == OperationKind.REBOOT_LOCK) {
            gates.add(NextStartGate.checkRestart(deps.preflight().get()));
        }
        return gates;
    }

    /** The gates that fail now, to refuse a request before it becomes an operation. That checks next-start itself. */
    @Override
    public List<GateView> failedGates(OperationRequest request) {
        List<GateView> failed = Gate.failed(withoutLock(request));
        return failed.isEmpty() ? failed : Gate.failed(withNextStart(request, failed));
    }

    private List<GateView> withoutLock(OperationRequest request) {
        HealthObservation seen = deps.freshLook().get();
        LockState lockState = lockState(seen.cluster());
        RecordState recordState = recordState(seen.cluster(), disruption -> false);
        return stopGates(request, seen, lockState, recordState, Optional.empty());
    }

    @Override
    public List<GateView> evaluateUnderLock(OperationRun run, RestartLock.Claim claim, boolean recordWritten) {
        HealthObservation seen = deps.freshLook().get();
        LockState lockState = heldLockState(claim);
        RecordState recordState = recordStateUnderLock(run, recordWritten, disruption -> false);
        List<GateView> gates = stopGates(
                run.request(),
                seen,
                lockState,
                recordState,
                Optional.of(run.node().member()));
        return recordWritten ? gates : withNextStart(run.request(), gates);
    }

    private List<GateView> stopGates(
            OperationRequest request,
            HealthObservation seen,
            LockState lockState,
            RecordState recordState,
            Optional<MemberId> expected) {
        List<GateView> gates = new ArrayList<>(Gate.check(
                StopGates.GATES,
                new StopGates.StopContext(
                        seen,
                        lockState,
                        recordState,
                        deps.configured().get(),
                        expected,
                        request.allowOutage(),
                        deps.unit().manualCommands()),
                overrides(request)));
        if (request.kind() == OperationKind.RESTART || request.kind() == OperationKind.REBOOT_LOCK) {
            gates.add(PeerTlsGate.check(seen.cluster(), deps.unit().name()));
        }
        extraGates.forEach(gate -> gates.add(gate.check(seen.cluster(), overrides(request))));
        return gates;
    }

    // ---- the lock and the disruption record ----

    /** Returns the state of the restart lock for a caller that does not hold it. */
    public LockState lockState(ClusterView cluster) {
        return cluster.servingVoters().isEmpty() ? new LockState.Unknown(NO_QUORUM) : lockFromOutside();
    }

    /** Returns the state of the restart lock for its holder. */
    public LockState heldLockState(RestartLock.Claim claim) {
        return new LockState.Held(
                claim.remainingValidity(), deps.lock().leaseTtl().dividedBy(LOCK_NEEDED_PART));
    }

    /**
     * Returns the state of the disruption record for a caller that does not hold the lock.
     *
     * @param reusable matches a record that does not block the caller
     */
    public RecordState recordState(ClusterView cluster, Predicate<Disruption> reusable) {
        return cluster.servingVoters().isEmpty() ? new RecordState.Unknown(NO_QUORUM) : record(reusable);
    }

    /**
     * Returns the state of the disruption record for an operation that holds the lock.
     *
     * @param reusable matches a record of another operation that does not block this one
     */
    public RecordState recordStateUnderLock(OperationRun run, boolean recordWritten, Predicate<Disruption> reusable) {
        RecordState state = record(disruption -> disruption.operation().equals(run.id()) || reusable.test(disruption));
        return recordWritten ? state.expectWrittenBy(run.id()) : state;
    }

    private LockState lockFromOutside() {
        try {
            return deps.lock()
                    .queue()
                    .holder()
                    .<LockState>map(
                            holder -> new LockState.HeldByOther(deps.lock().describe(holder)))
                    .orElseGet(LockState.Free::new);
        } catch (CoordinationException e) {
            return new LockState.Unknown(e.getMessage());
        }
    }

    /**
     * Reads the disruption record.
     *
     * @param own recognizes a record that does not block the operation
     */
    private RecordState record(Predicate<Disruption> own) {
        try {
            Optional<Disruption> standing = deps.record().read().map(DisruptionRecord.StoredDisruption::disruption);
            if (standing.isEmpty()) {
                return new RecordState.None();
            }
            return own.test(standing.get())
                    ? new RecordState.Owned(standing.get().operation())
                    : new RecordState.OwnedByOther(standing.get().describe());
        } catch (CoordinationException e) {
            return new RecordState.Unknown(e.getMessage());
        }
    }
}
