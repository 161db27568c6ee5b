package io.etcdagent.daemon.etcd.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.CertificateInfo;
import java.net.URI;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ConfigWarningsTest {

    private static final Instant NOW = Instant.parse("2026-11-25T00:00:00Z");
    private static final URI ENDPOINT = URI.create("https://10.0.0.1:2379");
    private static final String UNIT = "etcd.service";
    private static final String FILE = "in /etc/default/etcd";

    private static void assertSingleProblem(boolean blocking, String expected, List<ConfigProblem> problems) {
        assertEquals(1, problems.size(), problems::toString);
        assertEquals(blocking, problems.get(0).blocking(), problems::toString);
        assertTrue(problems.get(0).describe().contains(expected), problems::toString);
    }

    private static List<ConfigProblem> checkMember(String... assignments) {
        EtcdCommand command = new EtcdCommand(
                List.of("/usr/bin/etcd"), "", EtcdCommand.environment(List.of(assignments), FILE), false);
        EtcdSettings settings = EtcdSettings.of(command, Path.of("/srv"));
        return ConfigWarnings.checkMember(UNIT, LocalMember.of(settings, command, Map.of()));
    }

    @Test
    void checkMember_defaults_reportsNothing() {
        assertEquals(List.of(), checkMember());
    }

    @Test
    void checkMember_tlsWithoutCa_isBlocking() {
        assertSingleProblem(
                true,
                "Set ETCD_AGENT_CACERT",
                checkMember("ETCD_ADVERTISE_CLIENT_URLS=" + ENDPOINT, "ETCD_LISTEN_CLIENT_URLS=" + ENDPOINT));
    }

    @Test
    void checkMember_noClientAddress_isBlocking() {
        assertSingleProblem(
                true,
                "etcd.service has no client listener (ETCD_LISTEN_CLIENT_URLS in /etc/default/etcd)",
                checkMember("ETCD_LISTEN_CLIENT_URLS=unix:///run/etcd.sock"));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "http://localhost:12379 | node1=http://10.0.0.1:2380,node2=http://10.0.0.2:2380 | 1",
                // Beside a wildcard listener, etcd replaces its default with an address of the host.
                "http://localhost:2379 | node1=http://10.0.0.1:2380,node2=http://10.0.0.2:2380 | 0",
                "http://0.0.0.0:2379 | node1=http://10.0.0.1:2380,node2=http://10.0.0.2:2380 | 1",
                "http://127.0.0.1:2379 | node1=http://localhost:2380,node2=http://10.0.0.2:2380 | 1",
                "http://127.0.0.1:2379,http://10.0.0.1:2379 | node1=http://10.0.0.1:2380,node2=http://10.0.0.2:2380 | 0",
                "http://localhost:2379 | node1=http://10.0.0.1:2380 | 0",
                "http://localhost:2379 | node1=http://127.0.0.1:2380,node2=http://127.0.0.2:2380 | 0",
                "http://localhost:2379 | node1=http://127.0.0.1:2380,node2=http://0.0.0.0:2381 | 0",
                "http://[0:0:0:0:0:0:0:1]:2379 | node1=http://10.0.0.1:2380,node2=http://10.0.0.2:2380 | 1",
            })
    void checkMember_unreachableAdvertisedUrl_warns(String advertised, String cluster, int expectedCount) {
        List<ConfigProblem> actual = checkMember(
                "ETCD_NAME=node1",
                "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://10.0.0.1:2380",
                "ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379",
                "ETCD_ADVERTISE_CLIENT_URLS=" + advertised,
                "ETCD_INITIAL_CLUSTER=" + cluster);

        assertEquals(expectedCount, actual.size(), actual.toString());
        if (expectedCount > 0) {
            assertSingleProblem(
                    false,
                    "etcd.service advertises only " + advertised
                            + " (ETCD_ADVERTISE_CLIENT_URLS in /etc/default/etcd), which other hosts cannot reach."
                            + " Their agents will report this member as unreachable and refuse restarts. Set ETCD_ADVERTISE_CLIENT_URLS",
                    actual);
        }
    }

    private static List<ConfigProblem> checkNextStart(
            List<String> argv, Map<String, String> runningSettings, String... assignments) {
        EtcdCommand next =
                new EtcdCommand(argv, "in ExecStart", EtcdCommand.environment(List.of(assignments), FILE), false);
        return ConfigWarnings.checkNextStart(
                UNIT,
                next,
                EtcdSettings.of(next, Path.of("/srv")),
                runningSettings.isEmpty()
                        ? Optional.empty()
                        : Optional.of(EtcdSettings.of(runningSettings, "of the process", Path.of("/srv"))));
    }

    @Test
    void checkNextStart_changedSettings_warns() {
        Map<String, String> runningSettings =
                new HashMap<>(Map.of("name", "now", "data-dir", "/data", "initial-cluster", "x"));

        assertSingleProblem(
                false,
                "after its next start: name is 'now' and will be 'later', snapshot-count is unset and will be '5'. If that",
                checkNextStart(
                        List.of("etcd", "--data-dir=/data"),
                        runningSettings,
                        "ETCD_NAME=later",
                        "ETCD_SNAPSHOT_COUNT=5"));

        runningSettings.put("name", "later");
        assertEquals(
                List.of(), checkNextStart(List.of("etcd", "--data-dir=/data"), runningSettings, "ETCD_NAME=later"));
    }

    @Test
    void checkNextStart_shellWrapper_warnsUntilEtcdRuns() {
        List<String> shell = List.of("/bin/sh", "-c", "etcd", "--name", "a");

        assertSingleProblem(
                false,
                "ExecStart of etcd.service runs /bin/sh, so the agent cannot see etcd's flags",
                checkNextStart(shell, Map.of()));
        assertEquals(List.of(), checkNextStart(shell, Map.of("name", "a")));
    }

    private static CertificateFile certificate(
            String from, String to, boolean server, boolean client, String... hosts) {
        CertificateInfo info = new CertificateInfo(
                "CN=node1",
                false,
                Instant.parse(from + "T00:00:00Z"),
                Instant.parse(to + "T00:00:00Z"),
                List.of(hosts),
                server,
                client);
        return new CertificateFile(Path.of("/pki/member.pem"), List.of(info), Optional.empty());
    }

    private static CertificateFile valid(boolean server, boolean client, String... hosts) {
        return certificate("2026-01-01", "2027-11-25", server, client, hosts);
    }

    @Test
    void checkCertificate_valid_reportsNothing() {
        CertificateFile valid = valid(true, true, "10.0.0.1");

        assertEquals(List.of(), ConfigWarnings.checkEtcdCertificate(valid, ENDPOINT, NOW));
        assertEquals(List.of(), ConfigWarnings.checkAgentCertificate(valid, NOW));
        assertEquals(List.of(), ConfigWarnings.checkListenerCertificate(valid, NOW));
    }

    @ParameterizedTest
    @CsvSource({
        "2026-01-01, 2026-11-24, expired at 2026-11-24",
        "2026-11-26, 2027-11-30, is not valid before 2026-11-26",
    })
    void checkCertificate_outsideValidity_isBlocking(String from, String to, String expected) {
        CertificateFile certificate = certificate(from, to, true, true, "10.0.0.1");
        String line = "The certificate /pki/member.pem " + expected;

        assertSingleProblem(true, line, ConfigWarnings.checkEtcdCertificate(certificate, ENDPOINT, NOW));
        assertSingleProblem(true, line, ConfigWarnings.checkAgentCertificate(certificate, NOW));
        assertSingleProblem(true, line, ConfigWarnings.checkListenerCertificate(certificate, NOW));
    }

    @Test
    void checkCertificate_wrongHost_listsCoveredHosts() {
        CertificateFile otherHosts = valid(true, true, "10.0.0.2", "node1");

        assertSingleProblem(
                true,
                "is not valid for the agent's endpoint host 10.0.0.1 (valid for: 10.0.0.2, node1)",
                ConfigWarnings.checkEtcdCertificate(otherHosts, ENDPOINT, NOW));
        assertEquals(
                List.of(), ConfigWarnings.checkEtcdCertificate(otherHosts, URI.create("http://10.0.0.1:2379"), NOW));
    }

    @Test
    void checkCertificate_wrongKeyUsage_isBlocking() {
        CertificateFile serverOnly = valid(true, false, "10.0.0.1");
        CertificateFile clientOnly = valid(false, true, "10.0.0.1");

        assertEquals(List.of(), ConfigWarnings.checkEtcdCertificate(serverOnly, ENDPOINT, NOW));
        assertSingleProblem(true, "set ETCD_AGENT_CERT", ConfigWarnings.checkAgentCertificate(serverOnly, NOW));
        assertSingleProblem(
                true, "set ETCD_AGENT_LISTEN_CERT", ConfigWarnings.checkListenerCertificate(clientOnly, NOW));
    }

    private static CertificateInfo authority(String name, String from, String to) {
        return new CertificateInfo(
                "CN=" + name,
                true,
                Instant.parse(from + "T00:00:00Z"),
                Instant.parse(to + "T00:00:00Z"),
                List.of(),
                true,
                true);
    }

    private static final CertificateInfo VALID = authority("good", "2026-01-01", "2036-01-01");
    private static final CertificateInfo EXPIRED = authority("old", "2016-01-01", "2026-11-24");
    private static final CertificateInfo FUTURE = authority("next", "2026-11-26", "2036-01-01");

    private static List<ConfigProblem> checkCaCertificates(CertificateInfo... authorities) {
        return ConfigWarnings.checkCaCertificates(
                new CertificateFile(Path.of("/pki/ca.pem"), List.of(authorities), Optional.empty()), NOW);
    }

    @Test
    void checkAuthorities_oneValidCa_reportsNothing() {
        assertEquals(List.of(), checkCaCertificates(EXPIRED, VALID, FUTURE));
    }

    @Test
    void checkAuthorities_noValidCa_listsAll() {
        assertSingleProblem(
                true,
                "CN=old is valid from 2016-01-01T00:00:00Z to 2026-11-24T00:00:00Z; CN=next is valid from"
                        + " 2026-11-26T00:00:00Z",
                checkCaCertificates(EXPIRED, FUTURE));
    }

    @ParameterizedTest
    @ValueSource(strings = {"root-password", "auth-token", "backup-urls", "name-secret"})
    void checkNextStart_changedUnknownSetting_omitsValues(String name) {
        List<String> command = List.of("etcd");
        String variable = EtcdSettings.variable(name) + "=new-secret";

        assertSingleProblem(
                false, ": " + name + " will change. If", checkNextStart(command, Map.of(name, "old-secret"), variable));
        assertSingleProblem(
                false, ": " + name + " will change. If", checkNextStart(command, Map.of(name, "old-secret")));
    }
}
