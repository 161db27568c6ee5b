package io.etcdagent.systemd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.OutputStream;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs the shipped {@code etcd-agent-helper} with a fake systemctl, and the client with a real socket. */
@Timeout(60)
class PrivilegedHelperTest {

    private static final UnitName ETCD = new UnitName("etcd.service");

    @TempDir
    Path directory;

    private Path calls;

    @BeforeEach
    void createSystemctl() throws IOException {
        calls = Files.createFile(directory.resolve("calls"));
        StubScript.write(directory.resolve("systemctl"), "echo \"$*\" >>'" + calls + "'");
    }

    private Process startHelper() throws IOException {
        ProcessBuilder builder = new ProcessBuilder(
                "sh",
                "src/main/units/etcd-agent-helper",
                directory.resolve("lock").toString());
        builder.environment().put("PATH", directory + ":" + System.getenv("PATH"));
        builder.environment().put("ETCD_UNIT", ETCD.value());
        return builder.redirectErrorStream(true).start();
    }

    private static String send(Process helper, String request) throws IOException {
        try (OutputStream input = helper.getOutputStream()) {
            input.write((request + "\n").getBytes(UTF_8));
        }
        return new String(helper.getInputStream().readAllBytes(), UTF_8);
    }

    @ParameterizedTest
    @CsvSource({
        "start etcd.service, start --no-block -- etcd.service",
        "stop etcd.service, stop --no-block --job-mode=ignore-requirements -- etcd.service",
        "stop etcd-agent-rescue.timer, stop --no-block -- etcd-agent-rescue.timer",
        "reset-failed etcd-agent-backup@off.site-1.service, reset-failed -- etcd-agent-backup@off.site-1.service",
        "start etcd-agent-backup@rehearsal.service, start --no-block -- etcd-agent-backup@rehearsal.service",
        "restart etcd-agent-rescue.timer, restart -- etcd-agent-rescue.timer",
        "check etcd.service, ''"
    })
    void helper_allowedRequest_runsSystemctl(String request, String call) throws IOException {
        assertEquals("ready\nok\n", send(startHelper(), request));
        assertEquals(call, Files.readString(calls).replaceFirst("show .*\n", "").strip());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "stop",
                "stop ",
                "etcd.service",
                "check ssh.service",
                "stop ssh.service",
                "stop etcd.service ssh.service",
                "stop etcd.service\nstop ssh.service",
                "stop --job-mode=flush etcd.service",
                "stop: etcd.service",
                "restart etcd.service",
                "list-connections ssh.service",
                "close-connections etcd-agent-rescue.timer",
                "close-connections etcd.service 10.0.0.1:22",
                "mask etcd.service",
                "start etcd-agent-rescue.service",
                "start etcd-agent-defragment.service",
                "start etcd-agent-hook@reboot.service",
                "start etcd-agent-backup@.service",
                "start etcd-agent-backup@..service",
                "start etcd-agent-backup@a*.service",
                "start etcd-agent-backup@a/../b.service",
                "start etcd-agent-backup@a\\x2fb.service",
                "start etcd-agent-backup@a@b.service",
                "start etcd-agent-backup@a.service ssh.service",
                "start etcd-agent-backup@a$(id).service",
                "start etcd-agent-backup@a.timer"
            })
    void helper_otherRequest_isRefused(String request) throws IOException {
        String output = send(startHelper(), request);

        assertTrue(output.matches("ready\nthe helper refuses this request: [a-z ]+\n"), output);
        assertEquals("", Files.readString(calls));
    }

    @Test
    void helper_systemctlFails_returnsItsErrorWithoutOk() throws IOException {
        StubScript.write(directory.resolve("systemctl"), "echo 'Unit is masked.' >&2; exit 1");

        assertEquals("ready\nUnit is masked.\n", send(startHelper(), "start etcd.service"));
    }

    @Test
    void helper_holdsLockFromGreetingUntilJobIsQueued() throws IOException {
        String tryLock = "flock --nonblock '" + directory.resolve("lock") + "' true";
        StubScript.write(directory.resolve("systemctl"), tryLock + " || echo locked");
        Process helper = startHelper();

        assertEquals("ready\n", new String(helper.getInputStream().readNBytes(6), UTF_8));
        assertFalse(new Command(List.of("sh", "-c", tryLock), Duration.ofSeconds(30))
                .run()
                .succeeded());
        assertEquals("locked\nok\n", send(helper, "stop etcd.service"));
    }

    @Test
    void client_sendsRequestAndReturnsOutput() throws Exception {
        try (ServerSocketChannel server = listen()) {
            FutureTask<String> output =
                    new FutureTask<>(() -> client(Duration.ofSeconds(30)).send("stop", ETCD));
            new Thread(output).start();
            try (SocketChannel connection = server.accept()) {
                connection.write(UTF_8.encode("ready\n"));
                assertEquals(
                        "stop etcd.service\n",
                        new String(Channels.newInputStream(connection).readAllBytes(), UTF_8));
                connection.write(UTF_8.encode("ok\n"));
            }
            assertEquals("ok\n", output.get());
        }
    }

    /** A request that is sent before the helper has the lock could take effect after a later one. */
    @Test
    void client_noGreeting_timesOutWithoutSending() throws IOException {
        try (ServerSocketChannel server = listen()) {
            IOException e = assertThrows(
                    IOException.class, () -> client(Duration.ofMillis(100)).send("stop", ETCD));

            assertTrue(e.toString().contains("timed out"), e.toString());
            try (SocketChannel connection = server.accept()) {
                assertEquals(-1, connection.read(ByteBuffer.allocate(1)));
            }
        }
    }

    private ServerSocketChannel listen() throws IOException {
        return ServerSocketChannel.open(StandardProtocolFamily.UNIX)
                .bind(UnixDomainSocketAddress.of(directory.resolve("socket")));
    }

    private PrivilegedHelper client(Duration timeout) {
        return new PrivilegedHelper.Client(directory.resolve("socket"), timeout);
    }
}
