package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Sends the request of etcd-agent-defragment.timer, which may be enabled on every host. */
@Tag("ci")
class ConditionalDefragmentationSimulationTest {

    /** The request of {@code defragment --cluster --if-required}. */
    static final RolloutRequest REQUEST =
            RolloutRequest.of(RolloutKind.DEFRAGMENT).withIfRequired(true);

    private static final Caller TIMER = new Caller("timer", Role.OPERATE);
    private static final long MIB = 1 << 20;

    /** Returns a cluster with the given amount of history compacted. */
    private static RepairFixture cluster(Scheduler scheduler, long liveBytes, long historyBytes) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, settings -> settings.withQuota(-1), 3);
        assertTrue(fixture.clients.writeLiveData(liveBytes).isPresent());
        fragment(fixture, historyBytes);
        scheduler.addInvariant(
                "at most one member is defragmenting or stopped",
                () -> fixture.hosts.stream()
                                .filter(host -> fixture.node(host).isDefragmenting()
                                        || host.unit().isDownAfterStop())
                                .count()
                        <= 1);
        return fixture;
    }

    static void fragment(RepairFixture fixture, long bytes) throws Exception {
        assertTrue(fixture.clients.writeHistory(bytes).isPresent());
        fixture.settle();
        SimulatedHost host = fixture.hosts.get(0);
        fixture.etcd
                .connections(host.name(), fixture.scheduler.newProcess("client"))
                .get(host.agentEndpoint())
                .compact(host.data().orElseThrow().revision(), Duration.ofSeconds(10));
        fixture.settle();
    }

    private static long fragmentedMembers(RepairFixture fixture) {
        return fixture.hosts.stream()
                .map(host -> host.data().orElseThrow())
                .filter(data -> data.dbSize() - data.dbSizeInUse() > 10 * MIB)
                .count();
    }

    /** Returns the states of the rollouts that are stored in etcd, latest first. */
    private static List<RolloutState> rollouts(RepairFixture fixture) {
        return fixture.etcd.committedKeys(SimulatedAgent.KEYS.rollouts()).stream()
                .filter(key -> !key.key().equals(SimulatedAgent.KEYS.currentRollout()))
                .map(AgentSimulationTest::parseRollout)
                .sorted(Comparator.comparing(RolloutView::id).reversed())
                .map(RolloutView::state)
                .toList();
    }

    /** Starts a rollout and follows it until it has ended or is paused, as etcd-agentctl does. */
    private static RolloutView run(RepairFixture fixture, SimulatedHost host, RolloutRequest request) throws Exception {
        RolloutView rollout = host.call(api -> api.rollouts().startRollout(request, Optional.empty(), TIMER))
                .orElseThrow();
        String id = rollout.id();
        long deadline = fixture.scheduler.deadlineAfter(Duration.ofMinutes(30));
        while (!rollout.isIdle()) {
            assertTrue(fixture.scheduler.nanos() < deadline, rollout.toString());
            fixture.scheduler.sleep(Duration.ofSeconds(2), "follow the rollout");
            try {
                rollout = host.call(api -> api.rollouts().rollout(id)).orElse(rollout);
            } catch (ApiException e) {
                fixture.scheduler.record("the rollout is unreadable for now:", e);
            }
        }
        return rollout;
    }

    private static RolloutView assertEnds(RolloutState state, RepairFixture fixture, RolloutRequest request)
            throws Exception {
        RolloutView rollout = run(fixture, fixture.hosts.get(0), request);
        assertEquals(state, rollout.state(), rollout::toString);
        return rollout;
    }

    /** Fires the timer of each host after a random delay, and asserts that all succeed with one rollout. */
    private static void fireAllTimers(Scheduler scheduler, Duration maxDelay) throws Exception {
        RepairFixture fixture = cluster(scheduler, 100 * MIB, 300 * MIB);
        assertEquals(3, fragmentedMembers(fixture));
        // A member without the tool is defragmented online, so both methods occur.
        fixture.hosts.stream()
                .filter(host -> fixture.random.nextBoolean())
                .forEach(host -> host.disk().delete("/usr/bin", "etcdutl"));
        List<RolloutState> results = new ArrayList<>();
        for (SimulatedHost host : fixture.hosts) {
            host.newUserProcess().start("timer", () -> {
                scheduler.sleep(
                        maxDelay.multipliedBy(fixture.random.nextInt(1001)).dividedBy(1000), "the timer's delay");
                results.add(
                        assertDoesNotThrow(() -> run(fixture, host, REQUEST)).state());
            });
        }

        fixture.await("all timers have ended", () -> results.size() == 3);

        assertEquals(List.of(RolloutState.SUCCEEDED, RolloutState.SUCCEEDED, RolloutState.SUCCEEDED), results);
        assertEquals(List.of(RolloutState.SUCCEEDED), rollouts(fixture));
        assertEquals(0, fragmentedMembers(fixture));
    }

    @Test
    @Tag("sample")
    void timers_atSameMoment_shareOneRollout() {
        Scheduler.runMany(2, scheduler -> fireAllTimers(scheduler, Duration.ZERO));
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 20, 120})
    void timers_staggered_shareOneRollout(int seconds) {
        Scheduler.runMany(Scheduler.longRuns(25), scheduler -> fireAllTimers(scheduler, Duration.ofSeconds(seconds)));
    }

    @Test
    void timer_agentCrashes_defragmentsAllMembers() {
        Scheduler.runMany(Scheduler.longRuns(10), scheduler -> {
            RepairFixture fixture = cluster(scheduler, MIB, 300 * MIB);
            scheduler.newProcess("fault").start("crash", () -> {
                fixture.await("a member is defragmented", () -> fragmentedMembers(fixture) < 3);
                fixture.pick(fixture.hosts).crash(Duration.ofSeconds(1));
            });

            assertEnds(RolloutState.SUCCEEDED, fixture, REQUEST);

            assertEquals(0, fragmentedMembers(fixture));
        });
    }

    @ParameterizedTest
    @CsvSource({"1, 90", "400, 300"})
    void timer_littleToGain_succeedsAndStoresNothing(long liveMib, long historyMib) {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = cluster(scheduler, liveMib * MIB, historyMib * MIB);

            RolloutView result = assertEnds(RolloutState.SUCCEEDED, fixture, REQUEST);

            assertEquals("No member requires a defragmentation.", result.message());
            assertEquals(List.of(), rollouts(fixture));
            assertEquals(3, fragmentedMembers(fixture));
        });
    }

    @Test
    void timer_memberDown_isRefusedAndSucceedsNextTime() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = cluster(scheduler, MIB, 300 * MIB);
            fixture.hosts.get(1).unit().stopManually();
            fixture.settle();

            assertThrows(ApiException.class, () -> run(fixture, fixture.hosts.get(0), REQUEST));
            assertEquals(List.of(), rollouts(fixture));

            fixture.hosts.get(1).unit().startManually();
            scheduler.sleep(Duration.ofMinutes(1), "until the next time");
            assertEnds(RolloutState.SUCCEEDED, fixture, REQUEST);
            assertEquals(0, fragmentedMembers(fixture));
        });
    }

    @Test
    void timer_membersLackDiskSpace_failsWithoutBlockingRestart() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = cluster(scheduler, MIB, 300 * MIB);
            long freeBytes =
                    fixture.hosts.get(0).disk().volume(SimulatedDisk.Area.DATA).getUsableSpace();
            assertTrue(fixture.clients.writeLiveData(freeBytes + 1).isPresent());
            fragment(fixture, 2 * freeBytes);

            assertEnds(RolloutState.FAILED, fixture, REQUEST);

            assertEquals(3, fragmentedMembers(fixture));
            assertEnds(RolloutState.SUCCEEDED, fixture, RolloutRequest.of(RolloutKind.RESTART));
        });
    }

    @Test
    void timer_memberSendsSnapshot_skipsOnlyThatMemberUntilNextTime() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = cluster(scheduler, MIB, 300 * MIB);
            fixture.node(fixture.hosts.get(1)).setSnapshotsInFlight(1);

            RolloutView result = assertEnds(RolloutState.FAILED, fixture, REQUEST);

            assertTrue(result.message().contains("was refused on host2"), result::message);
            assertEquals(1, fragmentedMembers(fixture));

            fixture.node(fixture.hosts.get(1)).setSnapshotsInFlight(0);
            fixture.settle();
            assertEnds(RolloutState.SUCCEEDED, fixture, REQUEST);
            assertEquals(0, fragmentedMembers(fixture));
        });
    }
}
