package io.etcdagent.daemon.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.discovery.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.discovery.EtcdDiscovery;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.etcd.CertificateFile;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Clock;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests the report about a configuration with real files. {@code ConfigWarningsTest} covers the problems of single
 * certificates.
 */
class ConfigReportTest {

    private static final String ENDPOINT = "http://127.0.0.1:2379";

    private static Path ca;
    private static IssuedCertificate server;
    private static IssuedCertificate expired;

    private final Map<String, String> environment = new HashMap<>();
    private EtcdDiscovery.DiscoveryResult detected = FoundMember.at(ENDPOINT, Optional.empty(), Optional.empty());

    @TempDir
    private Path directory;

    private Path key = Path.of("");

    @BeforeAll
    static void issueCertificates(@TempDir Path pki) {
        TestCertificates authority = TestCertificates.create(pki);
        ca = authority.ca();
        server = authority.issue("node1", List.of("IP:127.0.0.1"));
        expired = authority.issueExpired("old", List.of("IP:127.0.0.1"));
    }

    @BeforeEach
    void listenerWithGoodFiles() throws Exception {
        key = Files.copy(server.key(), directory.resolve("key.pem"));
        Files.setPosixFilePermissions(key, PosixFilePermissions.fromString("rw-r-----"));
        environment.put("ETCD_AGENT_LISTEN", "127.0.0.1:2390");
        environment.put("ETCD_AGENT_LISTEN_CERT", server.certificate().toString());
        environment.put("ETCD_AGENT_LISTEN_KEY", key.toString());
        environment.put("ETCD_AGENT_LISTEN_CACERT", ca.toString());
        environment.put("ETCD_AGENT_REMOTE_OBSERVE", "cn:monitor");
    }

    private ConfigReport report() {
        return ConfigReport.of(SettingValues.of(environment), unit -> detected).withCertificates(Clock.systemUTC());
    }

    private void assertOnly(boolean blocking, String words) {
        List<ConfigProblem> problems = report().problems();
        assertEquals(1, problems.size(), problems::toString);
        assertEquals(blocking, problems.get(0).blocking(), problems::toString);
        assertTrue(problems.get(0).describe().contains(words), problems::toString);
    }

    // --- The TLS listener ---

    @Test
    void goodFilesAndANameAreNoProblem() {
        assertEquals(List.of(), report().problems());
    }

    @Test
    void missingKeyIsFoundWhenTheFilesAreTried() throws Exception {
        Files.delete(key);

        assertTrue(report().passes());
        ConfigReport tried = report().tryFiles();
        assertFalse(tried.passes());
        assertTrue(tried.problems().toString().contains(key + ": no such file"), tried.problems()::toString);
    }

    @Test
    void expiredCertificateIsABlockingProblem() {
        environment.put("ETCD_AGENT_LISTEN_CERT", expired.certificate().toString());

        assertOnly(true, "expired at");
        assertFalse(report().passes());
    }

    @Test
    void aKeyThatEverybodyMayReadIsWarnedOf() throws Exception {
        Files.setPosixFilePermissions(key, PosixFilePermissions.fromString("rw-r--r--"));

        assertOnly(false, key + " is not secret: everybody on this host may read it");
        assertOnly(false, "chmod o= " + key);
    }

    @Test
    void anExpiredAuthorityAmongOthersIsNoProblem() throws Exception {
        Path bundle = directory.resolve("bundle.pem");
        environment.put("ETCD_AGENT_LISTEN_CACERT", bundle.toString());
        Files.writeString(bundle, Files.readString(expired.certificate()) + Files.readString(ca));

        assertEquals(List.of(), report().problems());
    }

    // --- The member ---

    /** Some setups, such as that of apache/apisix, have one CA for servers and another one for clients. */
    @Test
    void caThatDidNotSignEtcdsCertificateIsABlockingProblem() {
        environment.clear();
        Path other = TestCertificates.create(directory.resolve("other")).ca();
        LocalMember found = FoundMember.at("https://127.0.0.1:2379", Optional.of(other.toString()), Optional.empty())
                .member()
                .orElseThrow();
        LocalMember member = new LocalMember(
                found.settings(),
                found.endpoint(),
                found.ca(),
                Optional.empty(),
                Optional.empty(),
                Optional.of(CertificateFile.read(server.certificate())));
        detected = new EtcdDiscovery.DiscoveryResult(Optional.of(member), Optional.empty(), true, List.of());

        assertOnly(true, "is not signed by a CA in " + other);

        environment.put("ETCD_AGENT_CACERT", ca.toString());

        assertEquals(List.of(), report().problems());
    }

    private static EtcdDiscovery.DiscoveryResult notRunning(String endpoint) {
        return new EtcdDiscovery.DiscoveryResult(
                FoundMember.at(endpoint, Optional.empty(), Optional.empty()).member(),
                Optional.empty(),
                false,
                List.of(ConfigProblem.blocking("a file cannot be read", "let it be read")));
    }

    @Test
    void reportWithProblemsIsProvisionalUntilEtcdRuns() {
        assertFalse(report().provisional());

        detected = notRunning(ENDPOINT);
        assertTrue(report().provisional());

        environment.put("ETCD_AGENT_ENDPOINT", ENDPOINT);
        assertFalse(report().provisional());
    }

    @Test
    void reportWithAnotherEndpointIsOutdated() {
        AgentConfig now = report().config().orElseThrow();

        detected = notRunning(ENDPOINT);
        assertFalse(report().outdatedBy(now));

        detected = notRunning("http://10.0.0.1:2379");
        assertTrue(report().outdatedBy(now));
    }

    @Test
    void whatIsPrintedHasEachValueWithItsSourceAndThenTheProblems() {
        environment.clear();
        environment.put("ETCD_AGENT_REMOTE_OPERATE", "cn:a");
        detected = notRunning("http://10.0.0.1:2379");
        ByteArrayOutputStream out = new ByteArrayOutputStream();

        report().print(new PrintStream(out, true, StandardCharsets.UTF_8));

        List<String> lines = out.toString(StandardCharsets.UTF_8).lines().toList();
        for (String pattern : List.of(
                "ETCD_AGENT_ENDPOINT +http://10.0.0.1:2379 +ETCD_X in /etc/default/etcd",
                "ETCD_AGENT_REMOTE_OPERATE +cn:a +environment",
                "ETCD_AGENT_CACERT +- +not set",
                "ETCD_AGENT_UNIT +etcd.service +default",
                "etcd: name +node1 +name in /etc/default/etcd",
                "etcd: initial cluster state +new +etcd's default",
                "PROBLEM  a file cannot be read. let it be read")) {
            assertTrue(lines.stream().anyMatch(line -> line.matches(pattern)), () -> pattern + " in " + lines);
        }
    }
}
