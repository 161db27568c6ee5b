package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.assessment.LocalIdentity;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds what is wrong with the setup of a running member: it will not start at boot, other hosts cannot use it, its JSON
 * gateway does not work, or it has data of the v2 API. Runs on the thread of {@link PreflightMonitor}.
 */
public final class SetupChecks {
    private static final Logger log = LoggerFactory.getLogger(SetupChecks.class);

    static final String V2_REMEDY = "Set enable-v2 to true, or delete the v2 keys, as in " + Guides.V2_API;

    /** How long the search for v2 keys in etcd's files may delay the other checks, once in each run of etcd. */
    private static final Duration V2_READ_TIMEOUT = Duration.ofSeconds(3);

    /** One run of etcd. */
    private record Invocation(Optional<String> id, String version, boolean alone) {}

    private record Result(
            Invocation invocation, HttpApiProbe probe, boolean hasHiddenV2Keys, List<CheckView> warnings) {}

    /** Reads what the unit would start. */
    @FunctionalInterface
    public interface NextStartReader {
        NextStart read() throws UnitException;
    }

    private final EtcdUnit unit;
    private final NextStartReader nextStart;
    private final LocalIdentity identity;
    private final EtcdHttp http;
    private final Time time;

    /** Null unless the local etcd responds and is a member. A host that has left is not meant to start etcd. */
    private volatile @Nullable Invocation current;

    private volatile @Nullable Result latest;

    public SetupChecks(EtcdUnit unit, NextStartReader nextStart, LocalIdentity identity, EtcdHttp http, Time time) {
        this.unit = unit;
        this.nextStart = nextStart;
        this.identity = identity;
        this.http = http;
        this.time = time;
    }

    void onHealthCheck(ClusterView view, Optional<UnitState> state) {
        current = view.localMember()
                .flatMap(member -> view.status(member.id()))
                .map(status -> new Invocation(
                        state.flatMap(UnitState::invocationId),
                        status.version(),
                        view.allMembers().size() == 1))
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
        Optional<Result> previous =
                Optional.ofNullable(latest).filter(result -> result.invocation().equals(invocation));
        HttpApiProbe probe = previous.map(Result::probe).orElseGet(() -> new HttpApiProbe(http));
        List<CheckView> warnings = new ArrayList<>();
        if (!mayStartAtBoot()) {
            warnings.add(CheckView.warning(
                    DiagnosisId.START_AT_BOOT,
                    unit.name() + " will not start at boot.",
                    "After a power failure, the cluster returns only if a quorum of its members starts.",
                    unit.spelling().here("To enable it", Control.ENABLE)));
        }
        Optional<LocalMember> settings = identity.settings();
        settings.filter(member -> invocation.alone() && LoopbackCheck.listensOnlyOnLoopback(member.settings()))
                .flatMap(member -> checkLoopback())
                .ifPresent(warnings::add);
        settings.flatMap(member -> probe.findGatewayFault(member, invocation.version()))
                .ifPresent(fault -> warnings.add(CheckView.warning(
                        DiagnosisId.JSON_GATEWAY,
                        "etcd's JSON gateway, which Patroni needs, "
                                + (fault == HttpApiProbe.GatewayFault.OFF ? "is off." : "fails."),
                        "Clients that use HTTP instead of gRPC fail, although etcdctl works.",
                        unit.spelling().spell(fault.remedy()))));
        boolean wasV2Off = probe.isV2Off();
        if (settings.filter(probe::hasV2Data).isPresent()) {
            warnings.add(CheckView.warning(
                    DiagnosisId.V2_DATA,
                    "etcd has data of the v2 API, which backups omit.",
                    "etcd's snapshots have only the data of the v3 API, so a restore loses the rest.",
                    NextStep.manual("Move its clients to the v3 API, then delete the v2 keys and directories")));
        }
        // etcd 3.6 and later do not start with v2 keys.
        boolean hasHiddenV2Keys = wasV2Off
                ? previous.orElseThrow().hasHiddenV2Keys()
                : probe.isV2Off()
                        && invocation.version().matches("3\\.[345]\\..*")
                        && DataCheck.hasV2Keys(settings.orElseThrow().settings(), time.after(V2_READ_TIMEOUT));
        if (hasHiddenV2Keys) {
            warnings.add(CheckView.warning(
                    DiagnosisId.V2_API_OFF,
                    "etcd has v2 keys, but its v2 API is off.",
                    "Clients of the v2 API get \"404 page not found\", although etcdctl works.",
                    NextStep.manual(V2_REMEDY)));
        }
        latest = new Result(invocation, probe, hasHiddenV2Keys, List.copyOf(warnings));
    }

    private Optional<CheckView> checkLoopback() {
        try {
            return LoopbackCheck.check(nextStart.read(), Files::exists);
        } catch (UnitException e) {
            log.debug("Cannot tell where etcd's settings come from: {}", e.getMessage());
            return Optional.empty();
        }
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
