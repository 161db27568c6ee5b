package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.TestUnit;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.systemd.UnitName;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the check against a real process (a copy of cat(1) named etcd) and a fake systemctl. */
final class PendingRestartCheckTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final Time time = new SystemTime();
    private final Map<String, String> variables = new TreeMap<>();

    @TempDir
    private Path directory;

    private Path program;
    private Path ca;
    private Path unitFile;
    private Path environmentFile;
    private final TestUnit systemd = new TestUnit();
    private String execStart = "";
    private String unitProperties = "";
    private @Nullable Process process;
    private int startCount;
    private Time agentTime = time;

    @BeforeEach
    void install() throws IOException {
        program = Files.copy(Path.of("/bin/cat").toRealPath(), directory.resolve("etcd"));
        ca = write("ca.pem", "old CA");
        unitFile = write("etcd.service", "[Service]");
        environmentFile = directory.resolve("etcd.env");
        execStart = program.toString();
        set("ETCD_TRUSTED_CA_FILE", ca.toString());
        set("ETCD_CERT_FILE", write("member.pem", "old certificate").toString());
    }

    @AfterEach
    void stop() throws InterruptedException {
        if (process != null) {
            process.destroyForcibly().waitFor();
        }
    }

    private Path write(String name, String content) throws IOException {
        return Files.writeString(directory.resolve(name), content);
    }

    private void set(String name, String value) throws IOException {
        variables.put(name, value);
        Files.write(
                environmentFile,
                variables.entrySet().stream().map(Object::toString).toList());
    }

    /** Replaces the binary with a rename, as a package manager does. */
    private void installBinary(String source) throws IOException {
        Files.move(
                Files.copy(Path.of(source).toRealPath(), directory.resolve("new")),
                program,
                StandardCopyOption.REPLACE_EXISTING);
    }

    private void start() throws Exception {
        start(execStart.split(" ", -1));
    }

    /** Starts a new invocation, and waits until new file timestamps are later than the process start time. */
    private void start(String... argv) throws Exception {
        stop();
        ProcessBuilder builder = new ProcessBuilder(argv);
        builder.environment().clear();
        builder.environment().putAll(variables);
        process = builder.start();
        startCount++;
        // cat echoes its input, which shows that any wrapper script has already exec'd it.
        process.getOutputStream().write('.');
        process.getOutputStream().flush();
        assertEquals('.', process.getInputStream().read());
        Instant threshold = time.now().plusMillis(50);
        Await.until("the clock has advanced", TIMEOUT, () -> time.now().isAfter(threshold));
    }

    /** Runs the check in a newly started agent. */
    private PendingRestart check() throws IOException {
        long pid = process != null && process.isAlive() ? process.pid() : 0;
        systemd.define("""
                MainPID=%d
                ExecStart=%s
                EnvironmentFile=%s
                FragmentPath=%s
                %s
                """.formatted(pid, execStart, environmentFile, unitFile, unitProperties));
        EtcdDiscovery discovery = new EtcdDiscovery(systemd, Path.of("/proc"), Map.of());
        UnitState state = new UnitState(
                ActiveState.ACTIVE,
                "running",
                Optional.of("invocation-" + startCount),
                Optional.empty(),
                pid,
                ServiceResult.SUCCESS,
                0,
                0);
        return new PendingRestartCheck(
                        new FakeUnit(() -> state),
                        () -> discovery.readNextStart(
                                new Deployment(Optional.of(new UnitName("etcd.service")), List.of(), directory)),
                        mainPid -> EtcdProcessInfo.read(mainPid, agentTime),
                        directory,
                        agentTime)
                .check();
    }

    private void assertUpToDate() throws IOException {
        assertEquals(PendingRestart.NONE, check());
    }

    /** Asserts that there is exactly one reason for a restart, and that the reason mentions {@code subject}. */
    private void assertPending(Object subject) throws IOException {
        PendingRestart result = check();
        assertEquals(1, result.reasons().size(), result::toString);
        assertTrue(result.reasons().get(0).contains(subject.toString()), result::toString);
        assertEquals(
                CheckState.WARNING,
                result.toView(ClusterFixture.SPELLING, PreflightReport.PASSED).state());
    }

    private void assertUnknown() throws IOException {
        PendingRestart result = check();
        assertEquals(
                CheckState.UNKNOWN,
                result.toView(ClusterFixture.SPELLING, PreflightReport.PASSED).state(),
                result::toString);
    }

    @Test
    void check_caFile_isPendingOnlyWhileContentDiffers() throws Exception {
        start();
        assertUpToDate();

        write("ca.pem", "old CA");
        write("member.pem", "renewed certificate");
        assertUpToDate();

        write("ca.pem", "new CA");
        assertPending(ca);
        write("ca.pem", "old CA");
        assertUpToDate();

        write("ca.pem", "new CA");
        start();
        assertUpToDate();
    }

    @Test
    void check_caFileWrittenBeforeFirstCheck_isPendingDespiteOldMtime() throws Exception {
        start();
        Files.setLastModifiedTime(write("ca.pem", "new CA"), FileTime.fromMillis(0));

        assertPending(ca);
    }

    @Test
    void check_linkSwitchedToOlderFileBeforeFirstCheck_isPending() throws Exception {
        for (String version : List.of("v1", "v2")) {
            Files.writeString(Files.createDirectory(directory.resolve(version)).resolve("ca.pem"), version);
        }
        Path link = Files.createSymbolicLink(directory.resolve("current"), Path.of("v1"));
        Files.delete(ca);
        Files.createSymbolicLink(ca, Path.of("current/ca.pem"));
        start();

        Files.delete(link);
        Files.createSymbolicLink(link, Path.of("v2"));

        assertPending(ca);
    }

    @Test
    void check_clockSteppedBackBeforeStart_isUpToDate() throws Exception {
        agentTime = new FakeTime(time::nanos, () -> time.now().minus(Duration.ofHours(1)));
        start();

        assertUpToDate();
    }

    @Test
    void check_binary_isComparedByContentWithoutBaseline() throws Exception {
        start();
        installBinary("/bin/cat");
        assertUpToDate();

        installBinary("/bin/true");
        assertPending(program);
    }

    @Test
    void check_variables_areComparedWithProcess() throws Exception {
        start();
        set("ETCD_INITIAL_CLUSTER", "a=http://a:2380");
        set("ETCD_NAME", "default");
        assertUpToDate();

        set("ETCD_AUTH_TOKEN", "secret");
        assertPending("auth-token");
        assertFalse(check().describe().contains("secret"));
        start();
        assertUpToDate();

        set("GOGC", "50");
        assertPending("environment");
    }

    @Test
    void check_flagAdded_isPending() throws Exception {
        start();
        execStart += " --pre-vote";

        assertPending("pre-vote");
    }

    @Test
    void check_configFile_ignoresCommentsAndBootstrapSettings() throws Exception {
        Path config = write("etcd.yml", "name: a\nsocket-options: {reuse-port: false}\n");
        set("ETCD_CONFIG_FILE", config.toString());
        start();
        assertUpToDate();

        write(
                "etcd.yml",
                "# Generated\nname: a\ninitial-cluster-state: existing\nsocket-options: {reuse-port: false}\n");
        assertUpToDate();

        write("etcd.yml", "name: a\nsocket-options: {reuse-port: true}\n");
        assertPending(config);
        write("etcd.yml", "name: [");
        assertTrue(check().error().isPresent());
    }

    @Test
    void check_dropInAdded_warnsUntilReloadAndThenPending() throws Exception {
        start();
        assertUpToDate();

        Path dropIn = write("limits.conf", "LimitNOFILE=65536");
        unitProperties = "NeedDaemonReload=yes";
        assertEquals(List.of(), check().reasons());
        assertTrue(check().error().isPresent());
        assertEquals(
                CheckState.WARNING,
                check().toView(ClusterFixture.SPELLING, PreflightReport.PASSED).state());

        unitProperties = "DropInPaths=" + dropIn;
        assertPending("definition");
    }

    @Test
    void check_startedWithoutReload_staysPendingAfterReload() throws Exception {
        unitProperties = "NeedDaemonReload=yes";
        start();
        assertPending("definition");
        assertTrue(NextStep.join(check().toView(ClusterFixture.SPELLING, PreflightReport.PASSED)
                        .next())
                .endsWith("systemctl daemon-reload"));

        unitProperties = "";
        assertPending("definition");
        assertTrue(NextStep.join(check().toView(ClusterFixture.SPELLING, PreflightReport.PASSED)
                        .next())
                .endsWith("--if-required"));
    }

    @Test
    void check_wrapper_coversScriptEnvironmentFileAndBinary() throws Exception {
        Path script = Commands.writeScript(directory.resolve("start.sh"), "ETCD_NAME=a exec '" + program + "'");
        execStart = script.toString();
        start();
        assertUpToDate();

        installBinary("/bin/true");
        assertPending(program);
        installBinary("/bin/cat");
        Files.writeString(script, "\n", StandardOpenOption.APPEND);
        assertPending(script);
        start();
        assertUpToDate();

        set("ETCD_SNAPSHOT_COUNT", "5");
        assertPending("environment file");
    }

    @Test
    void check_missingFileOrProcess_isUnknownUnlessSomethingElseChanged() throws Exception {
        assertUnknown();

        start();
        Files.delete(ca);
        assertUnknown();

        set("ETCD_SNAPSHOT_COUNT", "5");
        assertPending("snapshot-count");
    }
}
