package io.etcdagent.systemd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Runs the shipped helper's requests about connections, with a fake systemctl and a fake ss. The host suite {@code drain}
 * has the real ones.
 */
@Timeout(60)
class HelperConnectionsTest {

    private static final UnitName ETCD = new UnitName("etcd.service");
    private static final String CLIENTS = "10.0.0.1:2379";
    private static final String PEERS = "10.0.0.1:2380";

    @TempDir
    Path directory;

    private Systemctl systemctl;

    @BeforeEach
    void createPrograms() throws IOException {
        String program =
                StubScript.write(directory.resolve("systemctl"), "cd '" + directory + "'; [ $1 != show ] || cat unit");
        StubScript.write(directory.resolve("ss"), "cd '" + directory + "'\n" + """
                case $* in
                    *--listening*) cat listeners ;;
                    *--kill*) echo "$*" >killed; [ -e unsupported ] || : >connections ;;
                    *) cat connections ;;
                esac
                """);
        Files.writeString(
                directory.resolve("connections"),
                "3 4 [::ffff:10.0.0.1]:2379 [::ffff:10.0.0.9]:41000 cubic bytes_sent:9 bytes_acked:5000000000 bytes_received:20\n");
        systemctl = new Systemctl(program, this::runHelper, Duration.ofSeconds(30));
    }

    private String runHelper(String verb, UnitName unit) throws IOException {
        ProcessBuilder builder = new ProcessBuilder(
                "sh",
                "src/main/units/etcd-agent-helper",
                directory.resolve("lock").toString());
        builder.environment().put("PATH", directory + ":" + System.getenv("PATH"));
        builder.environment().put("ETCD_UNIT", ETCD.value());
        Process helper = builder.redirectErrorStream(true).start();
        try (OutputStream input = helper.getOutputStream()) {
            input.write((verb + " " + unit + "\n").getBytes(UTF_8));
        }
        return new String(helper.getInputStream().readAllBytes(), UTF_8).replaceFirst("ready\n", "");
    }

    private void setUnit(String state, String invocation, String... listeners) throws IOException {
        Files.writeString(
                directory.resolve("unit"),
                "ActiveState=" + state + "\nJob=" + (state.equals("deactivating") ? "7" : "") + "\nInvocationID="
                        + invocation + "\nControlGroup=/system.slice/etcd.service\n");
        Files.writeString(
                directory.resolve("listeners"),
                Stream.of(listeners)
                        .filter(address -> !address.isEmpty())
                        .map(address -> "LISTEN 0 4096 " + address + " *:*\n")
                        .collect(Collectors.joining()));
    }

    private void beginStop(String clientListener) throws IOException {
        setUnit("active", "first", clientListener, PEERS);
        assertEquals("ok\n", runHelper("stop", ETCD));
        setUnit("deactivating", "first", PEERS);
    }

    @ParameterizedTest
    @CsvSource({
        "10.0.0.1:2379, src 10.0.0.1:2379",
        "[2001:db8::1]:2379, src [2001:db8::1]:2379",
        "*:2379, sport = :2379",
        "0.0.0.0:2379, sport = :2379",
        "[::]:2379, sport = :2379"
    })
    void close_listenerWasClosed_concernsOnlyItsSocketsInEtcdsGroup(String listener, String filter) throws Exception {
        beginStop(listener);

        ClientConnection.Socket socket = new ClientConnection.Socket(
                new InetSocketAddress("10.0.0.1", 2379), new InetSocketAddress("10.0.0.9", 41_000));
        assertEquals(
                Optional.of(List.of(new ClientConnection(socket, 5_000_000_020L, 7))), systemctl.listConnections(ETCD));
        systemctl.closeConnections(ETCD);

        assertEquals(
                "--no-header --tcp --numeric --kill state established cgroup /system.slice/etcd.service ( " + filter
                        + " )\n",
                Files.readString(directory.resolve("killed")));
    }

    @ParameterizedTest
    @CsvSource({
        // It still serves; it runs although a listener is gone; it is another process; it closes its peers' ports.
        "deactivating, first, 10.0.0.1:2379, 10.0.0.1:2380",
        "active, first, '', 10.0.0.1:2380",
        "deactivating, second, '', 10.0.0.1:2380",
        "deactivating, first, '', ''"
    })
    void close_etcdWaitsForNoClient_closesNothing(String state, String invocation, String clients, String peers)
            throws Exception {
        beginStop(CLIENTS);
        setUnit(state, invocation, clients, peers);

        assertEquals(List.of(), systemctl.listConnections(ETCD).orElse(List.of()));
        systemctl.closeConnections(ETCD);

        assertFalse(Files.exists(directory.resolve("killed")));
    }

    @Test
    void close_withoutListOrAfterRestart_closesNothing() throws Exception {
        beginStop(CLIENTS);
        systemctl.closeConnections(ETCD);
        systemctl.listConnections(ETCD);
        setUnit("deactivating", "second", PEERS);
        systemctl.closeConnections(ETCD);

        assertFalse(Files.exists(directory.resolve("killed")));
    }

    @Test
    void list_stopHasEnded_isEmpty() throws Exception {
        beginStop(CLIENTS);
        setUnit("inactive", "");

        assertEquals(Optional.empty(), systemctl.listConnections(ETCD));
    }

    @Test
    void close_kernelIgnoresIt_namesWhatIsNeeded() throws Exception {
        Files.createFile(directory.resolve("unsupported"));
        beginStop(CLIENTS);
        systemctl.listConnections(ETCD);

        SystemdException e = assertThrows(SystemdException.class, () -> systemctl.closeConnections(ETCD));

        assertTrue(e.toString().contains("CONFIG_INET_DIAG_DESTROY"), e.toString());
    }

    @Test
    void list_etcdRunsInContainer_saysSo() throws Exception {
        setUnit("active", "first");
        runHelper("stop", ETCD);
        setUnit("deactivating", "first");

        SystemdException e = assertThrows(SystemdException.class, () -> systemctl.listConnections(ETCD));

        assertEquals("etcd's ports are not in its unit's control group", e.getMessage());
    }

    @Test
    void stop_ssFails_isQueuedAllTheSame() throws Exception {
        setUnit("active", "first", CLIENTS, PEERS);
        StubScript.write(directory.resolve("ss"), "echo 'no such filter' >&2; exit 1");

        assertEquals("ok\n", runHelper("stop", ETCD));
    }
}
