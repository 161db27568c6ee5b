package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Tests looking up a rollout by ID. */
class RolloutApiSimulationTest {

    private static final Caller OPERATOR = new Caller("op", Role.OPERATE);
    private static final RolloutRequest RESTART = RolloutRequest.of(RolloutKind.RESTART);

    @Test
    void rollout_byId_findsOnlyStoredRollouts() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            SimulatedHost other = fixture.hosts.get(1);
            String planned = start(host, RESTART.withDryRun(true));
            String first = start(host, RESTART);
            host.call(api ->
                    api.rollouts().changeRollout(RolloutState.ABORTED, new RolloutChangeRequest(null, null), OPERATOR));
            fixture.settle();
            fixture.settle();
            String second = start(host, RESTART);

            assertEquals(RolloutState.ABORTED, read(other, first).state());
            assertEquals(RolloutState.RUNNING, read(other, second).state());
            for (String id : List.of(planned, "current", "../disruption")) {
                ApiException e = assertThrows(ApiException.class, () -> read(other, id));
                assertEquals(ProblemType.NOT_FOUND.uri(), e.problem().type(), id);
            }
        });
    }

    private static String start(SimulatedHost host, RolloutRequest request) throws Exception {
        return host.call(api -> api.rollouts().startRollout(request, Optional.empty(), OPERATOR))
                .orElseThrow()
                .id();
    }

    private static RolloutView read(SimulatedHost host, String id) throws Exception {
        return host.call(api -> api.rollouts().rollout(id)).orElseThrow();
    }
}
