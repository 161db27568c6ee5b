package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.CertificateInfo;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * The local member according to its settings, and the parameters with which the agent connects to it.
 *
 * @param endpoint the URL that the agent connects to; empty if the member listens on no TCP address
 * @param ca the CA file that verifies the member's certificate; empty without TLS or if none was found
 * @param certificate the client certificate to present; empty if the member requires none
 * @param key the private key of the client certificate
 * @param serverCertificate the certificate that the member presents; empty without TLS
 */
public record LocalMember(
        EtcdSettings settings,
        Optional<SourcedValue<URI>> endpoint,
        Optional<SourcedValue<Path>> ca,
        Optional<SourcedValue<Path>> certificate,
        Optional<SourcedValue<Path>> key,
        Optional<CertificateFile> serverCertificate) {

    /** etcd's default quota: DefaultQuotaBytes in its server/etcdserver/quota.go. */
    private static final long DEFAULT_QUOTA_BYTES = 2L << 30;

    /** The certificate that {@code --auto-tls} creates, relative to the data directory. */
    private static final String AUTO_TLS_CERTIFICATE = "fixtures/client/cert.pem";

    private static final List<String> LOOPBACK_HOSTS = List.of("127.0.0.1", "localhost", "[::1]");

    /** The values of log-outputs that are not files of their own. */
    private static final Set<String> LOG_STREAMS =
            Set.of("", "default", "stdout", "stderr", "systemd/journal", "/dev/stdout", "/dev/stderr", "/dev/null");

    private record KeyPairFiles(SourcedValue<Path> certificate, SourcedValue<Path> key) {}

    /** Like {@link #of}, but reads the certificates itself. */
    static LocalMember read(EtcdSettings settings, EtcdCommand command) {
        Map<Path, CertificateFile> certificates = new HashMap<>();
        Stream.of("cert-file", "client-cert-file")
                .flatMap(name -> settings.path(name).stream())
                .map(SourcedValue::value)
                .forEach(file -> certificates.put(file, CertificateFile.read(file)));
        return of(settings, command, certificates);
    }

    /**
     * Derives the connection parameters from etcd's settings, without connecting.
     *
     * @param command etcd's command, whose environment may also contain etcdctl variables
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
        Optional<SourcedValue<Path>> ca = findCaFile(settings, command);
        // The agent presents its certificate only to a member that it can verify, which requires a CA.
        Optional<KeyPairFiles> client = ca.flatMap(ignored -> chooseClientCertificate(settings, command, certificates));
        return new LocalMember(
                settings,
                endpoint,
                ca,
                client.map(KeyPairFiles::certificate),
                client.map(KeyPairFiles::key),
                serverCertificate);
    }

    /**
     * Chooses the first candidate URL that the member's certificate covers, or else the first candidate. The candidates
     * are, in order:
     *
     * <ol>
     *   <li>advertised URLs that the member listens on, so that the agent connects like other clients;
     *   <li>other specific listen addresses;
     *   <li>loopback, if the member listens on a wildcard address;
     *   <li>any other advertised URL, as a last resort because a load balancer may route it to another member.
     * </ol>
     */
    private static Optional<SourcedValue<URI>> endpoint(EtcdSettings settings, Optional<CertificateInfo> certificate) {
        SourcedValue<List<URI>> listenUrls = settings.urls("listen-client-urls");
        SourcedValue<List<URI>> advertisedUrls = settings.urls("advertise-client-urls");
        List<SourcedValue<URI>> candidates = Stream.of(
                        select(advertisedUrls, listenUrls.value()::contains),
                        select(listenUrls, url -> !EtcdSettings.isWildcard(url)),
                        select(listenUrls, EtcdSettings::isWildcard).flatMap(LocalMember::toLoopbackUrls),
                        select(advertisedUrls, url -> !listenUrls.value().isEmpty()))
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
        return LOOPBACK_HOSTS.stream()
                .map(host ->
                        listenUrl.map(url -> URI.create(url.getScheme() + "://" + host + ":" + UrlHost.port(url))));
    }

    /**
     * Returns the CA file that verifies etcd's certificate. The first choice is etcd's client CA, because one CA
     * usually signs both server and client certificates. The fallbacks are etcdctl's CA, the {@code --auto-tls}
     * certificate and the peer CA.
     */
    private static Optional<SourcedValue<Path>> findCaFile(EtcdSettings settings, EtcdCommand command) {
        return settings.path("trusted-ca-file")
                .or(() -> file(settings, command.variable("ETCDCTL_CACERT")))
                .or(() -> settings.get("auto-tls")
                        .filter(setting -> settings.isEnabled("auto-tls") && !settings.isSet("cert-file"))
                        .map(setting -> setting.map(
                                ignored -> settings.dataDirectory().value().resolve(AUTO_TLS_CERTIFICATE))))
                .or(() -> settings.path("peer-trusted-ca-file"));
    }

    /**
     * Returns the client certificate. etcd requires one whenever a client CA is configured
     * (client/pkg/transport/listener.go). The candidates are etcd's own client certificate, its server certificate if
     * that allows client authentication, and etcdctl's certificate.
     */
    private static Optional<KeyPairFiles> chooseClientCertificate(
            EtcdSettings settings, EtcdCommand command, Map<Path, CertificateFile> certificates) {
        // Other members may require one even if this one does not. It is then used only if it is known to be usable.
        boolean required = settings.path("trusted-ca-file").isPresent() || settings.isEnabled("client-cert-auth");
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
                        .orElse(required))
                .filter(pair -> required || Files.isReadable(pair.key().value()))
                .findFirst()
                .or(() -> required ? pairs.stream().findFirst() : Optional.empty());
    }

    private static Optional<KeyPairFiles> pair(
            Optional<SourcedValue<Path>> certificate, Optional<SourcedValue<Path>> key) {
        return certificate.flatMap(certificateFile -> key.map(keyFile -> new KeyPairFiles(certificateFile, keyFile)));
    }

    private static Optional<SourcedValue<Path>> file(EtcdSettings settings, Optional<SourcedValue<String>> variable) {
        return variable.map(setting -> setting.map(Redaction::dropOverrun).map(settings.workingDirectory()::resolve));
    }

    /** Returns the WAL directory if it is set explicitly. */
    public Optional<Path> walDirectory() {
        return settings.path("wal-dir").map(SourcedValue::value);
    }

    /**
     * Returns the TCP addresses that etcd listens on, with the agent's endpoint if a wrapper may hide them. Advertised
     * URLs are omitted, because a proxy accepts connections even while etcd is down.
     */
    public List<URI> listenUrls(URI agentEndpoint) {
        SourcedValue<List<URI>> peerUrls = settings.urls("listen-peer-urls");
        boolean known = peerUrls.certain() || settings.isSet("listen-peer-urls");
        return Stream.concat(
                        clientListenUrls(agentEndpoint).stream(),
                        known ? peerUrls.value().stream().map(LocalMember::toConnectable) : Stream.empty())
                .toList();
    }

    /** Like {@link #listenUrls}, without the peer URLs. */
    public List<URI> clientListenUrls(URI agentEndpoint) {
        SourcedValue<List<URI>> clientUrls = settings.urls("listen-client-urls");
        return (clientUrls.certain() ? clientUrls.value().stream() : Stream.of(agentEndpoint))
                .map(LocalMember::toConnectable)
                .toList();
    }

    /** Returns the URL at which this host reaches a listener. */
    public static URI toConnectable(URI url) {
        return EtcdSettings.isWildcard(url) || UrlHost.of(url).equals("localhost")
                ? URI.create(url.getScheme() + "://127.0.0.1:" + UrlHost.port(url))
                : url;
    }

    /** Returns the advertised peer URLs. */
    public List<URI> peerUrls() {
        return settings.urls("initial-advertise-peer-urls").value();
    }

    /** Returns the peer URLs of all members in the initial cluster, including this one. */
    public List<URI> initialPeerUrls() {
        return settings.get("initial-cluster")
                .map(setting -> EtcdSettings.parseUrls(setting.value().replaceAll("(^|,)[^=,]*=", "$1")))
                .orElse(List.of());
    }

    /**
     * Guesses the client URLs of the other initial members from their peer hosts and the scheme and port of the local
     * client URL.
     */
    public List<URI> guessPeerClientUrls(URI localClientUrl) {
        return initialPeers().keySet().stream()
                .map(url -> guessClientUrl(url, localClientUrl))
                .distinct()
                .toList();
    }

    /** Guesses a member's client URL from its peer host and the scheme and port of the local client URL. */
    public static URI guessClientUrl(URI peerUrl, URI localClientUrl) {
        return URI.create(localClientUrl.getScheme() + "://"
                + peerUrl.getRawAuthority().replaceFirst(":\\d+$", "") + ":" + UrlHost.port(localClientUrl));
    }

    /** Returns the names of the other members in initial-cluster by peer URL, in the order of the setting. */
    public Map<URI, String> initialPeers() {
        Map<URI, String> peers = new LinkedHashMap<>();
        initialPeerUrls().stream()
                .filter(url -> !peerUrls().contains(url))
                .forEach(url -> peers.put(url, nameOfInitialMember(url)));
        return peers;
    }

    /** Returns the name that initial-cluster has for a peer URL, or else the URL's host. */
    public String nameOfInitialMember(URI peerUrl) {
        return settings.get("initial-cluster").stream()
                .flatMap(setting -> Stream.of(setting.value().split(",")))
                .filter(entry -> entry.endsWith("=" + peerUrl))
                .map(entry -> entry.substring(0, entry.indexOf('=')))
                .findFirst()
                .orElse(UrlHost.of(peerUrl));
    }

    /** Returns the database quota, which is unknown if the setting is malformed, or may be in an unknown source. */
    public Quota quota() {
        return quota(settings);
    }

    /** Like {@link #quota()}, for any settings. */
    public static Quota quota(EtcdSettings settings) {
        String name = "quota-backend-bytes";
        if (!settings.isSet(name)) {
            return settings.getOrDefault(name, "").certain() ? new Quota(DEFAULT_QUOTA_BYTES) : Quota.UNKNOWN;
        }
        return settings.number(name).stream()
                .mapToObj(bytes -> new Quota(bytes == 0 ? DEFAULT_QUOTA_BYTES : bytes))
                .findFirst()
                .orElse(Quota.UNKNOWN);
    }

    /** Returns the additional URLs that serve metrics, with wildcard addresses replaced by localhost. */
    public List<URI> metricsUrls() {
        return Stream.of("listen-metrics-urls", "listen-client-http-urls")
                .flatMap(name -> settings.urls(name).value().stream())
                .map(url -> EtcdSettings.isWildcard(url)
                        ? URI.create(url.getScheme() + "://localhost:" + UrlHost.port(url))
                        : url)
                .toList();
    }

    /** Returns the distinct certificate and CA files of the member. */
    public List<Path> certificateFiles() {
        return Stream.of("cert-file", "client-cert-file", "peer-cert-file", "trusted-ca-file", "peer-trusted-ca-file")
                .flatMap(name -> settings.path(name).stream())
                .map(SourcedValue::value)
                .distinct()
                .toList();
    }

    /** Returns etcd's log file if it logs to one. */
    public Optional<Path> logFile() {
        return settings.get("log-outputs").stream()
                .flatMap(setting -> Stream.of(setting.value().split(",", -1)))
                .map(String::strip)
                .map(output -> output.replaceFirst("^file://", ""))
                .filter(output -> !LOG_STREAMS.contains(output))
                .findFirst()
                .map(settings.workingDirectory()::resolve);
    }

    /**
     * Returns a message if the responding member does not have the configured name. Returns empty for an unstarted
     * member, which has no name until etcd publishes it at startup.
     */
    public Optional<String> describeNameMismatch(Member respondingMember) {
        SourcedValue<String> name = settings.name();
        return respondingMember.name().isEmpty()
                        || !name.certain()
                        || respondingMember.name().equals(name.value())
                ? Optional.empty()
                : Optional.of(
                        "The local member is configured as " + name.value() + " (" + name.source() + "), but "
                                + respondingMember.label()
                                + " responds at its endpoint. Either the endpoint is wrong, or etcd was not restarted after a rename.");
    }

    /** Returns the TLS files for connections to peers, or empty unless a CA, a certificate and a key are set. */
    public Optional<TlsFiles> peerClientFiles() {
        String prefix = settings.path("peer-client-cert-file").isPresent() ? "peer-client-" : "peer-";
        Optional<Path> certificateFile = settings.path(prefix + "cert-file").map(SourcedValue::value);
        Optional<Path> keyFile = settings.path(prefix + "key-file").map(SourcedValue::value);
        return settings.path("peer-trusted-ca-file")
                .filter(file -> certificateFile.isPresent() && keyFile.isPresent())
                .map(file -> new TlsFiles(file.value(), certificateFile, keyFile));
    }

    public AutoCompaction autoCompaction() {
        return AutoCompaction.of(settings);
    }
}
