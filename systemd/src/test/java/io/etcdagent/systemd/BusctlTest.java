package io.etcdagent.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.systemd.ServiceDefinition.EnvironmentFileEntry;
import io.etcdagent.systemd.ServiceDefinition.ExecCommand;
import io.etcdagent.systemd.ServiceDefinition.WorkingDirectory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The answers have the form that busctl 252 prints. */
class BusctlTest {

    private static final UnitName UNIT = new UnitName("3-etcd@a.service");

    @TempDir
    Path directory;

    private ServiceDefinition read(String properties) throws Exception {
        Files.writeString(directory.resolve("call"), "{\"type\":\"a{sv}\",\"data\":[{" + properties + "}]}");
        Files.writeString(directory.resolve("get-property"), "{\"type\":\"as\",\"data\":[\"LANG=C.UTF-8\"]}");
        return new Busctl(StubScript.write(
                        directory.resolve("busctl"), "cd '" + directory + "'; echo \"$5\" >>paths; cat \"$3\""))
                .read(UNIT);
    }

    @Test
    void read_service_hasExactArgumentsAndVariables() throws Exception {
        ServiceDefinition service = read("""
                "LoadState":{"type":"s","data":"loaded"},
                "MainPID":{"type":"u","data":57},
                "MemoryMax":{"type":"t","data":18446744073709551615},
                "ExecStartEx":{"type":"a(sasasttttuii)","data":[["/usr/bin/etcd",["member","--wal-dir","","a \\"b\\"\\nä"],["no-env-expand"],0,0,0,0,0,0,0]]},
                "Environment":{"type":"as","data":["SPACE=a b"]},
                "EnvironmentFiles":{"type":"a(sb)","data":[["/etc/default/etcd",true],["/etc/etcd (2)/*.env",false]]},
                "StateDirectory":{"type":"as","data":["etcd","etcd-wal"]},
                "WorkingDirectory":{"type":"s","data":"!/var/tmp"},
                "FragmentPath":{"type":"s","data":"/etc/a.service"},
                "DropInPaths":{"type":"as","data":["/etc/b c.conf"]},
                "NeedDaemonReload":{"type":"b","data":true}
                """);

        assertEquals(
                new ExecCommand("/usr/bin/etcd", List.of("member", "--wal-dir", "", "a \"b\"\nä"), false, List.of()),
                service.command());
        assertEquals(57, service.mainPid());
        assertEquals(List.of("SPACE=a b"), service.environment());
        assertEquals(
                List.of(
                        new EnvironmentFileEntry("/etc/default/etcd", true),
                        new EnvironmentFileEntry("/etc/etcd (2)/*.env", false)),
                service.environmentFiles());
        assertEquals(
                Map.of("LANG", "C.UTF-8", "STATE_DIRECTORY", "/var/lib/etcd:/var/lib/etcd-wal"),
                service.systemVariables().known());
        assertEquals(Optional.of(new WorkingDirectory("/var/tmp", true)), service.workingDirectory());
        assertEquals(List.of("/etc/a.service", "/etc/b c.conf"), service.unitFiles());
        assertTrue(service.reloadNeeded());
        assertEquals(
                "/org/freedesktop/systemd1/unit/_33_2detcd_40a_2eservice",
                Files.readAllLines(directory.resolve("paths")).get(0));
    }

    @Test
    void read_missingUnit_hasNoCommand() throws Exception {
        ServiceDefinition service = read("\"LoadState\":{\"type\":\"s\",\"data\":\"not-found\"}");

        assertEquals("not-found", service.loadState());
        assertEquals(List.of(), service.command().argv());
    }

    @Test
    void read_homeAsWorkingDirectory_asksUserDatabase() throws Exception {
        assertEquals(
                Optional.of(new WorkingDirectory("/root", false)),
                read("\"WorkingDirectory\":{\"data\":\"~\"}").workingDirectory());
        assertEquals(
                Optional.empty(),
                read("\"WorkingDirectory\":{\"data\":\"~\"},\"User\":{\"data\":\"no-such-user\"}")
                        .workingDirectory());
    }

    @Test
    void read_commandOrServiceBeforeStart_preparesStart() throws Exception {
        String after = "\"After\":{\"data\":[\"b.target\",\"a.service\"]},";

        assertTrue(read("\"ExecStartPre\":{\"data\":[[\"/bin/cp\",[\"/bin/cp\"],false]]}")
                .preparesStart());
        assertTrue(read(after + "\"Requires\":{\"data\":[\"a.service\"]}").preparesStart());
        assertFalse(read(after + "\"Wants\":{\"data\":[\"guard.service\",\"b.target\"]}")
                .preparesStart());
    }

    @Test
    void read_malformedAnswer_doesNotQuoteIt() {
        SystemdException error = assertThrows(SystemdException.class, () -> read("\"Environment\":[\"secret"));

        assertEquals("the output of busctl is not JSON, or is too long", error.getMessage());
    }

    @Test
    void read_noBus_namesCause() throws Exception {
        String script = "echo 'Failed to connect to bus: No such file or directory' >&2; exit 1";
        Busctl busctl = new Busctl(StubScript.write(directory.resolve("busctl"), script));

        SystemdException error = assertThrows(SystemdException.class, () -> busctl.read(UNIT));

        assertTrue(String.valueOf(error.getMessage()).contains("its bus is not responding"), error.getMessage());
    }
}
