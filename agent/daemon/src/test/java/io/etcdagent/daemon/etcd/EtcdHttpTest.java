package io.etcdagent.daemon.etcd;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.testkit.TestCertificates;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Uses misbehaving servers. {@link TlsIT} and the tests of the health checks use a real etcd. */
class EtcdHttpTest {

    private static final Duration LONG = Duration.ofSeconds(60);

    @TempDir
    private Path directory = Path.of("");

    private final EtcdHttp http = new EtcdHttp(Optional.empty(), System::nanoTime);
    private ServerSocket server = unbound();

    private static ServerSocket unbound() {
        try {
            return new ServerSocket();
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    @BeforeEach
    void listen() throws IOException {
        server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
    }

    @AfterEach
    void stop() throws IOException {
        server.close();
    }

    @Test
    void anAnswerIsTakenWhateverItsStatus() throws Exception {
        answering("HTTP/1.0 200 OK\r\nX: y\r\n\r\nhe\nllo");
        assertEquals(new EtcdHttp.Answer(200, "he\nllo"), http.get(url(), "/x", LONG));
        answering("HTTP/1.1 404 Not Found\r\n\r\n404 page not found");
        assertEquals(new EtcdHttp.Answer(404, "404 page not found"), http.get(url(), "/x", LONG));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "HTTP/1.1",
                "HTTP/1.1 two\r\n\r\n",
                "SSH-2.0-OpenSSH_9.2\r\n\r\n",
                "HTTP/1.1 200 OK\r\nDate: x"
            })
    void whatIsNoAnswerIsAnError(String nonsense) {
        answering(nonsense);

        String message = failure(LONG);

        assertTrue(message.contains("within its head") || message.contains("does not speak HTTP/1"), message);
    }

    @Test
    void anAnswerThatDoesNotEndIsGivenUp() {
        answering("HTTP/1.0 200 OK\r\n\r\n" + "x".repeat(3 << 20));
        assertEquals("the answer is longer than 2097152 bytes", failure(LONG));

        answering("HTTP/1.0 200 OK\r\nX: " + "x".repeat(100_000));
        assertTrue(failure(LONG).contains("the head of the answer is longer"));
    }

    /** Each part comes before a read timeout of the socket would expire. */
    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void aServerThatDripsIsGivenUpInTime() {
        byte[] head = "HTTP/1.0 200 OK\r\n\r\n".getBytes(StandardCharsets.US_ASCII);
        dripping(head);

        assertEquals("no answer within 500 ms", failure(Duration.ofMillis(500)));
    }

    @Test
    void aProbeDoesNotWaitForTheConnectionToClose() {
        dripping("HTTP/1.0 200 OK\r\n\r\n".getBytes(StandardCharsets.US_ASCII));

        assertDoesNotThrow(() -> http.probe(url(), "/x", Duration.ofSeconds(10)));
    }

    /** One TLS record takes many reads, and the socket's read timeout starts again with each of them. */
    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void aServerThatDripsARecordOfTlsIsGivenUpInTime() throws Exception {
        byte[] handshakeOf16Kib = {22, 3, 3, 64, 0};
        TlsFiles files = new TlsFiles(TestCertificates.create(directory).ca(), Optional.empty(), Optional.empty());
        EtcdHttp secured = new EtcdHttp(Optional.of(new CurrentTls(files, System::nanoTime)), System::nanoTime);
        dripping(handshakeOf16Kib);

        IOException late = assertThrows(IOException.class, () -> secured.get(httpsUrl(), "/x", Duration.ofMillis(500)));

        assertEquals("no answer within 500 ms", late.getMessage());
    }

    private void dripping(byte[] beginning) {
        CountDownLatch never = new CountDownLatch(1);
        serving(socket -> {
            socket.getOutputStream().write(beginning);
            try {
                while (!never.await(20, TimeUnit.MILLISECONDS)) {
                    socket.getOutputStream().write('x');
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        });
    }

    @Test
    void nobodyListeningIsSaid() throws IOException {
        server.close();

        assertTrue(failure(LONG).contains("refused"));
    }

    @Test
    void httpsWithoutAnAuthorityIsSaid() {
        answering("");

        IOException failure = assertThrows(IOException.class, () -> http.get(httpsUrl(), "/x", LONG));

        assertEquals("no certificate authority is configured", failure.getMessage());
    }

    private URI httpsUrl() {
        return URI.create("https://127.0.0.1:" + server.getLocalPort());
    }

    private String failure(Duration timeout) {
        IOException failure = assertThrows(IOException.class, () -> http.get(url(), "/x", timeout));
        return String.valueOf(failure.getMessage());
    }

    private URI url() {
        return URI.create("http://127.0.0.1:" + server.getLocalPort());
    }

    private interface Service {
        void serve(Socket socket) throws IOException;
    }

    private void answering(String text) {
        serving(socket -> {
            byte[] ignored = new byte[1024];
            int read = socket.getInputStream().read(ignored);
            if (read > 0) {
                socket.getOutputStream().write(text.getBytes(StandardCharsets.US_ASCII));
            }
        });
    }

    private void serving(Service service) {
        ServerSocket listening = server;
        Thread thread = new Thread(() -> {
            try (Socket socket = listening.accept()) {
                service.serve(socket);
            } catch (IOException e) {
                // The client has closed the connection, or the test has ended.
            }
        });
        thread.setDaemon(true);
        thread.start();
    }
}
