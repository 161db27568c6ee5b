package io.etcdagent.daemon.discovery;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.discovery.ConfigWarnings.Problem;
import io.etcdagent.daemon.discovery.EtcdDiscovery.Result;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.UnitName;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Uses real files, and a fake systemctl that prints what systemd 252 prints for such units. */
class EtcdDiscoveryTest {

    private static final UnitName ETCD = new UnitName("etcd.service");

    @TempDir
    private Path directory;

    private EtcdDiscovery discovery(Path proc) {
        Systemctl systemctl = new Systemctl(directory.resolve("systemctl").toString(), Duration.ofSeconds(30));
        return new EtcdDiscovery(systemctl, proc);
    }

    private Result discover() {
        return discovery(Path.of("/proc")).ofUnit(ETCD);
    }

    private LocalMember member() {
        return discover().member().orElseThrow();
    }

    private void systemctl(String script) throws IOException {
        Path program = Files.writeString(directory.resolve("systemctl"), "#!/bin/sh\n" + script);
        Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    /** A service with an environment file that may be missing and one that must not. */
    private void unit(String command, long pid, String environment) throws IOException {
        Files.writeString(directory.resolve("show"), """
                MainPID=%d
                ExecStart={ path=/usr/bin/etcd ; argv[]=%s ; ignore_errors=no ; start_time=[n/a] ; stop_time=[n/a] ; \
                pid=0 ; code=(null) ; status=0/0 }
                Environment=%s
                EnvironmentFiles=%s (ignore_errors=yes)
                EnvironmentFiles=%s (ignore_errors=no)
                UnsetEnvironment=ETCD_INITIAL_CLUSTER_STATE
                WorkingDirectory=!%s
                User=etcd
                LoadState=loaded
                """.formatted(
                pid, command, environment, directory.resolve("default"), directory.resolve("conf.d/*.env"), directory));
        systemctl("echo \"$@\" >>'" + directory.resolve("calls") + "'; cat '" + directory.resolve("show") + "'\n");
    }

    private Path file(String name, String text) throws IOException {
        Path file = directory.resolve(name);
        Files.createDirectories(file.getParent());
        return Files.writeString(file, text);
    }

    @Test
    void debiansUnitIsUnderstoodWhileEtcdIsStopped() throws Exception {
        unit("/usr/bin/etcd $DAEMON_ARGS", 0, "DAEMON_ARGS= ETCD_NAME=host1 ETCD_DATA_DIR=/var/lib/etcd/default");
        Path settings = file("default", """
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

    private void assertWarned(String words) {
        List<Problem> problems = discover().problems();
        assertTrue(problems.stream().anyMatch(problem -> problem.line().contains(words)), problems.toString());
    }

    @Test
    void aUnitThatRunsAProxyHasNoMember() throws Exception {
        unit("/usr/bin/etcd gateway start --endpoints=10.0.0.2:2379", 0, "ETCD_NAME=m1");

        assertEquals(Optional.empty(), discover().member());
        assertTrue(discover().problems().get(0).what().contains("runs etcd's gateway, not a member"));
    }

    @Test
    void aScriptNamedEtcdHidesTheSettings() throws Exception {
        Path script = file("bin/etcd", "#!/bin/sh\nexec /usr/bin/etcd --name epsilon\n");
        unit(script + " --name=other", 0, "");

        assertWarned("ExecStart of etcd.service runs " + script + ", so the agent cannot see etcd's flags");
    }

    @Test
    void ofTwoEqualKeysInAConfigFileTheLastCountsAndTlsAtTheTopDoesNot() throws Exception {
        unit("/usr/bin/etcd --config-file etcd.yaml", 0, "");
        file("etcd.yaml", """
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
                        .nextStartOfUnit(ETCD)
                        .configFile()
                        .orElseThrow()
                        .misplaced());
        assertEquals(Optional.empty(), member().served());
    }

    @Test
    void systemdIsAskedOnce() throws Exception {
        unit("/usr/bin/etcd", 0, "");

        discover();

        assertEquals(1, Files.readAllLines(directory.resolve("calls")).size());
    }

    @Test
    void laterFilesWinOverEarlierOnesAndOverTheUnit() throws Exception {
        unit("/usr/bin/etcd", 0, "ETCD_NAME=unit \"ETCD_DATA_DIR=/a b\" ETCD_INITIAL_CLUSTER_STATE=existing");
        file("default", "ETCD_NAME=default\n");
        file("conf.d/20.env", "ETCD_NAME=last\n");
        file("conf.d/10.env", "ETCD_NAME=first\n");
        file("conf.d/30.txt", "ETCD_NAME=none\n");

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
    void configFileIsAllThatCountsAndItsPathBeginsWhereEtcdRuns() throws Exception {
        unit("/usr/bin/etcd --config-file etcd.yaml --name flagged", 0, "ETCD_DATA_DIR=/ignored");
        file("etcd.yaml", """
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

    @Test
    void configFileThatIsNoYamlIsAnObstacleInOneLine() throws Exception {
        unit("/usr/bin/etcd --config-file=etcd.yaml", 0, "");
        file("etcd.yaml", "name: [\n  }");

        Problem problem = discover().problems().get(0);

        assertTrue(problem.blocking());
        assertTrue(problem.what().contains("etcd.yaml is not YAML"), problem.what());
        assertEquals(1, problem.line().lines().count(), problem.line());
    }

    @Test
    void endpointMatchesTheCertificateOfTheMember() throws Exception {
        TestCertificates authority = TestCertificates.create(directory.resolve("pki"));
        IssuedCertificate server = authority.issue("node1", List.of("IP:127.0.0.1", "DNS:localhost"));
        unit("/usr/bin/etcd", 0, "");
        file("default", """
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
                member().served().orElseThrow().first().orElseThrow().hosts().stream()
                        .sorted()
                        .toList());
    }

    /** What is found if this process is running. Without variables, its environment is not readable. */
    private Result discoverRunning(List<String> words, Optional<String> variables) throws IOException {
        file("proc/42/cmdline", String.join("\0", words) + "\0");
        if (variables.isPresent()) {
            file("proc/42/environ", variables.get());
        }
        return discovery(directory.resolve("proc")).ofUnit(ETCD);
    }

    @Test
    void runningProcessWinsAndEqualValuesAreAttributedToTheFiles() throws Exception {
        unit("/usr/bin/etcd", 42, "");
        Path settings = file("default", "ETCD_NAME=later\nETCD_DATA_DIR=/data\nETCD_MAX_WALS=x\n");
        Path unreadable = file("conf.d/1.env", "ETCD_NAME=\"a\n");

        Result discovered =
                discoverRunning(List.of("/usr/bin/etcd", "--data-dir=/data"), Optional.of("ETCD_NAME=now\0PATH=/\0"));

        EtcdSettings etcd = discovered.member().orElseThrow().settings();
        assertEquals(new SourcedValue<>("now", "ETCD_NAME of the running process of etcd.service"), etcd.name());
        assertEquals(new SourcedValue<>(Path.of("/data"), "ETCD_DATA_DIR in " + settings), etcd.dataDirectory());
        assertTrue(discovered.problems().get(0).what().startsWith(unreadable.toString()));
        assertTrue(discovered.problems().toString().contains("name is 'now' and will be 'later'"));
        assertTrue(discovered.problems().stream().noneMatch(Problem::blocking), discovered.problems()::toString);
    }

    @Test
    void settingsOfAnEtcdThatAScriptStartedComeFromItsProcess() throws Exception {
        unit(file("bin/etcd", "#!/bin/sh\nexec /usr/bin/etcd\n").toString(), 42, "");

        Result discovered = discoverRunning(
                List.of("/usr/bin/etcd", "--advertise-client-urls=http://10.0.0.1:2379"),
                Optional.of("ETCD_NAME=epsilon\0ETCD_LISTEN_CLIENT_URLS=http://10.0.0.1:2379\0"));

        LocalMember member = discovered.member().orElseThrow();
        assertEquals("epsilon", member.settings().name().value());
        assertEquals(
                Optional.of(URI.create("http://10.0.0.1:2379")),
                member.endpoint().map(SourcedValue::value));
        assertEquals(List.of(), discovered.problems());
    }

    @Test
    void unreadableEnvironmentIsTakenFromTheFiles() throws Exception {
        unit("/usr/bin/etcd", 42, "");
        Path settings = file("default", "ETCD_NAME=node1\n");

        Result discovered = discoverRunning(List.of("/usr/bin/etcd"), Optional.empty());

        assertEquals(
                new SourcedValue<>("node1", "ETCD_NAME in " + settings),
                discovered.member().orElseThrow().settings().name());
        assertEquals(List.of(), discovered.problems());
        assertTrue(discovered.running());
    }

    @Test
    void processThatIsNotEtcdIsIgnored() throws Exception {
        unit("/usr/bin/etcd --name=a", ProcessHandle.current().pid(), "");

        assertEquals("a", member().settings().name().value());
    }

    @Test
    void unitThatIsNotThereIsAnObstacleThatSaysWhatToSet() throws Exception {
        systemctl("printf 'MainPID=0\\nLoadState=not-found\\n'\n");

        Result discovered = discover();

        assertEquals(Optional.empty(), discovered.member());
        assertTrue(discovered.problems().get(0).blocking());
        assertTrue(
                discovered.problems().get(0).line().startsWith("systemd has no unit etcd.service"),
                discovered.problems().toString());
        assertTrue(discovered.problems().get(0).line().contains("ETCD_AGENT_UNIT"));
    }

    @Test
    void systemdThatDoesNotAnswerIsAnObstacle() throws Exception {
        systemctl("echo 'System has not been booted with systemd as init system' >&2; exit 1\n");

        Result discovered = discover();

        assertEquals(Optional.empty(), discovered.member());
        assertTrue(
                discovered.problems().get(0).line().contains("systemd cannot be reached"),
                discovered.problems().toString());
    }

    @Test
    void childsEnvironmentFileTakesThePlaceOfTheUnit() throws Exception {
        Path settings = file("etcd.env", """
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
    void childWithoutItsFileIsAnObstacle() {
        Result discovered = ChildProcessDiscovery.discover(Path.of("/bin/etcd"), directory.resolve("none"), directory);

        assertEquals(Optional.empty(), discovered.member());
        assertTrue(discovered.problems().get(0).line().endsWith("cannot be read: it does not exist"));
    }
}
