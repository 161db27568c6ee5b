package io.etcdagent.daemon.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.CertificateRoles;
import io.etcdagent.daemon.api.http.TlsListener;
import io.etcdagent.daemon.backup.BackupFiles.Retention;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.etcd.grpc.EtcdLogin;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.health.resources.Check;
import io.etcdagent.daemon.host.certificates.CertificateNames.Kind;
import io.etcdagent.systemd.UnitName;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.Set;
import java.util.logging.Level;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

class AgentConfigTest {

    private static final EtcdDiscovery.DiscoveryResult DISCOVERY_RESULT =
            DiscoveryFixture.runningMember("http://127.0.0.1:2379", Optional.empty(), Optional.empty());

    private record InvalidValues(Setting setting, List<String> values) {}

    private static InvalidValues invalid(Setting setting, String... values) {
        return new InvalidValues(setting, List.of(values));
    }

    private static Stream<InvalidValues> invalidValues() {
        return Stream.of(
                invalid(Setting.SOCKET, "agent.sock", ""),
                invalid(Setting.STATE_DIR, "var/lib"),
                invalid(Setting.PREFIX, "etcd-agent", "/etcd-agent/", "/"),
                invalid(Setting.ENDPOINT, "10.0.0.1:2379", "ftp://10.0.0.1:2379", "http://10.0.0.1"),
                invalid(Setting.ENDPOINT, "http://:2379", "http://10.0.0.1:2379,http://10.0.0.2:2379"),
                invalid(Setting.ENDPOINT, "http://10.0 0.1:2379", "http://10.0.0.1:2379,10.0.0.2:2379"),
                invalid(Setting.CACERT, "ca.pem"),
                invalid(Setting.CERT, "cert.pem"),
                invalid(Setting.KEY, "key.pem"),
                invalid(Setting.ETCD_PASSWORD_FILE, "password"),
                invalid(Setting.UNIT, "etcd", "etc*.service"),
                invalid(Setting.ETCD_COMMAND, "etcd", "/usr/bin/docker run etcd"),
                invalid(Setting.HEALTH_INTERVAL, "0", "5min", "1.5", "500ms"),
                invalid(Setting.VERIFY_TIMEOUT, "86401", "2d", "-1"),
                invalid(Setting.BACKUP_INTERVAL, "6", "0h", "30s"),
                invalid(Setting.BACKUP_DIR, "backups"),
                invalid(Setting.BACKUP_RETENTION, "4", "0,2d", "2d,4"),
                invalid(Setting.LISTEN, "2390", ":2390", "10.0.0.1", "10.0.0.1:0", "10.0.0.1:65536"),
                invalid(Setting.LISTEN, "10.0.0.256:2390", "010.0.0.1:2390", "::1:2390", "[10.0.0.1]:2390"),
                invalid(Setting.LISTEN, "localhost:2390", "https://10.0.0.1:2390"),
                invalid(Setting.LISTEN_CERT, "cert.pem"),
                invalid(Setting.LISTEN_KEY, "key.pem"),
                invalid(Setting.LISTEN_CACERT, "ca.pem"),
                invalid(Setting.REMOTE_OBSERVE, "monitor", "CN:monitor", "cn:", "cn:a,,cn:b"),
                invalid(Setting.REMOTE_INSPECT, "dns:*.example", "ip:10.0.0.0/8", "email:ops"),
                invalid(Setting.REMOTE_OPERATE, "uri:controller", "o:acme"),
                invalid(
                        Setting.METRICS_LISTEN,
                        "https://10.0.0.1:2391",
                        "http://10.0.0.1:2391/metrics",
                        "127.0.0.256:2391"),
                invalid(Setting.METRICS_LISTEN, "127.0.0.1.example.org:2391", "127.0.0.1:0", "127.0.0.1:65536"),
                invalid(Setting.METRICS_LISTEN, "127.0.0.1", ":2391", "2391"),
                invalid(Setting.WARN_DISK_FREE, "10", "0%"),
                invalid(Setting.WARN_QUOTA_USAGE, "101%"),
                invalid(Setting.WARN_FRAGMENTATION, "half"),
                invalid(Setting.WARN_CERTIFICATE_EXPIRY, "7 days", "5min", "OFF", "", "d", "10", "-1ms", "0ms"),
                invalid(Setting.WARN_OPEN_FILES, "many"),
                invalid(Setting.LOG_LEVEL, "INFO", "verbose"));
    }

    @Test
    void parse_backupIntervalOff_declaresExternalBackups() {
        Backups.BackupConfig backups =
                config(Map.of("ETCD_AGENT_BACKUP_INTERVAL", "off")).backups();
        assertEquals(Optional.empty(), backups.interval());
        assertTrue(backups.external());
    }

    @Test
    void parse_noSettings_usesDefaults() {
        assertEquals(
                new AgentConfig(
                        Path.of("/run/etcd-agent/agent.sock"),
                        Path.of("/var/lib/etcd-agent"),
                        new Keys("/etcd-agent"),
                        URI.create("http://127.0.0.1:2379"),
                        Optional.empty(),
                        Optional.empty(),
                        new Deployment(
                                Optional.of(new UnitName("etcd.service")), List.of(), Path.of("/var/lib/etcd-agent")),
                        Duration.ofSeconds(5),
                        Duration.ofSeconds(300),
                        new Backups.BackupConfig(
                                Optional.empty(),
                                false,
                                Path.of("/var/lib/etcd-agent/backups"),
                                new Retention(4, Duration.ofDays(2))),
                        Optional.empty(),
                        Level.INFO,
                        Optional.empty(),
                        Check.thresholds(check -> check.parseThreshold(check.defaultThreshold())),
                        DISCOVERY_RESULT.member()),
                config(Map.of("PATH", "/usr/bin", "ETCD_NAME", "node1")));
    }

    @Test
    void parse_allSettings_appliesEachValue() {
        Map<String, String> environment = new HashMap<>();
        environment.put("ETCD_AGENT_SOCKET", "/s/agent.sock");
        environment.put("ETCD_AGENT_STATE_DIR", "/s/state");
        environment.put("ETCD_AGENT_PREFIX", "/custom");
        environment.put("ETCD_AGENT_ENDPOINT", "https://[::1]:12379");
        environment.put("ETCD_AGENT_CACERT", "/pki/ca.pem");
        environment.put("ETCD_AGENT_CERT", "/pki/cert.pem");
        environment.put("ETCD_AGENT_KEY", "/pki/key.pem");
        environment.put("ETCD_AGENT_ETCD_USER", "agent");
        environment.put("ETCD_AGENT_ETCD_PASSWORD_FILE", "/etc/etcd-agent/password");
        environment.put("ETCD_AGENT_UNIT", "etcd@main.service");
        environment.put("ETCD_AGENT_HEALTH_INTERVAL", "1");
        environment.put("ETCD_AGENT_VERIFY_TIMEOUT", "86400");
        environment.put("ETCD_AGENT_BACKUP_INTERVAL", "6h");
        environment.put("ETCD_AGENT_BACKUP_DIR", "/b");
        environment.put("ETCD_AGENT_BACKUP_RETENTION", "10, 90m");
        environment.put("ETCD_AGENT_LISTEN", "10.0.0.1:2390");
        environment.put("ETCD_AGENT_LISTEN_CERT", "/pki/server.pem");
        environment.put("ETCD_AGENT_LISTEN_KEY", "/pki/server-key.pem");
        environment.put("ETCD_AGENT_LISTEN_CACERT", "/pki/clients.pem");
        environment.put("ETCD_AGENT_REMOTE_OBSERVE", "cn:my monitor, ip:fd00::1");
        environment.put("ETCD_AGENT_REMOTE_INSPECT", "email:ops@example.org");
        environment.put("ETCD_AGENT_REMOTE_OPERATE", "uri:spiffe://example/controller,dns:ctl.example");
        environment.put("ETCD_AGENT_METRICS_LISTEN", "127.0.0.1:2391");
        environment.put("ETCD_AGENT_WARN_DISK_FREE", "5%");
        environment.put("ETCD_AGENT_WARN_FRAGMENTATION", "off");
        environment.put("ETCD_AGENT_LOG_LEVEL", "warn");

        assertEquals(
                new AgentConfig(
                        Path.of("/s/agent.sock"),
                        Path.of("/s/state"),
                        new Keys("/custom"),
                        URI.create("https://[::1]:12379"),
                        Optional.of(new TlsFiles(
                                Path.of("/pki/ca.pem"),
                                Optional.of(Path.of("/pki/cert.pem")),
                                Optional.of(Path.of("/pki/key.pem")))),
                        Optional.of(new EtcdLogin("agent", Path.of("/etc/etcd-agent/password"))),
                        new Deployment(Optional.of(new UnitName("etcd@main.service")), List.of(), Path.of("/s/state")),
                        Duration.ofSeconds(1),
                        Duration.ofDays(1),
                        new Backups.BackupConfig(
                                Optional.of(Duration.ofHours(6)),
                                false,
                                Path.of("/b"),
                                new Retention(10, Duration.ofMinutes(90))),
                        Optional.of(new InetSocketAddress(InetAddress.getLoopbackAddress(), 2391)),
                        Level.WARNING,
                        Optional.of(new TlsListener.Settings(
                                new InetSocketAddress("10.0.0.1", 2390),
                                new TlsListener.TlsFiles(
                                        Path.of("/pki/server.pem"),
                                        Path.of("/pki/server-key.pem"),
                                        Path.of("/pki/clients.pem")),
                                new CertificateRoles(
                                        List.of(
                                                new CertificateRoles.Name(Kind.CN, "my monitor"),
                                                new CertificateRoles.Name(Kind.IP, "fd00::1")),
                                        List.of(new CertificateRoles.Name(Kind.EMAIL, "ops@example.org")),
                                        List.of(
                                                new CertificateRoles.Name(Kind.URI, "spiffe://example/controller"),
                                                new CertificateRoles.Name(Kind.DNS, "ctl.example"))))),
                        Check.thresholds(check -> check == Check.FRAGMENTATION
                                ? OptionalDouble.empty()
                                : check.parseThreshold(check == Check.DISK_FREE ? "5%" : check.defaultThreshold())),
                        DISCOVERY_RESULT.member()),
                config(environment));
    }

    @Test
    void parse_caWithoutClientCertificate_isAccepted() {
        assertEquals(
                Optional.of(new TlsFiles(Path.of("/pki/ca.pem"), Optional.empty(), Optional.empty())),
                config(Map.of("ETCD_AGENT_ENDPOINT", "https://10.0.0.1:2379", "ETCD_AGENT_CACERT", "/pki/ca.pem"))
                        .tls());
    }

    @Test
    void parse_emptyOptionalSetting_isTreatedAsUnset() {
        AgentConfig config = config(Map.of("ETCD_AGENT_CACERT", "", "ETCD_AGENT_BACKUP_DIR", ""));

        assertEquals(config(Map.of()), config);
    }

    @ParameterizedTest
    @CsvSource({
        "127.0.0.1:2391, 127.0.0.1",
        "127.12.0.255:65535, 127.12.0.255",
        "localhost:1, 127.0.0.1",
        "0.0.0.0:2391, 0.0.0.0",
        "10.0.0.1:2391, 10.0.0.1",
        "http://10.0.0.1:2391, 10.0.0.1",
        "[::1]:2391, 0:0:0:0:0:0:0:1"
    })
    void metricsListen_anyAddress_isAccepted(String value, String address) {
        InetSocketAddress socketAddress = config(Map.of("ETCD_AGENT_METRICS_LISTEN", value))
                .metricsAddress()
                .orElseThrow();

        assertEquals(address, socketAddress.getAddress().getHostAddress());
        assertTrue(value.endsWith(":" + socketAddress.getPort()));
    }

    @Test
    void metricsListen_portOfEtcd_isRejectedUnlessOnAnotherAddress() {
        String error =
                errors(Map.of("ETCD_AGENT_METRICS_LISTEN", "0.0.0.0:2380")).get(0);

        assertTrue(error.contains("a port that etcd does not use"), error);
        assertTrue(config(Map.of("ETCD_AGENT_METRICS_LISTEN", "127.9.9.9:2380"))
                .metricsAddress()
                .isPresent());
    }

    @ParameterizedTest
    @CsvSource({"error, SEVERE", "warn, WARNING", "info, INFO", "debug, FINE"})
    void logLevel_mapsToJulLevel(String name, String level) {
        assertEquals(
                Level.parse(level), config(Map.of("ETCD_AGENT_LOG_LEVEL", name)).logLevel());
    }

    @ParameterizedTest
    @MethodSource("invalidValues")
    void parse_invalidValue_reportsVariableAndValue(InvalidValues invalidValues) {
        String variable = invalidValues.setting().variable();
        for (String value : invalidValues.values()) {
            List<String> errors = errors(Map.of(variable, value));
            assertTrue(
                    errors.stream()
                            .anyMatch(error -> error.startsWith(variable + " is not ") && error.endsWith(": " + value)),
                    errors.toString());
        }
    }

    @Test
    void invalidValues_coverEverySetting() {
        Set<Setting> covered = EnumSet.noneOf(Setting.class);
        invalidValues().map(InvalidValues::setting).forEach(covered::add);

        // Any string is a valid user name.
        assertEquals(EnumSet.complementOf(EnumSet.of(Setting.ETCD_USER)), covered);
    }

    @Test
    void parse_multipleErrors_reportsAll() {
        List<String> errors = errors(Map.of(
                "ETCD_AGENT_SOCKET", "agent.sock",
                "ETCD_AGENT_ENDPOINT", "invalid",
                "ETCD_AGENT_KEY", "/pki/key.pem",
                "ETCD_AGENT_UNIT", "etcd",
                "ETCD_AGENT_LOG_LEVEL", "verbose"));

        List<String> prefixes = List.of(
                "ETCD_AGENT_ENDPOINT is not ",
                "ETCD_AGENT_SOCKET is not ",
                "ETCD_AGENT_CERT and ETCD_AGENT_KEY must be set together",
                "ETCD_AGENT_UNIT is not ",
                "ETCD_AGENT_LOG_LEVEL is not ");
        assertEquals(prefixes.size(), errors.size(), errors.toString());
        for (int i = 0; i < prefixes.size(); i++) {
            assertTrue(errors.get(i).startsWith(prefixes.get(i)), errors.toString());
        }
    }

    @Test
    void parse_missingDependentSetting_namesBothVariables() {
        Map<String, List<String>> pairsByError = Map.of(
                "ETCD_AGENT_CERT and ETCD_AGENT_KEY must be set together",
                List.of("ETCD_AGENT_CERT", "ETCD_AGENT_KEY"),
                "ETCD_AGENT_ETCD_USER and ETCD_AGENT_ETCD_PASSWORD_FILE must be set together",
                List.of("ETCD_AGENT_ETCD_USER", "ETCD_AGENT_ETCD_PASSWORD_FILE"));
        pairsByError.forEach((error, pair) -> {
            for (String variable : pair) {
                Map<String, String> environment = Map.of(variable, "/etc/file", "ETCD_AGENT_CACERT", "/pki/ca.pem");
                assertEquals(List.of(error), errors(environment), variable);
            }
        });
        assertEquals(
                List.of("an https ETCD_AGENT_ENDPOINT requires ETCD_AGENT_CACERT"),
                errors(Map.of("ETCD_AGENT_ENDPOINT", "https://10.0.0.1:2379")));
        assertEquals(
                List.of("ETCD_AGENT_CERT requires ETCD_AGENT_CACERT"),
                errors(Map.of("ETCD_AGENT_CERT", "/pki/cert.pem", "ETCD_AGENT_KEY", "/pki/key.pem")));
    }

    private static List<String> errors(Map<String, String> environment) {
        return errors(environment, DISCOVERY_RESULT);
    }

    private static AgentConfig config(Map<String, String> environment) {
        return config(environment, DISCOVERY_RESULT);
    }

    private static AgentConfig config(Map<String, String> environment, EtcdDiscovery.DiscoveryResult discoveryResult) {
        ConfigReport report = report(environment, discoveryResult);
        assertEquals(List.of(), report.errors());
        return report.config().orElseThrow();
    }

    private static List<String> errors(Map<String, String> environment, EtcdDiscovery.DiscoveryResult discoveryResult) {
        ConfigReport report = report(environment, discoveryResult);
        assertEquals(Optional.empty(), report.config());
        return report.errors();
    }

    private static ConfigReport report(Map<String, String> environment, EtcdDiscovery.DiscoveryResult discoveryResult) {
        return ConfigReport.of(SettingValues.of(environment), unit -> discoveryResult);
    }

    @Test
    void parse_unsetValues_comeFromEtcdUnit() {
        EtcdDiscovery.DiscoveryResult tls = DiscoveryFixture.runningMember(
                "https://10.0.0.1:2379", Optional.of("/etcd/ca.pem"), Optional.of("/etcd/member.pem"));

        AgentConfig config = config(Map.of(), tls);
        assertEquals(URI.create("https://10.0.0.1:2379"), config.endpoint());
        assertEquals(
                Optional.of(new TlsFiles(
                        Path.of("/etcd/ca.pem"),
                        Optional.of(Path.of("/etcd/member.pem")),
                        Optional.of(Path.of("/etcd/member.pem.key")))),
                config.tls());

        AgentConfig overriddenConfig = config(
                Map.of(
                        "ETCD_AGENT_CERT",
                        "/custom/cert.pem",
                        "ETCD_AGENT_KEY",
                        "/custom/key.pem",
                        "ETCD_AGENT_CACERT",
                        ""),
                tls);
        assertEquals(
                Optional.of(new TlsFiles(
                        Path.of("/etcd/ca.pem"),
                        Optional.of(Path.of("/custom/cert.pem")),
                        Optional.of(Path.of("/custom/key.pem")))),
                overriddenConfig.tls());
    }

    @ParameterizedTest
    @CsvSource({"ETCD_AGENT_CERT", "ETCD_AGENT_KEY"})
    void parse_onlyCertificateOrKeySet_isRejected(String variable) {
        EtcdDiscovery.DiscoveryResult tls = DiscoveryFixture.runningMember(
                "https://10.0.0.1:2379", Optional.of("/etcd/ca.pem"), Optional.of("/etcd/member.pem"));

        assertEquals(
                List.of("ETCD_AGENT_CERT and ETCD_AGENT_KEY must be set together"),
                errors(Map.of(variable, "/custom/file.pem"), tls));
    }

    @Test
    void parse_discoveredMemberWithoutCa_isAccepted() {
        EtcdDiscovery.DiscoveryResult tls =
                DiscoveryFixture.runningMember("https://10.0.0.1:2379", Optional.empty(), Optional.empty());

        assertEquals(Optional.empty(), config(Map.of(), tls).tls());
    }

    @Test
    void parse_noEndpoint_returnsNoConfig() {
        assertEquals(List.of(), errors(Map.of(), EtcdDiscovery.DiscoveryResult.unknown(List.of())));
    }

    @ParameterizedTest
    @CsvSource({"ETCD_AGENT_LISTEN_CERT", "ETCD_AGENT_LISTEN_KEY", "ETCD_AGENT_LISTEN_CACERT"})
    void listen_missingFile_isRejected(String missingVariable) {
        Map<String, String> environment = new HashMap<>(Map.of(
                "ETCD_AGENT_LISTEN", "[::]:2390",
                "ETCD_AGENT_LISTEN_CERT", "/pki/server.pem",
                "ETCD_AGENT_LISTEN_KEY", "/pki/server-key.pem",
                "ETCD_AGENT_LISTEN_CACERT", "/pki/clients.pem"));
        environment.remove(missingVariable);

        assertEquals(
                List.of("ETCD_AGENT_LISTEN requires ETCD_AGENT_LISTEN_CERT, ETCD_AGENT_LISTEN_KEY and"
                        + " ETCD_AGENT_LISTEN_CACERT"),
                errors(environment));
    }

    @Test
    void listen_unsetWithRolesAndFiles_isAccepted() {
        assertEquals(
                Optional.empty(),
                config(Map.of("ETCD_AGENT_LISTEN_CERT", "/pki/server.pem", "ETCD_AGENT_REMOTE_OPERATE", "cn:a"))
                        .tlsListener());
    }
}
