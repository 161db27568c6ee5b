package io.etcdagent.daemon.health.diagnosis;

import static io.etcdagent.daemon.health.diagnosis.ExpectedOutcome.exits;

import io.etcdagent.protocol.DiagnosisId;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.util.List;

/** Scenarios with settings that etcd rejects or that the host cannot satisfy. */
final class SettingScenarios {

    private SettingScenarios() {}

    static List<FailureScenario> all() {
        return List.of(
                FailureScenario.of(
                        "peer-port-in-use",
                        SettingScenarios::occupyPeerPort,
                        exits(1, "bind: address already in use").diagnosedAs(DiagnosisId.PORT_IN_USE)),
                FailureScenario.of(
                        "address-not-available",
                        SettingScenarios::listenOnUnassignedAddress,
                        exits(1, "bind: cannot assign requested address")
                                .diagnosedAs(DiagnosisId.ADDRESS_NOT_AVAILABLE)),
                FailureScenario.of(
                        "unknown-flag",
                        SettingScenarios::addUnknownFlag,
                        exits(2, "flag provided but not defined: -no-such-flag")
                                .diagnosedAs(DiagnosisId.SETTINGS_REJECTED)),
                FailureScenario.of(
                        "https-without-certificate",
                        SettingScenarios::listenWithHttps,
                        exits(1, "KeyFile and CertFile are not presented")
                                .diagnosedAs(DiagnosisId.NO_CERTIFICATE_FOR_HTTPS)),
                FailureScenario.of(
                        "unknown-cipher-suite",
                        cluster -> {
                            cluster.faultyMember().set("cipher-suites", "TLS_NONE");
                            cluster.faultyMember().start();
                        },
                        exits(1, "unexpected TLS cipher suite").diagnosedAs(DiagnosisId.SETTINGS_REJECTED)),
                FailureScenario.of(
                        "malformed-setting",
                        SettingScenarios::setMalformedValue,
                        exits(1, "invalid value \\\\?\"soon\\\\?\" for ETCD_HEARTBEAT_INTERVAL")
                                .diagnosedAs(DiagnosisId.SETTINGS_REJECTED)));
    }

    private static void occupyPeerPort(FaultyCluster cluster) throws IOException {
        URI url = cluster.faultyMember().member().peerUrl();
        ServerSocket socket = new ServerSocket();
        socket.bind(new InetSocketAddress(url.getHost(), url.getPort()));
        cluster.faultyMember().closeOnReset(socket);
        cluster.faultyMember().start();
    }

    /** Uses an address from the documentation range (RFC 5737). */
    private static void listenOnUnassignedAddress(FaultyCluster cluster) {
        cluster.faultyMember().set("listen-peer-urls", "http://192.0.2.7:2380");
        cluster.faultyMember().start();
    }

    private static void addUnknownFlag(FaultyCluster cluster) {
        cluster.faultyMember().addFlag("--no-such-flag=true");
        cluster.faultyMember().start();
    }

    private static void setMalformedValue(FaultyCluster cluster) {
        cluster.faultyMember().set("heartbeat-interval", "soon");
        cluster.faultyMember().start();
    }

    private static void listenWithHttps(FaultyCluster cluster) {
        FaultyMember member = cluster.faultyMember();
        member.set("listen-peer-urls", member.setting("listen-peer-urls").replace("http:", "https:"));
        member.start();
    }
}
