package io.etcdagent.daemon.decision.gates;

import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.TlsAdvice;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;

/**
 * Checks that the peers would accept new connections from the local member. Established connections can outlive their
 * certificates, and a restart closes them.
 */
public final class PeerTlsGate {

    private PeerTlsGate() {}

    /**
     * Evaluates the gate.
     *
     * @param unit the name of etcd's unit, used in the remedy
     */
    public static GateView check(ClusterView cluster, String unit) {
        return TlsAdvice.forPeers(cluster)
                .map(advice -> GateView.fail(
                                GateId.PEER_TLS, "This member could not rejoin after a restart. " + advice.cause())
                        .withRemedy(advice.remedy(unit)))
                .orElseGet(() -> GateView.pass(GateId.PEER_TLS, "No TLS handshake with a peer has failed."));
    }
}
