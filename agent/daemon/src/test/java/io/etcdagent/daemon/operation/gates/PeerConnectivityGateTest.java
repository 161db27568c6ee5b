package io.etcdagent.daemon.operation.gates;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.testing.ClusterFixture;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class PeerConnectivityGateTest {

    private static boolean allowsStop(ClusterFixture cluster) {
        return PeerConnectivityGate.check(cluster.cluster(), Set.of()).passed();
    }

    @ParameterizedTest
    @EnumSource(Symptom.class)
    void check_findingAboutPeer_failsOnlyForConnections(Symptom symptom) {
        assertEquals(
                symptom.category() != Symptom.Category.CONNECTION,
                allowsStop(ClusterFixture.of(5).peerFails(symptom, 2)));
    }

    @Test
    void check_ownListenerIsBroken_allowsRestartButFailsItsVerification() {
        ClusterFixture cluster = ClusterFixture.of(3).peerFails(Symptom.REFUSED, 1);

        assertTrue(allowsStop(cluster));
        assertFalse(PeerConnectivityGate.afterStart(cluster.cluster(), List.of(), Set.of())
                .passed());
        assertTrue(PeerConnectivityGate.afterStart(
                        ClusterFixture.of(3).peerFails(Symptom.REFUSED, 2).cluster(), List.of(), Set.of())
                .passed());
    }

    @Test
    void check_publishedFinding_hasNoEffect() {
        assertTrue(allowsStop(ClusterFixture.of(3)
                .finding(Finding.of(
                                Symptom.UNREACHABLE,
                                id(2),
                                List.of(id(1), id(3)),
                                new Detail.Port(2380, /* client= */ false))
                        .from(new Finding.Source(Optional.of(Duration.ZERO), false, Optional.empty())))));
    }

    @Test
    void check_flappingMember_failsIfQuorumWouldDependOnIt() {
        assertFalse(allowsStop(ClusterFixture.of(3).flapping(3)));
        assertTrue(allowsStop(ClusterFixture.of(3).flapping(1)));
        assertTrue(allowsStop(ClusterFixture.of(5).flapping(3)));
    }

    @Test
    void afterStart_soleMemberWithUnusedPeerUrl_passes() {
        ClusterView cluster = ClusterFixture.of(1).peerFails(Symptom.REFUSED, 1).cluster();

        assertTrue(PeerConnectivityGate.afterStart(cluster, List.of(), Set.of()).passed());
    }

    @Test
    void afterStart_etcdHasNotReachedPeer_fails() {
        assertFalse(
                PeerConnectivityGate.afterStart(ClusterFixture.of(3).cluster(), List.of(ClusterFixture.id(2)), Set.of())
                        .passed());
    }
}
