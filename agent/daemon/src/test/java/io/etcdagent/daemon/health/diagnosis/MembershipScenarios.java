package io.etcdagent.daemon.health.diagnosis;

import static io.etcdagent.daemon.health.diagnosis.ExpectedOutcome.exits;
import static io.etcdagent.daemon.health.diagnosis.ExpectedOutcome.keepsRunning;

import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.DataDirectorySnapshot;
import io.etcdagent.testkit.EtcdProcess;
import java.net.URI;
import java.time.Duration;
import java.util.List;

/** Scenarios in which the member's identity conflicts with the member list. */
final class MembershipScenarios {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int ALTERNATE_PORT = 2390;

    /** etcd logs both of these messages, one after the other. */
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
                                exits(0, REMOVED).orExits(1).diagnosedAsRecoverable(DiagnosisId.REMOVED))
                        .asDestructive(),
                FailureScenario.of(
                        "initial-cluster-too-short",
                        MembershipScenarios::omitMemberFromInitialCluster,
                        exits(1, "member count is unequal").diagnosedAs(DiagnosisId.INITIAL_CLUSTER_MISMATCH)),
                FailureScenario.of(
                        "unknown-peer-url",
                        MembershipScenarios::changePeerUrl,
                        exits(1, "unmatched member while checking PeerURLs|PeerURLs: no match found")
                                .diagnosedAs(DiagnosisId.PEER_URL_MISMATCH)),
                FailureScenario.of(
                        "wrong-name",
                        MembershipScenarios::changeName,
                        exits(1, "couldn't find local name").diagnosedAs(DiagnosisId.NAME_NOT_IN_INITIAL_CLUSTER)),
                FailureScenario.of(
                        "advertised-not-in-initial-cluster",
                        MembershipScenarios::advertiseUnlistedUrl,
                        exits(1, "but missing from --initial-advertise-peer-urls")
                                .diagnosedAs(DiagnosisId.PEER_URL_NOT_IN_INITIAL_CLUSTER)),
                FailureScenario.of(
                        "another-cluster",
                        MembershipScenarios::bootstrapOtherCluster,
                        keepsRunning("cluster ID mismatch").diagnosedWithoutLogAs(DiagnosisId.STRAY_MEMBER)),
                FailureScenario.of(
                                "data-of-another-member",
                                MembershipScenarios::usePeerData,
                                keepsRunning(ID_MISMATCH).diagnosedAs(DiagnosisId.MEMBER_ID_MISMATCH))
                        .asDestructive());
    }

    /** Retries because etcd rejects a removal until the remaining members have been connected for five seconds. */
    private static void remove(FaultyCluster cluster) {
        String id = cluster.faultyMemberId();
        Await.until("the member is removed", TIMEOUT, () -> {
            // A leader change may have dropped the response to a successful removal.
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
        member.set("name", "unknown-name");
        member.start();
    }

    private static void advertiseUnlistedUrl(FaultyCluster cluster) {
        FaultyMember member = prepareToJoin(cluster);
        // etcd skips this check when it joins an existing cluster.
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
        // If two members have the same ID, the leader sends its messages to the member that connected last.
        owner.stop();
        DataDirectorySnapshot copy = new DataDirectorySnapshot(
                owner.dataDirectory(), cluster.faultyMember().dataDirectory().resolveSibling("data.peer"));
        copy.save();
        cluster.faultyMember().backUpData();
        cluster.faultyMember().replaceData(copy.copyDirectory());
        cluster.faultyMember().start();
    }

    /** Returns the stopped member without data, configured to join an existing cluster. */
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
