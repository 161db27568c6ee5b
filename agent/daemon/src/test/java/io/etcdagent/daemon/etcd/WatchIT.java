package io.etcdagent.daemon.etcd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.EtcdConnection.Watch;
import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.testing.BreakableMembers;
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

@ExtendWith(BreakableMembers.class)
class WatchIT {

    private static final Duration DEADLINE = Duration.ofSeconds(10);
    private static final String PREFIX = "/watched/";

    private LocalCluster cluster;
    private TestConnections connections;
    private final RecordedWatch seen = new RecordedWatch();

    @BeforeEach
    void open(LocalCluster breakable) {
        cluster = breakable;
        connections = TestConnections.plain();
    }

    @AfterEach
    void close() {
        connections.close();
    }

    private long write(String key) throws EtcdException {
        return connections
                .to(cluster.leader())
                .commit(Transaction.begin().put(key, "x"), DEADLINE)
                .revision();
    }

    private static void awaitWatchers(EtcdProcess member, int count) {
        Await.until(
                "watchers at " + member,
                DEADLINE,
                () -> member.metric("etcd_debugging_mvcc_watcher_total", ""),
                watchers -> watchers == count);
    }

    @Test
    void aChangeUnderThePrefixIsReported() throws EtcdException {
        connections.to(cluster.member(0)).watch(PREFIX, seen);
        seen.awaitStart();
        write("/elsewhere");
        write(PREFIX + "a");
        seen.awaitChanges(1);
        connections.to(cluster.member(1)).commit(Transaction.begin().delete(PREFIX + "a"), DEADLINE);
        seen.awaitChanges(2);
        assertEquals(List.of(), seen.ends());
    }

    @Test
    void aClosedWatchIsGoneFromTheServerAndSilent() throws EtcdException {
        EtcdProcess member = cluster.member(0);
        awaitWatchers(member, 0);
        Watch watch = connections.to(member).watch(PREFIX, seen);
        seen.awaitStart();
        awaitWatchers(member, 1);
        watch.close();
        awaitWatchers(member, 0);
        // Written through this member, which has applied the change when it answers. Otherwise the second watch could
        // see it, too.
        connections.to(member).commit(Transaction.begin().put(PREFIX + "a", "x"), DEADLINE);
        RecordedWatch witness = new RecordedWatch();
        connections.to(member).watch(PREFIX, witness);
        witness.awaitStart();
        write(PREFIX + "b");
        witness.awaitChanges(1);
        assertEquals(0, seen.changes());
        assertEquals(List.of(), seen.ends());
    }

    @Test
    void aMemberThatStopsEndsTheWatchAndTheNextOneAtOnce() {
        EtcdProcess member = cluster.member(0);
        connections.to(member).watch(PREFIX, seen);
        seen.awaitStart();
        member.kill();
        EtcdException why = seen.awaitEnd(DEADLINE);
        assertEquals(Kind.UNREACHABLE, why.kind());
        assertTrue(
                why.getMessage().startsWith(member.clientUrl() + ": \"watch keys under /watched/\" failed: it "),
                why.getMessage());

        RecordedWatch next = new RecordedWatch();
        connections.to(member).watch(PREFIX, next);
        assertEquals(Kind.UNREACHABLE, next.awaitEnd(DEADLINE).kind());
        assertFalse(next.hasStarted());
    }

    @Test
    void aMemberThatLosesItsLeaderEndsTheWatch() {
        EtcdProcess member = cluster.leader();
        connections.to(member).watch(PREFIX, seen);
        seen.awaitStart();
        cluster.followers().forEach(EtcdProcess::kill);
        EtcdException why = seen.awaitEnd(Duration.ofSeconds(20));
        assertTrue(why.getMessage().contains("no leader"), why.getMessage());
    }

    /** gRPC probes a silent connection after ten seconds, and no sooner. */
    @Tag("long")
    @Test
    void aFrozenMemberEndsTheWatchWithinHalfAMinute() {
        EtcdProcess member = cluster.member(0);
        connections.to(member).watch(PREFIX, seen);
        seen.awaitStart();
        member.pause();
        assertEquals(Kind.UNREACHABLE, seen.awaitEnd(Duration.ofSeconds(30)).kind());
    }

    @Test
    void closingTheConnectionsEndsTheWatch() {
        connections.to(cluster.member(0)).watch(PREFIX, seen);
        seen.awaitStart();
        connections.close();
        seen.awaitEnd(DEADLINE);
    }
}
