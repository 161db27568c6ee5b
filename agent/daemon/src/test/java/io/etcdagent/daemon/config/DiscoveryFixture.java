package io.etcdagent.daemon.config;

import io.etcdagent.daemon.etcd.settings.EtcdDiscovery;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Creates discovery results for a running member without problems. */
final class DiscoveryFixture {

    private DiscoveryFixture() {}

    /** Returns a result in which the client key, if any, is next to {@code certificate}. */
    static EtcdDiscovery.DiscoveryResult runningMember(
            String endpoint, Optional<String> ca, Optional<String> certificate) {
        EtcdSettings settings = EtcdSettings.of(
                Map.of("name", "node1", "listen-client-urls", endpoint, "advertise-client-urls", endpoint),
                "in /etc/default/etcd",
                Path.of("/"));
        LocalMember member = new LocalMember(
                settings,
                Optional.of(sourcedValue(URI.create(endpoint))),
                ca.map(file -> sourcedValue(Path.of(file))),
                certificate.map(file -> sourcedValue(Path.of(file))),
                certificate.map(file -> sourcedValue(Path.of(file + ".key"))),
                Optional.empty());
        return new EtcdDiscovery.DiscoveryResult(Optional.of(member), Optional.of("etcd"), true, List.of());
    }

    private static <T> SourcedValue<T> sourcedValue(T value) {
        return new SourcedValue<>(value, "ETCD_X in /etc/default/etcd");
    }
}
