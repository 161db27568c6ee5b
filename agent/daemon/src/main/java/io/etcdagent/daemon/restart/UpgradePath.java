package io.etcdagent.daemon.restart;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The rules for supported etcd upgrade paths. Makes no requests. */
final class UpgradePath {

    /**
     * The rules for upgrading to one minor version from the previous one.
     *
     * @param minSource the minimum release that every member must be running before the upgrade
     * @param minTarget the first release without a known defect that corrupts data
     * @param notes the precautions that the agent cannot enforce
     */
    private record Hop(EtcdVersion minSource, EtcdVersion minTarget, List<String> notes) {}

    /** The known upgrades, from etcd's guides (https://etcd.io/docs/latest/upgrades/) and the issues cited below. */
    private static final List<Hop> HOPS = List.of(
            // 3.5.0 to 3.5.2 can lose writes in a crash (etcd-io/etcd#13766). etcd 3.5 writes only the hash of a new
            // password to the Raft log, which 3.4 ignores (etcd-io/etcd#11943).
            new Hop(
                    new EtcdVersion(3, 4, 0),
                    new EtcdVersion(3, 5, 3),
                    List.of(
                            "Do not add etcd users or change their passwords until all members are upgraded. Members that run etcd 3.4 would store an empty password.")),
            // The member list in the database file can still show promoted members as learners (etcd-io/etcd#19557) and
            // contain removed members (etcd-io/etcd#20967). etcd 3.5.26 and later repair it, and the guide requires
            // 3.5.32.
            new Hop(new EtcdVersion(3, 5, 32), new EtcdVersion(3, 6, 0), List.of()),
            new Hop(new EtcdVersion(3, 6, 11), new EtcdVersion(3, 7, 0), List.of()));

    private UpgradePath() {}

    /** Returns the rules for the minor version of {@code target}. */
    private static Optional<Hop> findHop(EtcdVersion target) {
        return HOPS.stream()
                .filter(hop -> hop.minTarget().withoutPatch().equals(target.withoutPatch()))
                .findFirst();
    }

    /** Returns the version of each member that has reported one. */
    static Map<Member, EtcdVersion> versions(ClusterView cluster) {
        Map<Member, EtcdVersion> versions = new LinkedHashMap<>();
        cluster.statusByMember()
                .forEach((member, status) ->
                        EtcdVersion.parse(status.version()).ifPresent(version -> versions.put(member, version)));
        return versions;
    }

    /** Returns the oldest version that a member has reported, or {@code target} if there is none. */
    private static EtcdVersion oldestVersion(ClusterView cluster, EtcdVersion target) {
        return versions(cluster).values().stream()
                .min(Comparator.naturalOrder())
                .orElse(target);
    }

    /** Returns what the operator must know before an upgrade to the next minor version. */
    private static String describePrecautions(EtcdVersion oldest, Hop hop) {
        String pointOfNoReturn = "Upgrading the last member is the point of no return: etcd " + oldest.minorVersion()
                + " then no longer starts. Until then, an upgrade to " + oldest + " reverts this one.";
        return Stream.concat(Stream.of(pointOfNoReturn), hop.notes().stream()).collect(Collectors.joining(" "));
    }

    /**
     * Checks that the responding members can move to the target version. Members may be reverted to the cluster
     * version, which is how an unfinished upgrade is rolled back. A gate that passes has any precautions as its remedy.
     */
    static GateView check(EtcdVersion target, ClusterView cluster) {
        EtcdVersion oldest = oldestVersion(cluster, target);
        Hop hop = findHop(target).orElse(null);
        if (cluster.statuses().anyMatch(MemberStatus::downgradeEnabled)) {
            return fail(
                    "A downgrade is enabled, so the cluster version cannot be upgraded.",
                    "Finish the downgrade, or cancel it.");
        }
        if (target.isOlderThan(oldest.withoutPatch())) {
            return fail(
                    "All members run etcd " + oldest.minorVersion() + " or later, so " + target
                            + " would be a downgrade.",
                    "For the ways back, see " + Guides.UPGRADE);
        }
        if (hop != null && target.isOlderThan(hop.minTarget())) {
            return fail(
                    "etcd " + target + " has a known defect that can corrupt data.",
                    "Choose " + hop.minTarget() + " or later.");
        }
        GateView supported = GateView.pass(
                GateId.UPGRADE_PATH, "Upgrading from etcd " + oldest + " to " + target + " is supported.");
        if (oldest.isOlderThan(target.withoutPatch())) {
            EtcdVersion next = new EtcdVersion(oldest.major(), oldest.minor() + 1, 0);
            if (!next.equals(target.withoutPatch())) {
                return fail(
                        "Upgrading from etcd " + oldest + " to " + target + " would skip a minor version.",
                        "Upgrade to etcd " + next.minorVersion() + " first.");
            }
            if (hop == null) {
                return fail(
                        "This agent has no checks for an upgrade to etcd " + target.minorVersion() + ".",
                        "Follow etcd's upgrade guide, with 'rolling-restart -- COMMAND'.");
            }
            if (oldest.isOlderThan(hop.minSource())) {
                return fail(
                        "etcd " + target.minorVersion() + " requires " + hop.minSource()
                                + " or later on every member, but the oldest runs " + oldest + ".",
                        "Upgrade to the latest release of etcd " + oldest.minorVersion() + " first.");
            }
            return supported.withRemedy(describePrecautions(oldest, hop));
        }
        return supported;
    }

    private static GateView fail(String evidence, String remedy) {
        return GateView.fail(GateId.UPGRADE_PATH, evidence).withRemedy(remedy);
    }
}
