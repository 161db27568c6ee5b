package io.etcdagent.daemon.coordination;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.coordination.SharedState.CachedDisruption.Content;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.testing.QuickTime;
import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.daemon.testing.TestTime;
import io.etcdagent.daemon.time.Time;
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

/** Tests the cache with a real etcd. A test can hide its members: then no call is possible, but the watch continues. */
@ExtendWith(SharedClusters.class)
final class SharedStateIT {

    private static final Duration SOON = Duration.ofSeconds(30);
    private static final Duration HOUR = Duration.ofHours(1);
    private static final String UNREACHABLE = "unreachable";

    private record Watched(URI member, EtcdConnection.WatchListener listener) {}

    private final AtomicLong ahead = new AtomicLong();
    private final List<EtcdConnection> asked = new CopyOnWriteArrayList<>();
    private final List<Watched> watches = new CopyOnWriteArrayList<>();
    private Cluster cluster;
    private SharedState state;

    @BeforeEach
    void connect(LocalCluster shared) throws Exception {
        cluster = new Cluster(shared, "/shared-state");
        cluster.etcd().commit(Transaction.begin().delete(cluster.keys().disruption()), Cluster.CALL);
        cluster.etcd().members().forEach(member -> asked.add(noting(member)));
        state = state(Duration.ofMillis(20));
    }

    /** Reads the record at this interval, and whenever the watch reports a change. */
    private SharedState state(Duration interval) {
        return state(interval, new TestTime(() -> System.nanoTime() + ahead.get()));
    }

    private SharedState state(Duration interval, Time time) {
        return new SharedState(
                new EtcdFailover(() -> asked, Duration.ofSeconds(10), System::nanoTime),
                cluster.keys(),
                Cluster.CALL,
                interval,
                time);
    }

    /** Wraps the member and remembers its watches, so that a test can end them. */
    private EtcdConnection noting(EtcdConnection member) {
        return (EtcdConnection) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {EtcdConnection.class}, (proxy, method, arguments) -> {
                    if (method.getName().equals("watch")) {
                        watches.add(new Watched(member.endpoint(), (EtcdConnection.WatchListener) arguments[1]));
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
        cluster.close();
    }

    @Test
    void beforeTheFirstLookNothingIsKnown() {
        CachedDisruption latest = state.disruption();

        assertEquals(new Content.NeverRead(), latest.content());
        ahead.set(HOUR.toNanos());
        assertTrue(state.disruption().age().compareTo(HOUR) >= 0);
    }

    @Test
    void theWatchTellsOfTheRecordLongBeforeTheNextLook() throws Exception {
        state = state(HOUR);
        state.start();
        awaitContent(new Content.NoRecord());

        put(VersionedJson.write(disruption()));
        DisruptionRecord.Standing standing = cluster.record().read().orElseThrow();
        awaitContent(new Content.Present(standing));

        cluster.record().clear(standing.token());
        awaitContent(new Content.NoRecord());
    }

    @Test
    void whatHasNotChangedIsNotReadAgainForAMinuteAndWhatHasIsReadAtOnce() throws Exception {
        put("one");
        state.start();
        Await.until("what was read is kept", SOON, this::readWithoutEtcd, "one"::equals);
        List<EtcdConnection> all = List.copyOf(asked);
        asked.clear();

        cluster.etcd().commit(Transaction.begin().put(cluster.keys().highWaters() + "1", "of others"), Cluster.CALL);
        assertEquals("one", read());
        put("two");
        Await.until("the change is heard", SOON, this::read, UNREACHABLE::equals);
        asked.addAll(all);
        Await.until("it is read and kept", SOON, this::readWithoutEtcd, "two"::equals);

        asked.clear();
        ahead.set(Duration.ofMinutes(2).toNanos());
        assertEquals(UNREACHABLE, read());
    }

    /** A change without an active watch would never be reported. */
    @Test
    void aWatchThatEndsIsBegunAtAnotherMemberAndAllIsReadAnew() throws Exception {
        put("one");
        state.start();
        Await.until("what was read is kept", SOON, this::readWithoutEtcd, "one"::equals);
        Watched first = watches.get(0);

        first.listener().ended(new EtcdException(EtcdException.Kind.UNREACHABLE, "ended by a test"));

        Await.until("another watch is begun", SOON, () -> watches.size() > 1);
        assertNotEquals(first.member(), watches.get(1).member());
        Await.until("what was read is kept again", SOON, this::readWithoutEtcd, "one"::equals);
    }

    /**
     * For instance while a login is refused: otherwise all agents would make etcd check a wrong password several times
     * a second, forever.
     */
    @Test
    void whileEtcdCannotBeAskedItIsTriedLessAndLessOften() {
        List<Duration> pauses = new CopyOnWriteArrayList<>();
        asked.clear();
        state = state(Duration.ofSeconds(5), new QuickTime(System::nanoTime, pauses::add));

        state.start();

        Await.until("it has looked several times", SOON, () -> pauses.size() > 6);
        assertEquals(
                List.of(300, 600, 1200, 2400, 4800, 5000, 5000),
                pauses.stream().limit(7).map(pause -> (int) pause.toMillis()).toList());
    }

    @Test
    void withoutAnAnswerTheLastKnownRecordIsToldWithItsAge() throws Exception {
        put(VersionedJson.write(disruption()));
        Content present = new Content.Present(cluster.record().read().orElseThrow());
        state.start();
        awaitContent(present);

        asked.clear();
        ahead.set(HOUR.toNanos());
        Await.until(
                "a look fails", SOON, state::disruption, seen -> seen.failure().isPresent());
        // A look that succeeded may have been under way when the clock was moved first.
        ahead.set(2 * HOUR.toNanos());

        CachedDisruption old = state.disruption();
        assertEquals(present, old.content());
        assertTrue(old.age().compareTo(Duration.ofMinutes(59)) > 0, old.toString());
        assertTrue(old.failure().orElseThrow().contains("cannot be read"), old.toString());
    }

    @Test
    void aRecordOfAnotherVersionIsKnownAsOneThatIsNotUnderstood() throws Exception {
        state.start();
        put("{\"version\":2}");

        CachedDisruption seen = Await.until(
                "it is seen", SOON, state::disruption, latest -> latest.content() instanceof Content.NotUnderstood);
        assertTrue(((Content.NotUnderstood) seen.content()).why().contains("version 2"), seen.toString());
    }

    @Test
    void closingEndsTheThread() {
        // Other tests run agents in this process, too.
        Set<Thread> others = Thread.getAllStackTraces().keySet();
        state.start();
        awaitContent(new Content.NoRecord());
        Thread thread = Thread.getAllStackTraces().keySet().stream()
                .filter(each -> each.getName().equals("shared-state") && !others.contains(each))
                .findFirst()
                .orElseThrow();

        state.close();

        assertEquals(Thread.State.TERMINATED, thread.getState());
    }

    private void awaitContent(Content content) {
        Await.until(
                "what is known is " + content,
                SOON,
                state::disruption,
                latest -> latest.content().equals(content));
    }

    /**
     * Reads the value twice, the second time while no member can be asked. The first read only fills the cache if the
     * watch is active.
     */
    private String readWithoutEtcd() {
        read();
        List<EtcdConnection> all = List.copyOf(asked);
        asked.clear();
        String known = read();
        asked.addAll(all);
        return known;
    }

    private String read() {
        try {
            return state.get(cluster.keys().disruption(), Cluster.CALL)
                    .map(KeyValue::value)
                    .orElse("");
        } catch (EtcdException e) {
            return UNREACHABLE;
        }
    }

    private void put(String value) throws EtcdException {
        cluster.etcd().commit(Transaction.begin().put(cluster.keys().disruption(), value), Cluster.CALL);
    }

    private static Disruption disruption() {
        return Samples.disruption("op-1", OperationKind.STOP, Phase.STOP, "now");
    }
}
