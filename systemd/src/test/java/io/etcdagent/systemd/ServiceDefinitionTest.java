package io.etcdagent.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.systemd.ServiceDefinition.EnvironmentFileEntry;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The input was captured from systemctl on systemd 252. */
class ServiceDefinitionTest {

    private static final UnitName ETCD = new UnitName("etcd.service");

    @TempDir
    Path directory;

    @Test
    void read_parsesAllProperties() throws Exception {
        String output = """
                MainPID=57
                ExecStart={ path=/usr/bin/etcd ; argv[]=/usr/bin/etcd --name a $DAEMON_ARGS --x=${FOO} ; \
                ignore_errors=no ; start_time=[n/a] ; stop_time=[n/a] ; pid=0 ; code=(null) ; status=0/0 }
                Environment=DAEMON_ARGS= ETCD_NAME=vm "SPACE=a b" "Q=it\\"s" "D=\\$x" "BACK=a\\\\b" "S=it's"
                EnvironmentFiles=/etc/default/etcd (ignore_errors=yes)
                EnvironmentFiles=/etc/etcd (2)/*.env (ignore_errors=no)
                UnsetEnvironment=FOO BAR=x
                WorkingDirectory=!/var/tmp
                User=etcd
                LoadState=loaded
                FragmentPath=/usr/lib/systemd/system/etcd.service
                DropInPaths=/etc/a.conf "/etc/b c.conf"
                NeedDaemonReload=yes
                """;

        assertEquals(
                new ServiceDefinition(
                        ETCD,
                        "loaded",
                        List.of("DAEMON_ARGS=", "ETCD_NAME=vm", "SPACE=a b", "Q=it\"s", "D=$x", "BACK=a\\b", "S=it's"),
                        List.of(
                                new EnvironmentFileEntry("/etc/default/etcd", true),
                                new EnvironmentFileEntry("/etc/etcd (2)/*.env", false)),
                        List.of("FOO", "BAR=x"),
                        List.of("/usr/bin/etcd", "--name", "a", "$DAEMON_ARGS", "--x=${FOO}"),
                        false,
                        false,
                        57,
                        "etcd",
                        "",
                        List.of(),
                        "/var/tmp",
                        List.of("/usr/lib/systemd/system/etcd.service", "/etc/a.conf", "/etc/b c.conf"),
                        true),
                read(output));
    }

    @Test
    void read_missingUnit_hasOnlyLoadState() throws Exception {
        String output = """
                LoadState=not-found
                MainPID=0
                Environment=
                """;

        assertEquals(
                new ServiceDefinition(
                        ETCD,
                        "not-found",
                        List.of(),
                        List.of(),
                        List.of(),
                        List.of(),
                        false,
                        false,
                        0,
                        "",
                        "",
                        List.of(),
                        "",
                        List.of(),
                        false),
                read(output));
    }

    @Test
    void read_commandOrServiceBeforeStart_preparesStart() throws Exception {
        assertTrue(read("ExecStartPre={ path=/bin/cp ; argv[]=/bin/cp a b ; ignore_errors=no }\n")
                .preparesStart());
        assertTrue(read("Requires=a.service\nAfter=b.target a.service\n").preparesStart());
        assertFalse(
                read("Wants=guard.service b.target\nAfter=b.target a.service\n").preparesStart());
    }

    private ServiceDefinition read(String output) throws Exception {
        Files.writeString(directory.resolve("unit"), output);
        String program = StubScript.write(directory.resolve("systemctl"), "cat '" + directory.resolve("unit") + "'");
        return ServiceDefinition.read(new Systemctl(program, Duration.ofSeconds(30)), ETCD);
    }
}
