package io.etcdagent.daemon.diagnosis;

import static io.etcdagent.daemon.diagnosis.ExpectedOutcome.exits;
import static io.etcdagent.daemon.diagnosis.ExpectedOutcome.keepsRunning;

import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.DataDirectorySnapshot;
import io.etcdagent.testkit.EtcdProcess;
import java.net.URI;
import java.time.Duration;
import java.util.List;

/** Members that the others do not know, or know as another member. */
final class MembershipScenarios {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int ALTERNATE_PORT = 2390;

    /** etcd prints these two lines one after the other. */
    private static final String REMOVED =
            "the member has been permanently removed from the cluster|data-dir used by this member must be removed";

    private static final String ID_MISMATCH =
            "ignored streaming request; ID mismatch|streaming request ignored \\(ID mismatch|mismatch member";

    private MembershipScenarios() {}

    static List<FailureScenario> all() {
        return List.of(
                // Since 3.6, etcd may also exit with status 1.
                FailureScenario.of(
                                "removed",
                                MembershipScenarios::remove,
                                exits(0, REMOVED).orExits(1).diagnosedAsRecoverable("removed"))
                        .asDestructive(),
                FailureScenario.of(
                        "initial-cluster-too-short",
                        MembershipScenarios::omitMemberFromInitialCluster,
                        exits(1, "member count is unequal").diagnosedAs("initial-cluster-mismatch")),
                FailureScenario.of(
                        "peer-url-not-known",
                        MembershipScenarios::changePeerUrl,
                        exits(1, "unmatched member while checking PeerURLs|PeerURLs: no match found")
                                .diagnosedAs("peer-url-mismatch")),
                FailureScenario.of(
                        "wrong-name",
                        MembershipScenarios::changeName,
                        exits(1, "couldn't find local name").diagnosedAs("name-not-in-initial-cluster")),
                FailureScenario.of(
                        "advertised-not-in-initial-cluster",
                        MembershipScenarios::advertiseUnlistedUrl,
                        exits(1, "but missing from --initial-advertise-peer-urls")
                                .diagnosedAs("peer-url-not-in-initial-cluster")),
                FailureScenario.of(
                        "another-cluster",
                        MembershipScenarios::bootstrapOtherCluster,
                        keepsRunning("cluster ID mismatch").diagnosedAs("cluster-id-mismatch")),
                FailureScenario.of(
                                "data-of-another-member",
                                MembershipScenarios::usePeerData,
                                keepsRunning(ID_MISMATCH).diagnosedAs("member-id-mismatch"))
                        .asDestructive());
    }

    /** Removes the member. etcd refuses this until the remaining members have been connected for five seconds. */
    private static void remove(FaultyCluster cluster) {
        String id = cluster.faultyMemberId();
        Await.until("the member is removed", TIMEOUT, () -> {
            // The answer may have been lost with a leader.
            if (cluster.etcdctl().run("member", "list").contains(id)) {
                cluster.etcdctl().run("member", "remove", id);
            }
            return !cluster.etcdctl().run("member", "list").contains(id);
        });
        cluster.faultyMember().start();
    }

    private static void omitMemberFromInitialCluster(FaultyCluster cluster) {
        FaultyMember member = prepareToJoin(cluster);
        EtcdProcess peer = cluster.healthyMember();
        member.set(
                "initial-cluster",
                member.member().name() + "=" + member.member().peerUrl() + "," + peer.name() + "=" + peer.peerUrl());
        member.start();
    }

    private static void changePeerUrl(FaultyCluster cluster) {
        FaultyMember member = prepareToJoin(cluster);
        String oldUrl = member.member().peerUrl().toString();
        String newUrl = withAlternatePort(member.member().peerUrl());
        member.set("initial-cluster", cluster.initialCluster().replace(oldUrl, newUrl));
        member.set("initial-advertise-peer-urls", newUrl);
        member.set("listen-peer-urls", newUrl);
        member.start();
    }

    private static void changeName(FaultyCluster cluster) {
        FaultyMember member = prepareToJoin(cluster);
        member.set("name", "stranger");
        member.start();
    }

    private static void advertiseUnlistedUrl(FaultyCluster cluster) {
        FaultyMember member = prepareToJoin(cluster);
        // With an existing cluster, etcd asks for its members and ignores this setting.
        member.set("initial-cluster-state", "new");
        member.set(
                "initial-advertise-peer-urls", withAlternatePort(member.member().peerUrl()));
        member.start();
    }

    private static void bootstrapOtherCluster(FaultyCluster cluster) {
        FaultyMember member = cluster.faultyMember();
        member.backUpData();
        member.deleteData();
        member.set("initial-cluster-token", "another");
        member.start();
    }

    private static void usePeerData(FaultyCluster cluster) {
        EtcdProcess owner = cluster.healthyMembers().stream()
                .filter(member -> member != cluster.healthyMember())
                .findFirst()
                .orElseThrow();
        // If two members have the same id, the one that connected last gets the leader's messages.
        owner.stop();
        DataDirectorySnapshot copy = new DataDirectorySnapshot(
                owner.dataDirectory(), cluster.faultyMember().dataDirectory().resolveSibling("data.foreign"));
        copy.save();
        cluster.faultyMember().backUpData();
        cluster.faultyMember().replaceData(copy.copyDirectory());
        cluster.faultyMember().start();
    }

    /** The member, which is down, has no data, and is to join an existing cluster. */
    private static FaultyMember prepareToJoin(FaultyCluster cluster) {
        FaultyMember member = cluster.faultyMember();
        member.backUpData();
        member.deleteData();
        member.set("initial-cluster-state", "existing");
        return member;
    }

    private static String withAlternatePort(URI url) {
        return url.getScheme() + "://" + url.getHost() + ":" + ALTERNATE_PORT;
    }
}
