package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.operation.rollout.Rollouts;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedUnit;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Lets the agents defragment the members in a window. The simulated wall clock starts at midnight UTC. */
@Tag("long")
class DefragmentWindowSimulationTest {

    private static final long MIB = 1 << 20;
    private static final String WINDOW = "00:03-00:15 UTC";

    /** Returns a cluster with the window configured on every agent and the given amount of history compacted. */
    private static RepairFixture cluster(Scheduler scheduler, long liveBytes, long historyBytes) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, settings -> settings.withQuota(-1), 3);
        assertTrue(fixture.clients.writeLiveData(liveBytes).isPresent());
        fragment(fixture, historyBytes);
        fixture.hosts.forEach(host -> host.setDefragmentWindow(WINDOW));
        scheduler.addInvariant(
                "at most one member is defragmenting",
                () -> fixture.hosts.stream()
                                .filter(host -> fixture.node(host).isDefragmenting())
                                .count()
                        <= 1);
        return fixture;
    }

    private static void fragment(RepairFixture fixture, long bytes) throws Exception {
        assertTrue(fixture.clients.writeHistory(bytes).isPresent());
        fixture.settle();
        SimulatedHost host = fixture.hosts.get(0);
        fixture.etcd
                .connections(host.name(), fixture.scheduler.newProcess("client"))
                .get(host.agentEndpoint())
                .compact(host.data().orElseThrow().revision(), Duration.ofSeconds(10));
    }

    private static void sleepUntilMinute(Scheduler scheduler, int minute) {
        scheduler.sleep(Duration.ofMinutes(minute).minusNanos(scheduler.nanos()), "await minute", minute);
    }

    private static long fragmentedMembers(RepairFixture fixture) {
        return fixture.hosts.stream()
                .map(host -> host.data().orElseThrow())
                .filter(data -> data.dbSize() - data.dbSizeInUse() > 10 * MIB)
                .count();
    }

    private static List<RolloutState> rollouts(RepairFixture fixture) throws Exception {
        SimulatedHost host = fixture.hosts.get(0);
        Rollouts rollouts = host.agent().orElseThrow().rollouts();
        return host.call(api -> assertDoesNotThrow(rollouts::history)).orElseThrow().stream()
                .map(RolloutView::state)
                .toList();
    }

    @Test
    void window_agentCrashes_defragmentsAllMembersOnce() {
        Scheduler.runMany(Scheduler.longRuns(1), scheduler -> {
            RepairFixture fixture = cluster(scheduler, MIB, 300 * MIB);
            sleepUntilMinute(scheduler, 3);
            assertEquals(3, fragmentedMembers(fixture));

            fixture.await("a member is defragmented", () -> fragmentedMembers(fixture) < 3);
            fixture.pick(fixture.hosts).crash(Duration.ofSeconds(1));
            sleepUntilMinute(scheduler, 9);
            assertEquals(0, fragmentedMembers(fixture));

            // A restarted agent does not know about the first rollout.
            fragment(fixture, 300 * MIB);
            fixture.hosts.forEach(SimulatedHost::restartAgent);
            sleepUntilMinute(scheduler, 12);
            assertEquals(List.of(RolloutState.SUCCEEDED), rollouts(fixture));
        });
    }

    @Test
    void window_memberDown_waitsForHealthyCluster() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = cluster(scheduler, MIB, 300 * MIB);
            SimulatedUnit unit = fixture.pick(fixture.hosts).unit();
            unit.stopManually();
            sleepUntilMinute(scheduler, 5);
            assertEquals(List.of(), rollouts(fixture));

            unit.startManually();
            fixture.await("all members are defragmented", () -> fragmentedMembers(fixture) == 0);
        });
    }

    @Test
    @Tag("sample")
    void window_closesDuringRollout_skipsRemainingMembers() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = cluster(scheduler, MIB, 300 * MIB);
            fixture.await("a member is defragmented", () -> fragmentedMembers(fixture) < 3);

            fixture.hosts.forEach(host -> host.agent().orElseThrow().time().stepClock(Duration.ofHours(1)));
            scheduler.sleep(Duration.ofMinutes(2), "the rollout ends");

            assertEquals(List.of(RolloutState.SUCCEEDED), rollouts(fixture));
            assertNotEquals(0, fragmentedMembers(fixture));
        });
    }

    @Test
    void window_membersLackDiskSpace_skipsThemWithoutPausing() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = cluster(scheduler, MIB, 300 * MIB);
            long freeBytes =
                    fixture.hosts.get(0).disk().volume(SimulatedDisk.Area.DATA).getUsableSpace();
            assertTrue(fixture.clients.writeLiveData(freeBytes + 1).isPresent());
            fragment(fixture, 2 * freeBytes);

            sleepUntilMinute(scheduler, 8);

            assertEquals(List.of(RolloutState.SUCCEEDED), rollouts(fixture));
            assertEquals(3, fragmentedMembers(fixture));
        });
    }

    @ParameterizedTest
    @CsvSource({"1, 90", "400, 300"})
    void window_littleToGain_startsNothing(long liveMib, long historyMib) {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = cluster(scheduler, liveMib * MIB, historyMib * MIB);
            sleepUntilMinute(scheduler, 5);

            assertEquals(List.of(), rollouts(fixture));
        });
    }

    @Test
    void window_memberSendsSnapshot_skipsOnlyThatMember() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = cluster(scheduler, MIB, 300 * MIB);
            fixture.node(fixture.hosts.get(1)).setSnapshotsInFlight(1);

            sleepUntilMinute(scheduler, 20);

            assertEquals(1, fragmentedMembers(fixture));
            assertEquals(List.of(RolloutState.SUCCEEDED), rollouts(fixture));
        });
    }
}
