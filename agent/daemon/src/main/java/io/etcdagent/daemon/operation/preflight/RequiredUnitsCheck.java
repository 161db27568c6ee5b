package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import java.util.List;
import java.util.Optional;

/** Adds to the checks of etcd's own files whether the units that etcd's unit requires allow a start. */
public record RequiredUnitsCheck(Preflight files, EtcdUnit unit) implements Preflight {

    @Override
    public PreflightReport check(ClusterView cluster) {
        return files.check(cluster).with(findUnmet());
    }

    private Optional<PreflightFinding> findUnmet() {
        try {
            return unit.findUnmetRequirement()
                    .map(unmet -> new PreflightFinding(
                            Kind.SETTINGS_REJECTED,
                            unit.name() + " requires " + unmet.description() + ".",
                            List.of(unmet.remedy())));
        } catch (UnitException e) {
            return Optional.of(new PreflightFinding(
                    Kind.NOT_CHECKED, "Cannot check the units that etcd requires: " + e.getMessage() + ".", List.of()));
        }
    }
}
