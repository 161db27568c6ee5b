package io.etcdagent.daemon.cluster.coordination;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption.State;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LocalCluster;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests the cache on a real cluster. Clearing {@code reachableMembers} blocks new calls but keeps the watch open. */
@ExtendWith(SharedClusterExtension.class)
final class SharedStateIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Duration HOUR = Duration.ofHours(1);
    private static final String UNREACHABLE = "unreachable";

    private record RecordedWatch(URI member, EtcdConnection.WatchListener listener) {}

    private final AtomicLong clockOffset = new AtomicLong();
    private final List<EtcdConnection> reachableMembers = new CopyOnWriteArrayList<>();
    private final List<RecordedWatch> watches = new CopyOnWriteArrayList<>();
    private CoordinationFixture fixture;
    private SharedState state;

    @BeforeEach
    void connect(LocalCluster sharedCluster) throws Exception {
        fixture = new CoordinationFixture(sharedCluster, "/shared-state");
        fixture.etcd()
                .commit(Transaction.begin().delete(fixture.keys().disruption()), CoordinationFixture.CALL_TIMEOUT);
        fixture.etcd().members().forEach(member -> reachableMembers.add(recordWatches(member)));
        state = state(Duration.ofMillis(20));
    }

    /** Returns a cache that polls the disruption record at the given interval. */
    private SharedState state(Duration interval) {
        return state(interval, new FakeTime(() -> System.nanoTime() + clockOffset.get()));
    }

    private SharedState state(Duration interval, Time time) {
        return new SharedState(
                new EtcdFailover(() -> reachableMembers, Duration.ofSeconds(10), System::nanoTime),
                fixture.keys(),
                CoordinationFixture.CALL_TIMEOUT,
                interval,
                time);
    }

    /** Wraps the connection to record its watches, so that a test can end them. */
    private EtcdConnection recordWatches(EtcdConnection member) {
        return (EtcdConnection) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {EtcdConnection.class}, (proxy, method, arguments) -> {
                    if (method.getName().equals("watch")) {
                        watches.add(new RecordedWatch(member.endpoint(), (EtcdConnection.WatchListener) arguments[1]));
                    }
                    try {
                        return method.invoke(member, arguments);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
    }

    @AfterEach
    void disconnect() {
        state.close();
        fixture.close();
    }

    @Test
    void disruption_beforeFirstPoll_isNeverRead() {
        CachedDisruption latest = state.disruption();

        assertEquals(new State.NeverRead(), latest.state());
        clockOffset.set(HOUR.toNanos());
        assertTrue(state.disruption().age().compareTo(HOUR) >= 0);
    }

    @Test
    void disruption_recordChanges_updatesBeforeNextPoll() throws Exception {
        state = state(HOUR);
        state.start();
        awaitState(new State.Absent());

        put(VersionedJson.write(StoredFormat.DISRUPTION, disruption()));
        DisruptionRecord.StoredDisruption stored = fixture.record().read().orElseThrow();
        awaitState(new State.Present(stored));

        fixture.record().clear(stored.token());
        awaitState(new State.Absent());
    }

    @Test
    void get_cachesUntilChangeOrExpiry() throws Exception {
        put("one");
        state.start();
        Await.until("the value is cached", TIMEOUT, this::readFromCache, "one"::equals);
        List<EtcdConnection> members = List.copyOf(reachableMembers);
        reachableMembers.clear();

        fixture.etcd()
                .commit(
                        Transaction.begin().put(fixture.keys().highWaterMarks() + "1", "unrelated"),
                        CoordinationFixture.CALL_TIMEOUT);
        assertEquals("one", read());
        put("two");
        Await.until("the entry is invalidated", TIMEOUT, this::read, UNREACHABLE::equals);
        reachableMembers.addAll(members);
        Await.until("the new value is cached", TIMEOUT, this::readFromCache, "two"::equals);

        reachableMembers.clear();
        clockOffset.set(Duration.ofMinutes(2).toNanos());
        assertEquals(UNREACHABLE, read());
    }

    /** Changes made while there is no watch would otherwise be missed. */
    @Test
    void watch_ends_reconnectsToAnotherMemberAndReloads() throws Exception {
        put("one");
        state.start();
        Await.until("the value is cached", TIMEOUT, this::readFromCache, "one"::equals);
        RecordedWatch first = watches.get(0);

        first.listener().onError(new EtcdException(EtcdException.Kind.UNREACHABLE, "injected failure"));

        Await.until("a new watch is started", TIMEOUT, () -> watches.size() > 1);
        assertNotEquals(first.member(), watches.get(1).member());
        Await.until("the value is cached again", TIMEOUT, this::readFromCache, "one"::equals);
    }

    /** Without backoff, an agent with a wrong password would try to authenticate several times per second. */
    @Test
    void poll_etcdUnreachable_backsOffExponentially() {
        List<Duration> delays = new CopyOnWriteArrayList<>();
        reachableMembers.clear();
        state = state(Duration.ofSeconds(5), new AcceleratedTime(System::nanoTime, delays::add));

        state.start();

        Await.until("several polls have run", TIMEOUT, () -> delays.size() > 6);
        assertEquals(
                List.of(300, 600, 1200, 2400, 4800, 5000, 5000),
                delays.stream().limit(7).map(delay -> (int) delay.toMillis()).toList());
    }

    @Test
    void disruption_etcdUnreachable_returnsCachedRecordWithAge() throws Exception {
        put(VersionedJson.write(StoredFormat.DISRUPTION, disruption()));
        State present = new State.Present(fixture.record().read().orElseThrow());
        state.start();
        awaitState(present);

        reachableMembers.clear();
        Await.until("a poll fails", TIMEOUT, () -> {
            // A read that is in progress during a clock jump fills the cache again.
            clockOffset.addAndGet(HOUR.toNanos());
            return state.disruption().failure().isPresent();
        });
        clockOffset.addAndGet(HOUR.toNanos());

        CachedDisruption stale = state.disruption();
        assertEquals(present, stale.state());
        assertTrue(stale.age().compareTo(Duration.ofMinutes(59)) > 0, stale.toString());
        assertTrue(stale.failure().orElseThrow().contains("Cannot read the disruption record"), stale.toString());
    }

    @Test
    void disruption_unsupportedVersion_isReportedAsUnsupported() throws Exception {
        state.start();
        put("{\"version\":2}");

        CachedDisruption cached = Await.until(
                "the record is reported as unsupported",
                TIMEOUT,
                state::disruption,
                latest -> latest.state() instanceof State.Unsupported);
        assertTrue(((State.Unsupported) cached.state()).reason().contains("version 2"), cached.toString());
    }

    @Test
    void close_stopsThread() {
        // Agents from other tests may be running in this JVM.
        Set<Thread> existingThreads = Thread.getAllStackTraces().keySet();
        state.start();
        awaitState(new State.Absent());
        Thread thread = Thread.getAllStackTraces().keySet().stream()
                .filter(candidate -> candidate.getName().equals("shared-state") && !existingThreads.contains(candidate))
                .findFirst()
                .orElseThrow();

        state.close();

        assertEquals(Thread.State.TERMINATED, thread.getState());
    }

    private void awaitState(State expected) {
        Await.until(
                "the cached state is " + expected,
                TIMEOUT,
                state::disruption,
                latest -> latest.state().equals(expected));
    }

    /**
     * Reads the value twice, the second time with all members unreachable. The first read populates the cache only if
     * the watch is established.
     */
    private String readFromCache() {
        read();
        List<EtcdConnection> members = List.copyOf(reachableMembers);
        reachableMembers.clear();
        String value = read();
        reachableMembers.addAll(members);
        return value;
    }

    private String read() {
        try {
            return state.get(fixture.keys().disruption(), CoordinationFixture.CALL_TIMEOUT)
                    .map(KeyValue::value)
                    .orElse("");
        } catch (EtcdException e) {
            return UNREACHABLE;
        }
    }

    private void put(String value) throws EtcdException {
        fixture.etcd()
                .commit(Transaction.begin().put(fixture.keys().disruption(), value), CoordinationFixture.CALL_TIMEOUT);
    }

    private Disruption disruption() throws EtcdException {
        return fixture.disruption("op-1", OperationKind.STOP, Phase.STOP);
    }
}
