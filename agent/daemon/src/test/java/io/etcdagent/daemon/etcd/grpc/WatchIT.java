package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection.Watch;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.RecordingWatchListener;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.testing.DisruptibleClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

@ExtendWith(DisruptibleClusterExtension.class)
@Tag("ci")
class WatchIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final String PREFIX = "/watched/";

    private LocalCluster cluster;
    private TestConnections connections;
    private final RecordingWatchListener listener = new RecordingWatchListener();

    @BeforeEach
    void open(LocalCluster cluster) {
        this.cluster = cluster;
        connections = TestConnections.plain();
    }

    @AfterEach
    void close() {
        connections.close();
    }

    private long write(String key) throws EtcdException {
        return connections
                .to(cluster.leader())
                .commit(Transaction.begin().put(key, "x"), TIMEOUT)
                .revision();
    }

    private static void awaitWatchers(EtcdProcess member, int count) {
        Await.until(
                "watchers on " + member,
                TIMEOUT,
                () -> member.metric("etcd_debugging_mvcc_watcher_total", ""),
                watchers -> watchers == count);
    }

    @Test
    void watch_reportsChangesUnderPrefix() throws EtcdException {
        connections.to(cluster.member(0)).watch(PREFIX, listener);
        listener.awaitStart();
        write("/unwatched");
        write(PREFIX + "a");
        listener.awaitChanges(1);
        connections.to(cluster.member(1)).commit(Transaction.begin().delete(PREFIX + "a"), TIMEOUT);
        listener.awaitChanges(2);
        assertEquals(List.of(), listener.errors());
    }

    @Test
    void close_removesWatcherAndStopsCallbacks() throws EtcdException {
        EtcdProcess member = cluster.member(0);
        awaitWatchers(member, 0);
        Watch watch = connections.to(member).watch(PREFIX, listener);
        listener.awaitStart();
        awaitWatchers(member, 1);
        watch.close();
        awaitWatchers(member, 0);
        // Write through the same member, so that the change is applied before the second watch starts.
        connections.to(member).commit(Transaction.begin().put(PREFIX + "a", "x"), TIMEOUT);
        RecordingWatchListener secondListener = new RecordingWatchListener();
        connections.to(member).watch(PREFIX, secondListener);
        secondListener.awaitStart();
        write(PREFIX + "b");
        secondListener.awaitChanges(1);
        assertEquals(0, listener.changes());
        assertEquals(List.of(), listener.errors());
    }

    @Test
    void watch_memberKilled_failsImmediately() {
        EtcdProcess member = cluster.member(0);
        connections.to(member).watch(PREFIX, listener);
        listener.awaitStart();
        member.kill();
        EtcdException error = listener.awaitError(TIMEOUT);
        assertEquals(Kind.UNREACHABLE, error.kind());
        assertTrue(
                error.getMessage().startsWith("connection closed: ")
                        && error.getMessage().endsWith(" (" + member.clientUrl() + ")"),
                error.getMessage());

        RecordingWatchListener nextListener = new RecordingWatchListener();
        connections.to(member).watch(PREFIX, nextListener);
        assertEquals(Kind.UNREACHABLE, nextListener.awaitError(TIMEOUT).kind());
        assertFalse(nextListener.hasStarted());
    }

    @Test
    void watch_memberLosesLeader_fails() {
        EtcdProcess member = cluster.leader();
        connections.to(member).watch(PREFIX, listener);
        listener.awaitStart();
        cluster.followers().forEach(EtcdProcess::kill);
        EtcdException error = listener.awaitError(Duration.ofSeconds(20));
        assertEquals(Kind.NO_LEADER, error.kind(), error.getMessage());
    }

    /** gRPC sends the first keepalive ping after ten seconds. */
    @Tag("long")
    @Test
    void watch_frozenMember_failsWithin30Seconds() {
        EtcdProcess member = cluster.member(0);
        connections.to(member).watch(PREFIX, listener);
        listener.awaitStart();
        member.pause();
        assertEquals(
                Kind.UNREACHABLE, listener.awaitError(Duration.ofSeconds(30)).kind());
    }

    @Test
    void watch_connectionsClosed_fails() {
        connections.to(cluster.member(0)).watch(PREFIX, listener);
        listener.awaitStart();
        connections.close();
        listener.awaitError(TIMEOUT);
    }
}
