package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.assessment.LocalIdentity;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds what is wrong with the setup of a running member: it will not start at boot, its JSON gateway does not work, or
 * it has data that backups omit. Runs on the thread of {@link PreflightMonitor}.
 */
public final class SetupChecks {
    private static final Logger log = LoggerFactory.getLogger(SetupChecks.class);

    /** One run of etcd. */
    private record Invocation(Optional<String> id, String version) {}

    private record Result(Invocation invocation, HttpApiProbe probe, List<CheckView> warnings) {}

    private final EtcdUnit unit;
    private final LocalIdentity identity;
    private final EtcdHttp http;

    /** Null unless the local etcd responds and is a member. A host that has left is not meant to start etcd. */
    private volatile @Nullable Invocation current;

    private volatile @Nullable Result latest;

    public SetupChecks(EtcdUnit unit, LocalIdentity identity, EtcdHttp http) {
        this.unit = unit;
        this.identity = identity;
        this.http = http;
    }

    void onHealthCheck(ClusterView view, Optional<UnitState> state) {
        current = view.localMember()
                .flatMap(member -> view.status(member.id()))
                .map(status -> new Invocation(state.flatMap(UnitState::invocationId), status.version()))
                .orElse(null);
    }

    /** Returns the warnings about the current run of etcd. Does not block. */
    List<CheckView> warnings() {
        Result result = latest;
        return result != null && result.invocation().equals(current) ? result.warnings() : List.of();
    }

    void update() {
        Invocation invocation = current;
        if (invocation == null) {
            return;
        }
        Result previous = latest;
        HttpApiProbe probe = previous != null && previous.invocation().equals(invocation)
                ? previous.probe()
                : new HttpApiProbe(http);
        List<CheckView> warnings = new ArrayList<>();
        if (!mayStartAtBoot()) {
            warnings.add(CheckView.warning(
                    DiagnosisId.START_AT_BOOT,
                    unit.name() + " will not start at boot.",
                    "After a power failure, the cluster returns only if a quorum of its members starts.",
                    unit.spelling().here("To enable it", Control.ENABLE)));
        }
        Optional<LocalMember> settings = identity.settings();
        settings.flatMap(member -> probe.findGatewayFault(member, invocation.version()))
                .ifPresent(fault -> warnings.add(CheckView.warning(
                        DiagnosisId.JSON_GATEWAY,
                        "etcd's JSON gateway, which Patroni needs, "
                                + (fault == HttpApiProbe.GatewayFault.OFF ? "is off." : "fails."),
                        "Clients that use HTTP instead of gRPC fail, although etcdctl works.",
                        unit.spelling().spell(fault.remedy()))));
        if (settings.filter(probe::hasV2Data).isPresent()) {
            warnings.add(CheckView.warning(
                    DiagnosisId.V2_DATA,
                    "etcd has data of the v2 API, which backups omit.",
                    "etcd's snapshots have only the data of the v3 API, so a restore loses the rest.",
                    NextStep.manual("Move its clients to the v3 API, then delete the v2 keys and directories")));
        }
        latest = new Result(invocation, probe, List.copyOf(warnings));
    }

    private boolean mayStartAtBoot() {
        try {
            return unit.mayStartAtBoot();
        } catch (UnitException e) {
            log.debug("Cannot tell whether etcd starts at boot: {}", e.getMessage());
            return true;
        }
    }
}
