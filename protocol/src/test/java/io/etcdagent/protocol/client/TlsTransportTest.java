package io.etcdagent.protocol.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import io.etcdagent.protocol.client.TestAuthority.Issued;
import io.etcdagent.protocol.client.TestAuthority.KeyForm;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A client and an agent that verify each other's certificates. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
final class TlsTransportTest {

    private static final Duration LONG = Duration.ofSeconds(60);
    private static final Duration SHORT = Duration.ofMillis(400);
    private static final AlarmsView ANSWER = new AlarmsView(List.of());
    private static final InetAddress HOST = InetAddress.getLoopbackAddress();
    private static final String HERE = "IP:127.0.0.1,DNS:localhost";

    @TempDir
    private static Path directory;

    private TestAuthority authority;
    private TestAuthority other;
    private Issued server;
    private Issued client;

    @BeforeAll
    void issue() throws IOException {
        authority = TestAuthority.create(directory.resolve("pki"));
        other = TestAuthority.create(directory.resolve("other"));
        server = authority.issue("server", HERE);
        client = authority.issue("client", "DNS:controller");
    }

    private ScriptedTlsAgent agent(Issued own) throws Exception {
        return new ScriptedTlsAgent(own, authority.ca(), ScriptedAgent.json(ANSWER));
    }

    private static AgentClient client(int port, Issued own, Path ca, Duration timeout) throws TlsFilesException {
        AgentAddress address = new AgentAddress("127.0.0.1", port);
        return new AgentClient(new TlsTransport(address, own.cert(), own.key(), ca), timeout);
    }

    private static AgentUnreachableException refused(AgentClient client) {
        return assertThrows(AgentUnreachableException.class, client::alarms);
    }

    @ParameterizedTest
    @CsvSource({"EC,PKCS8", "EC,TRADITIONAL", "RSA,PKCS8", "RSA,TRADITIONAL"})
    void privateKeysInAllUsualFormatsAreAccepted(String algorithm, KeyForm form) throws Exception {
        Issued own = authority.issue("client-" + algorithm + "-" + form, "DNS:controller", algorithm, form);
        String header = Files.readString(own.key()).lines().findFirst().orElseThrow();
        assertEquals(
                form == KeyForm.PKCS8 ? "-----BEGIN PRIVATE KEY-----" : "-----BEGIN " + algorithm + " PRIVATE KEY-----",
                header);
        try (ScriptedTlsAgent agent = agent(server)) {
            assertEquals(ANSWER, client(agent.port(), own, authority.ca(), LONG).alarms());
            assertEquals(List.of("TLSv1.3 CN=client-" + algorithm + "-" + form), agent.clients());
        }
    }

    @Test
    void anAgentWithoutAValidCertificateForItsHostGetsNoRequest() throws Exception {
        try (ScriptedTlsAgent agent = agent(server)) {
            AgentUnreachableException untrusted = refused(client(agent.port(), client, other.ca(), LONG));
            assertEquals(Reason.SERVER_CERTIFICATE_UNTRUSTED, untrusted.reason(), untrusted.getMessage());
            assertTrue(untrusted.remedy().contains("--cacert"), untrusted.remedy());
        }
        for (Issued unfit : List.of(
                authority.issue("elsewhere", "DNS:elsewhere.example,IP:192.0.2.1"),
                authority.issueForClients("no-server", HERE),
                authority.issueExpired("old", HERE))) {
            try (ScriptedTlsAgent agent = agent(unfit)) {
                AgentUnreachableException refused = refused(client(agent.port(), client, authority.ca(), LONG));
                assertEquals(Reason.SERVER_CERTIFICATE_UNTRUSTED, refused.reason(), refused.getMessage());
                assertEquals(List.of(), agent.received());
            }
        }
    }

    @Test
    void aRefusedClientCertificateIsNamedAsTheReason() throws Exception {
        try (ScriptedTlsAgent agent = agent(server)) {
            for (Issued own : List.of(
                    other.issue("stranger", "DNS:controller"),
                    authority.issueExpired("old-client", "DNS:controller"))) {
                AgentUnreachableException refused = refused(client(agent.port(), own, authority.ca(), LONG));
                assertEquals(Reason.CLIENT_CERTIFICATE_REJECTED, refused.reason(), refused.getMessage());
                assertTrue(refused.remedy().contains("ETCD_AGENT_LISTEN_CACERT"), refused.remedy());
            }
            assertEquals(List.of(), agent.received());
        }
    }

    @Test
    void aMissingListenerAndMissingTlsAreNamedAsTheReason() throws Exception {
        try (ServerSocket plain = new ServerSocket(0, 5, HOST)) {
            Thread talker = new Thread(() -> answerPlainly(plain));
            talker.setDaemon(true);
            talker.start();
            AgentUnreachableException noTls = refused(client(plain.getLocalPort(), client, authority.ca(), LONG));
            assertEquals(Reason.TLS_HANDSHAKE_FAILED, noTls.reason(), noTls.getMessage());
        }
        // The port is bound, so that nobody else can listen on it.
        try (Socket taken = new Socket()) {
            taken.bind(new InetSocketAddress(HOST, 0));
            AgentUnreachableException nobody = refused(client(taken.getLocalPort(), client, authority.ca(), LONG));
            assertEquals(Reason.NOT_LISTENING, nobody.reason(), nobody.getMessage());
        }
    }

    private static void answerPlainly(ServerSocket plain) {
        try (Socket asked = plain.accept()) {
            asked.getInputStream().read(new byte[8]);
            asked.getOutputStream().write("HTTP/1.1 400 Bad Request\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            asked.getInputStream().transferTo(OutputStream.nullOutputStream());
        } catch (IOException e) {
            return;
        }
    }

    @Test
    void aSlowHandshakeEndsAtTheDeadline() throws Exception {
        try (ServerSocket dripping = new ServerSocket(0, 5, HOST)) {
            Thread talker = new Thread(() -> drip(dripping));
            talker.setDaemon(true);
            talker.start();
            AgentClient asking = client(dripping.getLocalPort(), client, authority.ca(), SHORT);
            AgentUnreachableException late = assertTimeoutPreemptively(LONG, () -> refused(asking));
            assertEquals(Reason.TIMED_OUT, late.reason(), late.getMessage());
        }
    }

    /** Sends the head of a TLS record of 16 KiB, and then a single byte of it now and then. */
    private static void drip(ServerSocket server) {
        try (Socket asked = server.accept()) {
            asked.getOutputStream().write(new byte[] {0x16, 3, 3, 0x40, 0});
            while (true) {
                asked.getOutputStream().write(1);
                TimeUnit.MILLISECONDS.sleep(50);
            }
        } catch (IOException | InterruptedException e) {
            return;
        }
    }

    @Test
    void filesThatCannotBeUsedAreNamed() throws Exception {
        assertNamed(client.cert(), server.key(), authority.ca(), "is not the key of the certificate");
        assertNamed(directory.resolve("none.pem"), client.key(), authority.ca(), "none.pem: no such file");
        assertNamed(client.cert(), client.cert(), authority.ca(), "no PEM private key");
        assertNamed(client.cert(), client.key(), client.key(), "-key.pem: ");
    }

    private static void assertNamed(Path cert, Path key, Path ca, String words) {
        AgentAddress address = new AgentAddress("db1", 2390);
        TlsFilesException unusable =
                assertThrows(TlsFilesException.class, () -> new TlsTransport(address, cert, key, ca));
        assertTrue(String.valueOf(unusable.getMessage()).contains(words), unusable.getMessage());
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
    void anAddressIsReadAsPeopleWriteIt(String text, String address) {
        assertEquals(address, AgentAddress.parse(text).toString());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", ":2390", "db1:", "db1:x", "db1:0", "db1:65536", "https://db1:2390", "[::1", "a b"})
    void whatIsNoAddressIsRefused(String text) {
        assertThrows(IllegalArgumentException.class, () -> AgentAddress.parse(text));
    }
}
