package io.etcdagent.protocol.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import java.io.IOException;
import java.net.BindException;
import java.net.ConnectException;
import java.net.SocketException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests timeouts, cancellation and error classification on a Unix socket. */
@Timeout(600)
class UnixSocketTransportTest {

    private static final Duration LONG_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration SHORT_TIMEOUT = Duration.ofMillis(300);

    /** Exceeds the kernel's socket buffers. */
    private static final byte[] LARGE_PAYLOAD = new byte[16 << 20];

    @TempDir
    private Path directory;

    private ServerSocketChannel server;

    @BeforeEach
    void listen() throws IOException {
        server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        server.bind(UnixDomainSocketAddress.of(socket()), 1);
    }

    @AfterEach
    void closeServer() throws IOException {
        server.close();
    }

    @Test
    void connect_backlogFull_waitsForSpace() throws Exception {
        List<SocketChannel> backlog = fillBacklog();
        BackgroundCall<Connection> connectCall = new BackgroundCall<>(() -> open(LONG_TIMEOUT));
        connectCall.awaitBlockedIn("connect");
        for (int i = 0; i < backlog.size(); i++) {
            server.accept().close();
        }
        try (Connection connection = connectCall.get();
                SocketChannel accepted = server.accept()) {
            accepted.write(ByteBuffer.wrap(new byte[] {7}));
            assertEquals(7, read(connection));
        }
        close(backlog);
    }

    @Test
    void connect_listenerClosesWhileWaiting_reportsRefused() throws Exception {
        List<SocketChannel> backlog = fillBacklog();
        BackgroundCall<Reason> connectCall = new BackgroundCall<>(() -> assertConnectFails(socket(), LONG_TIMEOUT));
        connectCall.awaitBlockedIn("connect");
        server.close();
        assertEquals(Reason.SOCKET_REFUSED, connectCall.get());
        close(backlog);
    }

    @Test
    void connect_backlogStaysFull_reportsBusy() throws Exception {
        List<SocketChannel> backlog = fillBacklog();
        assertEquals(Reason.BUSY, assertConnectFails(socket(), SHORT_TIMEOUT));
        close(backlog);
    }

    @Test
    void connect_noListener_distinguishesMissingFromRefused() throws Exception {
        Path file = Files.createFile(directory.resolve("file"));
        assertEquals(Reason.SOCKET_MISSING, assertConnectFails(file.resolve("s"), LONG_TIMEOUT));
        assertEquals(Reason.SOCKET_MISSING, assertConnectFails(directory.resolve("none/s"), LONG_TIMEOUT));
        assertEquals(Reason.SOCKET_REFUSED, assertConnectFails(file, LONG_TIMEOUT));
        assertEquals(Reason.SOCKET_REFUSED, assertConnectFails(directory, LONG_TIMEOUT));
        server.close();
        assertEquals(Reason.SOCKET_REFUSED, assertConnectFails(socket(), LONG_TIMEOUT));
    }

    /** Uses synthetic exceptions, because tests may run as root, which is never denied access. */
    @Test
    void classify_isIndependentOfLocale() {
        UnixSocketTransport existing = new UnixSocketTransport(socket());
        UnixSocketTransport missing = new UnixSocketTransport(directory.resolve("none"));
        assertEquals(Reason.PERMISSION_DENIED, existing.classify(new BindException("Keine Berechtigung")));
        assertEquals(Reason.SOCKET_REFUSED, missing.classify(new ConnectException("Verbindungsaufbau abgelehnt")));
        assertEquals(
                Reason.SOCKET_MISSING, missing.classify(new SocketException("Datei oder Verzeichnis nicht gefunden")));
        assertEquals(Reason.CONNECTION_LOST, existing.classify(new SocketException("No such file or directory")));
    }

    @Test
    void read_usesLatestTimeout() throws Exception {
        try (Connection connection = open(LONG_TIMEOUT);
                SocketChannel accepted = server.accept()) {
            connection.setTimeout(SHORT_TIMEOUT);
            long startNanos = System.nanoTime();
            assertThrows(IOException.class, () -> read(connection));
            assertTrue(connection.hasTimedOut());
            assertTrue(System.nanoTime() - startNanos >= SHORT_TIMEOUT.toNanos() / 2);
            assertEquals(-1, accepted.read(ByteBuffer.allocate(1)));
        }
    }

    @Test
    void write_peerNotReading_timesOut() throws Exception {
        try (Connection connection = open(SHORT_TIMEOUT);
                SocketChannel accepted = server.accept()) {
            assertThrows(IOException.class, () -> connection.out().write(LARGE_PAYLOAD));
            assertTrue(connection.hasTimedOut());
            assertTrue(accepted.isOpen());
        }
    }

    @Test
    void closeOrInterrupt_unblocksReadAndWrite() throws Exception {
        for (boolean close : new boolean[] {true, false}) {
            for (boolean isRead : new boolean[] {true, false}) {
                try (Connection connection = open(LONG_TIMEOUT);
                        SocketChannel accepted = server.accept()) {
                    BackgroundCall<Boolean> call = new BackgroundCall<>(() -> {
                        assertThrows(IOException.class, () -> {
                            if (isRead) {
                                read(connection);
                            } else {
                                connection.out().write(LARGE_PAYLOAD);
                            }
                        });
                        return Thread.currentThread().isInterrupted();
                    });
                    call.awaitBlockedIn(isRead ? "read" : "write");
                    Runnable cancel = close ? connection::close : call.thread::interrupt;
                    cancel.run();
                    assertEquals(!close, call.get());
                    assertFalse(connection.hasTimedOut());
                    assertTrue(accepted.isOpen());
                }
            }
        }
    }

    @Test
    void close_leaksNoDescriptorsOrThreads() throws Exception {
        Set<Thread> existingThreads = Thread.getAllStackTraces().keySet();
        long before = countOpenFiles();
        for (int i = 0; i < 20; i++) {
            Connection connection = open(LONG_TIMEOUT);
            server.accept().close();
            assertEquals(-1, read(connection));
            connection.close();
        }
        long after = countOpenFiles();
        assertTrue(after < before + 20, () -> "open files grew from " + before + " to " + after);
        for (Thread thread : Thread.getAllStackTraces().keySet()) {
            if (thread.getName().equals("agent-connection-timer") && !existingThreads.contains(thread)) {
                thread.join(LONG_TIMEOUT.toMillis() / 2);
                assertFalse(thread.isAlive());
            }
        }
    }

    private Path socket() {
        return directory.resolve("s");
    }

    private Connection open(Duration timeout) throws AgentUnreachableException {
        return new UnixSocketTransport(socket()).connect(timeout);
    }

    private static int read(Connection connection) throws IOException {
        byte[] buffer = new byte[1];
        return connection.in().read(buffer, 0, 1) < 0 ? -1 : buffer[0];
    }

    private static Reason assertConnectFails(Path path, Duration timeout) {
        UnixSocketTransport transport = new UnixSocketTransport(path);
        return assertThrows(AgentUnreachableException.class, () -> transport.connect(timeout))
                .reason();
    }

    /** Opens connections until the listen backlog is full. */
    private List<SocketChannel> fillBacklog() throws IOException {
        List<SocketChannel> backlog = new ArrayList<>();
        while (true) {
            SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX);
            channel.configureBlocking(false);
            try {
                channel.connect(UnixDomainSocketAddress.of(socket()));
                backlog.add(channel);
            } catch (SocketException e) {
                channel.close();
                return backlog;
            }
        }
    }

    private static void close(List<SocketChannel> channels) throws IOException {
        for (SocketChannel channel : channels) {
            channel.close();
        }
    }

    private static long countOpenFiles() throws IOException {
        try (Stream<Path> files = Files.list(Path.of("/proc/self/fd"))) {
            return files.count();
        }
    }

    /** Runs a call on another thread. */
    private static final class BackgroundCall<T> {

        private final FutureTask<T> task;
        private final Thread thread;

        BackgroundCall(Callable<T> call) {
            task = new FutureTask<>(call);
            thread = new Thread(task);
            thread.setDaemon(true);
            thread.start();
        }

        T get() throws Exception {
            return task.get(LONG_TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        }

        /**
         * Waits until the thread is in a matching SocketChannelImpl method, such as {@code read} or, since JDK 21,
         * {@code blockingRead}.
         */
        void awaitBlockedIn(String method) throws InterruptedException {
            for (long startNanos = System.nanoTime(); System.nanoTime() - startNanos < LONG_TIMEOUT.toNanos(); ) {
                for (StackTraceElement frame : thread.getStackTrace()) {
                    if (frame.getClassName().equals("sun.nio.ch.SocketChannelImpl")
                            && frame.getMethodName().toLowerCase(Locale.ROOT).contains(method)) {
                        return;
                    }
                }
                TimeUnit.MILLISECONDS.sleep(5);
            }
            throw new AssertionError("thread never entered " + method);
        }
    }
}
