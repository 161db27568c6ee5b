package io.etcdagent.daemon.etcd.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.CertificateInfo;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LocalMemberTest {

    private static final Instant NOW = Instant.parse("2026-11-25T00:00:00Z");

    private final List<String> variables = new ArrayList<>();
    private final Map<Path, CertificateFile> certificates = new HashMap<>();
    private List<String> argv = List.of("/usr/bin/etcd");

    private LocalMember member() {
        EtcdCommand command = new EtcdCommand(
                argv,
                "in ExecStart of etcd.service",
                EtcdCommand.environment(variables, "in /etc/default/etcd"),
                false);
        return LocalMember.of(EtcdSettings.of(command, Path.of("/srv")), command, certificates);
    }

    private void set(String... assignments) {
        variables.addAll(List.of(assignments));
    }

    private void addCertificate(String file, boolean clientAuthentication, String... hosts) {
        CertificateInfo info = new CertificateInfo(
                "CN=node1",
                false,
                NOW.minusSeconds(1),
                NOW.plusSeconds(10_000_000),
                List.of(hosts),
                true,
                clientAuthentication);
        certificates.put(Path.of(file), new CertificateFile(Path.of(file), List.of(info), Optional.empty()));
    }

    private static <T> SourcedValue<T> inFile(T value, String variable) {
        return new SourcedValue<>(value, variable + " in /etc/default/etcd");
    }

    private String endpoint() {
        return member().endpoint().map(url -> url.value().toString()).orElse("none");
    }

    @Test
    void of_noSettings_usesEtcdDefaults() {
        LocalMember member = member();

        assertEquals(
                Optional.of(new SourcedValue<>(URI.create("http://localhost:2379"), "etcd's default")),
                member.endpoint());
        assertEquals(
                new SourcedValue<>("default", "etcd's default"),
                member.settings().name());
        assertEquals(
                Path.of("/srv/default.etcd"), member.settings().dataDirectory().value());
        assertEquals(Optional.empty(), member.ca());
        assertEquals(new Quota(2L << 30), member.quota());
    }

    @ParameterizedTest
    @CsvSource({
        "periodic, 1h, ON",
        "periodic, 0, OFF",
        "periodic, 0h, OFF",
        "periodic, -1h, OFF",
        "'', 1, ON",
        "revision, 1000, ON",
        "revision, +1000, ON",
        "revision, 1h, OFF"
    })
    void autoCompaction_dependsOnModeAndRetention(String mode, String retention, AutoCompaction expected) {
        set("ETCD_AUTO_COMPACTION_MODE=" + mode, "ETCD_AUTO_COMPACTION_RETENTION=" + retention);

        assertEquals(expected, member().autoCompaction());
    }

    @Test
    void autoCompaction_withoutMode_dependsOnSource() {
        EtcdSettings file = member().settings().replaceWith(Map.of("auto-compaction-retention", "1"), "in a file");
        argv = List.of("/usr/bin/etcd", "--auto-compaction-retention=1", "--auto-compaction-mode=");

        assertEquals(AutoCompaction.ON_SINCE_3_6, AutoCompaction.of(file));
        assertEquals(AutoCompaction.ON_SINCE_3_6, member().autoCompaction());
        assertEquals(AutoCompaction.UNKNOWN, AutoCompaction.of(file.without("/etc/default/etcd")));
    }

    @Test
    void of_wrapper_guessesNeitherQuotaNorPeerListener() {
        URI endpoint = URI.create("http://127.0.0.1:2379");
        assertEquals(List.of(endpoint, URI.create("http://127.0.0.1:2380")), member().listenUrls(endpoint));

        argv = List.of("/usr/local/bin/start-etcd.sh");

        assertEquals(List.of(endpoint), member().listenUrls(endpoint));
        assertEquals(Quota.UNKNOWN, member().quota());
        set("ETCD_QUOTA_BACKEND_BYTES=8_000_000");
        assertEquals(new Quota(8_000_000), member().quota());
    }

    @Test
    void of_defaultAdvertisedUrlWithWildcardListener_isUncertain() {
        set("ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380");

        assertFalse(member().settings().urls("initial-advertise-peer-urls").certain());
        assertTrue(member().settings().urls("advertise-client-urls").certain());
    }

    @Test
    void of_autoTlsBesideCertificate_isIgnoredAsByEtcd() {
        set("ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:2379", "ETCD_AUTO_TLS=true", "ETCD_CERT_FILE=/a.pem");
        set("ETCD_PEER_TRUSTED_CA_FILE=/ca.pem");

        assertEquals(Optional.of(Path.of("/ca.pem")), member().ca().map(SourcedValue::value));
    }

    @ParameterizedTest
    @CsvSource({"systemd/journal,", "/dev/stderr,", "etcd.log, /srv/etcd.log", "file:///log/etcd, /log/etcd"})
    void logFile_tellsFilesFromStreams(String output, @Nullable Path expected) {
        set("ETCD_LOG_OUTPUTS=" + output);

        assertEquals(Optional.ofNullable(expected), member().logFile());
    }

    @Test
    void of_wrapper_marksDefaultsUncertain() {
        argv = List.of("/usr/bin/docker", "run", "etcd", "--name", "zeta");
        set("ETCD_ADVERTISE_CLIENT_URLS=http://10.0.0.1:2379");

        EtcdSettings settings = member().settings();

        assertEquals(
                new SourcedValue<>("default", "etcd's default, unless /usr/bin/docker sets it", false),
                settings.name());
        assertFalse(settings.dataDirectory().certain());
        assertTrue(settings.urls("advertise-client-urls").certain());
    }

    @Test
    void of_prefersFlagsAndIgnoresEmptyValues() {
        argv = List.of("/usr/bin/etcd", "--name", "from-flag");
        set("ETCD_NAME=from-variable", "ETCD_DATA_DIR=");

        EtcdSettings settings = member().settings();

        assertEquals(new SourcedValue<>("from-flag", "--name in ExecStart of etcd.service"), settings.name());
        assertEquals(Path.of("/srv/from-flag.etcd"), settings.dataDirectory().value());
    }

    @ParameterizedTest
    @CsvSource({"0, 2147483648", "8589934592, 8589934592", "-1, -1", "8G, 0"})
    void quota_followsEtcdSemantics(String value, long bytes) {
        set("ETCD_QUOTA_BACKEND_BYTES=" + value);

        assertEquals(new Quota(bytes), member().quota());
    }

    @Test
    void of_resolvesMetricsLogAndCertificateLocations() {
        assertEquals(List.of(), member().metricsUrls());
        assertEquals(List.of(), member().certificateFiles());
        assertEquals(Optional.empty(), member().logFile());
        set(
                "ETCD_LISTEN_METRICS_URLS=http://0.0.0.0:2381,https://10.0.0.1:2382",
                "ETCD_LISTEN_CLIENT_HTTP_URLS=http://[::]:2383",
                "ETCD_LOG_OUTPUTS=stderr,log/etcd.log",
                "ETCD_CERT_FILE=pki/node.pem",
                "ETCD_PEER_CERT_FILE=/pki/peer.pem",
                "ETCD_TRUSTED_CA_FILE=/pki/ca.pem",
                "ETCD_PEER_TRUSTED_CA_FILE=/pki/ca.pem");

        LocalMember member = member();

        assertEquals(
                List.of("http://localhost:2381", "https://10.0.0.1:2382", "http://localhost:2383"),
                member.metricsUrls().stream().map(URI::toString).toList());
        assertEquals(
                List.of(Path.of("/srv/pki/node.pem"), Path.of("/pki/peer.pem"), Path.of("/pki/ca.pem")),
                member.certificateFiles());
        assertEquals(Optional.of(Path.of("/srv/log/etcd.log")), member.logFile());
    }

    @Test
    void of_kubesprayLayout_findsEndpointAndTlsFiles() {
        set(
                "ETCD_NAME=etcd1",
                "ETCD_DATA_DIR=/var/lib/etcd",
                "ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.1:2379",
                "ETCD_LISTEN_CLIENT_URLS=https://10.0.0.1:2379,https://127.0.0.1:2379",
                "ETCD_INITIAL_ADVERTISE_PEER_URLS=https://10.0.0.1:2380",
                "ETCD_INITIAL_CLUSTER=etcd1=https://10.0.0.1:2380,etcd2=https://10.0.0.2:2380",
                "ETCD_INITIAL_CLUSTER_STATE=existing",
                "ETCD_TRUSTED_CA_FILE=/etc/ssl/etcd/ssl/ca.pem",
                "ETCD_CERT_FILE=/etc/ssl/etcd/ssl/member-node1.pem",
                "ETCD_KEY_FILE=/etc/ssl/etcd/ssl/member-node1-key.pem",
                "ETCD_CLIENT_CERT_AUTH=true",
                "ETCDCTL_CACERT=/etc/ssl/etcd/ssl/ca.pem",
                "ETCDCTL_CERT=/etc/ssl/etcd/ssl/admin-node1.pem",
                "ETCDCTL_KEY=/etc/ssl/etcd/ssl/admin-node1-key.pem");
        addCertificate("/etc/ssl/etcd/ssl/member-node1.pem", true, "localhost", "10.0.0.1", "127.0.0.1");

        LocalMember member = member();

        assertEquals(
                Optional.of(inFile(URI.create("https://10.0.0.1:2379"), "ETCD_ADVERTISE_CLIENT_URLS")),
                member.endpoint());
        assertEquals(Optional.of(inFile(Path.of("/etc/ssl/etcd/ssl/ca.pem"), "ETCD_TRUSTED_CA_FILE")), member.ca());
        assertEquals(
                Optional.of(inFile(Path.of("/etc/ssl/etcd/ssl/member-node1.pem"), "ETCD_CERT_FILE")),
                member.certificate());
        assertEquals(
                Optional.of(inFile(Path.of("/etc/ssl/etcd/ssl/member-node1-key.pem"), "ETCD_KEY_FILE")), member.key());
        assertEquals(
                List.of(URI.create("https://10.0.0.2:2379")),
                member.guessPeerClientUrls(URI.create("https://127.0.0.1:2379")));
        assertEquals(List.of(), ConfigWarnings.checkMember("etcd.service", member));
    }

    @Test
    void of_serverOnlyCertificate_usesEtcdctlCertificate() {
        set(
                "ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.1:2379",
                "ETCD_LISTEN_CLIENT_URLS=https://10.0.0.1:2379",
                "ETCD_TRUSTED_CA_FILE=/pki/ca.pem",
                "ETCD_CERT_FILE=/pki/server.pem",
                "ETCD_KEY_FILE=/pki/server-key.pem",
                "ETCDCTL_CERT=/pki/admin.pem",
                "ETCDCTL_KEY=/pki/admin-key.pem");
        addCertificate("/pki/server.pem", false, "10.0.0.1");

        assertEquals(
                Optional.of(Path.of("/pki/admin.pem")), member().certificate().map(SourcedValue::value));
        assertEquals(Optional.of(Path.of("/pki/admin-key.pem")), member().key().map(SourcedValue::value));
    }

    /** The other members may still require it. */
    @ParameterizedTest
    @CsvSource({"true, key.pem, true", "false, key.pem, false", "true, missing.pem, false"})
    void of_clientAuthDisabled_presentsUsableCertificate(
            boolean clientAuthentication, String key, boolean expected, @TempDir Path directory) throws IOException {
        Files.createFile(directory.resolve("key.pem"));
        set(
                "ETCD_LISTEN_CLIENT_URLS=https://10.0.0.1:2379",
                "ETCD_CERT_FILE=/pki/server.pem",
                "ETCD_KEY_FILE=" + directory.resolve(key),
                "ETCD_PEER_TRUSTED_CA_FILE=/pki/ca.pem");
        addCertificate("/pki/server.pem", clientAuthentication, "10.0.0.1");

        assertEquals(expected, member().certificate().isPresent());
    }

    /** etcd requires client certificates only if it has a client CA. */
    @Test
    void of_clientAuthDisabledAndCertificateUnreadable_usesNone() {
        set(
                "ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.1:2379",
                "ETCD_LISTEN_CLIENT_URLS=https://10.0.0.1:2379",
                "ETCD_CERT_FILE=/pki/server.pem",
                "ETCD_KEY_FILE=/pki/server-key.pem",
                "ETCDCTL_CACERT=/pki/ca.pem");

        assertEquals(Optional.of(Path.of("/pki/ca.pem")), member().ca().map(SourcedValue::value));
        assertEquals(Optional.empty(), member().certificate());
    }

    @Test
    void of_autoTls_trustsGeneratedCertificate() {
        set("ETCD_LISTEN_CLIENT_URLS=https://10.0.0.1:2379", "ETCD_AUTO_TLS=true", "ETCD_DATA_DIR=/data");

        assertEquals(Optional.of(inFile(Path.of("/data/fixtures/client/cert.pem"), "ETCD_AUTO_TLS")), member().ca());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                // listen URLs | advertised URLs | expected endpoint
                "http://0.0.0.0:2379 | http://10.0.0.1:2379 | http://127.0.0.1:2379",
                "http://[::]:2379 | http://10.0.0.1:2379 | http://127.0.0.1:2379",
                "http://127.0.0.1:2379 | http://10.0.0.1:2379 | http://127.0.0.1:2379",
                "http://10.0.0.1:2379,http://127.0.0.1:2379 | http://10.0.0.1:2379 | http://10.0.0.1:2379",
                "http://127.0.0.1:2379,http://10.0.0.1:2379 | http://10.0.0.1:2379/ | http://10.0.0.1:2379",
                "http://db_node_1:2379 | http://db_node_1:2379 | http://db_node_1:2379",
                "unix:///run/etcd.sock | http://10.0.0.1:2379 | none",
                "unix:///run/etcd.sock,http://10.0.0.1:4001 | http://10.0.0.1:2379 | http://10.0.0.1:4001",
            })
    void endpoint_prefersListenAddress(String listen, String advertise, String endpoint) {
        set("ETCD_LISTEN_CLIENT_URLS=" + listen, "ETCD_ADVERTISE_CLIENT_URLS=" + advertise);

        assertEquals(endpoint, endpoint());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "10.0.0.1,127.0.0.1 | https://127.0.0.1:2379",
                "10.0.0.1 | https://10.0.0.1:2379",
                "localhost | https://localhost:2379",
                "etcd.example | https://etcd.example:2379",
                "*.example | https://etcd.example:2379",
                // If the certificate covers no candidate, the first one is used.
                "elsewhere | https://127.0.0.1:2379",
            })
    void endpoint_prefersHostInCertificate(String hosts, String endpoint) {
        set(
                "ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2379",
                "ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.1:2379,https://etcd.example:2379",
                "ETCD_CERT_FILE=/pki/server.pem");
        addCertificate("/pki/server.pem", true, hosts.split(",", -1));

        assertEquals(endpoint, endpoint());
    }

    @Test
    void describeNameMismatch_differentName_returnsMessage() {
        set("ETCD_NAME=node1");

        assertEquals(Optional.empty(), member().describeNameMismatch(responder("node1")));
        assertEquals(Optional.empty(), member().describeNameMismatch(responder("")));
        assertEquals(
                "The local member is configured as node1 (ETCD_NAME in /etc/default/etcd), but node2 responds at its endpoint. Either the endpoint is wrong, or etcd was not restarted after a rename.",
                member().describeNameMismatch(responder("node2")).orElse(""));
    }

    @Test
    void describeNameMismatch_uncertainName_returnsEmpty() {
        argv = List.of("/bin/sh", "-c", "etcd", "--name", "a");

        assertEquals(Optional.empty(), member().describeNameMismatch(responder("a")));
    }

    private static Member responder(String name) {
        return new Member(new MemberId(7), name, List.of(), List.of(), false);
    }

    @ParameterizedTest
    @CsvSource({
        "etcd --listen-client-urls=http://10.0.0.1:1 --advertise-client-urls=http://proxy:1, '[http://10.0.0.1:1, http://127.0.0.1:2380]'",
        "etcd --listen-client-urls=https://0.0.0.0:1, '[https://127.0.0.1:1, http://127.0.0.1:2380]'",
        "etcd --listen-client-urls=unix://socket:1 --listen-peer-urls=http://[::]:2, [http://127.0.0.1:2]",
        "etcd --initial-advertise-peer-urls=http://nat:2, '[http://127.0.0.1:2379, http://127.0.0.1:2380]'",
        "kubelet, [http://endpoint:1]"
    })
    void listenUrls_unusualSettings_returnsOnlyOwnSockets(String commandLine, String expected) {
        EtcdCommand command = new EtcdCommand(List.of(commandLine.split(" ", -1)), "in ExecStart", Map.of(), false);
        LocalMember member = new LocalMember(
                EtcdSettings.of(command, Path.of("/")),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty());

        assertEquals(
                expected, member.listenUrls(URI.create("http://endpoint:1")).toString());
    }
}
