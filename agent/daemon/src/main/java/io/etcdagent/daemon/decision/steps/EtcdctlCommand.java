package io.etcdagent.daemon.decision.steps;

import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.protocol.Action.Etcdctl;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Builds the etcdctl commands that operators can run on this host. The caller adds the arguments. */
public final class EtcdctlCommand {

    private EtcdctlCommand() {}

    /** Returns a command with the serving voters' endpoints and the local member's TLS files. */
    public static Etcdctl of(ClusterView cluster, Optional<LocalMember> localMember) {
        return of(cluster.servingEndpoints(), localMember);
    }

    public static Etcdctl of(List<URI> urls, Optional<LocalMember> localMember) {
        List<Map.Entry<String, String>> options = Stream.of(
                        Map.entry("endpoints", urls.stream().map(URI::toString).collect(Collectors.joining(","))),
                        option("cacert", localMember.flatMap(LocalMember::ca)),
                        option("cert", localMember.flatMap(LocalMember::certificate)),
                        option("key", localMember.flatMap(LocalMember::key)))
                .filter(option -> !option.getValue().isEmpty())
                .toList();
        return new Etcdctl(options, List.of(), List.of());
    }

    private static Map.Entry<String, String> option(String name, Optional<SourcedValue<Path>> file) {
        return Map.entry(name, file.map(path -> path.value().toString()).orElse(""));
    }
}
