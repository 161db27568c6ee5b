package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs the basic checks of a TLS scanner, using openssl to offer weak protocols and ciphers. */
class TlsProtocolsTest {

    /** A cipher list suffix that lowers the security level. Without it, openssl refuses to offer weak options. */
    private static final String ALLOW_WEAK = ":@SECLEVEL=0";

    /** All ciphers except the six allowed TLS 1.2 suites. */
    private static final String DISALLOWED_CIPHERS = "ALL:COMPLEMENTOFALL:!ECDHE+AESGCM:!ECDHE+CHACHA20";

    @TempDir
    private Path directory;

    private TlsListenerFixture server;
    private IssuedCertificate operator;

    @BeforeEach
    void open() throws Exception {
        server = TlsListenerFixture.start(directory);
        operator = server.operator();
    }

    @AfterEach
    void close() throws Exception {
        server.close();
    }

    /** Runs openssl s_client with the given input, and returns its output up to the stop marker, if any. */
    private String connect(String input, String stopMarker, String... options)
            throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(List.of("openssl", "s_client", "-ign_eof"));
        command.addAll(List.of("-connect", server.address.getHostString() + ":" + server.address.getPort()));
        command.addAll(List.of("-CAfile", server.authority.ca().toString()));
        command.addAll(List.of("-cert", operator.certificate().toString()));
        command.addAll(List.of("-key", operator.key().toString()));
        command.addAll(List.of(options));
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        try {
            send(process.getOutputStream(), input);
            StringBuilder output = new StringBuilder();
            byte[] buffer = new byte[4096];
            int count = process.getInputStream().read(buffer);
            while (count > 0) {
                output.append(new String(buffer, 0, count, StandardCharsets.ISO_8859_1));
                count = !stopMarker.isEmpty() && output.indexOf(stopMarker) >= 0
                        ? -1
                        : process.getInputStream().read(buffer);
            }
            return output.toString();
        } finally {
            process.destroyForcibly();
            assertTrue(process.waitFor(60, TimeUnit.SECONDS));
        }
    }

    /** Writes to openssl's stdin. Tolerates a broken pipe, because openssl exits as soon as the handshake fails. */
    private static void send(OutputStream stdin, String text) {
        try {
            stdin.write(text.getBytes(StandardCharsets.US_ASCII));
            stdin.flush();
        } catch (IOException e) {
            assertTrue(String.valueOf(e.getMessage()).contains("Broken pipe"), e::toString);
        }
    }

    private String probe(String... options) throws IOException, InterruptedException {
        return connect(TlsClient.get("/livez"), "\nok\n", options);
    }

    @ParameterizedTest
    @ValueSource(strings = {"-tls1_2", "-tls1_3"})
    void tls12And13_areAcceptedWithoutCompression(String protocol) throws Exception {
        String output = probe(protocol);

        assertTrue(output.contains("HTTP/1.1 200 OK"), output);
        assertTrue(output.contains("Compression: NONE"), output);
        assertTrue(output.contains("Verify return code: 0 (ok)"), output);
    }

    @ParameterizedTest
    @ValueSource(strings = {"-tls1", "-tls1_1"})
    void olderProtocols_areRejected(String protocol) throws Exception {
        String output = probe(protocol, "-cipher", "ALL" + ALLOW_WEAK);

        assertFalse(output.contains("HTTP/1.1"), output);
        assertTrue(output.contains("alert protocol version"), output);
    }

    @Test
    void disallowedCiphers_areRejectedForEcAndRsaKeys() throws Exception {
        assertDisallowedCiphersRejected();
        List<String> names = List.of("IP:" + server.address.getHostString());
        server.installCertificate(server.authority.issueWithRsaKey("rsa", names));
        Await.until(
                "the RSA certificate is served",
                TlsListenerFixture.TIMEOUT,
                () -> probe("-tls1_2", "-cipher", "aRSA").contains("HTTP/1.1 200"));
        assertDisallowedCiphersRejected();
    }

    private void assertDisallowedCiphersRejected() throws IOException, InterruptedException {
        String output = probe("-tls1_2", "-cipher", DISALLOWED_CIPHERS + ALLOW_WEAK);

        assertFalse(output.contains("HTTP/1.1"), output);
        assertTrue(output.contains("alert handshake failure"), output);
    }

    @Test
    void cipherOrder_prefersAes() throws Exception {
        String output = probe("-tls1_2", "-cipher", "ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-ECDSA-AES256-GCM-SHA384");

        assertTrue(output.contains("Cipher is ECDHE-ECDSA-AES256-GCM-SHA384"), output);
    }

    @Test
    void renegotiation_isRejected() throws Exception {
        String output = connect("R\n", "", "-tls1_2", "-no_ign_eof");

        assertTrue(output.contains("RENEGOTIATING"), output);
        assertTrue(output.contains("handshake failure") || output.contains("no renegotiation"), output);
    }
}
