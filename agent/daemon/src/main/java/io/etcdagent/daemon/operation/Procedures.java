package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.StartGates;
import io.etcdagent.daemon.decision.gates.StopGates;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** The registry of procedures, with at most one for each {@link OperationKind}. */
public final class Procedures {

    private final Map<OperationKind, Procedure> byKind = new EnumMap<>(OperationKind.class);

    /**
     * Registers the built-in procedures (restart, stop, start, reboot lock and guard) and the given ones.
     *
     * @throws IllegalArgumentException if a kind has more than one procedure
     */
    public Procedures(
            LocalEtcd localEtcd,
            ClusterObserver observer,
            MemberLifecycle lifecycle,
            GateCheck gates,
            HookRunner hookRunner,
            List<Procedure> additional) {
        Set<GateId> stopOverrides = Gate.overridable(StopGates.GATES);
        Set<GateId> restartOverrides = GateCheck.overridableWithStartGates(stopOverrides);
        register(new BuiltInProcedure(
                OperationKind.RESTART,
                localEtcd,
                restartOverrides,
                gates,
                run -> new RestartOperation(run, gates, localEtcd, lifecycle, hookRunner)));
        for (OperationKind kind : List.of(OperationKind.GUARD, OperationKind.REBOOT_LOCK)) {
            register(new BuiltInProcedure(
                    kind,
                    localEtcd,
                    StartGates.overridable(),
                    null,
                    run -> new GuardOperation(run, observer, lifecycle)));
        }
        register(new BuiltInProcedure(
                OperationKind.STOP,
                localEtcd,
                stopOverrides,
                gates,
                run -> new StopOperation(run, gates, localEtcd, lifecycle)));
        register(new BuiltInProcedure(
                OperationKind.START,
                localEtcd,
                StartGates.overridable(),
                null,
                run -> new StartOperation(run, localEtcd, observer, lifecycle)));
        additional.forEach(this::register);
    }

    private void register(Procedure procedure) {
        if (procedure.kind().changesMembership() && !(procedure instanceof ResumableProcedure)) {
            throw new IllegalArgumentException("The procedure for " + procedure.kind() + " must be resumable");
        }
        if (byKind.putIfAbsent(procedure.kind(), procedure) != null) {
            throw new IllegalArgumentException("Duplicate procedure for " + procedure.kind());
        }
    }

    Procedure get(OperationKind kind) {
        return Objects.requireNonNull(byKind.get(kind), () -> "No procedure is registered for " + kind);
    }

    /** Returns the procedure for a kind that changes the member list. */
    ResumableProcedure getResumable(OperationKind kind) {
        return (ResumableProcedure) get(kind);
    }

    private record BuiltInProcedure(
            OperationKind kind,
            LocalEtcd localEtcd,
            Set<GateId> overridableGates,
            @Nullable OperationGates gates,
            Function<OperationRun, Operation> factory)
            implements Procedure {

        @Override
        public Optional<LocalNode> localNode() {
            return localEtcd.node();
        }

        @Override
        public Optional<OperationGates> admissionGates() {
            return Optional.ofNullable(gates);
        }

        @Override
        public Operation create(OperationRun run) {
            return factory.apply(run);
        }
    }
}
