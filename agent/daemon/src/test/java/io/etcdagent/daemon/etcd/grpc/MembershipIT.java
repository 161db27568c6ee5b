package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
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

    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final List<URI> UNUSED_PEER_URLS = List.of(URI.create("http://127.0.0.1:1"));

    private interface Call {
        void run() throws EtcdException;
    }

    /** Returns etcd's error message for a refused call, without the prefix and the endpoint. */
    private static String errorText(Call call) {
        EtcdException e = assertThrows(EtcdException.class, call::run);
        assertTrue(Set.of(Kind.REFUSED, Kind.NOT_FOUND).contains(e.kind()), e.getMessage());
        return e.getMessage().replaceFirst(".*etcdserver: (.*) \\(http.*\\)", "$1");
    }

    @Test
    void learner_isAddedPromotedAndRemoved() throws EtcdException {
        // By default, etcd refuses to remove a voter until the members have been connected for five seconds.
        try (LocalCluster cluster = LocalCluster.plain(1, List.of("--strict-reconfig-check=false"));
                TestConnections connections = TestConnections.plain()) {
            EtcdConnection connection = connections.to(cluster.member(0));
            EtcdProcess newMember = cluster.addMember();
            Member addedMember = connection.addMember(List.of(newMember.peerUrl()), true, TIMEOUT);
            MemberId learner = addedMember.id();
            assertTrue(addedMember.learner());
            assertFalse(addedMember.isStarted());
            assertEquals(List.of(newMember.peerUrl()), addedMember.peerUrls());
            assertEquals(Optional.of(addedMember), connection.members(TIMEOUT).find(learner));

            assertEquals(
                    "can only promote a learner member which is in sync with leader",
                    errorText(() -> connection.promoteMember(learner, TIMEOUT)));
            // Member IDs are derived from the time in seconds, so the first attempts fail with a duplicate ID instead.
            Await.until(
                    "etcd rejects the duplicate peer URL",
                    TIMEOUT,
                    () -> errorText(() -> connection.addMember(List.of(newMember.peerUrl()), true, TIMEOUT)),
                    "Peer URLs already exists"::equals);
            assertEquals(
                    "too many learner members in cluster",
                    errorText(() -> connection.addMember(UNUSED_PEER_URLS, true, TIMEOUT)));

            newMember.start();
            MemberList membersAfterPromotion = Await.until(
                    "the learner is in sync",
                    TIMEOUT.multipliedBy(2),
                    () -> connection.promoteMember(learner, TIMEOUT),
                    ignored -> true);
            assertEquals(2, membersAfterPromotion.voters().size());
            assertEquals(
                    "can only promote a learner member", errorText(() -> connection.promoteMember(learner, TIMEOUT)));
            cluster.awaitHealthy(TIMEOUT);
            assertEquals(1, connection.removeMember(learner, TIMEOUT).members().size());
            assertEquals("member not found", errorText(() -> connection.removeMember(learner, TIMEOUT)));
            assertEquals("member not found", errorText(() -> connection.promoteMember(learner, TIMEOUT)));
        }
    }
}
