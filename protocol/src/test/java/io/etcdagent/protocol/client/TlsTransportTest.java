package io.etcdagent.protocol.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import io.etcdagent.protocol.client.TestCa.IssuedCertificate;
import io.etcdagent.protocol.client.TestCa.KeyFormat;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests mutual certificate verification and the reported failure reasons. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
final class TlsTransportTest {

    private static final Duration LONG_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration SHORT_TIMEOUT = Duration.ofMillis(400);
    private static final AlarmsView RESPONSE = new AlarmsView(List.of());
    private static final InetAddress HOST = InetAddress.getLoopbackAddress();
    private static final String LOCALHOST_SANS = "IP:127.0.0.1,DNS:localhost";

    @TempDir
    private static Path directory;

    private TestCa authority;
    private TestCa otherAuthority;
    private IssuedCertificate server;
    private IssuedCertificate client;

    @BeforeAll
    void issueCertificates() throws IOException {
        authority = TestCa.create(directory.resolve("pki"));
        otherAuthority = TestCa.create(directory.resolve("other"));
        server = authority.issue("server", LOCALHOST_SANS);
        client = authority.issue("client", "DNS:controller");
    }

    private FakeTlsAgent agent(IssuedCertificate identity) throws Exception {
        return new FakeTlsAgent(identity, authority.certificateFile(), FakeAgent.json(RESPONSE));
    }

    private static AgentClient client(int port, IssuedCertificate identity, Path ca, Duration timeout)
            throws TlsFilesException {
        AgentAddress address = new AgentAddress("127.0.0.1", port);
        return new AgentClient(new TlsTransport(address, identity.cert(), identity.key(), ca), timeout);
    }

    private static AgentUnreachableException assertUnreachable(AgentClient client) {
        return assertThrows(AgentUnreachableException.class, client::alarms);
    }

    @ParameterizedTest
    @CsvSource({"EC,PKCS8", "EC,TRADITIONAL", "RSA,PKCS8", "RSA,TRADITIONAL"})
    void connect_acceptsCommonKeyFormats(String algorithm, KeyFormat format) throws Exception {
        IssuedCertificate identity =
                authority.issue("client-" + algorithm + "-" + format, "DNS:controller", algorithm, format);
        String header = Files.readString(identity.key()).lines().findFirst().orElseThrow();
        assertEquals(
                format == KeyFormat.PKCS8
                        ? "-----BEGIN PRIVATE KEY-----"
                        : "-----BEGIN " + algorithm + " PRIVATE KEY-----",
                header);
        try (FakeTlsAgent agent = agent(server)) {
            assertEquals(
                    RESPONSE,
                    client(agent.port(), identity, authority.certificateFile(), LONG_TIMEOUT)
                            .alarms());
            assertEquals(List.of("TLSv1.3 CN=client-" + algorithm + "-" + format), agent.clients());
        }
    }

    @Test
    void connect_invalidServerCertificate_sendsNoRequest() throws Exception {
        try (FakeTlsAgent agent = agent(server)) {
            AgentUnreachableException untrusted =
                    assertUnreachable(client(agent.port(), client, otherAuthority.certificateFile(), LONG_TIMEOUT));
            assertEquals(Reason.SERVER_CERTIFICATE_UNTRUSTED, untrusted.reason(), untrusted.getMessage());
            assertTrue(
                    untrusted.notice().text().contains("--cacert"),
                    untrusted.notice().text());
        }
        for (IssuedCertificate invalid : List.of(
                authority.issue("elsewhere", "DNS:elsewhere.example,IP:192.0.2.1"),
                authority.issueForClients("no-server", LOCALHOST_SANS),
                authority.issueExpired("old", LOCALHOST_SANS))) {
            try (FakeTlsAgent agent = agent(invalid)) {
                AgentUnreachableException failure =
                        assertUnreachable(client(agent.port(), client, authority.certificateFile(), LONG_TIMEOUT));
                assertEquals(Reason.SERVER_CERTIFICATE_UNTRUSTED, failure.reason(), failure.getMessage());
                assertEquals(List.of(), agent.requests());
            }
        }
    }

    @Test
    void connect_clientCertificateRejected_reportsReason() throws Exception {
        try (FakeTlsAgent agent = agent(server)) {
            for (IssuedCertificate identity : List.of(
                    otherAuthority.issue("untrusted", "DNS:controller"),
                    authority.issueExpired("old-client", "DNS:controller"))) {
                AgentUnreachableException failure =
                        assertUnreachable(client(agent.port(), identity, authority.certificateFile(), LONG_TIMEOUT));
                assertEquals(Reason.CLIENT_CERTIFICATE_REJECTED, failure.reason(), failure.getMessage());
                assertTrue(
                        failure.notice().text().contains("ETCD_AGENT_LISTEN_CACERT"),
                        failure.notice().text());
            }
            assertEquals(List.of(), agent.requests());
        }
    }
    /** The agent may close the connection before the client has written its last handshake message. */
    @Test
    void classify_brokenPipeDuringHandshake_reportsRejectedCertificate() throws Exception {
        try (ServerSocket listener = new ServerSocket(0, 5, HOST);
                SocketChannel channel = SocketChannel.open(listener.getLocalSocketAddress())) {
            listener.accept().close();
            assertThrows(IOException.class, () -> {
                while (true) {
                    channel.socket().getOutputStream().write(0);
                }
            });
            SSLContext context = TlsTransport.createContext(client.cert(), client.key(), authority.certificateFile());
            SSLSocket tls = (SSLSocket) context.getSocketFactory()
                    .createSocket(channel.socket(), "localhost", listener.getLocalPort(), false);

            IOException failure = assertThrows(IOException.class, tls::startHandshake);

            assertEquals(Reason.CLIENT_CERTIFICATE_REJECTED, TlsTransport.classify(failure), failure::toString);
        }
    }

    @Test
    void connect_noTlsOrNoListener_reportsReason() throws Exception {
        try (ServerSocket plainServer = new ServerSocket(0, 5, HOST)) {
            Thread serverThread = new Thread(() -> respondWithoutTls(plainServer));
            serverThread.setDaemon(true);
            serverThread.start();
            AgentUnreachableException noTls = assertUnreachable(
                    client(plainServer.getLocalPort(), client, authority.certificateFile(), LONG_TIMEOUT));
            assertEquals(Reason.TLS_HANDSHAKE_FAILED, noTls.reason(), noTls.getMessage());
        }
        // Binding the port without listening keeps other processes from using it.
        try (Socket boundSocket = new Socket()) {
            boundSocket.bind(new InetSocketAddress(HOST, 0));
            AgentUnreachableException notListening = assertUnreachable(
                    client(boundSocket.getLocalPort(), client, authority.certificateFile(), LONG_TIMEOUT));
            assertEquals(Reason.NOT_LISTENING, notListening.reason(), notListening.getMessage());
        }
    }

    private static void respondWithoutTls(ServerSocket plainServer) {
        try (Socket socket = plainServer.accept()) {
            socket.getInputStream().read(new byte[8]);
            socket.getOutputStream().write("HTTP/1.1 400 Bad Request\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            socket.getInputStream().transferTo(OutputStream.nullOutputStream());
        } catch (IOException e) {
            return;
        }
    }

    @Test
    void connect_slowHandshake_timesOut() throws Exception {
        try (ServerSocket slowServer = new ServerSocket(0, 5, HOST)) {
            Thread serverThread = new Thread(() -> sendSlowly(slowServer));
            serverThread.setDaemon(true);
            serverThread.start();
            AgentClient agentClient =
                    client(slowServer.getLocalPort(), client, authority.certificateFile(), SHORT_TIMEOUT);
            AgentUnreachableException failure =
                    assertTimeoutPreemptively(LONG_TIMEOUT, () -> assertUnreachable(agentClient));
            assertEquals(Reason.TIMED_OUT, failure.reason(), failure.getMessage());
        }
    }

    /** Sends the header of a 16 KiB TLS record, followed by one byte at a time. */
    private static void sendSlowly(ServerSocket server) {
        try (Socket socket = server.accept()) {
            socket.getOutputStream().write(new byte[] {0x16, 3, 3, 0x40, 0});
            while (true) {
                socket.getOutputStream().write(1);
                TimeUnit.MILLISECONDS.sleep(50);
            }
        } catch (IOException | InterruptedException e) {
            return;
        }
    }

    @Test
    void constructor_invalidFiles_namesFile() throws Exception {
        assertFileError(client.cert(), server.key(), authority.certificateFile(), "does not match the certificate");
        assertFileError(
                directory.resolve("none.pem"), client.key(), authority.certificateFile(), "none.pem: no such file");
        assertFileError(client.cert(), client.cert(), authority.certificateFile(), "no PEM private key");
        assertFileError(client.cert(), client.key(), client.key(), "-key.pem: ");
    }

    private static void assertFileError(Path cert, Path key, Path ca, String expectedMessage) {
        AgentAddress address = new AgentAddress("db1", 2390);
        TlsFilesException failure =
                assertThrows(TlsFilesException.class, () -> new TlsTransport(address, cert, key, ca));
        assertTrue(String.valueOf(failure.getMessage()).contains(expectedMessage), failure.getMessage());
    }

    @ParameterizedTest
    @CsvSource({
        "db1,db1:2390",
        "db1:9000,db1:9000",
        "192.0.2.7,192.0.2.7:2390",
        "::1,[::1]:2390",
        "[fe80::1]:9000,[fe80::1]:9000",
        "[::1],[::1]:2390"
    })
    void parseAddress_acceptsCommonForms(String text, String address) {
        assertEquals(address, AgentAddress.parse(text).toString());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", ":2390", "db1:", "db1:x", "db1:0", "db1:65536", "https://db1:2390", "[::1", "a b"})
    void parseAddress_malformed_throws(String text) {
        assertThrows(IllegalArgumentException.class, () -> AgentAddress.parse(text));
    }
}
