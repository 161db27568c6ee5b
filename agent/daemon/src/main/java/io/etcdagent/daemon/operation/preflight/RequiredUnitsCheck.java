package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.Optional;

/** Adds to the checks of etcd's own files whether systemd has the units that etcd's unit requires. */
public record RequiredUnitsCheck(Preflight files, EtcdUnit unit) implements Preflight {

    @Override
    public PreflightReport check(ClusterView cluster) {
        return files.check(cluster).with(findMissing());
    }

    private Optional<PreflightFinding> findMissing() {
        try {
            return unit.findMissingRequirement()
                    .map(missing -> new PreflightFinding(
                            Kind.SETTINGS_REJECTED,
                            unit.name() + " requires " + missing + ".",
                            List.of(Step.here(
                                    "Restore that unit, or remove the dependency. Then",
                                    PendingRestart.RELOAD_UNITS))));
        } catch (UnitException e) {
            return Optional.of(new PreflightFinding(
                    Kind.NOT_CHECKED, "Cannot check the units that etcd requires: " + e.getMessage() + ".", List.of()));
        }
    }
}
