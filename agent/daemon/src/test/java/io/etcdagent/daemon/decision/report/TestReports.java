package io.etcdagent.daemon.decision.report;

import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.daemon.observation.cluster.NodeIdentity;
import io.etcdagent.daemon.spelling.UnitSpelling;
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
        return of(observation, age, NONE);
    }

    static HealthReport of(HealthObservation observation, Duration age, Concerns.Inputs inputs) {
        return VERDICTS.report(observation, age, Concerns.of(observation, VERDICTS.node(), inputs), List.of());
    }
}
