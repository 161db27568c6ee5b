package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.StartGates;
import io.etcdagent.daemon.gates.StopGates;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Supplier;

/** The registry of procedures, with exactly one for each {@link OperationKind}. */
public final class Procedures {

    private final Map<OperationKind, Procedure> byKind = new EnumMap<>(OperationKind.class);

    /**
     * Registers the built-in procedures (restart, stop, start and reboot lock) and the given ones.
     *
     * @throws IllegalArgumentException if a kind has no procedure, or more than one
     */
    public Procedures(Dependencies deps, List<Procedure> additional) {
        Set<GateId> stopGates = Gate.overridable(StopGates.GATES);
        Set<GateId> restartGates = GateCheck.overridableWithStartGates(stopGates);
        Optional<OperationGates> gates = Optional.of(deps.gates());
        register(new BuiltIn(OperationKind.RESTART, deps.node(), restartGates, gates, RestartOperation::new));
        register(new BuiltIn(OperationKind.REBOOT_LOCK, deps.node(), restartGates, gates, RebootLockOperation::new));
        register(new BuiltIn(OperationKind.STOP, deps.node(), stopGates, gates, StopOperation::new));
        register(new BuiltIn(
                OperationKind.START, deps.node(), StartGates.overridable(), Optional.empty(), StartOperation::new));
        additional.forEach(this::register);
        if (!byKind.keySet().equals(EnumSet.allOf(OperationKind.class))) {
            throw new IllegalArgumentException("Procedures are registered only for " + byKind.keySet());
        }
    }

    private void register(Procedure procedure) {
        if (procedure.kind().createsNewMember() && !(procedure instanceof ResumableProcedure)) {
            throw new IllegalArgumentException("The procedure for " + procedure.kind() + " must be resumable");
        }
        if (byKind.putIfAbsent(procedure.kind(), procedure) != null) {
            throw new IllegalArgumentException("Duplicate procedure for " + procedure.kind());
        }
    }

    Procedure get(OperationKind kind) {
        return Objects.requireNonNull(byKind.get(kind));
    }

    /** Returns the procedure for a kind that replaces the local member. */
    ResumableProcedure getResumable(OperationKind kind) {
        return (ResumableProcedure) get(kind);
    }

    private record BuiltIn(
            OperationKind kind,
            Supplier<Optional<LocalNode>> node,
            Set<GateId> overridableGates,
            Optional<OperationGates> admissionGates,
            Function<OperationRun, Operation> factory)
            implements Procedure {

        @Override
        public Optional<LocalNode> localNode() {
            return node.get();
        }

        @Override
        public Operation create(OperationRun run) {
            return factory.apply(run);
        }
    }
}
