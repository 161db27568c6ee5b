package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.gates.DiskSpaceGate;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.NextStartGate;
import io.etcdagent.daemon.gates.NospaceGates;
import io.etcdagent.daemon.gates.PeerTlsGate;
import io.etcdagent.daemon.gates.RebuildGates;
import io.etcdagent.daemon.gates.RecoverGates;
import io.etcdagent.daemon.gates.RecoverGates.FailureCause;
import io.etcdagent.daemon.gates.StartGates;
import io.etcdagent.daemon.gates.StopGates;
import io.etcdagent.daemon.gates.StopGates.LockState;
import io.etcdagent.daemon.gates.StopGates.RecordState;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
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
public record GateCheck(Dependencies deps) {

    /** The lock must stay valid for at least its time to live divided by this, which is 5 of 30 seconds. */
    private static final int LOCK_NEEDED_PART = 6;

    /** Lock and record are not read without a quorum, because an operator would only have to wait for the failure. */
    private static final String NO_QUORUM = "no member can read through a quorum";

    // ---- whether it can ever be done ----

    /** Refuses what is never possible, regardless of what the node is doing. May call systemd, which can take long. */
    void refuseIfImpossible(OperationRequest request) throws RequestRefused {
        OperationKind kind = request.kind();

        List<String> soft =
                overridable(kind).stream().map(GateId::wireName).sorted().toList();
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

    private static RequestRefused unsupported(String words) {
        return new RequestRefused(RequestRefused.Why.UNSUPPORTED, words);
    }

    /** The soft gates that the request overrides. */
    static Set<GateId> overrides(OperationRequest request) {
        return GateId.findAll(overrideNames(request));
    }

    private static List<String> overrideNames(OperationRequest request) {
        return Objects.requireNonNullElse(request.overrides(), List.of());
    }

    /** The names of the gates before and after the operation that can be overridden. */
    private static Set<GateId> overridable(OperationKind kind) {
        Set<GateId> before = switch (kind) {
            case RESTART, STOP, REBOOT_LOCK, DEFRAGMENT -> Gate.overridable(StopGates.GATES);
            case RECOVER -> Gate.overridable(RecoverGates.GATES);
            case REBUILD -> Gate.overridable(RebuildGates.GATES);
            case START, CLEAR_ALARM -> Set.of();
        };
        Set<GateId> soft = new TreeSet<>(before);
        if (kind == OperationKind.DEFRAGMENT) {
            soft.add(GateId.DISK_SPACE);
        }
        if (kind != OperationKind.STOP && kind != OperationKind.CLEAR_ALARM) {
            soft.addAll(StartGates.overridable());
        }
        return soft;
    }

    // ---- whether it can be done now ----

    /** Checks the gates that a restart would have to pass now. */
    public List<GateView> dryRun() {
        return dryRun(OperationRequest.of(OperationKind.RESTART));
    }

    /** Checks the gates that an operation would have to pass now, without taking the lock. */
    List<GateView> dryRun(OperationRequest request) {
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
    List<GateView> failing(OperationRequest request) {
        List<GateView> failed = Gate.failed(withoutLock(request));
        return failed.isEmpty() ? failed : Gate.failed(withNextStart(request, failed));
    }

    private List<GateView> withoutLock(OperationRequest request) {
        HealthObservation seen = deps.freshLook().get();
        LockState lockState;
        RecordState recordState;
        if (seen.cluster().servingVoters().isEmpty()) {
            lockState = new LockState.Unknown(NO_QUORUM);
            recordState = new RecordState.Unknown(NO_QUORUM);
        } else {
            // A recovery takes over an existing record of its own member, so that record does not block it.
            Optional<String> own = request.kind() == OperationKind.RECOVER
                    ? LocalNode.memberId(deps.configured().get(), seen.cluster())
                            .map(MemberId::hex)
                    : Optional.empty();
            lockState = lockFromOutside();
            recordState = record(found -> own.equals(Optional.of(found.memberId())));
        }
        return request.kind() == OperationKind.RECOVER
                ? recoverGates(request, seen, lockState, recordState, cause(seen))
                : stopGates(request, seen, lockState, recordState, Optional.empty());
    }

    /**
     * Checks the gates for an operation that holds the lock.
     *
     * @param recordWritten whether the operation has written its disruption record, so that there must be one
     */
    List<GateView> underLock(OperationRun run, RestartLock.Claim claim, boolean recordWritten) {
        boolean recovers = run.request().kind() == OperationKind.RECOVER;
        HealthObservation seen = deps.freshLook().get();
        LockState lockState =
                new LockState.Held(claim.trustedFor(), deps.lock().timeToLive().dividedBy(LOCK_NEEDED_PART));
        RecordState recordState = record(disruption -> disruption.operation().equals(run.id())
                || (recovers && run.node().owns(disruption)));
        if (recordWritten) {
            recordState = recordState.expectWrittenBy(run.id());
        }
        if (recovers) {
            return recoverGates(run.request(), seen, lockState, recordState, run.failureCause(() -> cause(seen)));
        }
        List<GateView> gates = stopGates(
                run.request(),
                seen,
                lockState,
                recordState,
                Optional.of(run.node().member()));
        return recordWritten ? gates : withNextStart(run.request(), gates);
    }

    /**
     * Checks the gates for a recovery into a rebuilt cluster, before the agent belongs to it. Its lock and its record
     * are checked afterwards.
     */
    List<GateView> beforeJoining(OperationRequest request, ClusterView rebuilt, FailureCause cause) {
        HealthObservation local = deps.freshLook().get();
        HealthObservation observation =
                new HealthObservation(rebuilt, local.unit(), local.unitFailure(), local.observedAt());
        if (local.unit().filter(unit -> !unit.isDown()).isPresent()) {
            return List.of(RecoverGates.failStillInOldCluster(
                    deps.unit().manualCommands().unit()));
        }
        return recoverGates(request, observation, new LockState.Free(), new RecordState.None(), cause);
    }

    /** Checks the gates for an operation that clears NOSPACE. */
    List<GateView> beforeClearingNospace(ClusterView cluster) {
        boolean readable = !cluster.servingVoters().isEmpty();
        return NospaceGates.check(new NospaceGates.NospaceContext(
                cluster,
                readable ? lockQueue() : Optional.empty(),
                readable ? record(disruption -> false) : new RecordState.Unknown(NO_QUORUM)));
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
        } else if (request.kind() == OperationKind.DEFRAGMENT) {
            gates.add(DiskSpaceGate.checkLocalMember(
                    seen.cluster(), deps.repairs().storage().localFree().get(), overrides(request)));
        }
        return gates;
    }

    private List<GateView> recoverGates(
            OperationRequest request,
            HealthObservation seen,
            LockState lockState,
            RecordState recordState,
            FailureCause cause) {
        String dead = LocalNode.memberId(deps.configured().get(), seen.cluster())
                .map(MemberId::hex)
                .orElse("unknown");
        long largestBackend =
                seen.cluster().statuses().mapToLong(MemberStatus::dbSize).max().orElse(0);
        List<GateView> gates = new ArrayList<>(Gate.check(
                RecoverGates.GATES,
                new RecoverGates.RecoverContext(
                        seen,
                        lockState,
                        recordState,
                        deps.configured().get(),
                        joinObstacle(),
                        deps.repairs().data().state(dead, largestBackend),
                        cause,
                        deps.unit().manualCommands()),
                overrides(request)));
        gates.add(NextStartGate.checkReplacement(deps.preflight().get(), OperationKind.RECOVER));
        return gates;
    }

    private Optional<String> joinObstacle() {
        try {
            return deps.unit().joinSettings().blocker();
        } catch (UnitException e) {
            return Optional.of("its unit could not be checked: " + e.getMessage());
        }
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

    private Optional<List<String>> lockQueue() {
        try {
            return Optional.of(deps.lock().queue().places().stream()
                    .map(deps.lock()::describe)
                    .toList());
        } catch (CoordinationException e) {
            return Optional.empty();
        }
    }

    /**
     * Reads the disruption record.
     *
     * @param own recognizes a record that does not block the operation
     */
    private RecordState record(Predicate<Disruption> own) {
        try {
            Optional<Disruption> standing = deps.record().read().map(DisruptionRecord.Standing::disruption);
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

    private FailureCause cause(HealthObservation seen) {
        RebuiltCluster rebuilt = new RebuiltCluster(deps, seen.cluster());
        return rebuilt.excludesLocalNode()
                ? rebuilt.cause()
                : causeBy(deps.repairs().diagnosis().apply(seen));
    }

    /** What a diagnosis means for the replacement of the member: its first finding counts. */
    private static FailureCause causeBy(DiagnosisReport diagnosis) {
        return diagnosis.findings().stream()
                .findFirst()
                .map(GateCheck::causeBy)
                .orElseGet(() -> new FailureCause.Unknown(diagnosis.summary() + " Its log shows no known error."));
    }

    private static FailureCause causeBy(FindingView finding) {
        String steps = String.join("; ", finding.nextSteps());
        return switch (finding.recovery()) {
            case RECOMMENDED -> new FailureCause.RepairedByRecovery(finding.id(), finding.diagnosis());
            case OPERATOR_DECISION -> new FailureCause.OperatorDecision(finding.id(), finding.diagnosis(), steps);
            case NOT_RECOMMENDED -> new FailureCause.NotRepairedByRecovery(finding.id(), finding.diagnosis(), steps);
        };
    }
}
