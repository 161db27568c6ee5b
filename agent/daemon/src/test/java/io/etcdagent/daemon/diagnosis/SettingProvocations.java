package io.etcdagent.daemon.diagnosis;

import static io.etcdagent.daemon.diagnosis.Outcome.ends;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.util.List;

/** Settings that etcd rejects, or that this host cannot provide. */
final class SettingProvocations {

    private SettingProvocations() {}

    static List<Provocation> all() {
        return List.of(
                Provocation.of(
                        "peer-port-in-use",
                        SettingProvocations::occupyPeerPort,
                        ends(1, "bind: address already in use").means("port-in-use")),
                Provocation.of(
                        "address-not-available",
                        SettingProvocations::listenElsewhere,
                        ends(1, "bind: cannot assign requested address").means("address-not-available")),
                Provocation.of(
                        "unknown-flag",
                        SettingProvocations::addUnknownFlag,
                        ends(2, "flag provided but not defined: -no-longer-known")
                                .means("settings-rejected")),
                Provocation.of(
                        "https-without-certificate",
                        SettingProvocations::listenWithHttps,
                        ends(1, "KeyFile and CertFile are not presented").means("no-certificate-for-https")),
                Provocation.of(
                        "unknown-cipher-suite",
                        cluster -> {
                            cluster.broken().set("cipher-suites", "TLS_NONE");
                            cluster.broken().start();
                        },
                        ends(1, "unexpected TLS cipher suite").means("settings-rejected")),
                Provocation.of(
                        "malformed-setting",
                        SettingProvocations::malform,
                        ends(1, "invalid value \\\\?\"soon\\\\?\" for ETCD_HEARTBEAT_INTERVAL")
                                .means("settings-rejected")));
    }

    private static void occupyPeerPort(BreakableCluster cluster) throws IOException {
        URI url = cluster.broken().member().peerUrl();
        ServerSocket stranger = new ServerSocket();
        stranger.bind(new InetSocketAddress(url.getHost(), url.getPort()));
        cluster.broken().putInTheWay(stranger);
        cluster.broken().start();
    }

    /** Listens at an address that is reserved for documentation. */
    private static void listenElsewhere(BreakableCluster cluster) {
        cluster.broken().set("listen-peer-urls", "http://192.0.2.7:2380");
        cluster.broken().start();
    }

    private static void addUnknownFlag(BreakableCluster cluster) {
        cluster.broken().addFlag("--no-longer-known=true");
        cluster.broken().start();
    }

    private static void malform(BreakableCluster cluster) {
        cluster.broken().set("heartbeat-interval", "soon");
        cluster.broken().start();
    }

    private static void listenWithHttps(BreakableCluster cluster) {
        BrokenMember member = cluster.broken();
        member.set("listen-peer-urls", member.setting("listen-peer-urls").replace("http:", "https:"));
        member.start();
    }
}
