package io.etcdagent.daemon.etcd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.testing.BreakableMembers;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Uses members that are frozen, down, or without a quorum. */
@ExtendWith(BreakableMembers.class)
class UnansweredCallIT {

    private static final Duration DEADLINE = Duration.ofSeconds(10);
    private static final Duration SHORT = Duration.ofMillis(100);

    /** Longer than any call with a deadline in this class can take, even on a busy machine. */
    private static final Duration HANG = Duration.ofSeconds(30);

    private LocalCluster cluster;
    private TestConnections connections;

    private interface Call {
        void run(EtcdConnection connection) throws EtcdException;
    }

    @BeforeEach
    void start(LocalCluster breakable) {
        cluster = breakable;
        connections = TestConnections.plain();
    }

    @AfterEach
    void stop() {
        connections.close();
    }

    @Test
    void everyCallToAFrozenMemberEndsAtItsDeadline() throws EtcdException {
        // When the member continues, it may still carry out these calls, so no other test may use it.
        try (LocalCluster single = LocalCluster.plain(1)) {
            EtcdConnection connection = connections.to(single.member(0));
            LeaseId lease = connection.grantLease(Duration.ofSeconds(60), DEADLINE);
            single.member(0).pause();
            everyCallEndsAtItsDeadline(connection, lease);
        }
    }

    private static void everyCallEndsAtItsDeadline(EtcdConnection connection, LeaseId lease) {
        Map<String, Call> calls = Map.ofEntries(
                Map.entry("members", to -> to.members(SHORT)),
                Map.entry("status", to -> to.status(SHORT)),
                Map.entry("linearizableRead", to -> to.linearizableRead(SHORT)),
                Map.entry("alarms", to -> to.alarms(SHORT)),
                Map.entry("disarm", to -> to.disarm(new Alarm(new MemberId(1), "NOSPACE"), SHORT)),
                Map.entry("addMember", to -> to.addMember(List.of(URI.create("http://127.0.0.1:1")), true, SHORT)),
                Map.entry("removeMember", to -> to.removeMember(new MemberId(1), SHORT)),
                Map.entry("promoteMember", to -> to.promoteMember(new MemberId(1), SHORT)),
                Map.entry("revision", to -> to.revision(SHORT)),
                Map.entry("hashKv", to -> to.hashKv(0, SHORT)),
                Map.entry("compact", to -> to.compact(1, SHORT)),
                Map.entry("defragment", to -> to.defragment(SHORT)),
                Map.entry("moveLeader", to -> to.moveLeader(new MemberId(1), SHORT)),
                Map.entry("get", to -> to.get("/a", SHORT)),
                Map.entry("list", to -> to.list("/a", SHORT)),
                Map.entry("commit", to -> to.commit(Transaction.begin().put("/a", "1"), SHORT)),
                Map.entry("grantLease", to -> to.grantLease(Duration.ofSeconds(5), SHORT)),
                Map.entry("keepAlive", to -> to.keepAlive(lease, SHORT)),
                Map.entry("revokeLease", to -> to.revokeLease(lease, SHORT)));
        calls.forEach((name, call) -> {
            long begin = System.nanoTime();
            EtcdException failure = assertThrows(EtcdException.class, () -> call.run(connection), name);
            Duration took = Duration.ofNanos(System.nanoTime() - begin);
            assertEquals(Kind.TIMEOUT, failure.kind(), name);
            assertTrue(took.compareTo(SHORT.minusMillis(20)) >= 0, name + " gave up after " + took);
            assertTrue(took.compareTo(HANG) < 0, name + " took " + took);
        });
    }

    @Test
    void withoutAQuorumAMemberTellsItsStatusAndMembersAndNoReadOutlivesItsDeadline() throws Exception {
        EtcdProcess last = cluster.member(0);
        EtcdConnection connection = connections.to(last);
        MemberList before = connection.members(DEADLINE);
        cluster.member(1).kill();
        cluster.member(2).kill();
        MemberStatus status = Await.until(
                "the leader is lost",
                DEADLINE,
                () -> connection.status(DEADLINE),
                seen -> seen.leader().isNone());
        assertTrue(status.errors().contains("etcdserver: no leader"), status.toString());
        assertEquals(before, connection.members(DEADLINE));
        // At the start of the election, which nobody can win, a read may fail because the leader changed.
        Await.until("a read is not answered", DEADLINE, () -> failureOfARead(connection, SHORT), Kind.TIMEOUT::equals);

        // After some seconds etcd gives up a read by itself, and returns Unavailable.
        String reads = "grpc_method=\"Range\"";
        String givenUp = "grpc_code=\"Unavailable\"," + reads;
        double givenUpBefore = last.metric("grpc_server_handled_total", givenUp);
        // Long enough to reach the server on a busy machine.
        assertEquals(Kind.TIMEOUT, failureOfARead(connection, Duration.ofSeconds(1)));
        Await.until(
                "every read has ended at the server",
                DEADLINE,
                () -> last.metric("grpc_server_started_total", reads)
                        == last.metric("grpc_server_handled_total", reads));
        assertEquals(givenUpBefore, last.metric("grpc_server_handled_total", givenUp));
    }

    private static Kind failureOfARead(EtcdConnection connection, Duration deadline) {
        return assertThrows(EtcdException.class, () -> connection.linearizableRead(deadline))
                .kind();
    }

    @Test
    void aMemberThatIsDownIsUnreachableAtOnceAndReachedAtOnceWhenItIsBack() throws EtcdException {
        EtcdProcess member = cluster.member(0);
        EtcdConnection connection = connections.to(member);
        connection.status(DEADLINE);
        member.kill();
        // Enough failed attempts to let gRPC's back-off grow to more than two seconds.
        long outage = System.nanoTime();
        Await.until("three seconds of failed calls", DEADLINE, () -> {
            EtcdException failure = assertThrows(EtcdException.class, () -> connection.status(DEADLINE));
            assertEquals(Kind.UNREACHABLE, failure.kind());
            return System.nanoTime() - outage > Duration.ofSeconds(3).toNanos();
        });
        member.start();
        // etcd serves its metrics and its health a little earlier than its clients.
        Await.until("etcd serves", DEADLINE, () -> member.isHealthy() && listens(member));
        // A connection attempt that gRPC started before etcd listened may still be running, and then makes the next
        // call fail.
        AtomicInteger calls = new AtomicInteger();
        Await.until("a call is answered", DEADLINE, () -> {
            calls.incrementAndGet();
            return connection.status(DEADLINE) != null;
        });
        assertTrue(calls.get() < 10, calls + " calls, each of which should have dialled");
    }

    @Test
    void aThawedMemberAnswersAgainOnTheSameConnection() throws EtcdException {
        EtcdProcess member = cluster.member(0);
        EtcdConnection connection = connections.to(member);
        connection.status(DEADLINE);
        member.pause();
        assertThrows(EtcdException.class, () -> connection.status(SHORT));
        member.resume();
        assertEquals(new MemberId(member.id()), connection.status(DEADLINE).memberId());
    }

    @Test
    void aCallToAFrozenMemberThatWasNeverSpokenToEndsAtItsDeadlineOrWhenItIsInterrupted() throws Exception {
        cluster.member(0).pause();
        EtcdConnection connection = connections.to(cluster.member(0));
        assertEquals(
                Kind.TIMEOUT,
                assertThrows(EtcdException.class, () -> connection.status(SHORT))
                        .kind());
        FutureTask<Boolean> call = new FutureTask<>(() -> {
            EtcdException failure = assertThrows(EtcdException.class, () -> connection.status(HANG.multipliedBy(2)));
            assertEquals(Kind.UNREACHABLE, failure.kind(), failure.getMessage());
            return Thread.interrupted();
        });
        Thread caller = new Thread(call);
        caller.start();
        Await.until("the call waits", DEADLINE, () -> caller.getState() == Thread.State.WAITING);
        caller.interrupt();
        assertTrue(call.get(HANG.toMillis(), TimeUnit.MILLISECONDS));
    }

    private static boolean listens(EtcdProcess member) throws IOException {
        try (Socket socket = new Socket()) {
            socket.connect(
                    new InetSocketAddress(
                            member.clientUrl().getHost(), member.clientUrl().getPort()),
                    (int) DEADLINE.toMillis());
            return true;
        }
    }
}
