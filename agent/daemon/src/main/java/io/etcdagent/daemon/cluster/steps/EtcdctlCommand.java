package io.etcdagent.daemon.cluster.steps;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.grpc.EtcdLogin;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.protocol.Action.Etcdctl;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** Builds the etcdctl commands that operators can run on this host. The caller adds the arguments. */
public final class EtcdctlCommand {

    private EtcdctlCommand() {}

    /** Returns a command with the serving voters' endpoints and the local member's TLS files. */
    public static Etcdctl of(ClusterView cluster, Optional<LocalMember> localMember) {
        return of(cluster.servingEndpoints(), localMember);
    }

    public static Etcdctl of(List<URI> urls, Optional<LocalMember> localMember) {
        return of(
                urls,
                localMember.flatMap(LocalMember::ca).map(SourcedValue::value),
                localMember.flatMap(LocalMember::certificate).map(SourcedValue::value),
                localMember.flatMap(LocalMember::key).map(SourcedValue::value),
                Optional.empty());
    }

    /** Returns a command with the agent's own credentials, which etcd accepts even if it requires authentication. */
    public static Etcdctl asAgent(List<URI> urls, Optional<TlsFiles> tls, Optional<EtcdLogin> login) {
        return of(urls, tls.map(TlsFiles::ca), tls.flatMap(TlsFiles::cert), tls.flatMap(TlsFiles::key), login);
    }

    private static Etcdctl of(
            List<URI> urls,
            Optional<Path> ca,
            Optional<Path> certificate,
            Optional<Path> key,
            Optional<EtcdLogin> login) {
        List<Map.Entry<String, String>> options = Stream.of(
                        Map.entry("endpoints", Member.joinUrls(urls)),
                        option("cacert", ca),
                        option("cert", certificate),
                        option("key", key),
                        Map.entry("user", login.map(EtcdLogin::user).orElse("")))
                .filter(option -> !option.getValue().isEmpty())
                .toList();
        return new Etcdctl(options, login.map(EtcdLogin::passwordFile).orElse(null), List.of(), List.of());
    }

    private static Map.Entry<String, String> option(String name, Optional<Path> file) {
        return Map.entry(name, file.map(Path::toString).orElse(""));
    }
}
