package io.etcdagent.daemon.operation.gates;

import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.ShellWords;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Refuses a stop of etcd that would take other units down. systemd stops a unit with {@code BindsTo=} whenever etcd
 * stops, and the agent has no permission to start it again. Units with {@code Requires=} or {@code PartOf=} keep
 * running.
 */
public final class BoundUnitsGate {

    private BoundUnitsGate() {}

    /** Returns the result for a host on which the given units are running and bound to etcd. */
    public static GateView bound(List<String> units, Set<GateId> overrides) {
        // No retry option: pasting the override could leave a database down.
        return GateResult.fail(
                        "Stopping etcd would also stop " + String.join(", ", units)
                                + " (BindsTo=), which the agent cannot start again.",
                        NextStep.here(
                                "To change BindsTo= to Requires=",
                                new Shell(units.stream()
                                        .map(ShellWords::quote)
                                        .collect(Collectors.joining(" ", "systemctl edit --full ", "")))))
                .toView(GateId.NO_BOUND_UNITS, false, overrides);
    }

    /** Returns the result for a host whose systemd did not say which units are bound to etcd. */
    public static GateView unknown(String error, Set<GateId> overrides) {
        return GateResult.fail("Cannot determine which units would stop with etcd: " + error + ".")
                .toView(GateId.NO_BOUND_UNITS, false, overrides);
    }
}
