package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.epoll.EpollIoHandler;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests how the socket file is created, replaced and removed. */
class UnixListenerTest {

    private final EventLoopGroup eventLoops = new MultiThreadIoEventLoopGroup(1, EpollIoHandler.newFactory());
    private Path directory;
    private Path socket;

    @BeforeEach
    void setUp() throws IOException {
        directory = Files.createTempDirectory("agent");
        socket = directory.resolve("agent.sock");
    }

    @AfterEach
    void tearDown() throws Exception {
        eventLoops.shutdownGracefully(0, 5, TimeUnit.SECONDS).sync();
        for (Path file : listFiles()) {
            Files.delete(file);
        }
        Files.delete(directory);
    }

    @Test
    void socket_hasMode660AndIsRemovedOnClose() throws Exception {
        withListener(() -> {
            assertEquals("rw-rw----", PosixFilePermissions.toString(Files.getPosixFilePermissions(socket)));
            assertEquals(List.of(socket), listFiles());
        });
        assertEquals(List.of(), listFiles());
    }

    @Test
    void open_staleSocket_isReplaced() throws Exception {
        createStaleSocket(socket);
        createStaleSocket(directory.resolve("agent.sock.new"));
        withListener(() -> {
            assertEquals(200, Curl.run(socket, "http://localhost/livez").status());
        });
        assertEquals(List.of(), listFiles());
    }

    @Test
    void open_socketInUse_fails() throws Exception {
        withListener(() -> {
            String message = assertOpenFails();
            assertTrue(message.contains("Another process is listening on " + socket), message);
            assertEquals(200, Curl.run(socket, "http://localhost/livez").status());
        });
    }

    @Test
    void open_listenerWithFullBacklog_fails() throws Exception {
        try (ServerSocketChannel busy = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            busy.bind(UnixDomainSocketAddress.of(socket), 1);
            List<RawClient> queue = List.of(RawClient.connect(socket), RawClient.connect(socket));
            assertOpenFails();
            for (RawClient client : queue) {
                client.close();
            }
        }
        assertTrue(Files.exists(socket));
    }

    /** A named pipe refuses connections just like a stale socket. */
    @Test
    void open_notASocket_fails() throws Exception {
        assertEquals(0, new ProcessBuilder("mkfifo", socket.toString()).start().waitFor());
        String message = assertOpenFails();
        assertTrue(message.contains("is not a socket"), message);
        assertEquals(List.of(socket), listFiles());
    }

    @Test
    void open_symlink_isNotFollowed() throws Exception {
        Path target = directory.resolve("elsewhere");
        createStaleSocket(target);
        Files.createSymbolicLink(socket, target);
        assertOpenFails();
        assertTrue(Files.exists(target, LinkOption.NOFOLLOW_LINKS));
    }

    @Test
    void close_socketOfAnotherAgent_isKept() throws Exception {
        UnixListener first = open();
        Files.delete(socket);
        withListener(() -> {
            first.close();
            assertEquals(200, Curl.run(socket, "http://localhost/livez").status());
        });
    }

    @Test
    void open_pathTooLong_reportsLimit() {
        socket = directory.resolve("s".repeat(104 - directory.toString().length()));
        String message = assertOpenFails();
        assertTrue(message.contains("105 bytes") && message.contains("103"), message);
    }

    @Test
    void open_maxPathLength_succeeds() throws Exception {
        socket = directory.resolve("s".repeat(102 - directory.toString().length()));
        assertEquals(103, socket.toString().length());
        withListener(() -> {
            assertEquals(200, Curl.run(socket, "http://localhost/livez").status());
        });
    }

    @Test
    void open_missingDirectory_reportsDirectory() {
        socket = directory.resolve("missing/agent.sock");
        String message = assertOpenFails();
        assertTrue(message.contains("does not exist: " + directory.resolve("missing")), message);
        assertFalse(Files.exists(directory.resolve("missing")));
    }

    private void withListener(Action action) throws Exception {
        UnixListener server = open();
        try {
            action.run();
        } finally {
            server.close();
        }
    }

    @FunctionalInterface
    private interface Action {
        void run() throws Exception;
    }

    private String assertOpenFails() {
        return String.valueOf(assertThrows(IOException.class, this::open).getMessage());
    }

    private UnixListener open() throws IOException {
        return UnixListener.open(
                socket,
                new FakeAgentApi().routes(),
                HttpServer.Limits.local(),
                eventLoops,
                Runnable::run,
                Runnable::run,
                Runnable::run);
    }

    /** Creates a socket file without a listener, like the one that a crashed process leaves behind. */
    private static void createStaleSocket(Path path) throws IOException {
        try (ServerSocketChannel channel = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            channel.bind(UnixDomainSocketAddress.of(path));
        }
        assertTrue(Files.exists(path));
    }

    private List<Path> listFiles() throws IOException {
        try (Stream<Path> entries = Files.list(directory)) {
            return entries.toList();
        }
    }
}
