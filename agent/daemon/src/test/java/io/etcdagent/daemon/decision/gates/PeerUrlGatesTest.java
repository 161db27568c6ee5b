package io.etcdagent.daemon.decision.gates;

import static io.etcdagent.daemon.testing.ClusterFixture.withFailedLocalMember;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import io.etcdagent.daemon.decision.nextstart.PreflightFinding;
import io.etcdagent.daemon.decision.nextstart.PreflightFinding.Kind;
import io.etcdagent.daemon.decision.nextstart.PreflightReport;
import io.etcdagent.daemon.decision.nextstart.PreflightReport.PeerSettings;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.GateNames;
import io.etcdagent.protocol.GateView;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

final class PeerUrlGatesTest {

    private static final PreflightReport NEW_ADDRESS = preflight(9, true, Kind.PEER_URL_MISMATCH);

    /** Returns test cases: description, cluster, preflight report and expected root causes. */
    static Stream<Arguments> updates() {
        return Stream.of(
                arguments("running on the old address", ClusterFixture.of(3), NEW_ADDRESS, ""),
                arguments("down", withFailedLocalMember(3), NEW_ADDRESS, ""),
                arguments(
                        "down while another member is down",
                        withFailedLocalMember(5).unreachable(5),
                        NEW_ADDRESS,
                        ""),
                arguments(
                        "running while another member is down",
                        ClusterFixture.of(5).unreachable(5),
                        NEW_ADDRESS,
                        "others-healthy"),
                arguments("single member", ClusterFixture.of(1), NEW_ADDRESS, "quorum-after-stop"),
                arguments(
                        "single member with an accepted outage",
                        ClusterFixture.of(1).allowOutage(),
                        NEW_ADDRESS,
                        ""),
                arguments(
                        "learner",
                        ClusterFixture.withLeader(3, 2).removed(1).learner(1).voter(4, "m4"),
                        NEW_ADDRESS,
                        "no-learner-joining, peer-url"),
                arguments("URL of another member", ClusterFixture.of(3), preflight(2, true), "peer-url"),
                arguments("unknown settings", ClusterFixture.of(3), PreflightReport.PASSED, "peer-url"),
                arguments("old listen address", ClusterFixture.of(3), preflight(9, false), "peer-listener"),
                arguments(
                        "certificate lacks the address",
                        ClusterFixture.of(3),
                        preflight(9, true, Kind.INVALID_CERTIFICATE),
                        "preflight"));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("updates")
    void check_failsExpectedGates(
            String description, ClusterFixture cluster, PreflightReport preflight, String expected) {
        List<GateView> gates = PeerUrlGates.check(cluster.stopContext(), preflight, Set.of());

        assertEquals(expected, GateNames.join(GateView.rootCauses(Gate.failed(gates))));
    }

    private static PreflightReport preflight(int address, boolean listening, Kind... findings) {
        return new PreflightReport(
                Stream.of(findings)
                        .map(kind -> new PreflightFinding(kind, "Problem.", "Remedy"))
                        .toList(),
                Optional.of(new PeerSettings(List.of(ClusterFixture.peerUrl(address)), listening, true)));
    }
}
