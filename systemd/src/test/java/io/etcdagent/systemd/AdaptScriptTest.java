package io.etcdagent.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs the shipped {@code etcd-agent-adapt} with a temporary root directory and a fake systemctl. */
class AdaptScriptTest {

    private static final Path SCRIPT =
            Path.of("src/main/units/etcd-agent-adapt").toAbsolutePath();
    private static final String AGENT_DROP_IN = "etc/systemd/system/etcd-agent.service.d/10-etcd.conf";
    private static final String REHEARSAL_DROP_IN =
            "etc/systemd/system/etcd-agent-backup@rehearsal.service.d/10-etcd.conf";
    private static final String GUARD_DROP_IN = "etc/systemd/system/etcd-agent-guard.service.d/10-etcd.conf";
    private static final String RESCUE_DROP_IN = "etc/systemd/system/etcd-agent-rescue.service.d/10-etcd.conf";
    private static final String SOCKET_DROP_IN = "etc/systemd/system/etcd-agent-helper.socket.d/10-etcd.conf";
    private static final String HELPER_DROP_IN = "etc/systemd/system/etcd-agent-helper@.service.d/10-etcd.conf";
    private static final List<String> DROP_INS =
            List.of(REHEARSAL_DROP_IN, GUARD_DROP_IN, SOCKET_DROP_IN, HELPER_DROP_IN, AGENT_DROP_IN);

    @TempDir
    Path directory;

    private final Map<String, String> unitProperties = new TreeMap<>(Map.of(
            "Id", "etcd.service",
            "LoadState", "loaded",
            "User", "etcd",
            "Group", "",
            "SupplementaryGroups", "",
            "DynamicUser", "no"));
    private Path root;

    /** The exit status of {@code systemctl daemon-reload}. */
    private int reloadExitStatus;

    @BeforeEach
    void createRoot() throws IOException {
        root = Files.createDirectories(directory.resolve("root"));
        Files.createDirectories(root.resolve("etc/default"));
        Files.createDirectories(directory.resolve("bin"));
    }

    @Test
    void adapt_debianUnit_writesUserAndUnit() throws Exception {
        assertEquals(0, adapt().exitStatus());

        assertEquals(DROP_INS, generatedFiles());
        assertTrue(read(AGENT_DROP_IN).contains("\n[Service]\nUser=etcd\n"), read(AGENT_DROP_IN));
        assertTrue(read(REHEARSAL_DROP_IN).endsWith("\n[Service]\nUser=etcd\n"), read(REHEARSAL_DROP_IN));
        assertTrue(read(SOCKET_DROP_IN).endsWith("\n[Socket]\nSocketUser=etcd\n"), read(SOCKET_DROP_IN));
        assertTrue(read(HELPER_DROP_IN).endsWith("\nEnvironment=ETCD_UNIT=etcd.service\n"), read(HELPER_DROP_IN));
    }

    @Test
    void adapt_repeated_reloadsOnlyOnChange() throws Exception {
        simulateRunningSystemd();

        Command.Result first = adapt();
        Command.Result second = adapt();

        assertEquals(1, reloadCount());
        assertFalse(second.stdout().contains("wrote"), second.stdout());
        assertTrue(first.stdout().contains("reloaded systemd; next: systemctl restart etcd-agent\n"), first.stdout());

        Command.Result removed = adapt("--remove");
        assertEquals(2, reloadCount());
        assertTrue(removed.stdout().endsWith("reloaded systemd\n"), removed.stdout());
    }

    @Test
    void adapt_noHint_suggestsNoRestart() throws Exception {
        simulateRunningSystemd();

        Command.Result result = adapt("--no-hint");

        assertTrue(result.stdout().endsWith("reloaded systemd\n"), result.stdout());
    }

    @Test
    void adapt_noUnit_runsAsRootWithoutGuard() throws Exception {
        adapt();
        configure("ETCD_AGENT_UNIT=none\n");
        unitProperties.clear();

        assertEquals(0, adapt().exitStatus());

        assertEquals(List.of(REHEARSAL_DROP_IN, SOCKET_DROP_IN, AGENT_DROP_IN), generatedFiles());
        assertTrue(read(AGENT_DROP_IN).contains("\nUser=root\n"), read(AGENT_DROP_IN));
    }

    @ParameterizedTest
    @CsvSource({"not-found, true", "masked, true", "loaded, false"})
    void adapt_kubeadmManifest_isUsedUnlessUnitCanRun(String loadState, boolean staticPod) throws Exception {
        Path manifest = Files.createDirectories(root.resolve("etc/kubernetes/manifests"))
                .resolve("etcd.yaml");
        Files.createFile(manifest);
        unitProperties.put("LoadState", loadState);
        assertTrue(adapt().stdout().contains(staticPod ? "static pod" : "ETCD_AGENT_UNIT=none"));

        // As during an upgrade of the package while the member is being repaired.
        Files.delete(manifest);
        adapt();

        assertEquals(staticPod, read(AGENT_DROP_IN).contains("\nEnvironment=ETCD_AGENT_UNIT=none\nUser=root\n"));
    }

    @Test
    void adapt_systemdNotRunning_skipsReload() throws Exception {
        Command.Result result = adapt();

        assertEquals(0, result.exitStatus());
        assertEquals(0, reloadCount());
        assertTrue(result.stdout().endsWith("systemd is not running; skipping daemon-reload\n"));
    }

    @Test
    void adapt_reloadFails_succeedsAndPrintsCommand() throws Exception {
        simulateRunningSystemd();
        reloadExitStatus = 1;

        Command.Result result = adapt();

        assertEquals(0, result.exitStatus());
        assertEquals(1, reloadCount());
        assertTrue(
                result.stdout().endsWith("; next: systemctl daemon-reload && systemctl restart etcd-agent\n"),
                result.stdout());
    }

    @Test
    void adapt_rootUnit_limitsCapabilitiesAndTakesOverSocket() throws Exception {
        adapt();
        unitProperties.put("User", "");

        assertEquals(0, adapt().exitStatus());

        assertEquals(DROP_INS, generatedFiles());
        assertTrue(read(SOCKET_DROP_IN).endsWith("\nSocketUser=root\n"), read(SOCKET_DROP_IN));
        assertTrue(read(REHEARSAL_DROP_IN).endsWith("\nUser=root\nGroup=root\n"), read(REHEARSAL_DROP_IN));
        assertTrue(
                read(AGENT_DROP_IN).contains("\nUser=root\nGroup=root\n")
                        && read(AGENT_DROP_IN).contains("\nCapabilityBoundingSet=CAP_DAC_OVERRIDE CAP_SYS_PTRACE\n"),
                read(AGENT_DROP_IN));
    }

    @ParameterizedTest
    @ValueSource(strings = {"default", "größe-日本"})
    void remove_startInhibitor_isNamedAndKept(String name) throws Exception {
        assertEquals("", adapt("--remove").stderr());
        Path inhibitor = Files.createDirectories(root.resolve("var/lib/etcd/" + name + "/.touch"));

        Command.Result result = adapt("--remove");

        assertEquals(0, result.exitStatus());
        assertTrue(result.stderr().strip().endsWith("rm -r " + inhibitor), result.stderr());
        assertTrue(Files.isDirectory(inhibitor));
    }

    @Test
    void adapt_unitWithGroups_copiesGroups() throws Exception {
        unitProperties.put("Group", "etcdgroup");
        unitProperties.put("SupplementaryGroups", "ssl-cert certs");

        adapt();

        assertTrue(read(AGENT_DROP_IN).contains("\nGroup=etcdgroup\n"), read(AGENT_DROP_IN));
        assertTrue(read(AGENT_DROP_IN).contains("\nSupplementaryGroups=ssl-cert certs\n"), read(AGENT_DROP_IN));
    }

    @Test
    void adapt_dropInWithWritablePaths_removesThemOrWarns() throws Exception {
        adapt();
        Files.writeString(root.resolve(AGENT_DROP_IN), read(AGENT_DROP_IN) + "ReadWritePaths=-/data/etcd\n");
        adapt();
        assertFalse(read(AGENT_DROP_IN).contains("ReadWritePaths"));

        Files.writeString(root.resolve(AGENT_DROP_IN), "[Service]\nReadWritePaths=-/data/etcd\n");
        assertTrue(adapt().stdout().contains("remove ReadWritePaths="));
    }

    @Test
    void adapt_missingBackupDirectory_createsIt() throws Exception {
        unitProperties.put("User", System.getProperty("user.name"));
        configure("ETCD_AGENT_BACKUP_DIR=\"/srv/my etcd/backups/\"\n");

        assertEquals(0, adapt().exitStatus());

        assertEquals("rwxr-xr-x", mode("srv/my etcd"));
        assertEquals("rwx------", mode("srv/my etcd/backups"));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"/sbin", "/link", "/link/", "/link/new", "/dangling", "/dangling/", "/missing/../sbin", "sbin"})
    void adapt_existingOrRedirectedBackupDirectory_changesNothing(String path) throws Exception {
        unitProperties.put("User", "nobody");
        Path target = Files.createDirectory(root.resolve("sbin"));
        Files.createSymbolicLink(root.resolve("link"), target);
        Files.createSymbolicLink(root.resolve("dangling"), target.resolve("new"));
        Map<String, Object> attributes = Files.readAttributes(target, "unix:uid,mode");
        configure("ETCD_AGENT_BACKUP_DIR=" + path + "\n");

        assertEquals(0, adapt().exitStatus());

        assertEquals(attributes, Files.readAttributes(target, "unix:uid,mode"));
        assertFalse(Files.exists(target.resolve("new")));
    }

    private String mode(String path) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(root.resolve(path)));
    }

    @Test
    void adapt_customUnitName_addsAndRemovesDropIns() throws Exception {
        configure("# ETCD_AGENT_UNIT=no.service\nETCD_AGENT_UNIT=first.service\nETCD_AGENT_UNIT='my-etcd.service'\n");
        unitProperties.put("Id", "my-etcd.service");

        assertEquals(0, adapt().exitStatus());

        assertEquals(
                List.of(
                        REHEARSAL_DROP_IN,
                        GUARD_DROP_IN,
                        SOCKET_DROP_IN,
                        HELPER_DROP_IN,
                        RESCUE_DROP_IN,
                        AGENT_DROP_IN),
                generatedFiles());
        assertEquals(
                List.of(
                        "[Service]",
                        "ExecStart=",
                        "ExecStart=-/bin/systemctl reset-failed my-etcd.service",
                        "ExecStart=/bin/systemctl start --no-block my-etcd.service"),
                read(RESCUE_DROP_IN).lines().skip(2).toList());
        assertEquals(
                List.of(
                        "PartOf=my-etcd.service",
                        "After=my-etcd.service",
                        "Environment=GUARD_UNIT=my-etcd.service",
                        "WantedBy=",
                        "WantedBy=my-etcd.service"),
                read(GUARD_DROP_IN).lines().filter(line -> line.contains("=")).toList());

        assertTrue(read(HELPER_DROP_IN).endsWith("=my-etcd.service\n"), read(HELPER_DROP_IN));

        configure("");
        unitProperties.put("Id", "etcd.service");
        adapt();
        assertEquals(DROP_INS, generatedFiles());
    }

    @Test
    void adapt_unitAlias_usesPrimaryNameOnlyForGuard() throws Exception {
        unitProperties.put("Id", "etcd2.service");

        adapt();

        assertTrue(read(GUARD_DROP_IN).contains("GUARD_UNIT=etcd2.service\n"), read(GUARD_DROP_IN));
        assertTrue(read(HELPER_DROP_IN).endsWith("=etcd.service\n"), read(HELPER_DROP_IN));
    }

    @Test
    void adapt_missingUnit_removesGeneratedFiles() throws Exception {
        adapt();
        unitProperties.put("LoadState", "not-found");

        Command.Result result = adapt();

        assertEquals(0, result.exitStatus());
        assertTrue(result.stdout().contains("unit etcd.service not found"), result.stdout());
        assertTrue(result.stdout().contains("etcd-agentctl --host ssh://"), result.stdout());
        assertEquals(List.of(), generatedFiles());
    }

    @ParameterizedTest
    @ValueSource(strings = {"masked", "bad-setting", "error"})
    void adapt_unloadableUnit_failsAndKeepsFiles(String state) throws Exception {
        adapt();
        List<String> before = generatedFiles();
        unitProperties.put("LoadState", state);

        assertEquals(1, adapt().exitStatus());
        assertEquals(before, generatedFiles());
    }

    @Test
    void adapt_systemctlFails_changesNothing() throws Exception {
        adapt();
        List<String> before = generatedFiles();
        unitProperties.clear();

        assertEquals(0, adapt().exitStatus());
        assertEquals(before, generatedFiles());
    }

    @Test
    void adapt_manuallyWrittenFile_isPreserved() throws Exception {
        Files.createDirectories(root.resolve(AGENT_DROP_IN).getParent());
        Files.writeString(root.resolve(AGENT_DROP_IN), "[Service]\nUser=me\n");

        adapt();
        assertEquals("[Service]\nUser=me\n", read(AGENT_DROP_IN));

        adapt("--remove");
        assertEquals(List.of(AGENT_DROP_IN), generatedFiles());
    }

    @Test
    void remove_deletesGeneratedFiles() throws Exception {
        configure("ETCD_AGENT_UNIT=my-etcd.service");
        adapt();

        assertEquals(0, adapt("--remove").exitStatus());

        assertEquals(List.of(), generatedFiles());
        assertFalse(Files.exists(root.resolve(AGENT_DROP_IN).getParent()));
    }

    @ParameterizedTest
    @ValueSource(strings = {"etcd", "etcd.timer", ".service", "a/b.service", "x\"];evil().service", "$(id).service"})
    void adapt_invalidUnitName_fails(String name) throws Exception {
        configure("ETCD_AGENT_UNIT=" + name + "\n");

        Command.Result result = adapt();

        assertEquals(1, result.exitStatus(), result.stdout());
        assertEquals(List.of(), generatedFiles());
    }

    /** An empty user name would be treated as root. */
    @Test
    void adapt_uidWithoutName_failsWithoutWriting() throws Exception {
        unitProperties.put("User", "4000000001");

        assertEquals(1, adapt().exitStatus());
        assertEquals(List.of(), generatedFiles());
    }

    @Test
    void adapt_dynamicUser_failsAndRemovesGeneratedFiles() throws Exception {
        simulateRunningSystemd();
        adapt();
        unitProperties.put("DynamicUser", "yes");

        Command.Result result = adapt();

        assertEquals(1, result.exitStatus());
        assertTrue(result.stderr().contains("systemctl edit etcd.service"), result.stderr());
        assertEquals(List.of(), generatedFiles());
        assertEquals(2, reloadCount());
    }

    private void simulateRunningSystemd() throws IOException {
        Files.createDirectories(root.resolve("run/systemd/system"));
    }

    private static void writeScript(Path path, String script) throws IOException {
        Files.writeString(path, "#!/bin/sh\n" + script);
        Files.setPosixFilePermissions(path, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    private long reloadCount() throws IOException {
        Path log = directory.resolve("reloads");
        return Files.exists(log) ? Files.readAllLines(log).size() : 0;
    }

    private void configure(String text) throws IOException {
        Files.writeString(root.resolve("etc/default/etcd-agent"), text);
    }

    private Command.Result adapt(String... options) throws Exception {

        StringBuilder systemctl = new StringBuilder();
        systemctl.append("if [ \"$*\" = daemon-reload ]; then echo >>'");
        systemctl.append(directory.resolve("reloads")).append("'; exit ").append(reloadExitStatus);
        systemctl.append("; fi\n");
        unitProperties.forEach((name, value) -> systemctl.append("echo '" + name + "=" + value + "'\n"));
        systemctl.append("exit ").append(unitProperties.isEmpty() ? 1 : 0).append('\n');
        writeScript(directory.resolve("bin/systemctl"), systemctl.toString());
        List<String> argv = new ArrayList<>(List.of(
                "env", "PATH=" + directory.resolve("bin") + ":" + System.getenv("PATH"), "sh", SCRIPT.toString()));
        argv.addAll(List.of("--root", root.toString()));
        argv.addAll(List.of(options));
        return new Command(argv, Duration.ofSeconds(30)).run();
    }

    private String read(String file) throws IOException {
        return Files.readString(root.resolve(file));
    }

    /** Returns all files except the configuration file. */
    private List<String> generatedFiles() throws IOException {
        try (Stream<Path> paths = Files.walk(root)) {
            return paths.filter(Files::isRegularFile)
                    .map(file -> root.relativize(file).toString())
                    .filter(file -> !file.startsWith("etc/default/"))
                    .sorted()
                    .toList();
        }
    }
}
