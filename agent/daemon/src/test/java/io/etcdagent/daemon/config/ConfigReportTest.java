package io.etcdagent.daemon.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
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
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests {@link ConfigReport} with real files. {@code ConfigWarningsTest} covers the checks of individual certificates.
 */
class ConfigReportTest {

    private static final String ENDPOINT = "http://127.0.0.1:2379";

    private static Path ca;
    private static IssuedCertificate serverCertificate;
    private static IssuedCertificate expiredCertificate;

    private final Map<String, String> environment = new HashMap<>();
    private EtcdDiscovery.DiscoveryResult discoveryResult =
            DiscoveryFixture.runningMember(ENDPOINT, Optional.empty(), Optional.empty());

    @TempDir
    private Path directory;

    private Path key = Path.of("");

    @BeforeAll
    static void issueCertificates(@TempDir Path pki) {
        TestCertificates authority = TestCertificates.create(pki);
        ca = authority.ca();
        serverCertificate = authority.issue("node1", List.of("IP:127.0.0.1"));
        expiredCertificate = authority.issueExpired("old", List.of("IP:127.0.0.1"));
    }

    @BeforeEach
    void setUpListener() throws Exception {
        key = Files.copy(serverCertificate.key(), directory.resolve("key.pem"));
        Files.setPosixFilePermissions(key, PosixFilePermissions.fromString("rw-r-----"));
        environment.put("ETCD_AGENT_LISTEN", "127.0.0.1:2390");
        environment.put(
                "ETCD_AGENT_LISTEN_CERT", serverCertificate.certificate().toString());
        environment.put("ETCD_AGENT_LISTEN_KEY", key.toString());
        environment.put("ETCD_AGENT_LISTEN_CACERT", ca.toString());
        environment.put("ETCD_AGENT_REMOTE_OBSERVE", "cn:monitor");
    }

    private ConfigReport report() {
        return ConfigReport.of(SettingValues.of(environment), unit -> discoveryResult)
                .withCertificates(Clock.systemUTC());
    }

    private void assertSingleProblem(boolean blocking, String expectedText) {
        List<ConfigProblem> problems = report().problems();
        assertEquals(1, problems.size(), problems::toString);
        assertEquals(blocking, problems.get(0).blocking(), problems::toString);
        assertTrue(problems.get(0).describe().contains(expectedText), problems::toString);
    }

    @ParameterizedTest
    @ValueSource(strings = {"ETCD_AGENT_SOKET", "ETCD_AGENT_HOOK_TIMEOUT"})
    void unknownSetting_misspelledOrRemoved_onlyWarns(String variable) {
        environment.put(variable, "not a number");

        assertEquals(List.of(), report().errors());
        assertTrue(report().config().isPresent());
        assertSingleProblem(false, variable + " is ignored");
    }

    @Test
    void listener_validFiles_hasNoProblems() {
        assertEquals(List.of(), report().problems());
    }

    @Test
    void listener_missingKey_failsFileCheck() throws Exception {
        Files.delete(key);

        assertTrue(report().isValid());
        ConfigReport checkedReport = report().withFileChecks();
        assertFalse(checkedReport.isValid());
        assertTrue(
                checkedReport.problems().toString().contains(key + ": no such file"),
                checkedReport.problems()::toString);
    }

    @Test
    void listener_expiredCertificate_isBlocking() {
        environment.put(
                "ETCD_AGENT_LISTEN_CERT", expiredCertificate.certificate().toString());

        assertSingleProblem(true, "expired at");
        assertFalse(report().isValid());
    }

    @Test
    void listener_worldReadableKey_warns() throws Exception {
        Files.setPosixFilePermissions(key, PosixFilePermissions.fromString("rw-r--r--"));

        assertSingleProblem(false, key + " is world-readable");
        assertSingleProblem(false, "chmod o= " + key);
    }

    @Test
    void listener_expiredCaInValidBundle_hasNoProblems() throws Exception {
        Path bundle = directory.resolve("bundle.pem");
        environment.put("ETCD_AGENT_LISTEN_CACERT", bundle.toString());
        Files.writeString(bundle, Files.readString(expiredCertificate.certificate()) + Files.readString(ca));

        assertEquals(List.of(), report().problems());
    }

    /** Some deployments use separate CAs for server and client certificates. */
    @Test
    void member_certificateNotSignedByCa_isBlocking() {
        environment.clear();
        Path otherCa = TestCertificates.create(directory.resolve("other")).ca();
        LocalMember discoveredMember = DiscoveryFixture.runningMember(
                        "https://127.0.0.1:2379", Optional.of(otherCa.toString()), Optional.empty())
                .member()
                .orElseThrow();
        LocalMember member = new LocalMember(
                discoveredMember.settings(),
                discoveredMember.endpoint(),
                discoveredMember.ca(),
                Optional.empty(),
                Optional.empty(),
                Optional.of(CertificateFile.read(serverCertificate.certificate())));
        discoveryResult = new EtcdDiscovery.DiscoveryResult(Optional.of(member), Optional.empty(), true, List.of());

        assertSingleProblem(true, "is not signed by a CA in " + otherCa);

        environment.put("ETCD_AGENT_CACERT", ca.toString());

        assertEquals(List.of(), report().problems());
    }

    private static EtcdDiscovery.DiscoveryResult stoppedMember(String endpoint) {
        return new EtcdDiscovery.DiscoveryResult(
                DiscoveryFixture.runningMember(endpoint, Optional.empty(), Optional.empty())
                        .member(),
                Optional.empty(),
                false,
                List.of(ConfigProblem.blocking("a file cannot be read", "Fix its permissions")));
    }

    @Test
    void print_showsValuesSourcesAndProblems() {
        environment.clear();
        environment.put("ETCD_AGENT_REMOTE_OPERATE", "cn:a");
        discoveryResult = stoppedMember("http://10.0.0.1:2379");
        ByteArrayOutputStream out = new ByteArrayOutputStream();

        report().print(new PrintStream(out, true, StandardCharsets.UTF_8), 2000);

        List<String> lines = out.toString(StandardCharsets.UTF_8).lines().toList();
        for (String pattern : List.of(
                "ETCD_AGENT_ENDPOINT +http://10.0.0.1:2379 +ETCD_X in /etc/default/etcd",
                "ETCD_AGENT_REMOTE_OPERATE +cn:a +environment",
                "ETCD_AGENT_CACERT +- +not set",
                "ETCD_AGENT_UNIT +etcd.service +default",
                "etcd: name +node1 +name in /etc/default/etcd",
                "etcd: peer URLs +http\\S+ +.+",
                "PROBLEM  a file cannot be read. Fix its permissions")) {
            assertTrue(lines.stream().anyMatch(line -> line.matches(pattern)), () -> pattern + " in " + lines);
        }
        assertTrue(lines.size() < 20, lines::toString);
    }

    @Test
    void print_longRowAndProblem_fitColumns() {
        environment.clear();
        discoveryResult = stoppedMember("http://a-long-name.example.com:2379");
        ConfigProblem problem = ConfigProblem.blocking("word ".repeat(30).strip(), "Run: systemctl restart etcd");
        ByteArrayOutputStream out = new ByteArrayOutputStream();

        report().withProblems(List.of(problem)).print(new PrintStream(out, true, StandardCharsets.UTF_8), 80);

        String screen = out.toString(StandardCharsets.UTF_8);
        assertTrue(screen.lines().allMatch(line -> line.length() <= 80), screen);
        assertTrue(screen.contains("example.com:2379  /etc/default/etcd"), screen);
        assertTrue(screen.contains("systemctl restart etcd"), screen);
    }
}
