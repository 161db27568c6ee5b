package io.etcdagent.daemon.decision.gates;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.TlsFailure;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.testing.ClusterFixture;
import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class PeerTlsGateTest {

    @ParameterizedTest
    @EnumSource(TlsFailure.class)
    void check_failedPeerHandshake_fails(TlsFailure failure) {
        ClusterView healthy = ClusterFixture.of(3).cluster();
        ClusterView rejected = healthy.withNewConnections(
                healthy.observations(), Map.of(ClusterFixture.member(2, "m2", false), failure));

        assertTrue(PeerTlsGate.check(healthy, "etcd.service").passed());
        assertFalse(PeerTlsGate.check(rejected, "etcd.service").passed());
    }
}
