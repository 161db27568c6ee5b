package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.gates.Gate.fail;
import static io.etcdagent.daemon.gates.Gate.pass;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.TlsAdvice;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.Set;

/** The running peers would let this member back in: a restart ends connections that may have outlived their certificates. */
public final class PeerTlsGate {

    private PeerTlsGate() {}

    /**
     * Evaluates the gate.
     *
     * @param unit the name of etcd's unit, for the remedy
     */
    public static GateView check(ClusterView cluster, String unit) {
        return TlsAdvice.forPeers(cluster)
                .map(advice ->
                        fail("This member could not rejoin after a restart. " + advice.cause(), advice.remedy(unit)))
                .orElseGet(() -> pass("No TLS handshake with a peer fails."))
                .toView(GateId.PEER_TLS, true, Set.of());
    }
}
