package io.etcdagent.daemon.diagnosis;

import static io.etcdagent.daemon.diagnosis.Outcome.ends;
import static io.etcdagent.daemon.diagnosis.Outcome.runs;

import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.DataDirectorySnapshot;
import io.etcdagent.testkit.EtcdProcess;
import java.net.URI;
import java.time.Duration;
import java.util.List;

/** Members that the others do not know, or know as another member. */
final class MembershipProvocations {

    private static final Duration SOON = Duration.ofSeconds(30);
    private static final int ANOTHER_PORT = 2390;

    /** etcd prints these two lines one after the other. */
    private static final String REMOVED =
            "the member has been permanently removed from the cluster|data-dir used by this member must be removed";

    private static final String ANOTHER_ID =
            "ignored streaming request; ID mismatch|streaming request ignored \\(ID mismatch|mismatch member";

    private MembershipProvocations() {}

    static List<Provocation> all() {
        return List.of(
                // Since 3.6, etcd may also exit with status 1.
                Provocation.of(
                                "removed",
                                MembershipProvocations::remove,
                                ends(0, REMOVED).orEnds(1).isMended("removed"))
                        .spoiling(),
                Provocation.of(
                        "initial-cluster-too-short",
                        MembershipProvocations::leaveOneOut,
                        ends(1, "member count is unequal").means("initial-cluster-mismatch")),
                Provocation.of(
                        "peer-url-not-known",
                        MembershipProvocations::moveHouse,
                        ends(1, "unmatched member while checking PeerURLs|PeerURLs: no match found")
                                .means("peer-url-mismatch")),
                Provocation.of(
                        "wrong-name",
                        MembershipProvocations::takeAnotherName,
                        ends(1, "couldn't find local name").means("name-not-in-initial-cluster")),
                Provocation.of(
                        "advertised-not-in-initial-cluster",
                        MembershipProvocations::advertiseSomethingElse,
                        ends(1, "but missing from --initial-advertise-peer-urls")
                                .means("peer-url-not-in-initial-cluster")),
                Provocation.of(
                        "another-cluster",
                        MembershipProvocations::foundAnotherCluster,
                        runs("cluster ID mismatch").means("cluster-id-mismatch")),
                Provocation.of(
                                "data-of-another-member",
                                MembershipProvocations::takeDataOfAnother,
                                runs(ANOTHER_ID).means("member-id-mismatch"))
                        .spoiling());
    }

    /** Removes the member. etcd refuses this until the remaining members have been connected for five seconds. */
    private static void remove(BreakableCluster cluster) {
        String id = cluster.brokenId();
        Await.until("the member is removed", SOON, () -> {
            // The answer may have been lost with a leader.
            if (cluster.etcdctl().run("member", "list").contains(id)) {
                cluster.etcdctl().run("member", "remove", id);
            }
            return !cluster.etcdctl().run("member", "list").contains(id);
        });
        cluster.broken().start();
    }

    private static void leaveOneOut(BreakableCluster cluster) {
        BrokenMember member = joiningAnew(cluster);
        EtcdProcess other = cluster.other();
        member.set(
                "initial-cluster",
                member.member().name() + "=" + member.member().peerUrl() + "," + other.name() + "=" + other.peerUrl());
        member.start();
    }

    private static void moveHouse(BreakableCluster cluster) {
        BrokenMember member = joiningAnew(cluster);
        String before = member.member().peerUrl().toString();
        String now = anotherPort(member.member().peerUrl());
        member.set("initial-cluster", cluster.initialCluster().replace(before, now));
        member.set("initial-advertise-peer-urls", now);
        member.set("listen-peer-urls", now);
        member.start();
    }

    private static void takeAnotherName(BreakableCluster cluster) {
        BrokenMember member = joiningAnew(cluster);
        member.set("name", "stranger");
        member.start();
    }

    private static void advertiseSomethingElse(BreakableCluster cluster) {
        BrokenMember member = joiningAnew(cluster);
        // With an existing cluster, etcd asks for its members and ignores this setting.
        member.set("initial-cluster-state", "new");
        member.set("initial-advertise-peer-urls", anotherPort(member.member().peerUrl()));
        member.start();
    }

    private static void foundAnotherCluster(BreakableCluster cluster) {
        BrokenMember member = cluster.broken();
        member.keepData();
        member.deleteData();
        member.set("initial-cluster-token", "another");
        member.start();
    }

    private static void takeDataOfAnother(BreakableCluster cluster) {
        EtcdProcess owner = cluster.others().stream()
                .filter(member -> member != cluster.other())
                .findFirst()
                .orElseThrow();
        // If two members have the same id, the one that connected last gets the leader's messages.
        owner.stop();
        DataDirectorySnapshot copy = new DataDirectorySnapshot(
                owner.dataDirectory(), cluster.broken().data().resolveSibling("data.foreign"));
        copy.save();
        cluster.broken().keepData();
        cluster.broken().replaceData(copy.copyDirectory());
        cluster.broken().start();
    }

    /** The member, which is down, has no data, and is to join an existing cluster. */
    private static BrokenMember joiningAnew(BreakableCluster cluster) {
        BrokenMember member = cluster.broken();
        member.keepData();
        member.deleteData();
        member.set("initial-cluster-state", "existing");
        return member;
    }

    private static String anotherPort(URI url) {
        return url.getScheme() + "://" + url.getHost() + ":" + ANOTHER_PORT;
    }
}
