package io.etcdagent.daemon.cluster.monitor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.monitor.HealthMonitor.HealthCheckException;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.health.report.TestReports;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.FakeUnit;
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

class HealthMonitorIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Duration LONG_INTERVAL = Duration.ofHours(1);

    private static LocalCluster cluster;

    @TempDir
    Path stateDirectory;

    @BeforeAll
    static void startMember() {
        cluster = LocalCluster.plain(1);
    }

    @AfterAll
    static void stopMember() {
        cluster.close();
    }

    @Test
    void refresh_etcdStoppedExternally_reportsUnavailable() throws Exception {
        EtcdProcess member = cluster.member(0);
        try (TestObserver observer = TestObserver.forMember(member, stateDirectory);
                HealthMonitor monitor = monitor(observer, unit(), LONG_INTERVAL)) {
            monitor.start((probed, onDemand) -> HealthCheck.of(probed));
            Await.until(
                    "the node is healthy",
                    TIMEOUT,
                    () -> {
                        assertTrue(monitor.refresh(TIMEOUT).unit().orElseThrow().isActive());
                        return TestReports.of(monitor.latest(), monitor.age(monitor.latest()))
                                .node()
                                .verdict();
                    },
                    Verdict.HEALTHY::equals);

            member.stop();
            assertEquals(
                    ActiveState.INACTIVE,
                    monitor.refresh(TIMEOUT).unit().orElseThrow().activeState());
            assertEquals(
                    Verdict.UNAVAILABLE,
                    TestReports.of(monitor.latest(), monitor.age(monitor.latest()))
                            .node()
                            .verdict());
            assertEquals(
                    Verdict.UNAVAILABLE,
                    TestReports.of(monitor.latest(), monitor.age(monitor.latest()))
                            .cluster()
                            .verdict());
        } finally {
            if (!member.isRunning()) {
                member.start();
                cluster.awaitHealthy(TIMEOUT);
            }
        }
    }

    /** The result of a check in progress could predate the request. */
    @Test
    void refresh_checkInProgress_waitsForNextCheck() throws Exception {
        Semaphore started = new Semaphore(0);
        Semaphore proceed = new Semaphore(0);
        AtomicInteger checkCount = new AtomicInteger();
        EtcdUnit slowUnit = new FakeUnit(() -> {
            int checkNumber = checkCount.incrementAndGet();
            started.release();
            assertTrue(proceed.tryAcquire(TIMEOUT.toSeconds(), TimeUnit.SECONDS));
            return new UnitState(
                    ActiveState.ACTIVE,
                    "check " + checkNumber,
                    Optional.of("invocation-1"),
                    Optional.empty(),
                    0,
                    ServiceResult.SUCCESS,
                    0,
                    0);
        });
        ExecutorService executor = Executors.newSingleThreadExecutor();
        try (TestObserver observer = TestObserver.forMember(cluster.member(0), stateDirectory);
                HealthMonitor monitor = monitor(observer, slowUnit, LONG_INTERVAL)) {
            monitor.start((probed, onDemand) -> HealthCheck.of(probed));
            assertTrue(started.tryAcquire(TIMEOUT.toSeconds(), TimeUnit.SECONDS));
            AtomicReference<Thread> waiter = new AtomicReference<>();
            Future<HealthObservation> result = executor.submit(() -> {
                waiter.set(Thread.currentThread());
                return monitor.refresh(TIMEOUT);
            });
            Await.until(
                    "the caller is waiting",
                    TIMEOUT,
                    () -> waiter.get() != null && waiter.get().getState() == Thread.State.TIMED_WAITING);
            proceed.release(2);

            assertEquals("check 2", result.get().unit().orElseThrow().subState());
        } finally {
            executor.shutdownNow();
        }
    }

    @Test
    void refresh_notStartedOrClosed_throwsWithReason() throws Exception {
        try (TestObserver observer = TestObserver.forMember(cluster.member(0), stateDirectory)) {
            HealthMonitor monitor = monitor(observer, unit(), LONG_INTERVAL);
            assertEquals(
                    Verdict.UNKNOWN,
                    TestReports.of(monitor.latest(), monitor.age(monitor.latest()))
                            .node()
                            .verdict());
            assertEquals(
                    Verdict.UNKNOWN,
                    TestReports.of(monitor.latest(), monitor.age(monitor.latest()))
                            .cluster()
                            .verdict());
            HealthCheckException timeout =
                    assertThrows(HealthCheckException.class, () -> monitor.refresh(Duration.ofMillis(10)));
            assertTrue(String.valueOf(timeout.getMessage()).contains("10 ms"), timeout.toString());

            monitor.close();

            HealthCheckException closed = assertThrows(HealthCheckException.class, () -> monitor.refresh(TIMEOUT));
            assertTrue(String.valueOf(closed.getMessage()).contains("shutting down"), closed.toString());
            HealthObservation observation = monitor.refreshOrUnknown();
            assertEquals(Optional.empty(), observation.unit());
            assertEquals(Optional.empty(), observation.cluster().members());
        }
    }

    @Test
    void start_checksPeriodically() throws Exception {
        try (TestObserver observer = TestObserver.forMember(cluster.member(0), stateDirectory);
                HealthMonitor monitor = monitor(observer, unit(), Duration.ofMillis(10))) {
            monitor.start((probed, onDemand) -> HealthCheck.of(probed));
            HealthObservation first = monitor.refresh(TIMEOUT);

            Await.until(
                    "another check completes", TIMEOUT, () -> !monitor.latest().equals(first));
        }
    }

    @Test
    void refresh_unitUnreadable_stillReportsCluster() throws Exception {
        // Use a fake, because a real unit fails like this only if systemd is broken.
        EtcdUnit unreadableUnit = new FakeUnit(() -> {
            throw new UnitException("systemctl timed out after 5 s");
        });
        try (TestObserver observer = TestObserver.forMember(cluster.member(0), stateDirectory);
                HealthMonitor monitor = monitor(observer, unreadableUnit, LONG_INTERVAL)) {
            monitor.start((probed, onDemand) -> HealthCheck.of(probed));
            Await.until(
                    "the cluster is healthy",
                    TIMEOUT,
                    () -> {
                        assertEquals(
                                Optional.of("systemctl timed out after 5 s"),
                                monitor.refresh(TIMEOUT).unitFailure().map(UnitException::getMessage));
                        return TestReports.of(monitor.latest(), monitor.age(monitor.latest()))
                                .cluster()
                                .verdict();
                    },
                    Verdict.HEALTHY::equals);
            assertEquals(
                    Verdict.DEGRADED,
                    TestReports.of(monitor.latest(), monitor.age(monitor.latest()))
                            .node()
                            .verdict());
        }
    }

    @Test
    void refresh_internalError_throwsAndKeepsChecking() throws Exception {
        AtomicBoolean broken = new AtomicBoolean(true);
        EtcdUnit failingUnit = new FakeUnit(() -> {
            if (broken.get()) {
                throw new IllegalStateException("injected failure");
            }
            return unitState(cluster.member(0));
        });
        try (TestObserver observer = TestObserver.forMember(cluster.member(0), stateDirectory);
                HealthMonitor monitor = monitor(observer, failingUnit, LONG_INTERVAL)) {
            monitor.start((probed, onDemand) -> HealthCheck.of(probed));
            HealthCheckException e = assertThrows(HealthCheckException.class, () -> monitor.refresh(TIMEOUT));
            assertTrue(
                    Objects.requireNonNull(e.getMessage()).contains("failed with an internal error"), e.getMessage());

            broken.set(false);
            assertTrue(monitor.refresh(TIMEOUT).unit().isPresent());
        }
    }

    @Test
    void close_duringCheck_stopsThread() throws Exception {
        EtcdProcess member = cluster.member(0);
        member.pause();
        try (TestObserver observer = TestObserver.forMember(member, stateDirectory)) {
            // Agents from other tests may be running in this JVM.
            Set<Thread> existingThreads = Thread.getAllStackTraces().keySet();
            HealthMonitor monitor = monitor(observer, unit(), LONG_INTERVAL);
            monitor.start((probed, onDemand) -> HealthCheck.of(probed));
            Thread thread = Await.until(
                            "the monitor thread is running",
                            TIMEOUT,
                            () -> healthThread(existingThreads),
                            Optional::isPresent)
                    .orElseThrow();

            monitor.close();

            assertFalse(thread.isAlive());
        } finally {
            member.resume();
            cluster.awaitHealthy(TIMEOUT);
        }
    }

    /** Each query forks systemctl, which is too expensive for a state that rarely changes. */
    @Test
    void refreshForDisplay_processAlive_doesNotQueryUnit() throws Exception {
        AtomicInteger queryCount = new AtomicInteger();
        try (TestObserver observer = TestObserver.forMember(cluster.member(0), stateDirectory);
                HealthMonitor monitor = monitor(observer, unit(queryCount), LONG_INTERVAL)) {
            monitor.start((probed, onDemand) -> HealthCheck.of(probed));
            monitor.refresh(TIMEOUT);
            int before = queryCount.get();

            HealthObservation forDisplay = monitor.refreshForDisplay(TIMEOUT);

            assertEquals(before, queryCount.get());
            assertTrue(forDisplay.unit().orElseThrow().isActive());
            assertEquals(forDisplay, monitor.latestFull());

            HealthObservation forDecision = monitor.refresh(TIMEOUT);

            assertEquals(before + 1, queryCount.get());
            assertEquals(forDecision, monitor.latestFull());
        }
    }

    private static Optional<Thread> healthThread(Set<Thread> existingThreads) {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().equals("health") && !existingThreads.contains(thread))
                .findFirst();
    }

    private HealthMonitor monitor(TestObserver observer, EtcdUnit unit, Duration interval) {

        return new HealthMonitor(observer.probe(), unit, interval, new SystemTime());
    }

    private static EtcdUnit unit() {
        return unit(new AtomicInteger());
    }

    /** Returns a unit that counts state queries. */
    private static EtcdUnit unit(AtomicInteger queryCount) {
        return new FakeUnit(() -> {
            queryCount.incrementAndGet();
            return unitState(cluster.member(0));
        });
    }

    private static UnitState unitState(EtcdProcess member) {
        return member.isRunning()
                ? new UnitState(
                        ActiveState.ACTIVE,
                        "running",
                        Optional.of("invocation-1"),
                        Optional.empty(),
                        member.pid(),
                        ServiceResult.SUCCESS,
                        0,
                        0)
                : new UnitState(
                        ActiveState.INACTIVE,
                        "dead",
                        Optional.empty(),
                        Optional.empty(),
                        0,
                        ServiceResult.SUCCESS,
                        0,
                        0);
    }
}
