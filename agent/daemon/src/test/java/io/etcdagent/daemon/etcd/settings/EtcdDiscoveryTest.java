package io.etcdagent.daemon.etcd.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery.DiscoveryResult;
import io.etcdagent.daemon.host.systemd.TestUnit;
import io.etcdagent.systemd.UnitName;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Uses real files and a stand-in for systemd. The host suite {@code units} has the real one as its judge. */
class EtcdDiscoveryTest {

    @TempDir
    private Path directory;

    private final TestUnit unit = new TestUnit();

    private Deployment etcd() {
        return new Deployment(Optional.of(new UnitName("etcd.service")), List.of(), directory);
    }

    private EtcdDiscovery discovery(Path proc) {
        return new EtcdDiscovery(unit, proc, Map.of());
    }

    private DiscoveryResult discover() {
        return discovery(Path.of("/proc")).discover(etcd());
    }

    private LocalMember member() {
        return discover().member().orElseThrow();
    }

    /** Defines a unit with an optional environment file, and a pattern for more. */
    private void writeUnit(String command, long pid, String environment) {
        unit.define("""
                MainPID=%d
                ExecStart=%s
                Environment=%s
                EnvironmentFile=-%s
                EnvironmentFile=-%s
                UnsetEnvironment=ETCD_INITIAL_CLUSTER_STATE
                WorkingDirectory=!%s
                User=etcd
                """.formatted(
                pid, command, environment, directory.resolve("default"), directory.resolve("conf.d/*.env"), directory));
    }

    private Path writeFile(String name, String text) throws IOException {
        Path file = directory.resolve(name);
        Files.createDirectories(file.getParent());
        return Files.writeString(file, text);
    }

    @Test
    void discover_stoppedDebianUnit_readsSettings() throws Exception {
        writeUnit("/usr/bin/etcd $DAEMON_ARGS", 0, "DAEMON_ARGS= ETCD_NAME=host1 ETCD_DATA_DIR=/var/lib/etcd/default");
        Path settings = writeFile("default", """
                # comment
                ETCD_LISTEN_CLIENT_URLS="http://127.0.0.1:2379"
                ETCD_ADVERTISE_CLIENT_URLS="http://127.0.0.1:2379"
                DAEMON_ARGS="--heartbeat-interval 50 --name=flagged"
                """);

        LocalMember member = member();

        assertEquals(
                Optional.of(URI.create("http://127.0.0.1:2379")),
                member.endpoint().map(SourcedValue::value));
        assertEquals(
                "ETCD_ADVERTISE_CLIENT_URLS in " + settings,
                member.endpoint().orElseThrow().source());
        assertEquals("flagged", member.settings().name().value());
        assertEquals(
                "ETCD_DATA_DIR in Environment= of etcd.service",
                member.settings().dataDirectory().source());
        assertEquals(Optional.of("etcd"), discover().unitUser());
    }

    private void assertWarned(String expected) {
        List<ConfigProblem> problems = discover().problems();
        assertTrue(problems.stream().anyMatch(problem -> problem.describe().contains(expected)), problems.toString());
    }

    @Test
    void discover_proxyUnit_findsNoMember() throws Exception {
        writeUnit("/usr/bin/etcd gateway start --endpoints=10.0.0.2:2379", 0, "ETCD_NAME=m1");

        assertEquals(Optional.empty(), discover().member());
        assertTrue(discover().problems().get(0).message().contains("runs etcd's gateway, not a member"));
    }

    @Test
    void discover_scriptNamedEtcd_warns() throws Exception {
        Path script = writeFile("bin/etcd", "#!/bin/sh\nexec /usr/bin/etcd --name epsilon\n");
        writeUnit(script + " --name=other", 0, "");

        assertWarned("ExecStart of etcd.service runs " + script + ", so the agent cannot see etcd's flags");
    }

    @Test
    void discover_configFile_usesLastKeyAndIgnoresMisplacedTls() throws Exception {
        writeUnit("/usr/bin/etcd --config-file etcd.yaml", 0, "");
        writeFile("etcd.yaml", """
                advertise-client-urls: http://10.9.0.1:2379
                advertise-client-urls: http://10.9.0.2:2379
                listen-client-urls: http://10.9.0.2:2379
                cert-file: server.pem
                """);

        assertEquals(
                Optional.of(URI.create("http://10.9.0.2:2379")),
                member().endpoint().map(SourcedValue::value));
        assertEquals(
                List.of("cert-file"),
                discovery(Path.of("/proc"))
                        .readNextStart(etcd())
                        .configFile()
                        .orElseThrow()
                        .misplacedKeys());
        assertEquals(Optional.empty(), member().serverCertificate());
    }

    @Test
    void discover_asksSystemdOnce() throws Exception {
        writeUnit("/usr/bin/etcd", 0, "");

        discover();

        assertEquals(1, unit.reads());
    }

    @Test
    void discover_laterEnvironmentFiles_takePrecedence() throws Exception {
        writeUnit("/usr/bin/etcd", 0, "ETCD_NAME=unit 'ETCD_DATA_DIR=/a b' ETCD_INITIAL_CLUSTER_STATE=existing");
        writeFile("default", "ETCD_NAME=default\n");
        writeFile("conf.d/20.env", "ETCD_NAME=last\n");
        writeFile("conf.d/10.env", "ETCD_NAME=first\n");
        writeFile("conf.d/30.txt", "ETCD_NAME=none\n");

        assertEquals("last", member().settings().name().value());
        assertEquals(
                "ETCD_NAME in " + directory.resolve("conf.d/20.env"),
                member().settings().name().source());
        assertEquals(Path.of("/a b"), member().settings().dataDirectory().value());
        assertEquals(
                Optional.of(new SourcedValue<>("new", "etcd's default")),
                member().settings().get("initial-cluster-state"));
    }

    @Test
    void discover_configFile_replacesFlagsAndVariables() throws Exception {
        writeUnit("/usr/bin/etcd --config-file etcd.yaml --name flagged", 0, "ETCD_DATA_DIR=/ignored");
        writeFile("etcd.yaml", """
                name: yaml1
                listen-client-urls: https://10.9.0.1:2379,https://127.0.0.1:2379
                advertise-client-urls: https://10.9.0.1:2379
                initial-advertise-peer-urls: https://10.9.0.1:2380
                initial-cluster-state: 'existing'
                snapshot-count: 5000
                log-outputs: [stderr, /var/log/etcd.log]
                client-transport-security:
                  cert-file: server.pem
                  key-file: server-key.pem
                  client-cert-auth: true
                  trusted-ca-file: /pki/ca.pem
                peer-transport-security:
                  trusted-ca-file: /pki/peer-ca.pem
                """);

        LocalMember member = member();

        assertEquals("yaml1", member.settings().name().value());
        assertEquals("name in etcd.yaml", member.settings().name().source());
        assertEquals(
                directory.resolve("yaml1.etcd"),
                member.settings().dataDirectory().value());
        assertEquals(Optional.of(Path.of("/pki/ca.pem")), member.ca().map(SourcedValue::value));
        assertEquals(
                Optional.of(directory.resolve("server.pem")),
                member.certificate().map(SourcedValue::value));
        assertEquals(
                Optional.of(new SourcedValue<>("existing", "initial-cluster-state in etcd.yaml")),
                member.settings().get("initial-cluster-state"));
        assertEquals(Optional.of(Path.of("/var/log/etcd.log")), member.logFile());
    }

    @ParameterizedTest
    @ValueSource(strings = {"password: \"secret", "password: *secret", "password: secret: x", "password: !!int secret"})
    void discover_malformedConfigFile_doesNotQuoteContent(String line) throws Exception {
        writeUnit("/usr/bin/etcd --config-file=etcd.yaml", 0, "");
        writeFile("etcd.yaml", "name: m1\n" + line);

        String message = discover().problems().get(0).message();

        assertTrue(message.endsWith("is not valid YAML (line 2)"), message);
    }

    @Test
    void discover_malformedConfigFile_isBlocking() throws Exception {
        writeUnit("/usr/bin/etcd --config-file=etcd.yaml", 0, "");
        writeFile("etcd.yaml", "name: [\n  }");

        ConfigProblem problem = discover().problems().get(0);

        assertTrue(problem.blocking());
        assertTrue(problem.message().contains("etcd.yaml is not valid YAML"), problem.message());
        assertEquals(1, problem.describe().lines().count(), problem.describe());
    }

    @Test
    void discover_configFileInLatin1_namesEncoding() throws Exception {
        writeUnit("/usr/bin/etcd --config-file=etcd.yaml", 0, "");
        Files.writeString(directory.resolve("etcd.yaml"), "data-dir: /srv/ä", StandardCharsets.ISO_8859_1);

        assertWarned("etcd.yaml: it is not UTF-8");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"/bin/sh -c 'exec /usr/bin/etcd --data-dir=\"%s\"'", "/usr/bin/nice /usr/bin/etcd --data-dir %s"
            })
    void discover_launcherWithPathOutsideAscii_readsFlags(String command) throws Exception {
        writeUnit(command.formatted("/srv/größe/日本"), 0, "");

        assertEquals(
                Path.of("/srv/größe/日本"), member().settings().dataDirectory().value());
    }

    private DiscoveryResult discoverProcessWithLatin1(String environment) throws IOException {
        writeUnit("/usr/bin/etcd", 42, "");
        writeFile("proc/42/cmdline", "/usr/bin/etcd\0");
        Files.writeString(directory.resolve("proc/42/environ"), environment, StandardCharsets.ISO_8859_1);
        return discovery(directory.resolve("proc")).discover(etcd());
    }

    @Test
    void discover_processWithPathInLatin1_isBlocking() throws Exception {
        List<String> problems = discoverProcessWithLatin1("ETCD_DATA_DIR=/srv/ä\0").problems().stream()
                .filter(ConfigProblem::blocking)
                .map(ConfigProblem::message)
                .toList();

        assertEquals(
                List.of(
                        "ETCD_DATA_DIR of the running process of etcd.service is not valid UTF-8, so the agent cannot open that path"),
                problems);
    }

    @Test
    void discover_processWithOtherVariableInLatin1_readsSettings() throws Exception {
        DiscoveryResult result = discoverProcessWithLatin1("OWNER=Jürgen\0ETCD_DATA_DIR=/srv/etcd\0");

        assertEquals(
                Path.of("/srv/etcd"),
                result.member().orElseThrow().settings().dataDirectory().value());
        assertTrue(result.problems().stream().noneMatch(ConfigProblem::blocking), result.problems()::toString);
    }

    @Test
    void discover_choosesEndpointCoveredByCertificate() throws Exception {
        TestCertificates authority = TestCertificates.create(directory.resolve("pki"));
        IssuedCertificate server = authority.issue("node1", List.of("IP:127.0.0.1", "DNS:localhost"));
        writeUnit("/usr/bin/etcd", 0, "");
        writeFile("default", """
                ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2379
                ETCD_ADVERTISE_CLIENT_URLS=https://127.9.9.9:2379
                ETCD_CERT_FILE=%s
                ETCD_KEY_FILE=%s
                ETCD_TRUSTED_CA_FILE=%s
                """.formatted(server.certificate(), server.key(), authority.ca()));

        assertEquals(
                Optional.of(URI.create("https://127.0.0.1:2379")),
                member().endpoint().map(SourcedValue::value));
        assertEquals(
                List.of("127.0.0.1", "localhost"),
                member().serverCertificate().orElseThrow().first().orElseThrow().hosts().stream()
                        .sorted()
                        .toList());
    }

    /** Runs the discovery with a fake etcd process. If {@code variables} is empty, its environment is unreadable. */
    private DiscoveryResult discoverRunning(List<String> argv, Optional<String> variables) throws IOException {
        writeFile("proc/42/cmdline", String.join("\0", argv) + "\0");
        if (variables.isPresent()) {
            writeFile("proc/42/environ", variables.get());
        }
        return discovery(directory.resolve("proc")).discover(etcd());
    }

    private static final String GENERATED = """
            ETCD_DATA_DIR=/data
            ETCD_LISTEN_CLIENT_URLS=https://10.9.0.1:2379
            ETCD_TRUSTED_CA_FILE=/pki/ca.pem
            ETCDCTL_CERT=/pki/client.pem
            ETCDCTL_KEY=/pki/client-key.pem
            ETCD_FORCE_NEW_CLUSTER=true
            ETCD_AUTH_TOKEN=secret
            """;

    private static final String PREPARATION = "ExecStartPre=/bin/render\nExecStopPost=/bin/rm\n";

    /** Lets the agent see etcd run, and then defines the unit as stopped. */
    private void runAndStop(String command, String variables, String properties) throws IOException {
        writeUnit(command, 42, "ETCD_DATA_DIR=/overridden");
        discoverRunning(List.of(command.split(" ", -1)), Optional.of(variables.replace('\n', '\0')));
        writeUnit(command, 0, "ETCD_DATA_DIR=/overridden");
        unit.append(properties);
    }

    private NextStart nextStart() throws Exception {
        return discovery(directory.resolve("proc")).readNextStart(etcd());
    }

    @ParameterizedTest
    @ValueSource(strings = {"default", "conf.d/1.env"})
    void discover_generatedFileGoneAfterStop_usesLastRunWithoutCertainty(String name) throws Exception {
        Path file = writeFile(name, GENERATED);
        runAndStop("/usr/bin/etcd", GENERATED, PREPARATION);
        Files.delete(file);

        LocalMember member = member();

        assertEquals(
                new SourcedValue<>(Path.of("/data"), "ETCD_DATA_DIR when etcd last ran", false),
                member.settings().dataDirectory());
        assertEquals(Optional.of(Path.of("/pki/ca.pem")), member.ca().map(SourcedValue::value));
        assertEquals(
                Optional.of(Path.of("/pki/client.pem")), member.certificate().map(SourcedValue::value));
        assertFalse(nextStart().isComplete());
        assertEquals(List.of(), nextStart().errors());
        assertFalse(nextStart().settings().isEnabled("force-new-cluster"));
        assertFalse(Files.readString(directory.resolve("last-run.json")).contains("secret"));
    }

    @Test
    void discover_generatedFileGoneBeforeProcess_isStillRemembered() throws Exception {
        Path file = writeFile("default", GENERATED);
        runAndStop("/usr/bin/etcd", GENERATED, PREPARATION);
        Files.delete(file);
        runAndStop("/usr/bin/etcd", GENERATED, PREPARATION);

        assertFalse(nextStart().isComplete());
    }

    @Test
    void readNextStart_generatedFileGone_keepsReadableForceNewCluster() throws Exception {
        Path file = writeFile("default", GENERATED);
        runAndStop("/usr/bin/etcd", GENERATED, PREPARATION);
        Files.delete(file);
        writeFile("conf.d/1.env", "ETCD_FORCE_NEW_CLUSTER=true\n");

        assertTrue(nextStart().settings().isEnabled("force-new-cluster"));
    }

    @ParameterizedTest
    @CsvSource({
        "/usr/bin/etcd --data-dir=/edited, '', /edited",
        "/usr/bin/etcd, ETCD_DATA_DIR=/edited, /edited",
        "/usr/bin/etcd --data-dir=${BASE}/data, '', /base/data"
    })
    void readNextStart_generatedFileGone_keepsOnlyEditedLocation(String command, String variable, String expected)
            throws Exception {
        writeFile("default", "ETCD_DATA_DIR=/base/data\n");
        Path file = writeFile("conf.d/1.env", "BASE=/base\n");
        runAndStop("/usr/bin/etcd", "ETCD_DATA_DIR=/base/data\n", "");
        Files.delete(file);
        writeFile("default", variable + "\n");
        writeUnit(command, 0, "");
        unit.append(PREPARATION);

        assertFalse(nextStart().isComplete());
        assertEquals(Path.of(expected), nextStart().settings().dataDirectory().value());
    }

    @Test
    void readNextStart_optionalFileAlwaysAbsent_isComplete() throws Exception {
        runAndStop("/usr/bin/etcd", "ETCD_DATA_DIR=/overridden\n", PREPARATION);

        assertTrue(nextStart().isComplete());
        assertTrue(member().settings().isCertain());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "ExecStartPre=/bin/chown\n"})
    void readNextStart_fileThatNoStopHasDeleted_isComplete(String properties) throws Exception {
        Path file = writeFile("default", GENERATED);
        runAndStop("/usr/bin/etcd", GENERATED, properties);
        Files.delete(file);

        assertTrue(nextStart().isComplete());
        assertEquals(
                Path.of("/overridden"), nextStart().settings().dataDirectory().value());
    }

    @ParameterizedTest
    @CsvSource({"yes, true", "no, false"})
    void readNextStart_absentRuntimeFile_isUnknownUnlessEtcdRanWithoutIt(String optional, boolean complete)
            throws Exception {
        String entry =
                "EnvironmentFile=" + (optional.equals("yes") ? "-" : "") + "/run/no-such-etcd/env\n" + PREPARATION;
        writeUnit("/usr/bin/etcd", 0, "");
        unit.append(entry);
        assertFalse(member().settings().isCertain());

        runAndStop("/usr/bin/etcd", "ETCD_DATA_DIR=/overridden\n", entry);

        assertEquals(complete, nextStart().isComplete());
        assertEquals(List.of(), nextStart().errors());
    }

    @Test
    void discover_configFileGoneWhileRunning_doesNotFallBackOnDefaults() throws Exception {
        String command = "/usr/bin/etcd --config-file etcd.yaml";
        Path file = writeFile("etcd.yaml", "data-dir: /data\n");
        runAndStop(command, "PATH=/\n", "");
        Files.delete(file);
        writeUnit(command, 42, "");

        EtcdSettings settings = nextStart().runningSettings().orElseThrow();

        assertEquals(Path.of("/data"), settings.dataDirectory().value());
        assertFalse(settings.isCertain());
    }

    @Test
    void discover_otherProgram_ignoresLastRun() throws Exception {
        writeFile("default", GENERATED);
        runAndStop("/usr/bin/etcd", GENERATED, "");
        writeFile("default", "");
        writeUnit("/usr/bin/docker run image", 0, "");

        assertEquals(Optional.empty(), member().ca());
    }

    @Test
    void discover_hostCommand_replacesOnlyAWrapper() throws IOException {
        Deployment container = new Deployment(etcd().unit(), List.of("/opt/etcd/etcd", "--name=declared"), directory);
        writeFile("default", "ETCD_DATA_DIR=/data\n");

        writeUnit("/usr/bin/docker run image", 0, "");
        EtcdSettings settings = discovery(Path.of("/proc"))
                .discover(container)
                .member()
                .orElseThrow()
                .settings();
        assertEquals("declared", settings.name().value());
        assertEquals(Path.of("/data"), settings.dataDirectory().value());
        assertTrue(settings.urls("listen-client-urls").certain());

        writeUnit("/usr/bin/etcd --name=unit", 0, "");
        assertEquals(
                "unit",
                discovery(Path.of("/proc"))
                        .discover(container)
                        .member()
                        .orElseThrow()
                        .settings()
                        .name()
                        .value());
    }

    @Test
    void discover_runningProcess_takesPrecedence() throws Exception {
        writeUnit("/usr/bin/etcd", 42, "");
        Path settings = writeFile("default", "ETCD_NAME=later\nETCD_DATA_DIR=/data\nETCD_MAX_WALS=x\n");
        Path unreadable = writeFile("conf.d/1.env", "ETCD_NAME=\"a\n");

        DiscoveryResult result =
                discoverRunning(List.of("/usr/bin/etcd", "--data-dir=/data"), Optional.of("ETCD_NAME=now\0PATH=/\0"));

        EtcdSettings etcd = result.member().orElseThrow().settings();
        assertEquals(new SourcedValue<>("now", "ETCD_NAME of the running process of etcd.service"), etcd.name());
        assertEquals(new SourcedValue<>(Path.of("/data"), "ETCD_DATA_DIR in " + settings), etcd.dataDirectory());
        assertTrue(result.problems()
                .get(0)
                .message()
                .startsWith("Cannot read the settings of etcd.service from " + unreadable));
        assertTrue(result.problems().stream().noneMatch(ConfigProblem::blocking), result.problems()::toString);

        Files.writeString(unreadable, "");
        result = discoverRunning(List.of("/usr/bin/etcd", "--data-dir=/data"), Optional.of("ETCD_NAME=now\0"));
        assertTrue(result.problems().toString().contains("name is 'now' and will be 'later'"));
        assertTrue(result.problems().stream().noneMatch(ConfigProblem::blocking), result.problems()::toString);
    }

    @Test
    void discover_runningBehindScript_readsProcessSettings() throws Exception {
        writeUnit(writeFile("bin/etcd", "#!/bin/sh\nexec /usr/bin/etcd\n").toString(), 42, "");

        DiscoveryResult result = discoverRunning(
                List.of("/usr/bin/etcd", "--advertise-client-urls=http://10.0.0.1:2379"),
                Optional.of("ETCD_NAME=epsilon\0ETCD_LISTEN_CLIENT_URLS=http://10.0.0.1:2379\0"));

        LocalMember member = result.member().orElseThrow();
        assertEquals("epsilon", member.settings().name().value());
        assertEquals(
                Optional.of(URI.create("http://10.0.0.1:2379")),
                member.endpoint().map(SourcedValue::value));
        assertEquals(List.of(), result.problems());
    }

    @Test
    void discover_unreadableProcessEnvironment_usesFiles() throws Exception {
        writeUnit("/usr/bin/etcd", 42, "");
        Path settings = writeFile("default", "ETCD_NAME=node1\n");

        DiscoveryResult result = discoverRunning(List.of("/usr/bin/etcd"), Optional.empty());

        assertEquals(
                new SourcedValue<>("node1", "ETCD_NAME in " + settings),
                result.member().orElseThrow().settings().name());
        assertEquals(List.of(), result.problems());
        assertTrue(result.running());
    }

    @Test
    void discover_unreadFile_isNotComparedWithProcess() throws Exception {
        writeUnit("/usr/bin/etcd", 42, "");
        writeFile("default", "ETCD_NAME=node1\nOTHER='unterminated\n");

        DiscoveryResult result = discoverRunning(List.of("/usr/bin/etcd"), Optional.of("ETCD_NAME=node1\0"));

        assertEquals(1, result.problems().size(), result.problems().toString());
        assertTrue(result.problems().get(0).message().startsWith("Cannot read the settings of"));
    }

    @Test
    void discover_mainProcessIsNotEtcd_usesUnit() throws Exception {
        writeUnit("/usr/bin/etcd --name=a", ProcessHandle.current().pid(), "");

        assertEquals("a", member().settings().name().value());
    }

    @Test
    void discover_missingUnit_isBlocking() throws Exception {
        unit.define("LoadState=not-found");

        DiscoveryResult result = discover();

        assertEquals(Optional.empty(), result.member());
        assertTrue(result.problems().get(0).blocking());
        assertTrue(
                result.problems().get(0).describe().startsWith("etcd.service does not exist or has no ExecStart="),
                result.problems().toString());
        assertTrue(result.problems().get(0).describe().contains("ETCD_AGENT_UNIT"));
    }

    @Test
    void discover_systemdUnavailable_reportsProblem() throws Exception {
        unit.fail("systemd is not running");

        DiscoveryResult result = discover();

        assertEquals(Optional.empty(), result.member());
        assertTrue(
                result.problems().get(0).describe().contains("systemd is not running"),
                result.problems().toString());
    }

    @Test
    void discover_childProcess_readsEnvironmentFile() throws Exception {
        Path settings = writeFile("etcd.env", """
                ETCD_NAME=child1
                ETCD_DATA_DIR=data
                ETCD_LISTEN_CLIENT_URLS=http://127.1.2.3:2379
                ETCD_ADVERTISE_CLIENT_URLS=http://127.1.2.3:2379
                """);

        LocalMember member = ChildProcessDiscovery.discover(Path.of("/opt/bin/run-etcd"), settings, directory)
                .member()
                .orElseThrow();

        assertEquals(
                Optional.of(URI.create("http://127.1.2.3:2379")),
                member.endpoint().map(SourcedValue::value));
        assertEquals(
                directory.resolve("data"), member.settings().dataDirectory().value());
        assertEquals("ETCD_NAME in " + settings, member.settings().name().source());
    }

    @Test
    void discover_childProcessWithoutFile_reportsProblem() {
        DiscoveryResult result =
                ChildProcessDiscovery.discover(Path.of("/bin/etcd"), directory.resolve("none"), directory);

        assertEquals(Optional.empty(), result.member());
        assertTrue(result.problems().get(0).describe().endsWith("none: no such file"));
    }
}
