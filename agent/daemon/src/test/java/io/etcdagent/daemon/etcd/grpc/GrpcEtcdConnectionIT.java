package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.HeldWrite;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.testing.DatabaseFragmenter;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.net.URI;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests against a real etcd. {@code SimulatedEtcdIT} covers keys, transactions and leases in depth. */
@ExtendWith(SharedClusterExtension.class)
class GrpcEtcdConnectionIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private final LocalCluster cluster;
    private final TestConnections connections = TestConnections.plain();

    GrpcEtcdConnectionIT(LocalCluster cluster) {
        this.cluster = cluster;
    }

    @AfterEach
    void disconnect() {
        connections.close();
    }

    private EtcdConnection connection() {
        return connections.to(cluster.member(0));
    }

    private static Kind errorKind(Call call) {
        return assertThrows(EtcdException.class, call::run).kind();
    }

    private interface Call {
        void run() throws EtcdException;
    }

    @Test
    void members_returnsNamesAndUrls() throws EtcdException {
        MemberList members = connection().members(TIMEOUT);
        assertEquals(2, members.quorum());
        for (EtcdProcess member : cluster.members()) {
            Member listedMember = members.find(new MemberId(member.id())).orElseThrow();
            assertEquals(member.name(), listedMember.name());
            assertEquals(List.of(member.clientUrl()), listedMember.clientUrls());
            assertEquals(List.of(member.peerUrl()), listedMember.peerUrls());
            assertFalse(listedMember.learner());
        }
    }

    @Test
    void status_allMembersReportSameLeader() throws EtcdException {
        MemberId leader = Await.until(
                        "all members report the current leader",
                        TIMEOUT,
                        this::reportedLeaders,
                        leaders -> leaders.size() == 1
                                && leaders.contains(
                                        new MemberId(cluster.leader().id())))
                .iterator()
                .next();
        for (EtcdProcess member : cluster.members()) {
            MemberStatus status = connections.to(member).status(TIMEOUT);
            assertEquals(new MemberId(member.id()), status.memberId());
            assertEquals(connection().members(TIMEOUT).clusterId(), status.clusterId());
            assertEquals(leader, status.leader());
            assertEquals(status.memberId().equals(leader), status.isLeader());
            assertTrue(status.version().startsWith("3."), status.version());
            assertTrue(status.raftTerm() > 0);
            assertTrue(status.raftIndex() >= status.raftAppliedIndex());
            assertTrue(status.dbSize() >= status.dbSizeInUse() && status.dbSizeInUse() > 0);
            assertEquals(List.of(), status.errors());
        }
    }

    /** Members learn of a new leader at different times. */
    private Set<MemberId> reportedLeaders() throws EtcdException {
        Set<MemberId> leaders = new HashSet<>();
        for (EtcdProcess member : cluster.members()) {
            leaders.add(connections.to(member).status(TIMEOUT).leader());
        }
        return leaders;
    }

    @Test
    void moveLeader_succeedsOnlyOnLeader() throws EtcdException {
        EtcdProcess leader = cluster.leader();
        List<EtcdProcess> followers = cluster.followers();
        MemberId target = new MemberId(followers.get(0).id());
        assertEquals(
                Kind.REFUSED, errorKind(() -> connections.to(followers.get(1)).moveLeader(target, TIMEOUT)));
        assertEquals(Kind.REFUSED, errorKind(() -> connections.to(leader).moveLeader(new MemberId(0xdeadL), TIMEOUT)));
        connections.to(leader).moveLeader(target, TIMEOUT);
        Await.until(
                "leadership is transferred",
                TIMEOUT,
                () -> connections.to(leader).status(TIMEOUT).leader(),
                target::equals);
    }

    @Test
    void defragment_shrinksDatabaseFile() throws EtcdException {
        EtcdConnection member = connections.to(cluster.followers().get(0));
        new DatabaseFragmenter(member).fragment();
        long sizeBefore = member.status(TIMEOUT).dbSize();
        member.defragment(TIMEOUT);
        assertTrue(member.status(TIMEOUT).dbSize() < sizeBefore / 2);
        member.linearizableRead(TIMEOUT);
    }

    @Test
    void grantLease_roundsTtlUpToWholeSeconds() throws EtcdException {
        LeaseId lease = connection().grantLease(Duration.ofMillis(29_001), TIMEOUT);
        assertEquals(Duration.ofSeconds(30), connection().keepAlive(lease, TIMEOUT));
        connection().revokeLease(lease, TIMEOUT);
    }

    @Test
    void alarm_blocksWritesUntilDisarmedIndividually() throws EtcdException {
        MemberId member = new MemberId(cluster.member(0).id());
        Alarm noSpace = new Alarm(member, "NOSPACE");
        Alarm corrupt = new Alarm(member, "CORRUPT");
        Transaction write = Transaction.begin().put("/alarmed", "1");
        try (RawStubs raw = new RawStubs(connection().endpoint())) {
            raw.raise(noSpace);
            assertEquals(Kind.NO_SPACE, errorKind(() -> connection().commit(write, TIMEOUT)));
            assertEquals(Kind.NO_SPACE, errorKind(() -> connection().grantLease(Duration.ofSeconds(5), TIMEOUT)));
            connection().linearizableRead(TIMEOUT);
            raw.raise(corrupt);
        }
        assertEquals(List.of(corrupt, noSpace), connection().alarms(TIMEOUT));
        connection().disarm(noSpace, TIMEOUT);
        connection().disarm(noSpace, TIMEOUT);
        assertEquals(List.of(corrupt), connection().alarms(TIMEOUT));
        connection().disarm(corrupt, TIMEOUT);
        assertTrue(connection().commit(write, TIMEOUT).succeeded());
    }

    @Test
    void hashKv_matchesAcrossMembersAtSameRevision() throws EtcdException {
        long first = write("a");
        long second = write("b");
        KvHash hash = awaitHash(cluster.member(0), first);
        for (EtcdProcess member : cluster.members()) {
            assertEquals(second, connections.to(member).revision(TIMEOUT));
            assertEquals(hash, awaitHash(member, first));
        }
        assertFalse(hash.isComparableTo(awaitHash(cluster.member(0), second)));
    }

    private long write(String value) throws EtcdException {
        return connection()
                .commit(Transaction.begin().put("/hashed", value), TIMEOUT)
                .revision();
    }

    private KvHash awaitHash(EtcdProcess member, long revision) {
        return Await.until(
                member + " reaches revision " + revision,
                TIMEOUT,
                () -> connections.to(member).hashKv(revision, TIMEOUT),
                ignored -> true);
    }

    @Test
    void commit_refused_reportsEndpointActionAndCause() {
        Transaction duplicatePut = Transaction.begin().put("/duplicate", "1").put("/duplicate", "2");
        EtcdException e = assertThrows(EtcdException.class, () -> connection().commit(duplicatePut, TIMEOUT));
        assertEquals(Kind.REFUSED, e.kind());
        assertEquals(
                "transaction was refused: etcdserver: duplicate key given in txn request ("
                        + connection().endpoint() + ")",
                e.getMessage());
    }

    @Test
    void holdWrite_takesEffectOnlyWhenCompleted() throws EtcdException {
        String key = "/held-write";
        try (HeldWrite write = connections.holdWrite(
                cluster.member(0).clientUrl(), Transaction.begin().put(key, "value"), TIMEOUT)) {
            assertTrue(write.clientAddress().getPort() > 0);
            assertEquals(Optional.empty(), connection().get(key, TIMEOUT));
            assertTrue(write.isOpen());

            write.complete(TIMEOUT);

            assertEquals("value", connection().get(key, TIMEOUT).orElseThrow().value());
        }
    }

    @Test
    void holdWrite_nothingListens_isUnreachable() {
        assertEquals(
                Kind.UNREACHABLE,
                errorKind(() -> connections.holdWrite(URI.create("http://127.0.0.1:1"), Transaction.begin(), TIMEOUT)));
    }
}
