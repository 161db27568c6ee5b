package io.etcdagent.daemon.discovery;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.discovery.ConfigWarnings.Problem;
import io.etcdagent.daemon.etcd.CertificateFacts;
import io.etcdagent.daemon.etcd.CertificateFile;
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

/** Tests the warnings for given settings and certificates, without reading files or making calls. */
class ConfigWarningsTest {

    private static final Instant NOW = Instant.parse("2026-11-25T00:00:00Z");
    private static final URI ENDPOINT = URI.create("https://10.0.0.1:2379");
    private static final String UNIT = "etcd.service";
    private static final String FILE = "in /etc/default/etcd";

    private static void assertOnly(boolean blocking, String words, List<Problem> problems) {
        assertEquals(1, problems.size(), problems::toString);
        assertEquals(blocking, problems.get(0).blocking(), problems::toString);
        assertTrue(problems.get(0).line().contains(words), problems::toString);
    }

    // --- The member ---

    private static List<Problem> ofMember(String... assignments) {
        EtcdCommand command = new EtcdCommand(
                List.of("/usr/bin/etcd"), "", EtcdCommand.environment(List.of(assignments), FILE), false);
        EtcdSettings settings = EtcdSettings.of(command, Path.of("/srv"));
        return ConfigWarnings.ofMember(UNIT, LocalMember.of(settings, command, Map.of()));
    }

    @Test
    void defaultsAreNoProblem() {
        assertEquals(List.of(), ofMember());
    }

    @Test
    void tlsWithoutACaIsABlockingProblem() {
        assertOnly(
                true,
                "Set ETCD_AGENT_CACERT",
                ofMember("ETCD_ADVERTISE_CLIENT_URLS=" + ENDPOINT, "ETCD_LISTEN_CLIENT_URLS=" + ENDPOINT));
    }

    @Test
    void memberThatListensOnNoAddressIsABlockingProblem() {
        assertOnly(
                true,
                "etcd.service does not listen for clients (ETCD_LISTEN_CLIENT_URLS in /etc/default/etcd)",
                ofMember("ETCD_LISTEN_CLIENT_URLS=unix:///run/etcd.sock"));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "http://localhost:2379 | node1=http://10.0.0.1:2380,node2=http://10.0.0.2:2380 | 1",
                "http://0.0.0.0:2379 | node1=http://10.0.0.1:2380,node2=http://10.0.0.2:2380 | 1",
                "http://127.0.0.1:2379 | node1=http://localhost:2380,node2=http://10.0.0.2:2380 | 1",
                "http://127.0.0.1:2379,http://10.0.0.1:2379 | node1=http://10.0.0.1:2380,node2=http://10.0.0.2:2380 | 0",
                "http://localhost:2379 | node1=http://10.0.0.1:2380 | 0",
                "http://localhost:2379 | node1=http://127.0.0.1:2380,node2=http://127.0.0.2:2380 | 0",
            })
    void addressThatOthersCannotReachIsReported(String advertised, String cluster, int problems) {
        List<Problem> told = ofMember(
                "ETCD_NAME=node1",
                "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://10.0.0.1:2380",
                "ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379",
                "ETCD_ADVERTISE_CLIENT_URLS=" + advertised,
                "ETCD_INITIAL_CLUSTER=" + cluster);

        assertEquals(problems, told.size(), told.toString());
        if (problems > 0) {
            assertOnly(
                    false,
                    "etcd.service advertises only " + advertised
                            + " (ETCD_ADVERTISE_CLIENT_URLS in /etc/default/etcd), which other hosts cannot reach:"
                            + " their agents will report this member as unreachable, and refuse to restart theirs. Set"
                            + " ETCD_ADVERTISE_CLIENT_URLS",
                    told);
        }
    }

    // --- Its next start ---

    private static List<Problem> ofNextStart(List<String> words, Map<String, String> now, String... assignments) {
        EtcdCommand next =
                new EtcdCommand(words, "in ExecStart", EtcdCommand.environment(List.of(assignments), FILE), false);
        return ConfigWarnings.ofNextStart(
                UNIT,
                next,
                EtcdSettings.of(next, Path.of("/srv")),
                now.isEmpty()
                        ? Optional.empty()
                        : Optional.of(EtcdSettings.of(now, "of the process", Path.of("/srv"))));
    }

    @Test
    void settingsThatChangeWithTheNextStartAreReported() {
        Map<String, String> now = new HashMap<>(Map.of("name", "now", "data-dir", "/data", "initial-cluster", "x"));

        assertOnly(
                false,
                "after its next start: name is 'now' and will be 'later', snapshot-count is unset and will be '5'. If that",
                ofNextStart(List.of("etcd", "--data-dir=/data"), now, "ETCD_NAME=later", "ETCD_SNAPSHOT_COUNT=5"));

        now.put("name", "later");
        assertEquals(List.of(), ofNextStart(List.of("etcd", "--data-dir=/data"), now, "ETCD_NAME=later"));
    }

    @Test
    void flagsBehindAShellAreUnknownUntilEtcdRuns() {
        List<String> shell = List.of("/bin/sh", "-c", "etcd", "--name", "a");

        assertOnly(
                false,
                "ExecStart of etcd.service runs /bin/sh, so the agent cannot see etcd's flags",
                ofNextStart(shell, Map.of()));
        assertEquals(List.of(), ofNextStart(shell, Map.of("name", "a")));
    }

    // --- Certificates ---

    private static CertificateFile certificate(
            String from, String to, boolean server, boolean client, String... hosts) {
        CertificateFacts facts = new CertificateFacts(
                "CN=node1",
                false,
                Instant.parse(from + "T00:00:00Z"),
                Instant.parse(to + "T00:00:00Z"),
                List.of(hosts),
                server,
                client);
        return new CertificateFile(Path.of("/pki/member.pem"), List.of(facts), Optional.empty());
    }

    private static CertificateFile valid(boolean server, boolean client, String... hosts) {
        return certificate("2026-01-01", "2027-11-25", server, client, hosts);
    }

    @Test
    void validCertificateHasNoProblem() {
        CertificateFile valid = valid(true, true, "10.0.0.1");

        assertEquals(List.of(), ConfigWarnings.ofEtcdsCertificate(valid, ENDPOINT, NOW));
        assertEquals(List.of(), ConfigWarnings.ofAgentsCertificate(valid, NOW));
        assertEquals(List.of(), ConfigWarnings.ofListenersCertificate(valid, NOW));
    }

    @ParameterizedTest
    @CsvSource({
        "2026-01-01, 2026-11-24, expired at 2026-11-24",
        "2026-11-26, 2027-11-30, is not valid before 2026-11-26",
    })
    void certificateThatIsNotValidNowIsABlockingProblem(String from, String to, String words) {
        CertificateFile certificate = certificate(from, to, true, true, "10.0.0.1");
        String line = "The certificate /pki/member.pem " + words;

        assertOnly(true, line, ConfigWarnings.ofEtcdsCertificate(certificate, ENDPOINT, NOW));
        assertOnly(true, line, ConfigWarnings.ofAgentsCertificate(certificate, NOW));
        assertOnly(true, line, ConfigWarnings.ofListenersCertificate(certificate, NOW));
    }

    @Test
    void certificateForOtherHostsNamesThem() {
        CertificateFile other = valid(true, true, "10.0.0.2", "node1");

        assertOnly(
                true,
                "is not valid for 10.0.0.1, where the agent connects, but for 10.0.0.2, node1",
                ConfigWarnings.ofEtcdsCertificate(other, ENDPOINT, NOW));
        assertEquals(List.of(), ConfigWarnings.ofEtcdsCertificate(other, URI.create("http://10.0.0.1:2379"), NOW));
    }

    @Test
    void certificateForTheWrongUseIsABlockingProblem() {
        CertificateFile servers = valid(true, false, "10.0.0.1");
        CertificateFile clients = valid(false, true, "10.0.0.1");

        assertEquals(List.of(), ConfigWarnings.ofEtcdsCertificate(servers, ENDPOINT, NOW));
        assertOnly(true, "set ETCD_AGENT_CERT", ConfigWarnings.ofAgentsCertificate(servers, NOW));
        assertOnly(true, "set ETCD_AGENT_LISTEN_CERT", ConfigWarnings.ofListenersCertificate(clients, NOW));
    }

    private static CertificateFacts authority(String name, String from, String to) {
        return new CertificateFacts(
                "CN=" + name,
                true,
                Instant.parse(from + "T00:00:00Z"),
                Instant.parse(to + "T00:00:00Z"),
                List.of(),
                true,
                true);
    }

    private static final CertificateFacts GOOD = authority("good", "2026-01-01", "2036-01-01");
    private static final CertificateFacts EXPIRED = authority("old", "2016-01-01", "2026-11-24");
    private static final CertificateFacts FUTURE = authority("next", "2026-11-26", "2036-01-01");

    private static List<Problem> ofAuthorities(CertificateFacts... authorities) {
        return ConfigWarnings.ofAuthorities(
                new CertificateFile(Path.of("/pki/ca.pem"), List.of(authorities), Optional.empty()), NOW);
    }

    @Test
    void oneValidCaIsEnough() {
        assertEquals(List.of(), ofAuthorities(EXPIRED, GOOD, FUTURE));
    }

    @Test
    void withoutAValidCaAllOfThemAreNamed() {
        assertOnly(
                true,
                "CN=old is valid from 2016-01-01T00:00:00Z to 2026-11-24T00:00:00Z; CN=next is valid from"
                        + " 2026-11-26T00:00:00Z",
                ofAuthorities(EXPIRED, FUTURE));
    }
}
