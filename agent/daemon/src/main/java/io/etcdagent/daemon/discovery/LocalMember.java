package io.etcdagent.daemon.discovery;

import io.etcdagent.daemon.etcd.CertificateFile;
import io.etcdagent.daemon.etcd.CertificateInfo;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.TlsFiles;
import io.etcdagent.daemon.etcd.UrlHost;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * This host's member according to its settings, and how the agent connects to it.
 *
 * @param endpoint where the agent connects; empty if the member listens on no address
 * @param ca the CAs to verify its certificate with; empty without TLS, or if none are known
 * @param certificate the client certificate to present to it; empty if it requires none
 * @param key the private key of that certificate
 * @param serverCertificate the certificate that the member presents; empty without TLS
 */
public record LocalMember(
        EtcdSettings settings,
        Optional<SourcedValue<URI>> endpoint,
        Optional<SourcedValue<Path>> ca,
        Optional<SourcedValue<Path>> certificate,
        Optional<SourcedValue<Path>> key,
        Optional<CertificateFile> serverCertificate) {

    /** etcd's quota if none is set (DefaultQuotaBytes in server/etcdserver/quota.go). */
    private static final long DEFAULT_QUOTA = 2L << 30;

    /** The certificate that {@code --auto-tls} creates, relative to the data directory. */
    private static final String AUTO_TLS_CERTIFICATE = "fixtures/client/cert.pem";

    private static final List<String> LOOPBACKS = List.of("127.0.0.1", "localhost", "[::1]");

    private record KeyPairFiles(SourcedValue<Path> certificate, SourcedValue<Path> key) {}

    /**
     * Decides how the agent connects to the member. Makes no connection.
     *
     * @param command what etcd was started with; operators sometimes put variables for etcdctl there, too
     * @param certificates the certificates that etcd presents, by file
     */
    static LocalMember of(EtcdSettings settings, EtcdCommand command, Map<Path, CertificateFile> certificates) {
        Optional<CertificateFile> serverCertificate =
                settings.path("cert-file").flatMap(file -> Optional.ofNullable(certificates.get(file.value())));
        Optional<SourcedValue<URI>> endpoint = endpoint(settings, serverCertificate.flatMap(CertificateFile::first));
        boolean tls = Stream.of("listen-client-urls", "advertise-client-urls")
                .flatMap(name -> settings.urls(name).value().stream())
                .anyMatch(url -> url.getScheme().equals("https"));
        if (!tls) {
            return new LocalMember(
                    settings, endpoint, Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty());
        }
        Optional<SourcedValue<Path>> ca = authority(settings, command);
        // Without a CA the agent cannot verify the member, and it presents its certificate only to verified members.
        Optional<KeyPairFiles> client = ca.flatMap(ignored -> clientCertificate(settings, command, certificates));
        return new LocalMember(
                settings,
                endpoint,
                ca,
                client.map(KeyPairFiles::certificate),
                client.map(KeyPairFiles::key),
                serverCertificate);
    }

    /**
     * Chooses the URL to connect to, in this order: an advertised URL on which the member listens, so that the agent
     * sees what others see; an address on which it listens; loopback, if it listens on all addresses; any other
     * advertised URL. The last is a last resort, because it may lead to a load balancer and so to another member. The
     * first URL for which the member's certificate is valid wins, or simply the first one if it is valid for none.
     */
    private static Optional<SourcedValue<URI>> endpoint(EtcdSettings settings, Optional<CertificateInfo> certificate) {
        SourcedValue<List<URI>> listenUrls = settings.urls("listen-client-urls");
        SourcedValue<List<URI>> advertised = settings.urls("advertise-client-urls");
        List<SourcedValue<URI>> candidates = Stream.of(
                        select(advertised, listenUrls.value()::contains),
                        select(listenUrls, url -> !EtcdSettings.isWildcard(url)),
                        select(listenUrls, EtcdSettings::isWildcard).flatMap(LocalMember::toLoopbackUrls),
                        select(advertised, url -> !listenUrls.value().isEmpty()))
                .flatMap(urls -> urls)
                .toList();
        return candidates.stream()
                .filter(url -> url.value().getScheme().equals("http")
                        || certificate
                                .map(info -> info.matchesHost(UrlHost.of(url.value())))
                                .orElse(true))
                .findFirst()
                .or(() -> candidates.stream().findFirst());
    }

    private static Stream<SourcedValue<URI>> select(SourcedValue<List<URI>> urls, Predicate<URI> filter) {
        return urls.value().stream().filter(filter).map(url -> urls.map(ignored -> url));
    }

    private static Stream<SourcedValue<URI>> toLoopbackUrls(SourcedValue<URI> listenUrl) {
        return LOOPBACKS.stream()
                .map(host ->
                        listenUrl.map(url -> URI.create(url.getScheme() + "://" + host + ":" + UrlHost.port(url))));
    }

    /**
     * The CAs to verify etcd's certificate with: those that etcd verifies its clients with, because one CA usually
     * signs both sides; else those that etcdctl is told to use; else the certificate of {@code --auto-tls}; else the
     * CAs for peers.
     */
    private static Optional<SourcedValue<Path>> authority(EtcdSettings settings, EtcdCommand command) {
        return settings.path("trusted-ca-file")
                .or(() -> file(settings, command.variable("ETCDCTL_CACERT")))
                .or(() -> settings.get("auto-tls")
                        .filter(setting -> settings.isEnabled("auto-tls"))
                        .map(setting -> setting.map(
                                ignored -> settings.dataDirectory().value().resolve(AUTO_TLS_CERTIFICATE))))
                .or(() -> settings.path("peer-trusted-ca-file"));
    }

    /**
     * The client certificate, if etcd requires one, which it does as soon as it has CAs for clients
     * (client/pkg/transport/listener.go). It is the one that etcd connects to itself with; else etcd's server
     * certificate, if that may be used by clients; else that of etcdctl.
     */
    private static Optional<KeyPairFiles> clientCertificate(
            EtcdSettings settings, EtcdCommand command, Map<Path, CertificateFile> certificates) {
        if (settings.path("trusted-ca-file").isEmpty() && !settings.isEnabled("client-cert-auth")) {
            return Optional.empty();
        }
        List<KeyPairFiles> pairs = Stream.of(
                        pair(settings.path("client-cert-file"), settings.path("client-key-file")),
                        pair(settings.path("cert-file"), settings.path("key-file")),
                        pair(
                                file(settings, command.variable("ETCDCTL_CERT")),
                                file(settings, command.variable("ETCDCTL_KEY"))))
                .flatMap(Optional::stream)
                .toList();
        return pairs.stream()
                .filter(pair -> Optional.ofNullable(
                                certificates.get(pair.certificate().value()))
                        .flatMap(CertificateFile::first)
                        .map(CertificateInfo::clientAuthentication)
                        .orElse(true))
                .findFirst()
                .or(() -> pairs.stream().findFirst());
    }

    private static Optional<KeyPairFiles> pair(
            Optional<SourcedValue<Path>> certificate, Optional<SourcedValue<Path>> key) {
        return certificate.flatMap(certificateFile -> key.map(keyFile -> new KeyPairFiles(certificateFile, keyFile)));
    }

    private static Optional<SourcedValue<Path>> file(EtcdSettings settings, Optional<SourcedValue<String>> variable) {
        return variable.map(setting -> setting.map(settings.workingDirectory()::resolve));
    }

    /** The directory of the WAL, if it is set apart from the data directory. */
    public Optional<Path> walDirectory() {
        return settings.path("wal-dir").map(SourcedValue::value);
    }

    /** The URLs where other members reach this one. */
    public List<URI> peerUrls() {
        return settings.urls("initial-advertise-peer-urls").value();
    }

    /** The peer URLs of all members, including this one, at the time when it founded or joined the cluster. */
    public List<URI> initialPeerUrls() {
        return settings.get("initial-cluster")
                .map(setting -> EtcdSettings.parseUrls(setting.value().replaceAll("(^|,)[^=,]*=", "$1")))
                .orElse(List.of());
    }

    /**
     * Where the other members of the initial cluster probably serve clients: on their own hosts, with the same scheme
     * and port as this member.
     *
     * @param local the client URL of this member
     */
    public List<URI> guessPeerClientUrls(URI local) {
        return initialPeerUrls().stream()
                .filter(url -> !peerUrls().contains(url))
                .map(url -> URI.create(local.getScheme() + "://"
                        + url.getRawAuthority().replaceFirst(":\\d+$", "") + ":" + UrlHost.port(local)))
                .distinct()
                .toList();
    }

    /** The quota for the backend file, in bytes; empty if there is no limit, or if the setting is malformed. */
    public OptionalLong quotaBytes() {
        try {
            long quota = settings.get("quota-backend-bytes")
                    .map(setting -> Long.decode(setting.value().strip()))
                    .orElse(0L);
            return quota < 0 ? OptionalLong.empty() : OptionalLong.of(quota == 0 ? DEFAULT_QUOTA : quota);
        } catch (NumberFormatException e) {
            return OptionalLong.empty();
        }
    }

    /** Where the member serves metrics besides its client URLs, as URLs that work on this host. */
    public List<URI> metricsUrls() {
        return Stream.of("listen-metrics-urls", "listen-client-http-urls")
                .flatMap(name -> settings.urls(name).value().stream())
                .map(url -> EtcdSettings.isWildcard(url)
                        ? URI.create(url.getScheme() + "://localhost:" + UrlHost.port(url))
                        : url)
                .toList();
    }

    /** The files with the certificates that the member presents and the CAs that it trusts, without duplicates. */
    public List<Path> certificateFiles() {
        return Stream.of("cert-file", "client-cert-file", "peer-cert-file", "trusted-ca-file", "peer-trusted-ca-file")
                .flatMap(name -> settings.path(name).stream())
                .map(SourcedValue::value)
                .distinct()
                .toList();
    }

    /** The member's log file, if it writes one. */
    public Optional<Path> logFile() {
        return settings.get("log-outputs").stream()
                .flatMap(setting -> Stream.of(setting.value().split(",", -1)))
                .map(String::strip)
                .filter(output -> output.contains("/"))
                .findFirst()
                .map(settings.workingDirectory()::resolve);
    }

    /**
     * Says, in a sentence, that the member that answers is not the configured one; empty if it is, or if it has not
     * started yet. etcd tells the other members its name at each start.
     */
    public Optional<String> describeNameMismatch(Member responder) {
        SourcedValue<String> name = settings.name();
        return responder.name().isEmpty() || !name.certain() || responder.name().equals(name.value())
                ? Optional.empty()
                : Optional.of("This node's member is named " + name.value() + " (" + name.source()
                        + "), but " + responder.label()
                        + " answers at its endpoint: the endpoint belongs to another member, or etcd was not restarted"
                        + " after it got this name; see: etcd-agent --check-config");
    }

    /** The files with which the member connects to its peers; empty unless a CA, a certificate and a key are set. */
    public Optional<TlsFiles> peerClientFiles() {
        String prefix = settings.path("peer-client-cert-file").isPresent() ? "peer-client-" : "peer-";
        Optional<Path> cert = settings.path(prefix + "cert-file").map(SourcedValue::value);
        Optional<Path> certKey = settings.path(prefix + "key-file").map(SourcedValue::value);
        return settings.path("peer-trusted-ca-file")
                .filter(file -> cert.isPresent() && certKey.isPresent())
                .map(file -> new TlsFiles(file.value(), cert, certKey));
    }
}
