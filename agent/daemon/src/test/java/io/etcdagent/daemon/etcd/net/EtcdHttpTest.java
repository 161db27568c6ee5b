package io.etcdagent.daemon.etcd.net;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.testkit.TestCertificates;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests against misbehaving servers. {@code TlsIT} and the health check tests cover a real etcd. */
class EtcdHttpTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final Pattern SAMPLE = Pattern.compile("sample \\d+");

    @TempDir
    private Path directory;

    private final EtcdHttp http = new EtcdHttp(ClientTls.NONE, System::nanoTime);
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
    void readMetrics_returnsCompleteMatchingLines() throws Exception {
        respondWith("HTTP/1.0 200 OK\r\nX: y\r\n\r\nsample 1\nother 2\nsample 3");

        assertEquals(List.of("sample 1"), http.readMetrics(url(), SAMPLE, TIMEOUT));
    }

    @Test
    void readMetrics_errorStatus_fails() {
        respondWith("HTTP/1.1 404 Not Found\r\n\r\n404 page not found");

        assertEquals("HTTP status 404", errorMessage(TIMEOUT));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "HTTP/1.1", "HTTP/1.1 two\r\n\r\n", "SSH-2.0-OpenSSH_9.2\r\n\r\n"})
    void readMetrics_malformedResponse_fails(String response) {
        respondWith(response);

        assertEquals("not an HTTP/1 response", errorMessage(TIMEOUT));
    }

    @ParameterizedTest
    @ValueSource(strings = {"xxxxxxxx", "other 2\n"})
    void readMetrics_inflatedPage_returnsSamplesOnBothSides(String filler) throws Exception {
        respondWith("HTTP/1.0 200 OK\r\n\r\nsample 1\n" + filler.repeat(400_000) + "\nsample 3\n");

        assertEquals(List.of("sample 1", "sample 3"), http.readMetrics(url(), SAMPLE, TIMEOUT));
    }

    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void readMetrics_endlessPage_timesOut() {
        byte[] page = ("HTTP/1.0 200 OK\r\n\r\n" + "sample 1\n".repeat(1000)).getBytes(StandardCharsets.US_ASCII);
        serveOnce(socket -> {
            while (true) {
                socket.getOutputStream().write(page);
            }
        });

        assertEquals("timed out after 300 ms", errorMessage(Duration.ofMillis(300)));
    }

    /** Bytes arrive often enough that SO_TIMEOUT would never expire. */
    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void readMetrics_slowBody_timesOut() {
        byte[] head = "HTTP/1.0 200 OK\r\n\r\n".getBytes(StandardCharsets.US_ASCII);
        trickle(head);

        assertEquals("timed out after 500 ms", errorMessage(Duration.ofMillis(500)));
    }

    @Test
    void probe_returnsBeforeConnectionCloses() {
        trickle("HTTP/1.0 200 OK\r\n\r\n".getBytes(StandardCharsets.US_ASCII));

        assertDoesNotThrow(() -> http.probe(url(), "/x", 0, Duration.ofSeconds(10)));
    }

    /** A single TLS record takes many reads, each of which would restart SO_TIMEOUT. */
    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void readMetrics_slowTlsRecord_timesOut() throws Exception {
        byte[] recordHeaderFor16Kib = {22, 3, 3, 64, 0};
        TlsFiles files = new TlsFiles(TestCertificates.create(directory).ca(), Optional.empty(), Optional.empty());
        EtcdHttp tlsClient = new EtcdHttp(new ClientTls(() -> Optional.of(files), System::nanoTime), System::nanoTime);
        trickle(recordHeaderFor16Kib);

        IOException e = assertThrows(
                IOException.class, () -> tlsClient.readMetrics(httpsUrl(), SAMPLE, Duration.ofMillis(500)));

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
    void readMetrics_closedPort_reportsConnectionRefused() throws IOException {
        server.close();

        assertTrue(errorMessage(TIMEOUT).contains("refused"));
    }

    @Test
    void readMetrics_httpsWithoutCa_fails() {
        respondWith("");

        IOException e = assertThrows(IOException.class, () -> http.readMetrics(httpsUrl(), SAMPLE, TIMEOUT));

        assertEquals("no certificate authority is configured", e.getMessage());
    }

    private URI httpsUrl() {
        return URI.create("https://127.0.0.1:" + server.getLocalPort());
    }

    private String errorMessage(Duration timeout) {
        IOException e = assertThrows(IOException.class, () -> http.readMetrics(url(), SAMPLE, timeout));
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
