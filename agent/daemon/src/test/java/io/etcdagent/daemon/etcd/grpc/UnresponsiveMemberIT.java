package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.testing.DisruptibleClusterExtension;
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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests against members that are frozen, are down, or have lost quorum. */
@ExtendWith(DisruptibleClusterExtension.class)
@Tag("ci")
class UnresponsiveMemberIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final Duration SHORT_TIMEOUT = Duration.ofMillis(100);

    /** A generous upper bound for a call that times out, even on a busy machine. */
    private static final Duration MAX_CALL_DURATION = Duration.ofSeconds(30);

    private LocalCluster cluster;
    private TestConnections connections;

    private interface Call {
        void run(EtcdConnection connection) throws EtcdException;
    }

    @BeforeEach
    void start(LocalCluster cluster) {
        this.cluster = cluster;
        connections = TestConnections.plain();
    }

    @AfterEach
    void stop() {
        connections.close();
    }

    @Test
    void allCalls_frozenMember_timeOut() throws EtcdException {
        // Use a private cluster: the member may still apply these calls if it is resumed.
        try (LocalCluster privateCluster = LocalCluster.plain(1)) {
            EtcdConnection connection = connections.to(privateCluster.member(0));
            LeaseId lease = connection.grantLease(Duration.ofSeconds(60), TIMEOUT);
            privateCluster.member(0).pause();
            assertAllCallsTimeOut(connection, lease);
        }
    }

    private static void assertAllCallsTimeOut(EtcdConnection connection, LeaseId lease) {
        Map<String, Call> calls = Map.ofEntries(
                Map.entry("members", target -> target.members(SHORT_TIMEOUT)),
                Map.entry("status", target -> target.status(SHORT_TIMEOUT)),
                Map.entry("linearizableRead", target -> target.linearizableRead(SHORT_TIMEOUT)),
                Map.entry("alarms", target -> target.alarms(SHORT_TIMEOUT)),
                Map.entry("disarm", target -> target.disarm(new Alarm(new MemberId(1), "NOSPACE"), SHORT_TIMEOUT)),
                Map.entry(
                        "addMember",
                        target -> target.addMember(List.of(URI.create("http://127.0.0.1:1")), true, SHORT_TIMEOUT)),
                Map.entry("removeMember", target -> target.removeMember(new MemberId(1), SHORT_TIMEOUT)),
                Map.entry("promoteMember", target -> target.promoteMember(new MemberId(1), SHORT_TIMEOUT)),
                Map.entry("revision", target -> target.revision(SHORT_TIMEOUT)),
                Map.entry("hashKv", target -> target.hashKv(0, SHORT_TIMEOUT)),
                Map.entry("compact", target -> target.compact(1, SHORT_TIMEOUT)),
                Map.entry("defragment", target -> target.defragment(SHORT_TIMEOUT)),
                Map.entry("moveLeader", target -> target.moveLeader(new MemberId(1), SHORT_TIMEOUT)),
                Map.entry("get", target -> target.get("/a", SHORT_TIMEOUT)),
                Map.entry("list", target -> target.list("/a", SHORT_TIMEOUT)),
                Map.entry("commit", target -> target.commit(Transaction.begin().put("/a", "1"), SHORT_TIMEOUT)),
                Map.entry("grantLease", target -> target.grantLease(Duration.ofSeconds(5), SHORT_TIMEOUT)),
                Map.entry("keepAlive", target -> target.keepAlive(lease, SHORT_TIMEOUT)),
                Map.entry("revokeLease", target -> target.revokeLease(lease, SHORT_TIMEOUT)));
        calls.forEach((name, call) -> {
            long startNanos = System.nanoTime();
            EtcdException e = assertThrows(EtcdException.class, () -> call.run(connection), name);
            Duration elapsed = Duration.ofNanos(System.nanoTime() - startNanos);
            assertEquals(Kind.TIMEOUT, e.kind(), name);
            assertTrue(
                    elapsed.compareTo(SHORT_TIMEOUT.minusMillis(20)) >= 0, name + " timed out after only " + elapsed);
            assertTrue(elapsed.compareTo(MAX_CALL_DURATION) < 0, name + " took " + elapsed);
        });
    }

    @Test
    void noQuorum_localCallsSucceedAndReadsAreCanceledOnServer() throws Exception {
        EtcdProcess survivor = cluster.member(0);
        EtcdConnection connection = connections.to(survivor);
        MemberList membersBefore = connection.members(TIMEOUT);
        cluster.member(1).kill();
        cluster.member(2).kill();
        MemberStatus status = Await.until(
                "the leader is lost",
                TIMEOUT,
                () -> connection.status(TIMEOUT),
                current -> current.leader().isNone());
        assertTrue(status.errors().contains("etcdserver: no leader"), status.toString());
        assertEquals(membersBefore, connection.members(TIMEOUT));
        // At the start of the election, a read may fail with "leader changed" instead.
        Await.until("a read times out", TIMEOUT, () -> readErrorKind(connection, SHORT_TIMEOUT), Kind.TIMEOUT::equals);

        // Without cancellation, etcd would time out the read itself after a few seconds and return Unavailable.
        String rangeLabel = "grpc_method=\"Range\"";
        String unavailableLabel = "grpc_code=\"Unavailable\"," + rangeLabel;
        double unavailableBefore = survivor.metric("grpc_server_handled_total", unavailableLabel);
        // The timeout is long enough for the request to reach the server on a busy machine.
        assertEquals(Kind.TIMEOUT, readErrorKind(connection, Duration.ofSeconds(1)));
        Await.until(
                "the server has finished all reads",
                TIMEOUT,
                () -> survivor.metric("grpc_server_started_total", rangeLabel)
                        == survivor.metric("grpc_server_handled_total", rangeLabel));
        assertEquals(unavailableBefore, survivor.metric("grpc_server_handled_total", unavailableLabel));
    }

    private static Kind readErrorKind(EtcdConnection connection, Duration timeout) {
        return assertThrows(EtcdException.class, () -> connection.linearizableRead(timeout))
                .kind();
    }

    @Test
    void status_memberDown_failsFastAndReconnectsWithoutBackoff() throws EtcdException {
        EtcdProcess member = cluster.member(0);
        EtcdConnection connection = connections.to(member);
        connection.status(TIMEOUT);
        member.kill();
        // Keep calling during the outage until gRPC's reconnect backoff would exceed two seconds.
        long outageStartNanos = System.nanoTime();
        Await.until("three seconds of failed calls", TIMEOUT, () -> {
            EtcdException e = assertThrows(EtcdException.class, () -> connection.status(TIMEOUT));
            assertEquals(Kind.UNREACHABLE, e.kind());
            return System.nanoTime() - outageStartNanos > Duration.ofSeconds(3).toNanos();
        });
        member.start();
        // etcd serves /health slightly before it accepts client connections.
        Await.until("etcd accepts connections", TIMEOUT, () -> member.isHealthy() && isListening(member));
        // An earlier connection attempt may still be in flight and cause the next call to fail.
        AtomicInteger calls = new AtomicInteger();
        Await.until("a call succeeds", TIMEOUT, () -> {
            calls.incrementAndGet();
            return connection.status(TIMEOUT) != null;
        });
        assertTrue(calls.get() < 10, calls + " calls were needed, but each should have reconnected");
    }

    @Test
    void status_memberResumed_reusesConnection() throws EtcdException {
        EtcdProcess member = cluster.member(0);
        EtcdConnection connection = connections.to(member);
        connection.status(TIMEOUT);
        member.pause();
        assertThrows(EtcdException.class, () -> connection.status(SHORT_TIMEOUT));
        member.resume();
        assertEquals(new MemberId(member.id()), connection.status(TIMEOUT).memberId());
    }

    @Test
    void firstCall_frozenMember_endsOnTimeoutOrInterrupt() throws Exception {
        cluster.member(0).pause();
        EtcdConnection connection = connections.to(cluster.member(0));
        assertEquals(
                Kind.TIMEOUT,
                assertThrows(EtcdException.class, () -> connection.status(SHORT_TIMEOUT))
                        .kind());
        FutureTask<Boolean> call = new FutureTask<>(() -> {
            EtcdException e =
                    assertThrows(EtcdException.class, () -> connection.status(MAX_CALL_DURATION.multipliedBy(2)));
            assertEquals(Kind.UNREACHABLE, e.kind(), e.getMessage());
            return Thread.interrupted();
        });
        Thread caller = new Thread(call);
        caller.start();
        Await.until("the call blocks", TIMEOUT, () -> caller.getState() == Thread.State.WAITING);
        caller.interrupt();
        assertTrue(call.get(MAX_CALL_DURATION.toMillis(), TimeUnit.MILLISECONDS));
    }

    private static boolean isListening(EtcdProcess member) throws IOException {
        try (Socket socket = new Socket()) {
            socket.connect(
                    new InetSocketAddress(
                            member.clientUrl().getHost(), member.clientUrl().getPort()),
                    (int) TIMEOUT.toMillis());
            return true;
        }
    }
}
