package io.etcdagent.daemon.etcd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.testing.FreePages;
import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Makes calls to a real etcd. {@code SimulatedEtcdIT} compares keys, transactions and leases in thousands of cases.
 */
@ExtendWith(SharedClusters.class)
class EtcdMemberIT {

    private static final Duration DEADLINE = Duration.ofSeconds(10);

    private final LocalCluster cluster;
    private final TestConnections connections = TestConnections.plain();

    EtcdMemberIT(LocalCluster shared) {
        cluster = shared;
    }

    @AfterEach
    void disconnect() {
        connections.close();
    }

    private EtcdConnection any() {
        return connections.to(cluster.member(0));
    }

    private static Kind kindOf(Call call) {
        return assertThrows(EtcdException.class, call::run).kind();
    }

    private interface Call {
        void run() throws EtcdException;
    }

    @Test
    void listsTheMembersWithTheirUrls() throws EtcdException {
        MemberList listed = any().members(DEADLINE);
        assertEquals(2, listed.quorum());
        for (EtcdProcess member : cluster.members()) {
            Member found = listed.find(new MemberId(member.id())).orElseThrow();
            assertEquals(member.name(), found.name());
            assertEquals(List.of(member.clientUrl()), found.clientUrls());
            assertEquals(List.of(member.peerUrl()), found.peerUrls());
            assertFalse(found.learner());
        }
    }

    @Test
    void everyMemberTellsItsOwnStatusAndTheSameLeader() throws EtcdException {
        MemberId leader = Await.until(
                        "all members know the one that leads",
                        DEADLINE,
                        this::leadersNamed,
                        named -> named.size() == 1
                                && named.contains(new MemberId(cluster.leader().id())))
                .iterator()
                .next();
        for (EtcdProcess member : cluster.members()) {
            MemberStatus status = connections.to(member).status(DEADLINE);
            assertEquals(new MemberId(member.id()), status.memberId());
            assertEquals(any().members(DEADLINE).clusterId(), status.clusterId());
            assertEquals(leader, status.leader());
            assertEquals(status.memberId().equals(leader), status.isLeader());
            assertTrue(status.version().startsWith("3."), status.version());
            assertTrue(status.raftTerm() > 0);
            assertTrue(status.raftIndex() >= status.raftAppliedIndex());
            assertTrue(status.dbSize() >= status.dbSizeInUse() && status.dbSizeInUse() > 0);
            assertEquals(List.of(), status.errors());
        }
    }

    /** The members learn about a new leader one after the other. */
    private Set<MemberId> leadersNamed() throws EtcdException {
        Set<MemberId> named = new HashSet<>();
        for (EtcdProcess member : cluster.members()) {
            named.add(connections.to(member).status(DEADLINE).leader());
        }
        return named;
    }

    @Test
    void movesLeadershipFromTheLeaderOnly() throws EtcdException {
        EtcdProcess leader = cluster.leader();
        List<EtcdProcess> followers = cluster.followers();
        MemberId next = new MemberId(followers.get(0).id());
        assertEquals(Kind.REFUSED, kindOf(() -> connections.to(followers.get(1)).moveLeader(next, DEADLINE)));
        assertEquals(Kind.REFUSED, kindOf(() -> connections.to(leader).moveLeader(new MemberId(0xdeadL), DEADLINE)));
        connections.to(leader).moveLeader(next, DEADLINE);
        Await.until(
                "the next leads",
                DEADLINE,
                () -> connections.to(leader).status(DEADLINE).leader(),
                next::equals);
    }

    @Test
    void aMemberGivesItsFreePagesBackWhenItIsDefragmented() throws EtcdException {
        EtcdConnection member = connections.to(cluster.followers().get(0));
        new FreePages(member).make();
        long before = member.status(DEADLINE).dbSize();
        member.defragment(DEADLINE);
        assertTrue(member.status(DEADLINE).dbSize() < before / 2);
        member.linearizableRead(DEADLINE);
    }

    @Test
    void aLeaseLastsForWholeSecondsAndNoShorterThanAsked() throws EtcdException {
        LeaseId lease = any().grantLease(Duration.ofMillis(29_001), DEADLINE);
        assertEquals(Duration.ofSeconds(30), any().keepAlive(lease, DEADLINE));
        any().revokeLease(lease, DEADLINE);
    }

    @Test
    void anAlarmKeepsWritesOutAndIsDisarmedWithoutAnyOther() throws EtcdException {
        MemberId member = new MemberId(cluster.member(0).id());
        Alarm noSpace = new Alarm(member, "NOSPACE");
        Alarm corrupt = new Alarm(member, "CORRUPT");
        Transaction write = Transaction.begin().put("/alarmed", "1");
        try (RawStubs raw = new RawStubs(any().endpoint())) {
            raw.raise(noSpace);
            assertEquals(Kind.NO_SPACE, kindOf(() -> any().commit(write, DEADLINE)));
            assertEquals(Kind.NO_SPACE, kindOf(() -> any().grantLease(Duration.ofSeconds(5), DEADLINE)));
            any().linearizableRead(DEADLINE);
            raw.raise(corrupt);
        }
        assertEquals(List.of(corrupt, noSpace), any().alarms(DEADLINE));
        any().disarm(noSpace, DEADLINE);
        any().disarm(noSpace, DEADLINE);
        assertEquals(List.of(corrupt), any().alarms(DEADLINE));
        any().disarm(corrupt, DEADLINE);
        assertTrue(any().commit(write, DEADLINE).succeeded());
    }

    @Test
    void membersHaveTheSameHashAtTheSameRevisionOnly() throws EtcdException {
        long first = write("a");
        long second = write("b");
        KvHash hash = hashAt(cluster.member(0), first);
        for (EtcdProcess member : cluster.members()) {
            assertEquals(second, connections.to(member).revision(DEADLINE));
            assertEquals(hash, hashAt(member, first));
        }
        assertFalse(hash.comparableWith(hashAt(cluster.member(0), second)));
    }

    private long write(String value) throws EtcdException {
        return any().commit(Transaction.begin().put("/hashed", value), DEADLINE).revision();
    }

    private KvHash hashAt(EtcdProcess member, long revision) {
        return Await.until(
                member + " has got so far",
                DEADLINE,
                () -> connections.to(member).hashKv(revision, DEADLINE),
                any -> true);
    }

    @Test
    void aRefusalSaysWhoRefusedWhatAndWhy() {
        Transaction twice = Transaction.begin().put("/twice", "1").put("/twice", "2");
        EtcdException refused = assertThrows(EtcdException.class, () -> any().commit(twice, DEADLINE));
        assertEquals(Kind.REFUSED, refused.kind());
        assertEquals(
                any().endpoint()
                        + ": \"commit a transaction\" was refused: etcdserver: duplicate key given in txn request",
                refused.getMessage());
    }
}
