package io.etcdagent.daemon.http;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.TestCertificates.Issued;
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

/** Tests what TLS scanners check first. It uses openssl, which can be told to offer weak options. */
class TlsScanTest {

    /** Without this, openssl itself refuses weak options. */
    private static final String WEAK_TOO = ":@SECLEVEL=0";

    /** All ciphers of this openssl, except the six suites of TLS 1.2 that are allowed. */
    private static final String ALL_OTHERS = "ALL:COMPLEMENTOFALL:!ECDHE+AESGCM:!ECDHE+CHACHA20";

    @TempDir
    private Path directory;

    private RunningRemote running;
    private Issued operator;

    @BeforeEach
    void open() throws Exception {
        running = RunningRemote.in(directory);
        operator = running.operator();
    }

    @AfterEach
    void close() throws Exception {
        running.close();
    }

    /** Runs openssl, which sends this text once it is connected, and returns its output. */
    private String connect(String sent, String until, String... options) throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(List.of("openssl", "s_client", "-ign_eof"));
        command.addAll(List.of("-connect", running.address.getHostString() + ":" + running.address.getPort()));
        command.addAll(List.of("-CAfile", running.authority.ca().toString()));
        command.addAll(List.of("-cert", operator.certificate().toString()));
        command.addAll(List.of("-key", operator.key().toString()));
        command.addAll(List.of(options));
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        try {
            send(process.getOutputStream(), sent);
            StringBuilder output = new StringBuilder();
            byte[] buffer = new byte[4096];
            int count = process.getInputStream().read(buffer);
            while (count > 0) {
                output.append(new String(buffer, 0, count, StandardCharsets.ISO_8859_1));
                count = !until.isEmpty() && output.indexOf(until) >= 0
                        ? -1
                        : process.getInputStream().read(buffer);
            }
            return output.toString();
        } finally {
            process.destroyForcibly();
            assertTrue(process.waitFor(60, TimeUnit.SECONDS));
        }
    }

    /** If the handshake failed, openssl has ended already, and its output says why. */
    private static void send(OutputStream input, String text) {
        try {
            input.write(text.getBytes(StandardCharsets.US_ASCII));
            input.flush();
        } catch (IOException e) {
            assertTrue(String.valueOf(e.getMessage()).contains("Broken pipe"), e::toString);
        }
    }

    private String ask(String... options) throws IOException, InterruptedException {
        return connect(TlsClient.get("/livez"), "\nok\n", options);
    }

    @ParameterizedTest
    @ValueSource(strings = {"-tls1_2", "-tls1_3"})
    void theNewestTwoProtocolsAreSpokenWithoutCompression(String protocol) throws Exception {
        String output = ask(protocol);

        assertTrue(output.contains("HTTP/1.1 200 OK"), output);
        assertTrue(output.contains("Compression: NONE"), output);
        assertTrue(output.contains("Verify return code: 0 (ok)"), output);
    }

    @ParameterizedTest
    @ValueSource(strings = {"-tls1", "-tls1_1"})
    void olderProtocolsAreRefused(String protocol) throws Exception {
        String output = ask(protocol, "-cipher", "ALL" + WEAK_TOO);

        assertFalse(output.contains("HTTP/1.1"), output);
        assertTrue(output.contains("alert protocol version"), output);
    }

    @Test
    void everyOtherCipherIsRefusedWhateverTheKeyOfTheServer() throws Exception {
        assertOthersAreRefused();
        List<String> names = List.of("IP:" + running.address.getHostString());
        running.show(running.authority.issueWithRsaKey("rsa", names));
        Await.until(
                "the RSA certificate is shown",
                RunningRemote.SOON,
                () -> ask("-tls1_2", "-cipher", "aRSA").contains("HTTP/1.1 200"));
        assertOthersAreRefused();
    }

    private void assertOthersAreRefused() throws IOException, InterruptedException {
        String output = ask("-tls1_2", "-cipher", ALL_OTHERS + WEAK_TOO);

        assertFalse(output.contains("HTTP/1.1"), output);
        assertTrue(output.contains("alert handshake failure"), output);
    }

    @Test
    void listenerPrefersTheFastestCipher() throws Exception {
        String output = ask("-tls1_2", "-cipher", "ECDHE-ECDSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305");

        assertTrue(output.contains("Cipher is ECDHE-ECDSA-CHACHA20-POLY1305"), output);
    }

    @Test
    void renegotiationIsRefused() throws Exception {
        String output = connect("R\n", "", "-tls1_2", "-no_ign_eof");

        assertTrue(output.contains("RENEGOTIATING"), output);
        assertTrue(output.contains("handshake failure") || output.contains("no renegotiation"), output);
    }
}
