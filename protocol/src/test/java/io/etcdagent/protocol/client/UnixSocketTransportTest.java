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

/** Connecting, reading and writing, and what ends the wait for each of them. */
@Timeout(600)
class UnixSocketTransportTest {

    private static final Duration LONG = Duration.ofSeconds(60);
    private static final Duration SHORT = Duration.ofMillis(300);

    /** More than the kernel buffers for somebody who does not read. */
    private static final byte[] MUCH = new byte[16 << 20];

    @TempDir
    private Path directory;

    private ServerSocketChannel server;

    @BeforeEach
    void listen() throws IOException {
        server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        server.bind(UnixDomainSocketAddress.of(socket()), 1);
    }

    @AfterEach
    void stop() throws IOException {
        server.close();
    }

    @Test
    void connectingWaitsForRoomInTheQueue() throws Exception {
        List<SocketChannel> queue = fillQueue();
        Started<Connection> opening = new Started<>(() -> open(LONG));
        opening.awaitIn("connect");
        for (int i = 0; i < queue.size(); i++) {
            server.accept().close();
        }
        try (Connection connection = opening.end();
                SocketChannel accepted = server.accept()) {
            accepted.write(ByteBuffer.wrap(new byte[] {7}));
            assertEquals(7, read(connection));
        }
        close(queue);
    }

    @Test
    void aClosedListenerRefusesTheConnectionsInItsQueue() throws Exception {
        List<SocketChannel> queue = fillQueue();
        Started<Reason> opening = new Started<>(() -> reasonOf(socket(), LONG));
        opening.awaitIn("connect");
        server.close();
        assertEquals(Reason.SOCKET_REFUSED, opening.end());
        close(queue);
    }

    @Test
    void aQueueThatStaysFullMeansThatTheAgentIsBusy() throws Exception {
        List<SocketChannel> queue = fillQueue();
        assertEquals(Reason.BUSY, reasonOf(socket(), SHORT));
        close(queue);
    }

    @Test
    void withoutAListenerTheReasonSaysWhetherThereIsASocket() throws Exception {
        Path file = Files.createFile(directory.resolve("file"));
        assertEquals(Reason.SOCKET_MISSING, reasonOf(file.resolve("s"), LONG));
        assertEquals(Reason.SOCKET_MISSING, reasonOf(directory.resolve("none/s"), LONG));
        assertEquals(Reason.SOCKET_REFUSED, reasonOf(file, LONG));
        assertEquals(Reason.SOCKET_REFUSED, reasonOf(directory, LONG));
        server.close();
        assertEquals(Reason.SOCKET_REFUSED, reasonOf(socket(), LONG));
    }

    /** Tests may run as root, to whom access is never denied. So this only checks how exceptions are interpreted. */
    @Test
    void whatAnErrorMeansDoesNotDependOnItsLanguage() {
        UnixSocketTransport here = new UnixSocketTransport(socket());
        UnixSocketTransport missing = new UnixSocketTransport(directory.resolve("none"));
        assertEquals(Reason.PERMISSION_DENIED, here.reason(new BindException("Keine Berechtigung")));
        assertEquals(Reason.SOCKET_REFUSED, missing.reason(new ConnectException("Verbindungsaufbau abgelehnt")));
        assertEquals(
                Reason.SOCKET_MISSING, missing.reason(new SocketException("Datei oder Verzeichnis nicht gefunden")));
        assertEquals(Reason.CONNECTION_LOST, here.reason(new SocketException("No such file or directory")));
    }

    @Test
    void aReadEndsAtTheDeadlineThatWasSetLast() throws Exception {
        try (Connection connection = open(LONG);
                SocketChannel accepted = server.accept()) {
            connection.setTimeout(SHORT);
            long began = System.nanoTime();
            assertThrows(IOException.class, () -> read(connection));
            assertTrue(connection.hasTimedOut());
            assertTrue(System.nanoTime() - began >= SHORT.toNanos() / 2);
            assertEquals(-1, accepted.read(ByteBuffer.allocate(1)));
        }
    }

    @Test
    void aWriteToSomebodyWhoDoesNotReadEndsAtTheDeadline() throws Exception {
        try (Connection connection = open(SHORT);
                SocketChannel accepted = server.accept()) {
            assertThrows(IOException.class, () -> connection.out().write(MUCH));
            assertTrue(connection.hasTimedOut());
            assertTrue(accepted.isOpen());
        }
    }

    @Test
    void closingAndInterruptingEndAReadAndAWrite() throws Exception {
        for (boolean close : new boolean[] {true, false}) {
            for (boolean reads : new boolean[] {true, false}) {
                try (Connection connection = open(LONG);
                        SocketChannel accepted = server.accept()) {
                    Started<Boolean> waiting = new Started<>(() -> {
                        assertThrows(IOException.class, () -> {
                            if (reads) {
                                read(connection);
                            } else {
                                connection.out().write(MUCH);
                            }
                        });
                        return Thread.currentThread().isInterrupted();
                    });
                    waiting.awaitIn(reads ? "read" : "write");
                    Runnable end = close ? connection::close : waiting.thread::interrupt;
                    end.run();
                    assertEquals(!close, waiting.end());
                    assertFalse(connection.hasTimedOut());
                    assertTrue(accepted.isOpen());
                }
            }
        }
    }

    @Test
    void nothingOfAConnectionIsLeft() throws Exception {
        Set<Thread> others = Thread.getAllStackTraces().keySet();
        long before = descriptors();
        for (int i = 0; i < 20; i++) {
            Connection connection = open(LONG);
            server.accept().close();
            assertEquals(-1, read(connection));
            connection.close();
        }
        long after = descriptors();
        assertTrue(after < before + 20, () -> before + " became " + after);
        for (Thread thread : Thread.getAllStackTraces().keySet()) {
            if (thread.getName().equals("agent-connection-timer") && !others.contains(thread)) {
                thread.join(LONG.toMillis() / 2);
                assertFalse(thread.isAlive());
            }
        }
    }

    private Path socket() {
        return directory.resolve("s");
    }

    private Connection open(Duration wait) throws AgentUnreachableException {
        return new UnixSocketTransport(socket()).connect(wait);
    }

    private static int read(Connection connection) throws IOException {
        byte[] one = new byte[1];
        return connection.in().read(one, 0, 1) < 0 ? -1 : one[0];
    }

    private static Reason reasonOf(Path path, Duration wait) {
        UnixSocketTransport transport = new UnixSocketTransport(path);
        return assertThrows(AgentUnreachableException.class, () -> transport.connect(wait))
                .reason();
    }

    /** Connects until the kernel accepts no more connections, and returns them. */
    private List<SocketChannel> fillQueue() throws IOException {
        List<SocketChannel> queue = new ArrayList<>();
        while (true) {
            SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX);
            channel.configureBlocking(false);
            try {
                channel.connect(UnixDomainSocketAddress.of(socket()));
                queue.add(channel);
            } catch (SocketException e) {
                channel.close();
                return queue;
            }
        }
    }

    private static void close(List<SocketChannel> channels) throws IOException {
        for (SocketChannel channel : channels) {
            channel.close();
        }
    }

    private static long descriptors() throws IOException {
        try (Stream<Path> open = Files.list(Path.of("/proc/self/fd"))) {
            return open.count();
        }
    }

    /** A call in another thread. */
    private static final class Started<T> {

        private final FutureTask<T> task;
        private final Thread thread;

        Started(Callable<T> call) {
            task = new FutureTask<>(call);
            thread = new Thread(task);
            thread.setDaemon(true);
            thread.start();
        }

        T end() throws Exception {
            return task.get(LONG.toSeconds(), TimeUnit.SECONDS);
        }

        /** Waits until the thread reads or writes in the JDK's channel, in {@code read} or, since 21, {@code blockingRead}. */
        void awaitIn(String method) throws InterruptedException {
            for (long began = System.nanoTime(); System.nanoTime() - began < LONG.toNanos(); ) {
                for (StackTraceElement frame : thread.getStackTrace()) {
                    if (frame.getClassName().equals("sun.nio.ch.SocketChannelImpl")
                            && frame.getMethodName().toLowerCase(Locale.ROOT).contains(method)) {
                        return;
                    }
                }
                TimeUnit.MILLISECONDS.sleep(5);
            }
            throw new AssertionError("it never came to " + method);
        }
    }
}
