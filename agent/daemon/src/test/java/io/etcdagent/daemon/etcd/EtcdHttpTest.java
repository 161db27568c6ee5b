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

/** Tests against misbehaving servers. {@link TlsIT} and the health check tests cover a real etcd. */
class EtcdHttpTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    private Path directory;

    private final EtcdHttp http = new EtcdHttp(Optional.empty(), System::nanoTime);
    private ServerSocket server;

    @BeforeEach
    void listen() throws IOException {
        server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
    }

    @AfterEach
    void stop() throws IOException {
        server.close();
    }

    @Test
    void get_anyStatus_returnsResponse() throws Exception {
        respondWith("HTTP/1.0 200 OK\r\nX: y\r\n\r\nhe\nllo");
        assertEquals(new EtcdHttp.Response(200, "he\nllo"), http.get(url(), "/x", TIMEOUT));
        respondWith("HTTP/1.1 404 Not Found\r\n\r\n404 page not found");
        assertEquals(new EtcdHttp.Response(404, "404 page not found"), http.get(url(), "/x", TIMEOUT));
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
    void get_malformedResponse_fails(String response) {
        respondWith(response);

        String message = errorMessage(TIMEOUT);

        assertTrue(
                message.contains("incomplete response headers") || message.contains("not an HTTP/1 response"), message);
    }

    @Test
    void get_oversizedResponse_fails() {
        respondWith("HTTP/1.0 200 OK\r\n\r\n" + "x".repeat(3 << 20));
        assertEquals("response exceeds 2097152 bytes", errorMessage(TIMEOUT));

        respondWith("HTTP/1.0 200 OK\r\nX: " + "x".repeat(100_000));
        assertTrue(errorMessage(TIMEOUT).contains("response headers exceed"));
    }

    /** Bytes arrive often enough that SO_TIMEOUT would never expire. */
    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void get_slowBody_timesOut() {
        byte[] head = "HTTP/1.0 200 OK\r\n\r\n".getBytes(StandardCharsets.US_ASCII);
        trickle(head);

        assertEquals("timed out after 500 ms", errorMessage(Duration.ofMillis(500)));
    }

    @Test
    void probe_returnsBeforeConnectionCloses() {
        trickle("HTTP/1.0 200 OK\r\n\r\n".getBytes(StandardCharsets.US_ASCII));

        assertDoesNotThrow(() -> http.probe(url(), "/x", Duration.ofSeconds(10)));
    }

    /** A single TLS record takes many reads, each of which would restart SO_TIMEOUT. */
    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void get_slowTlsRecord_timesOut() throws Exception {
        byte[] recordHeaderFor16Kib = {22, 3, 3, 64, 0};
        TlsFiles files = new TlsFiles(TestCertificates.create(directory).ca(), Optional.empty(), Optional.empty());
        EtcdHttp tlsClient = new EtcdHttp(Optional.of(new ClientTls(files, System::nanoTime)), System::nanoTime);
        trickle(recordHeaderFor16Kib);

        IOException e = assertThrows(IOException.class, () -> tlsClient.get(httpsUrl(), "/x", Duration.ofMillis(500)));

        assertEquals("timed out after 500 ms", e.getMessage());
    }

    private void trickle(byte[] prefix) {
        CountDownLatch never = new CountDownLatch(1);
        serveOnce(socket -> {
            socket.getOutputStream().write(prefix);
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
    void get_closedPort_reportsConnectionRefused() throws IOException {
        server.close();

        assertTrue(errorMessage(TIMEOUT).contains("refused"));
    }

    @Test
    void get_httpsWithoutCa_fails() {
        respondWith("");

        IOException e = assertThrows(IOException.class, () -> http.get(httpsUrl(), "/x", TIMEOUT));

        assertEquals("no certificate authority is configured", e.getMessage());
    }

    private URI httpsUrl() {
        return URI.create("https://127.0.0.1:" + server.getLocalPort());
    }

    private String errorMessage(Duration timeout) {
        IOException e = assertThrows(IOException.class, () -> http.get(url(), "/x", timeout));
        return String.valueOf(e.getMessage());
    }

    private URI url() {
        return URI.create("http://127.0.0.1:" + server.getLocalPort());
    }

    private interface Handler {
        void handle(Socket socket) throws IOException;
    }

    private void respondWith(String text) {
        serveOnce(socket -> {
            byte[] request = new byte[1024];
            int read = socket.getInputStream().read(request);
            if (read > 0) {
                socket.getOutputStream().write(text.getBytes(StandardCharsets.US_ASCII));
            }
        });
    }

    private void serveOnce(Handler handler) {
        ServerSocket serverSocket = server;
        Thread thread = new Thread(() -> {
            try (Socket socket = serverSocket.accept()) {
                handler.handle(socket);
            } catch (IOException e) {
                // The client has closed the connection, or the test has ended.
            }
        });
        thread.setDaemon(true);
        thread.start();
    }
}
