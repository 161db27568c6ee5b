package io.etcdagent.daemon.discovery;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Uses real files and a fake systemctl that mimics the output of systemd 252. */
class JoinCheckTest {

    @TempDir
    private Path directory;

    private Path joinFile = Path.of("");
    private Path settings = Path.of("");
    private List<Path> files = new ArrayList<>();

    @BeforeEach
    void createUnitFiles() throws IOException {
        joinFile = Files.createFile(directory.resolve("join.env"));
        settings = Files.writeString(directory.resolve("etcd"), "ETCD_INITIAL_CLUSTER=a=http://10.0.0.1:2380\n");
        files = new ArrayList<>(List.of(settings, joinFile));
    }

    private Optional<String> findBlocker(String command, String extraProperties) throws IOException, UnitException {
        StringBuilder properties = new StringBuilder();
        files.forEach(
                file -> properties.append("EnvironmentFiles=").append(file).append(" (ignore_errors=yes)\n"));
        properties.append("ExecStart={ path=/usr/bin/etcd ; argv[]=").append(command);
        properties.append(
                " ; ignore_errors=no ; start_time=[n/a] ; stop_time=[n/a] ; pid=0 ; code=(null) ; status=0/0 }\n");
        properties
                .append("MainPID=0\nUser=etcd\nWorkingDirectory=")
                .append(directory)
                .append('\n');
        properties.append("LoadState=loaded\nNeedDaemonReload=no\n").append(extraProperties);
        Files.writeString(directory.resolve("show"), properties);
        Path program = Files.writeString(
                directory.resolve("systemctl"), "#!/bin/sh\ncat '" + directory.resolve("show") + "'\n");
        Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwxr-xr-x"));
        return discovery(program.toString()).findJoinBlocker(new UnitName("etcd.service"), joinFile);
    }

    private static EtcdDiscovery discovery(String systemctl) {
        return new EtcdDiscovery(new Systemctl(systemctl, Duration.ofSeconds(30)), Path.of("/proc"));
    }

    private void assertBlocked(String expected, String command, String extraProperties) throws Exception {
        String blocker = findBlocker(command, extraProperties).orElseThrow();
        assertTrue(blocker.contains(expected), blocker);
    }

    @Test
    void findBlocker_joinFileReadLast_returnsEmpty() throws Exception {
        Files.writeString(settings, "ETCD_DISCOVERY=https://discovery.example/1\nETCD_FORCE_NEW_CLUSTER=true\n");

        assertEquals(
                Optional.empty(), findBlocker("/usr/bin/etcd --name=a $DAEMON_ARGS", "Environment=DAEMON_ARGS=\n"));
    }

    @Test
    void findBlocker_ignoresCurrentJoinFileContent() throws Exception {
        Files.writeString(joinFile, "ETCD_INITIAL_CLUSTER=\"torn");

        assertEquals(Optional.empty(), findBlocker("/usr/bin/etcd", ""));
    }

    @Test
    void findBlocker_joinFileNotRead_blocks() throws Exception {
        files.remove(joinFile);

        assertBlocked("does not read " + joinFile, "/usr/bin/etcd", "");
        assertBlocked("Run as root: systemctl daemon-reload", "/usr/bin/etcd", "NeedDaemonReload=yes\n");
    }

    @Test
    void findBlocker_daemonReloadNeeded_blocks() throws Exception {
        assertBlocked("have changed since systemd loaded them", "/usr/bin/etcd", "NeedDaemonReload=yes\n");
    }

    @Test
    void findBlocker_laterFileOverridesVariables_blocks() throws Exception {
        Path later = Files.writeString(directory.resolve("later.env"), "ETCD_INITIAL_CLUSTER_STATE=new\n");
        files.add(later);

        assertBlocked("ETCD_INITIAL_CLUSTER_STATE in " + later + ", which overrides " + joinFile, "/usr/bin/etcd", "");

        Files.writeString(later, "ETCD_INITIAL_CLUSTER_STATE=existing\nETCD_NAME=a\n");

        assertEquals(Optional.empty(), findBlocker("/usr/bin/etcd", ""));
    }

    @Test
    void findBlocker_variableUnset_blocks() throws Exception {
        assertBlocked(
                "ETCD_INITIAL_CLUSTER_STATE removed by UnsetEnvironment=",
                "/usr/bin/etcd",
                "UnsetEnvironment=ETCD_INITIAL_CLUSTER_STATE\n");
    }

    @Test
    void findBlocker_conflictingFlags_blocks() throws Exception {
        assertBlocked(
                "ExecStart of etcd.service has --initial-cluster-state and --initial-cluster",
                "/usr/bin/etcd --name a --initial-cluster a=http://10.0.0.1:2380 -initial-cluster-state=existing",
                "");
        assertBlocked("has --force-new-cluster", "/usr/bin/etcd $MORE", "Environment=MORE=--force-new-cluster\n");
    }

    @Test
    void findBlocker_configFile_blocks() throws Exception {
        assertBlocked(
                "all its settings from /etc/e.yml (--config-file in ExecStart",
                "/usr/bin/etcd --config-file /etc/e.yml",
                "");
        Files.writeString(settings, "ETCD_CONFIG_FILE=/etc/e.yml\n");
        assertBlocked("(ETCD_CONFIG_FILE in " + settings + ")", "/usr/bin/etcd", "");
    }

    @Test
    void findBlocker_discoveryToken_blocks() throws Exception {
        Files.writeString(settings, "ETCD_DISCOVERY_TOKEN=x\n");

        assertBlocked("uses discovery (ETCD_DISCOVERY_TOKEN in", "/usr/bin/etcd", "");
    }

    @Test
    void findBlocker_wrapperScript_blocks() throws Exception {
        assertBlocked("runs /usr/local/bin/etcd-start.sh", "/usr/local/bin/etcd-start.sh", "");
    }

    @Test
    void findBlocker_unreadableEnvironmentFile_blocks() throws Exception {
        Files.writeString(settings, "ETCD_NAME=\"a\n");

        assertBlocked("could override the join settings", "/usr/bin/etcd", "");
        assertBlocked("unterminated quote", "/usr/bin/etcd", "");
    }

    @Test
    void findBlocker_maskedUnit_blocks() throws Exception {
        assertBlocked("systemd cannot start etcd.service (masked)", "/usr/bin/etcd", "LoadState=masked\n");
    }

    @Test
    void findBlocker_systemdUnavailable_throws() {
        assertThrows(
                UnitException.class,
                () -> discovery("/nowhere/systemctl").findJoinBlocker(new UnitName("etcd.service"), joinFile));
    }
}
