package io.etcdagent.daemon.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.HealthMonitor.HealthCheckException;
import io.etcdagent.daemon.cluster.HealthReporter.OtherReasons;
import io.etcdagent.daemon.testing.TestUnit;
import io.etcdagent.daemon.time.SystemTime;
import io.etcdagent.daemon.unit.BootId;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.ManualCommands;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import io.etcdagent.protocol.HealthReport.ExternalChange;
import io.etcdagent.protocol.HealthReport.ExternalChangeKind;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** On a cluster with one member. */
class HealthMonitorIT {

    private static final Duration SOON = Duration.ofSeconds(30);
    private static final Duration SELDOM = Duration.ofHours(1);

    private static LocalCluster cluster;

    @TempDir
    Path state;

    @BeforeAll
    static void startMember() {
        cluster = LocalCluster.plain(1);
    }

    @AfterAll
    static void stopMember() {
        cluster.close();
    }

    @Test
    void aFreshCheckShowsWhatChangedJustBeforeAndThatNobodyHereBroughtItAbout() throws Exception {
        EtcdProcess member = cluster.createMember(0);
        try (TestObserver observer = TestObserver.beside(member, state);
                HealthMonitor monitor = monitor(observer, unit(), SELDOM)) {
            monitor.start();
            Await.until(
                    "the node is healthy",
                    SOON,
                    () -> {
                        assertTrue(monitor.fresh(SOON).unit().orElseThrow().isActive());
                        return monitor.report(OtherReasons.NONE).node().verdict();
                    },
                    Verdict.HEALTHY::equals);
            assertNull(monitor.report(OtherReasons.NONE).node().externalChange());

            member.stop();
            assertEquals(
                    ActiveState.INACTIVE,
                    monitor.fresh(SOON).unit().orElseThrow().activeState());
            assertEquals(
                    Verdict.UNAVAILABLE,
                    monitor.report(OtherReasons.NONE).node().verdict());
            assertEquals(
                    Verdict.UNAVAILABLE,
                    monitor.report(OtherReasons.NONE).cluster().verdict());
            ExternalChange told = Objects.requireNonNull(
                    monitor.report(OtherReasons.NONE).node().externalChange());
            assertEquals(ExternalChangeKind.STOPPED, told.kind());
        } finally {
            if (!member.isRunning()) {
                member.start();
                cluster.awaitHealthy(SOON);
            }
        }
    }

    /** Its result could be older than the request. */
    @Test
    void aLookThatIsUnderWayIsNotFresh() throws Exception {
        Semaphore begun = new Semaphore(0);
        Semaphore goOn = new Semaphore(0);
        AtomicInteger looks = new AtomicInteger();
        EtcdUnit slow = new TestUnit(() -> {
            int look = looks.incrementAndGet();
            begun.release();
            assertTrue(goOn.tryAcquire(SOON.toSeconds(), TimeUnit.SECONDS));
            return new UnitState(
                    ActiveState.ACTIVE, "look " + look, Optional.of("run"), Optional.empty(), 0, "success", 0, 0);
        });
        ExecutorService asking = Executors.newSingleThreadExecutor();
        try (TestObserver observer = TestObserver.beside(cluster.createMember(0), state);
                HealthMonitor monitor = monitor(observer, slow, SELDOM)) {
            monitor.start();
            assertTrue(begun.tryAcquire(SOON.toSeconds(), TimeUnit.SECONDS));
            AtomicReference<Thread> waiting = new AtomicReference<>();
            Future<HealthObservation> fresh = asking.submit(() -> {
                waiting.set(Thread.currentThread());
                return monitor.fresh(SOON);
            });
            Await.until(
                    "it waits",
                    SOON,
                    () -> waiting.get() != null && waiting.get().getState() == Thread.State.TIMED_WAITING);
            goOn.release(2);

            assertEquals("look 2", fresh.get().unit().orElseThrow().subState());
        } finally {
            asking.shutdownNow();
        }
    }

    @Test
    void beforeTheFirstLookNothingIsHealthyAndWhoWaitsInVainIsToldWhy() throws Exception {
        try (TestObserver observer = TestObserver.beside(cluster.createMember(0), state)) {
            HealthMonitor monitor = monitor(observer, unit(), SELDOM);
            assertEquals(
                    Verdict.UNAVAILABLE,
                    monitor.report(OtherReasons.NONE).node().verdict());
            assertEquals(
                    Verdict.UNAVAILABLE,
                    monitor.report(OtherReasons.NONE).cluster().verdict());
            HealthCheckException late =
                    assertThrows(HealthCheckException.class, () -> monitor.fresh(Duration.ofMillis(10)));
            assertTrue(String.valueOf(late.getMessage()).contains("10 ms"), late.toString());

            monitor.close();

            HealthCheckException over = assertThrows(HealthCheckException.class, () -> monitor.fresh(SOON));
            assertTrue(String.valueOf(over.getMessage()).contains("shutting down"), over.toString());
            HealthObservation blind = monitor.freshOrBlind();
            assertEquals(Optional.empty(), blind.unit());
            assertEquals(Optional.empty(), blind.cluster().members());
        }
    }

    @Test
    void itLooksAgainByItselfAfterTheInterval() throws Exception {
        try (TestObserver observer = TestObserver.beside(cluster.createMember(0), state);
                HealthMonitor monitor = monitor(observer, unit(), Duration.ofMillis(10))) {
            monitor.start();
            HealthObservation first = monitor.fresh(SOON);

            Await.until("a newer check", SOON, () -> !monitor.latest().equals(first));
        }
    }

    @Test
    void aSupervisorThatCannotBeAskedIsToldAndTheClusterIsStillSeen() throws Exception {
        // A fake, because only a broken systemd fails like this.
        EtcdUnit mute = new TestUnit(() -> {
            throw new UnitException("systemctl did not answer within 5 s");
        });
        try (TestObserver observer = TestObserver.beside(cluster.createMember(0), state);
                HealthMonitor monitor = monitor(observer, mute, SELDOM)) {
            monitor.start();
            Await.until(
                    "the cluster is healthy",
                    SOON,
                    () -> {
                        assertEquals(
                                Optional.of("systemctl did not answer within 5 s"),
                                monitor.fresh(SOON).unitFailure());
                        return monitor.report(OtherReasons.NONE).cluster().verdict();
                    },
                    Verdict.HEALTHY::equals);
            assertEquals(
                    Verdict.DEGRADED, monitor.report(OtherReasons.NONE).node().verdict());
        }
    }

    @Test
    void aDefectInOneLookIsToldAndDoesNotEndTheLooking() throws Exception {
        AtomicBoolean broken = new AtomicBoolean(true);
        // A fake, because a defect that we knew how to provoke would be fixed.
        EtcdUnit defective = new TestUnit(() -> {
            if (broken.get()) {
                throw new IllegalStateException("a defect");
            }
            return running(cluster.createMember(0));
        });
        try (TestObserver observer = TestObserver.beside(cluster.createMember(0), state);
                HealthMonitor monitor = monitor(observer, defective, SELDOM)) {
            monitor.start();
            HealthCheckException e = assertThrows(HealthCheckException.class, () -> monitor.fresh(SOON));
            assertTrue(
                    Objects.requireNonNull(e.getMessage()).contains("failed with an internal error"), e.getMessage());

            broken.set(false);
            assertTrue(monitor.fresh(SOON).unit().isPresent());
        }
    }

    @Test
    void closingEndsTheThreadEvenDuringALook() throws Exception {
        EtcdProcess member = cluster.createMember(0);
        member.pause();
        try (TestObserver observer = TestObserver.beside(member, state)) {
            // Agents of other tests run in this process too.
            Set<Thread> others = Thread.getAllStackTraces().keySet();
            HealthMonitor monitor = monitor(observer, unit(), SELDOM);
            monitor.start();
            Thread thread = Await.until("the thread runs", SOON, () -> healthThread(others), Optional::isPresent)
                    .orElseThrow();

            monitor.close();

            assertFalse(thread.isAlive());
        } finally {
            member.resume();
            cluster.awaitHealthy(SOON);
        }
    }

    /** Each call runs another program, which is too much for a state that hardly ever changes. */
    @Test
    void onlyWhoDecidesHasAUnitAskedWhoseProcessLives() throws Exception {
        AtomicInteger asked = new AtomicInteger();
        try (TestObserver observer = TestObserver.beside(cluster.createMember(0), state);
                HealthMonitor monitor = monitor(observer, unit(asked), SELDOM)) {
            monitor.start();
            monitor.fresh(SOON);
            int before = asked.get();

            HealthObservation glance = monitor.freshGlance(SOON);

            assertEquals(before, asked.get());
            assertTrue(glance.unit().orElseThrow().isActive());
            assertEquals(glance, monitor.latestFull());

            HealthObservation decisive = monitor.fresh(SOON);

            assertEquals(before + 1, asked.get());
            assertEquals(decisive, monitor.latestFull());
        }
    }

    private static Optional<Thread> healthThread(Set<Thread> others) {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().equals("health") && !others.contains(thread))
                .findFirst();
    }

    private HealthMonitor monitor(TestObserver observer, EtcdUnit unit, Duration interval) {
        NodeIdentity identity = new NodeIdentity(
                "host1", "test", "etcd.service", "child-process", ManualCommands.systemd("etcd.service"));
        return new HealthMonitor(
                observer.probe(),
                unit,
                new UnitHistory(
                        state,
                        identity,
                        new MemberCache(state, new SystemTime()),
                        BootId::read,
                        Optional::empty,
                        new SystemTime()),
                new HealthReporter(identity, Duration.ofSeconds(30)),
                interval,
                new SystemTime());
    }

    private static EtcdUnit unit() {
        return unit(new AtomicInteger());
    }

    /** @param asked counts how often the unit is asked for its state */
    private static EtcdUnit unit(AtomicInteger asked) {
        return new TestUnit(() -> {
            asked.incrementAndGet();
            return running(cluster.createMember(0));
        });
    }

    private static UnitState running(EtcdProcess member) {
        return member.isRunning()
                ? new UnitState(
                        ActiveState.ACTIVE,
                        "running",
                        Optional.of("run"),
                        Optional.empty(),
                        member.pid(),
                        "success",
                        0,
                        0)
                : new UnitState(ActiveState.INACTIVE, "dead", Optional.empty(), Optional.empty(), 0, "success", 0, 0);
    }
}
