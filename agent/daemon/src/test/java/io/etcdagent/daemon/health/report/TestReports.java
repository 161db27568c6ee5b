package io.etcdagent.daemon.health.report;

import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.protocol.HealthReport;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** Builds the report of a health check without an agent. */
public final class TestReports {
    static final Concerns.Inputs NONE =
            new Concerns.Inputs(Optional.empty(), List.of(), List.of(), Optional.empty(), false);
    static final Verdicts VERDICTS = new Verdicts(
            new NodeIdentity("host1", "0.1.0", "etcd.service", "systemd", new UnitSpelling("etcd.service")),
            Duration.ofSeconds(30));

    private TestReports() {}

    public static HealthReport of(HealthObservation observation, Duration age) {
        return of(HealthCheck.of(observation), age);
    }

    public static HealthReport of(HealthCheck check, Duration age) {
        return of(check, age, NONE);
    }

    static HealthReport of(HealthCheck check, Duration age, Concerns.Inputs inputs) {
        return VERDICTS.report(check, age, Concerns.of(check, VERDICTS.node(), inputs), List.of());
    }
}
