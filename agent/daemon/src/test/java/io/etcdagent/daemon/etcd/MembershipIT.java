package io.etcdagent.daemon.etcd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

class MembershipIT {

    private static final Duration DEADLINE = Duration.ofSeconds(10);
    private static final List<URI> NOBODY = List.of(URI.create("http://127.0.0.1:1"));

    private interface Call {
        void run() throws EtcdException;
    }

    /** The error with which etcd refuses a call (api/v3rpc/rpctypes/error.go). */
    private static String refusalOf(Call call) {
        EtcdException refused = assertThrows(EtcdException.class, call::run);
        assertTrue(Set.of(Kind.REFUSED, Kind.NOT_FOUND).contains(refused.kind()), refused.getMessage());
        return refused.getMessage().replaceFirst(".*etcdserver: ", "");
    }

    @Test
    void aLearnerIsAddedCatchesUpIsPromotedAndIsRemoved() throws EtcdException {
        // By default etcd removes no voter before the members have been connected for five seconds.
        try (LocalCluster cluster = LocalCluster.plain(1, List.of("--strict-reconfig-check=false"));
                TestConnections connections = TestConnections.plain()) {
            EtcdConnection first = connections.to(cluster.member(0));
            EtcdProcess joining = cluster.addMember();
            Member added = first.addMember(List.of(joining.peerUrl()), true, DEADLINE);
            MemberId learner = added.id();
            assertTrue(added.learner());
            assertFalse(added.started());
            assertEquals(List.of(joining.peerUrl()), added.peerUrls());
            assertEquals(Optional.of(added), first.members(DEADLINE).find(learner));

            assertEquals(
                    "can only promote a learner member which is in sync with leader",
                    refusalOf(() -> first.promoteMember(learner, DEADLINE)));
            Await.until(
                    "etcd, in another second, makes up another id for the same URL",
                    DEADLINE,
                    () -> refusalOf(() -> first.addMember(List.of(joining.peerUrl()), true, DEADLINE)),
                    "Peer URLs already exists"::equals);
            assertEquals(
                    "too many learner members in cluster", refusalOf(() -> first.addMember(NOBODY, true, DEADLINE)));

            joining.start();
            MemberList promoted = Await.until(
                    "the learner is in sync",
                    DEADLINE.multipliedBy(2),
                    () -> first.promoteMember(learner, DEADLINE),
                    list -> true);
            assertEquals(2, promoted.voters().size());
            assertEquals("can only promote a learner member", refusalOf(() -> first.promoteMember(learner, DEADLINE)));
            cluster.awaitHealthy(DEADLINE);
            assertEquals(1, first.removeMember(learner, DEADLINE).members().size());
            assertEquals("member not found", refusalOf(() -> first.removeMember(learner, DEADLINE)));
            assertEquals("member not found", refusalOf(() -> first.promoteMember(learner, DEADLINE)));
        }
    }
}
