package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.protocol.ShellWords;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;

/** Builds the prefix of an etcdctl command that operators can run on this host. */
public final class EtcdctlCommand {

    private EtcdctlCommand() {}

    /**
     * Returns {@code etcdctl}, preceded by environment variables for the serving voters' endpoints and the local
     * member's TLS files.
     */
    public static String of(ClusterView cluster, Optional<LocalMember> localMember) {
        return of(cluster.servingEndpoints(), localMember);
    }

    public static String of(List<URI> urls, Optional<LocalMember> localMember) {
        String endpoints = urls.stream().map(URI::toString).collect(Collectors.joining(","));
        return (endpoints.isEmpty() ? "" : "ETCDCTL_ENDPOINTS=" + ShellWords.quote(endpoints) + " ")
                + assignment("ETCDCTL_CACERT", localMember.flatMap(LocalMember::ca))
                + assignment("ETCDCTL_CERT", localMember.flatMap(LocalMember::certificate))
                + assignment("ETCDCTL_KEY", localMember.flatMap(LocalMember::key))
                + "etcdctl";
    }

    private static String assignment(String name, Optional<SourcedValue<Path>> file) {
        return file.map(path -> name + "=" + ShellWords.quote(path.value()) + " ")
                .orElse("");
    }
}
