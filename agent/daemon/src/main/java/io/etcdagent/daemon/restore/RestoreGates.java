package io.etcdagent.daemon.restore;

import static io.etcdagent.daemon.operation.gates.GateResult.fail;
import static io.etcdagent.daemon.operation.gates.GateResult.pass;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.operation.gates.GateResult;
import io.etcdagent.daemon.operation.gates.PreflightGate;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.Procedure;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.SourceContents;
import io.etcdagent.protocol.SourceContents.UserDigest;
import java.net.URI;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/** The gates that decide whether restored data would work on a host, and whether its old member may come back. */
final class RestoreGates {

    private RestoreGates() {}

    /**
     * What a host brings to a new cluster.
     *
     * @param version the version of etcd's next start, or empty if the agent cannot run it
     * @param quota the quota of that start
     * @param user empty if the agent has neither a login nor a client certificate
     */
    public record HostProfile(Optional<EtcdVersion> version, Quota quota, Optional<AgentUser> user) {}

    /**
     * The user as which the agent calls etcd.
     *
     * @param nameDigest the name as in a {@link UserDigest}
     * @param present that user in the member's present data, if it can be read
     */
    public record AgentUser(String name, String nameDigest, boolean usesPassword, Optional<UserDigest> present) {}

    /**
     * Checks whether a host's etcd and agent could work with the data.
     *
     * @param joins false for the first member, whose agent changes no member list and so needs no root role
     */
    public static List<GateView> checkFit(
            SourceContents contents, HostProfile host, boolean joins, Set<GateId> overrides) {
        return List.of(
                compatibleVersion(contents, host).toView(GateId.UPGRADE_PATH),
                PreflightGate.checkAs(
                        GateId.NO_ALARM,
                        Kind.QUOTA_BELOW_SOURCE,
                        Procedure.REBUILD,
                        withinQuota(contents, host),
                        overrides),
                agentAdmitted(contents, host, joins).toView(GateId.AGENT_ADMITTED, false, overrides));
    }

    private static GateResult compatibleVersion(SourceContents contents, HostProfile host) {
        Optional<EtcdVersion> cluster =
                Optional.ofNullable(contents.etcdVersion()).flatMap(EtcdVersion::parse);
        if (cluster.isEmpty() || host.version().isEmpty()) {
            return GateResult.skip("etcd's versions cannot be compared.");
        }
        if (host.version().get().canRunIn(cluster.get())) {
            return pass("This host's etcd can run in the new cluster.");
        }
        return fail(
                "This host has etcd " + host.version().get() + ", but the new cluster would run " + cluster.get() + ".",
                NextStep.manual("Install etcd " + cluster.get().minorVersion() + " on all hosts"));
    }

    private static GateResult withinQuota(SourceContents contents, HostProfile host) {
        if (!host.quota().refusesWritesAt(contents.bytes())) {
            return pass("The data fits into etcd's quota.");
        }
        if (contents.mayShrink()) {
            return GateResult.skip("The size is compared with etcd's quota once the data is staged.");
        }
        return fail(
                "The data has " + FileSize.format(contents.bytes()) + ", and etcd's quota is "
                        + host.quota().describe()
                        + ", so the new cluster would refuse writes.",
                NextStep.manual(
                        "Raise quota-backend-bytes in etcd's settings on all hosts. etcd need not be restarted"));
    }

    private static GateResult agentAdmitted(SourceContents contents, HostProfile host, boolean needsRoot) {
        if (!contents.authentication()) {
            return pass("Authentication is not enabled in the data.");
        }
        NextStep useOtherUser =
                NextStep.manual("Set ETCD_AGENT_ETCD_USER and ETCD_AGENT_ETCD_PASSWORD_FILE to a user who had the role"
                        + " root at that time, and restart etcd-agent");
        AgentUser user = host.user().orElse(null);
        if (user == null) {
            return fail("Authentication is enabled in the data, but the agent has no user.", useOtherUser);
        }
        UserDigest restored = contents.users().stream()
                .filter(stored -> stored.name().equals(user.nameDigest()))
                .findFirst()
                .orElse(null);
        if (restored == null || (needsRoot && !restored.root())) {
            return fail(
                    "The agent would be locked out: in the data, its user " + user.name()
                            + (restored == null ? " does not exist." : " lacks the role root."),
                    useOtherUser);
        }
        if (user.usesPassword() && !user.present().map(UserDigest::password).equals(Optional.of(restored.password()))) {
            return fail(
                            "The agent may be locked out: the password of its user " + user.name()
                                    + (user.present().isPresent()
                                            ? " has been set again since."
                                            : " cannot be compared with that in the data."),
                            "Override this gate only if the agent's password was valid at that time.")
                    .withRetry(RetryOption.override(GateId.AGENT_ADMITTED));
        }
        return pass("The data has the agent's user " + user.name() + ".");
    }

    /** Asks for a consent of its own, since the member's name does not tell an operator that a whole API's data goes. */
    static GateView noV2Data(boolean hasV2Keys, Set<GateId> overrides) {
        GateResult result = hasV2Keys
                ? fail(
                                "The keys of the v2 API would be lost: etcd's restore tool keeps only those of v3.",
                                "Its clients, such as Patroni with \"etcd:\", would find no keys. Override this gate only if they can create them again.")
                        .withRetry(RetryOption.override(GateId.NO_V2_DATA))
                : pass("No keys of the v2 API were found.");
        return result.toView(GateId.NO_V2_DATA, false, overrides);
    }

    /**
     * Passes if a backup is of the cluster that it would replace. A database file has no cluster ID. Member IDs change
     * with each rebuild or replacement, and staging clusters often have the same names, so the peer URLs count too.
     *
     * @param present the members in the member list and in the local data; empty if there is nothing to replace
     */
    public static GateView sameCluster(List<Member> inBackup, List<Member> present, Set<GateId> overrides) {
        // A restore without --initial-cluster leaves a member at localhost in the files of unrelated clusters.
        List<Member> remote = present.stream()
                .filter(member -> !EtcdSettings.isLoopbackOrWildcard(member.peerUrls()))
                .toList();
        boolean related = (remote.isEmpty() ? present : remote)
                .stream()
                        .anyMatch(member -> inBackup.stream()
                                .anyMatch(stored -> stored.id().equals(member.id())
                                        || !Collections.disjoint(stored.peerUrls(), member.peerUrls())));
        GateResult result;
        if (present.isEmpty()) {
            result = pass("This host knows no cluster that the backup would replace.");
        } else if (related) {
            result = pass("The backup shares a member or a peer URL with this cluster.");
        } else {
            result = fail("The backup is of another cluster, whose members were at "
                            + inBackup.stream()
                                    .flatMap(member -> member.peerUrls().stream())
                                    .map(URI::toString)
                                    .distinct()
                                    .sorted()
                                    .collect(Collectors.joining(", "))
                            + ".")
                    .withRetry(RetryOption.override(GateId.SAME_CLUSTER));
        }
        return result.toView(GateId.SAME_CLUSTER, false, overrides);
    }
}
