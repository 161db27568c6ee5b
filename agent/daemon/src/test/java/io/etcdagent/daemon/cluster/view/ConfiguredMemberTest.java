package io.etcdagent.daemon.cluster.view;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static io.etcdagent.daemon.testing.ClusterFixture.peerUrl;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.testing.ClusterFixture;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class ConfiguredMemberTest {

    private static final ConfiguredMember M1 = ClusterFixture.configured("m1", Optional.of(id(1)), peerUrl(1));
    private static final ConfiguredMember M1_WITHOUT_ID = ClusterFixture.configured("m1", Optional.empty(), peerUrl(1));

    private static final Member MEMBER_1 = ClusterFixture.member(1, "m1", false);
    private static final Member MEMBER_2 = ClusterFixture.member(2, "m2", false);

    @Test
    void findIn_matchingPeerUrl_returnsEntry() {
        Optional<MemberId> lastKnownId = Optional.of(id(1));
        for (ConfiguredMember configured : List.of(M1, M1_WITHOUT_ID)) {
            assertListed(MEMBER_1, configured);
            assertListed(ClusterFixture.member(1, "", true), configured);
            assertListed(ClusterFixture.member(1, "", false), configured);
        }
        assertListed(MEMBER_1, ClusterFixture.configured("m1", Optional.of(id(7)), peerUrl(1)));
        Member multiUrl = new Member(id(1), "m1", List.of(peerUrl(1), peerUrl(8)), List.of(), false);
        assertListed(multiUrl, ClusterFixture.configured("m1", lastKnownId, peerUrl(9), peerUrl(1)));
        Member upperCase = new Member(id(1), "m1", List.of(URI.create("http://ETCD-1.test:2380")), List.of(), false);
        assertListed(upperCase, ClusterFixture.configured("m1", lastKnownId, URI.create("http://etcd-1.test:2380")));
    }

    private static void assertListed(Member entry, ConfiguredMember configured) {
        assertEquals(new ConfiguredMember.Membership.Listed(entry), configured.findIn(list(MEMBER_2, entry)));
    }

    @Test
    void findIn_knownIdNotListed_returnsRemoved() {
        assertEquals(new ConfiguredMember.Membership.Removed(id(1)), M1.findIn(list(MEMBER_2)));
    }

    @Test
    void findIn_conflictingEntries_returnsAmbiguous() {
        assertAmbiguous("http://127.0.0.1:2380", M1_WITHOUT_ID, MEMBER_2);
        Member otherName = ClusterFixture.member(1, "m8", false);
        assertAmbiguous("m8", M1, MEMBER_2, otherName);
        assertAmbiguous("is configured with the name m1", M1, MEMBER_2, otherName);
        Member otherUrl = ClusterFixture.member(7, "m1", false);
        assertAmbiguous("m1", M1_WITHOUT_ID, MEMBER_2, otherUrl);
        assertAmbiguous("http://127.0.0.7:2380", M1_WITHOUT_ID, MEMBER_2, otherUrl);
        Member moved = new Member(id(1), "m8", List.of(peerUrl(8)), List.of(), false);
        assertAmbiguous("m8", M1, MEMBER_2, moved);
        assertAmbiguous(
                "belong to several members: m1, m2",
                ClusterFixture.configured("m1", Optional.of(id(1)), peerUrl(1), peerUrl(2)),
                MEMBER_1,
                MEMBER_2);
    }

    /** Covers a host that has a new disk and was excluded when the cluster was rebuilt. */
    @Test
    void withFallbackId_unknownUnlistedMember_derivesUniqueId() {
        ConfiguredMember m3 = ClusterFixture.configured("m3", Optional.empty(), peerUrl(3));
        Optional<MemberList> rebuilt = Optional.of(list(MEMBER_2));

        MemberId id = M1_WITHOUT_ID.withFallbackId(rebuilt).lastKnownId().orElseThrow();

        assertEquals(
                new ConfiguredMember.Membership.Removed(id),
                M1_WITHOUT_ID.withFallbackId(rebuilt).findIn(rebuilt.get()));
        assertNotEquals(id, m3.withFallbackId(rebuilt).lastKnownId().orElseThrow());
        assertEquals(M1, M1.withFallbackId(rebuilt));
        assertEquals(M1_WITHOUT_ID, M1_WITHOUT_ID.withFallbackId(Optional.of(list(MEMBER_1, MEMBER_2))));
        assertEquals(M1_WITHOUT_ID, M1_WITHOUT_ID.withFallbackId(Optional.empty()));
    }

    private static void assertAmbiguous(String reason, ConfiguredMember configured, Member... members) {
        ConfiguredMember.Membership.Ambiguous ambiguous =
                assertInstanceOf(ConfiguredMember.Membership.Ambiguous.class, configured.findIn(list(members)));
        assertTrue(ambiguous.reason().contains(reason), ambiguous.reason());
    }

    @Test
    void findMismatchedEntry_otherMemberAtEndpoint_returnsEntry() {
        ClusterFixture cluster = ClusterFixture.of(3).local(Optional.of(id(2)));

        assertEquals(Optional.of(MEMBER_1), M1.findMismatchedEntry(cluster.cluster()));
        assertEquals(
                Optional.empty(), M1.findMismatchedEntry(ClusterFixture.of(3).cluster()));
    }

    @Test
    void findMismatchedEntry_renamedMember_returnsEmpty() {
        ConfiguredMember renamed = ClusterFixture.configured("new", Optional.of(id(1)), peerUrl(1));

        assertEquals(
                Optional.empty(),
                renamed.findMismatchedEntry(ClusterFixture.of(3).cluster()));
    }

    /** A settings file that was copied from another host may contain that host's name. */
    @Test
    void findMismatchedEntry_matchingPeerUrl_ignoresName() {
        ConfiguredMember misnamed = ClusterFixture.configured("m3", Optional.of(id(1)), peerUrl(1));

        assertEquals(
                Optional.empty(),
                misnamed.findMismatchedEntry(ClusterFixture.of(3).cluster()));
    }

    @Test
    void findMismatchedEntry_unknownLocalMember_returnsEmpty() {
        assertEquals(
                Optional.empty(),
                M1.findMismatchedEntry(
                        ClusterFixture.of(3).local(Optional.empty()).cluster()));
        assertEquals(
                Optional.empty(),
                M1.findMismatchedEntry(ClusterFixture.of(3).noMemberList().cluster()));
    }

    private static MemberList list(Member... members) {
        return new MemberList(ClusterFixture.CLUSTER_ID, List.of(members));
    }
}
