package io.etcdagent.daemon.diagnosis;

import static io.etcdagent.daemon.diagnosis.ExpectedOutcome.exits;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.util.List;

/** Settings that etcd rejects, or that this host cannot provide. */
final class SettingScenarios {

    private SettingScenarios() {}

    static List<FailureScenario> all() {
        return List.of(
                FailureScenario.of(
                        "peer-port-in-use",
                        SettingScenarios::occupyPeerPort,
                        exits(1, "bind: address already in use").diagnosedAs("port-in-use")),
                FailureScenario.of(
                        "address-not-available",
                        SettingScenarios::listenOnUnassignedAddress,
                        exits(1, "bind: cannot assign requested address").diagnosedAs("address-not-available")),
                FailureScenario.of(
                        "unknown-flag",
                        SettingScenarios::addUnknownFlag,
                        exits(2, "flag provided but not defined: -no-longer-known")
                                .diagnosedAs("settings-rejected")),
                FailureScenario.of(
                        "https-without-certificate",
                        SettingScenarios::listenWithHttps,
                        exits(1, "KeyFile and CertFile are not presented").diagnosedAs("no-certificate-for-https")),
                FailureScenario.of(
                        "unknown-cipher-suite",
                        cluster -> {
                            cluster.faultyMember().set("cipher-suites", "TLS_NONE");
                            cluster.faultyMember().start();
                        },
                        exits(1, "unexpected TLS cipher suite").diagnosedAs("settings-rejected")),
                FailureScenario.of(
                        "malformed-setting",
                        SettingScenarios::setMalformedValue,
                        exits(1, "invalid value \\\\?\"soon\\\\?\" for ETCD_HEARTBEAT_INTERVAL")
                                .diagnosedAs("settings-rejected")));
    }

    private static void occupyPeerPort(FaultyCluster cluster) throws IOException {
        URI url = cluster.faultyMember().member().peerUrl();
        ServerSocket socket = new ServerSocket();
        socket.bind(new InetSocketAddress(url.getHost(), url.getPort()));
        cluster.faultyMember().closeOnReset(socket);
        cluster.faultyMember().start();
    }

    /** Listens at an address that is reserved for documentation. */
    private static void listenOnUnassignedAddress(FaultyCluster cluster) {
        cluster.faultyMember().set("listen-peer-urls", "http://192.0.2.7:2380");
        cluster.faultyMember().start();
    }

    private static void addUnknownFlag(FaultyCluster cluster) {
        cluster.faultyMember().addFlag("--no-longer-known=true");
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
