package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LogCapture;
import io.etcdagent.testkit.TestCertificates;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the logging and rate limiting of rejected connections. */
class RejectionLogTest {

    private static final int SCAN_ATTEMPTS = 6;

    @TempDir
    private Path directory;

    private final LogCapture log = LogCapture.of(HttpServer.class.getName());
    private TlsListenerFixture server;

    @BeforeEach
    void open() throws IOException {
        server = TlsListenerFixture.start(directory);
    }

    @AfterEach
    void close() throws IOException {
        server.close();
        log.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"TLSv1.2", "TLSv1.3"})
    void rejectionLog_portScan_doesNotHideOtherClients(String protocol) throws Exception {
        SSLContext noCertificate = TlsClient.context(Optional.empty(), server.authority.ca());
        SSLContext untrusted = server.sslContext(
                TestCertificates.create(directory.resolve("other")).issue("operator", List.of("DNS:x")));

        for (int i = 0; i < SCAN_ATTEMPTS; i++) {
            scan();
        }
        awaitLines(3);
        assertRejected(noCertificate, protocol);
        awaitLines(4);
        assertRejected(untrusted, protocol);
        awaitLines(5);

        List<String> lines = lines();
        assertEquals(5, lines.size(), lines::toString);
        assertTrue(lines.get(2).contains("not an SSL/TLS record"), lines::toString);
        assertTrue(lines.get(3).contains("Empty client certificate chain"), lines::toString);
        assertTrue(lines.get(4).contains("PKIX path"), lines::toString);
    }

    private List<String> lines() {
        return log.lines().stream()
                .filter(line -> line.contains("Rejected connection"))
                .toList();
    }

    private void awaitLines(int count) {
        Await.until("the rejections are logged", TlsListenerFixture.TIMEOUT, () -> lines().size() >= count);
    }

    /** Sends plain HTTP from a different source address, and expects no HTTP response. */
    private void scan() throws IOException {
        try (Socket socket = new Socket()) {
            socket.bind(new InetSocketAddress("127.0.0.2", 0));
            socket.connect(server.address, TlsClient.TIMEOUT_MILLIS);
            socket.setSoTimeout(TlsClient.TIMEOUT_MILLIS);
            socket.getOutputStream().write("GET / HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            String response = new String(socket.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1);
            assertFalse(response.contains("HTTP"), response);
        }
    }

    private void assertRejected(SSLContext context, String protocol) {
        String response = server.probe(context, protocol);
        assertTrue(response.startsWith("refused: "), response);
    }
}
