package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.Incident;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.host.SimulatedDisk.Area;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.invariants.Headlines;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.operator.Shell;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests that every screen reads one list, and what that list says of warnings and of planned work. */
@Tag("ci")
class SameCauseSimulationTest {
    private static final Duration DETECTION_TIME = Duration.ofMinutes(2);

    private static HealthReport health(RepairFixture cluster, SimulatedHost host) {
        return new Shell(cluster.scheduler, cluster.etcd, (origin, command) -> outcome -> {})
                .health(host)
                .orElseThrow();
    }

    private static void limitSpace(SimulatedHost host, OptionalLong bytes) {
        host.disk().volume(Area.DATA).limitUsableSpace(bytes);
    }

    private static void inject(DiagnosisId fault, RepairFixture cluster, SimulatedHost host) {
        switch (fault) {
            case DISK_FREE -> limitSpace(host, OptionalLong.of(100L << 20));
            case STOPPED -> host.unit().stopManually();
            case WIPED -> {
                host.powerOff();
                host.wipeData();
                host.powerOn();
            }
            case ROLLED_BACK -> {
                SimulatedHost.DiskImage image = host.saveDiskImage();
                cluster.scheduler.sleep(DETECTION_TIME, "let the image age");
                host.powerOff();
                host.restoreDataVolume(image);
                host.powerOn();
            }
            case NO_QUORUM ->
                cluster.hosts.stream().filter(other -> other != host).forEach(SimulatedHost::powerOff);
            default -> throw new IllegalArgumentException(fault.name());
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"DISK_FREE", "STOPPED", "WIPED", "ROLLED_BACK", "NO_QUORUM"})
    void fault_besideLowSpaceOnTheFirstHost_leadsEveryScreen(DiagnosisId fault) {
        Scheduler.runMany(2, scheduler -> {
            RepairFixture cluster = new RepairFixture(scheduler, 3, 5);
            // A leader that is rolled back just catches up, because its successor does not recall its longer log.
            boolean isLeader = cluster.etcd.leader().orElseThrow().equals("host3");
            SimulatedHost host = cluster.hosts.get(isLeader ? 1 : 2);
            inject(DiagnosisId.DISK_FREE, cluster, cluster.hosts.get(0));
            inject(fault, cluster, host);
            scheduler.sleep(DETECTION_TIME, "let the fault last");

            Map<SimulatedHost, HealthReport> reports = new LinkedHashMap<>();
            cluster.hosts.stream()
                    .filter(SimulatedHost::isPoweredOn)
                    .forEach(other -> reports.put(other, health(cluster, other)));
            Reason headline = Headlines.of(health(cluster, host).reasons()).orElseThrow();
            assertEquals(fault.wireName(), headline.id());
            assertEquals(headline.id(), host.diagnosis().reasons().get(0).id());
            assertEquals(
                    headline.id(),
                    Headlines.merge(List.copyOf(reports.keySet()), reports)
                            .get(0)
                            .id());
            assertEquals(Optional.empty(), Headlines.compareLists(reports));
            List<Incident> incidents =
                    host.call(api -> api.health().history().incidents()).orElseThrow();
            assertTrue(
                    incidents.stream()
                            .anyMatch(incident -> incident.endedAt() == null
                                    && (headline.id().equals(incident.diagnosis())
                                            || headline.message().equals(incident.cause()))),
                    incidents::toString);
        });
    }

    @Test
    void warningIsCured_isGoneEverywhereOnceItsHostWasAsked() {
        Scheduler.runMany(2, scheduler -> {
            RepairFixture cluster = new RepairFixture(scheduler, 3);
            SimulatedHost host = cluster.hosts.get(2);
            inject(DiagnosisId.DISK_FREE, cluster, host);
            scheduler.sleep(DETECTION_TIME, "let the warning spread");
            assertTrue(firstHostHas(DiagnosisId.DISK_FREE, cluster));

            limitSpace(host, OptionalLong.empty());
            assertEquals(Verdict.HEALTHY, health(cluster, host).verdict());

            assertFalse(firstHostHas(DiagnosisId.DISK_FREE, cluster));
        });
    }

    @Test
    void agentIsDown_isAWarningUnlessItOnlyRestarts() {
        Scheduler.runMany(2, scheduler -> {
            RepairFixture cluster = new RepairFixture(scheduler, 3);
            cluster.hosts.get(2).restartAgent();
            assertFalse(firstHostHas(DiagnosisId.AGENT_DOWN, cluster));
            cluster.settle();

            cluster.hosts.get(2).crash(DETECTION_TIME);
            scheduler.sleep(Duration.ofMinutes(1), "let the registration expire");
            assertTrue(firstHostHas(DiagnosisId.AGENT_DOWN, cluster));
            assertEquals(Verdict.HEALTHY, health(cluster, cluster.hosts.get(0)).verdict());

            scheduler.sleep(DETECTION_TIME, "let the agent return");
            assertFalse(firstHostHas(DiagnosisId.AGENT_DOWN, cluster));
        });
    }

    private static boolean firstHostHas(DiagnosisId id, RepairFixture cluster) {
        return health(cluster, cluster.hosts.get(0)).reasons().stream().anyMatch(reason -> reason.is(id));
    }

    @Test
    void recovery_leadsEveryHostsScreenWhileItsMemberIsReplaced() {
        Scheduler.runMany(2, scheduler -> {
            RepairFixture cluster = new RepairFixture(scheduler, 3);
            SimulatedHost host = cluster.hosts.get(2);
            inject(DiagnosisId.WIPED, cluster, host);
            cluster.settle();
            cluster.submit(host, OperationRequest.of(OperationKind.RECOVER));
            assertTrue(cluster.awaitPhase(host, Phase.BOOTSTRAP));
            for (SimulatedHost asked : List.of(host, cluster.hosts.get(0))) {
                List<Reason> reasons = health(cluster, asked).reasons();
                assertTrue(reasons.get(0).is(DiagnosisId.MAINTENANCE), reasons::toString);
            }
        });
    }
}
