package io.etcdagent.daemon.operation.gates;

import static io.etcdagent.daemon.operation.gates.GateResult.fail;
import static io.etcdagent.daemon.operation.gates.GateResult.pass;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.cluster.view.RemainingQuorum.Answer;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Checks that the local member can make new connections to its peers, because a stop closes the established ones. Only
 * this agent's own measurements count. A slow disk or a fault of the member's own listener does not, since a restart
 * may cure it. The gate is soft, because etcd's network can differ from the agent's.
 */
public final class PeerConnectivityGate {

    private PeerConnectivityGate() {}

    public static GateView check(ClusterView cluster, Set<GateId> overrides) {
        return beforeStop(cluster).toView(GateId.PEER_CONNECTIVITY, false, overrides);
    }

    /** Passes unless a connection fails, or the quorum would depend on a member that keeps losing contact. */
    private static GateResult beforeStop(ClusterView cluster) {
        Optional<Finding> failure = cluster.ownFindings().stream()
                .filter(Finding::isOutboundFailure)
                .findFirst();
        if (failure.isPresent()) {
            return fail(failure.get().describeWithSource(cluster) + " This member might not rejoin after a stop.");
        }
        RemainingQuorum others =
                RemainingQuorum.of(cluster).without(cluster.localId().orElse(MemberId.NONE));
        List<Member> flapping =
                others.voters().stream().filter(cluster::isFlapping).toList();
        return flapping.isEmpty() || others.without(flapping::contains).answer() == Answer.YES
                ? pass("No new connection to a running peer has failed.")
                : fail("The quorum would depend on " + Member.labels(flapping)
                        + ", which keeps losing contact with the cluster.");
    }

    /**
     * Passes unless a peer connection to or from the started member fails. Serving does not prove that both directions
     * work, because a member serves as long as either side can connect.
     *
     * @param unreached the peers to which the started etcd has not connected
     */
    public static GateView afterStart(ClusterView cluster, List<MemberId> unreached, Set<GateId> overrides) {
        return cluster.localMember().stream()
                .flatMap(local -> cluster.ownFindingsAbout(local).stream())
                .filter(finding -> finding.isLocalPeerFailure() && !finding.isWarning(cluster))
                .findFirst()
                .or(() -> cluster.localId()
                        .filter(id -> !unreached.isEmpty())
                        .map(id -> Finding.of(Symptom.ETCD_CANNOT_CONNECT, id, unreached)))
                .map(finding -> fail(finding.describeWithSource(cluster), NextStep.findCause()))
                .orElseGet(() -> pass("No new peer connection of this member has failed."))
                .toView(GateId.PEER_CONNECTIVITY, false, overrides);
    }
}
