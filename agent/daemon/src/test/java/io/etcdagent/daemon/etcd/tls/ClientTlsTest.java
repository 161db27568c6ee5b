package io.etcdagent.daemon.etcd.tls;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.tls.TlsFilesException;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ClientTlsTest {

    private static TestCertificates certificates;
    private static IssuedCertificate client;

    @TempDir
    private Path directory;

    @BeforeAll
    static void createCertificates(@TempDir Path pki) {
        certificates = TestCertificates.create(pki);
        client = certificates.issue("client", List.of("DNS:client"));
    }

    private static void openssl(String... arguments) {
        List<String> command = new ArrayList<>(List.of("openssl"));
        command.addAll(List.of(arguments));
        Commands.run(command);
    }

    private static void assertRejected(Path ca, Path key, String expectedPrefix) {
        TlsFiles files = new TlsFiles(ca, Optional.of(client.certificate()), Optional.of(key));
        TlsFilesException e = assertThrows(TlsFilesException.class, () -> ClientTls.createContext(files));
        assertTrue(String.valueOf(e.getMessage()).startsWith(expectedPrefix), e.getMessage());
    }

    private Path write(String name, String content) throws IOException {
        return Files.writeString(directory.resolve(name), content);
    }

    /**
     * Covers a P-521 key preceded by EC parameters, and Ed25519. {@code TlsTransportTest} covers the common key types.
     */
    @ParameterizedTest
    @ValueSource(strings = {"ecparam -name secp521r1 -genkey", "genpkey -algorithm ed25519"})
    void createContext_lessCommonKeyTypes_areSupported(String keyCommand) throws Exception {
        Path key = directory.resolve("key.pem");
        Path certificate = directory.resolve("certificate.pem");
        openssl((keyCommand + " -out " + key).split(" ", -1));
        openssl("req", "-x509", "-new", "-key", key.toString(), "-subj", "/CN=a", "-out", certificate.toString());
        assertTrue(ClientTls.createContext(new TlsFiles(certificates.ca(), Optional.of(certificate), Optional.of(key)))
                .isClient());
    }

    @Test
    void createContext_certificateAndKeyInOneFile_isSupported() throws Exception {
        Path combined = write("combined.pem", Files.readString(client.key()) + Files.readString(client.certificate()));
        assertTrue(
                ClientTls.createContext(new TlsFiles(certificates.ca(), Optional.of(combined), Optional.of(combined)))
                        .isClient());
    }

    @Test
    void createContext_invalidCaFile_namesTheFile() throws IOException {
        String certificate = Files.readString(certificates.ca());
        assertRejected(directory, client.key(), directory + ": read failed: ");
        Path empty = write("empty.pem", "");
        assertRejected(empty, client.key(), empty + ": no PEM certificate found");
        Path truncated = write("truncated.pem", certificate.substring(0, certificate.length() / 2));
        assertRejected(truncated, client.key(), truncated + ": invalid PEM certificate: ");
    }

    @Test
    void createContext_invalidKey_namesTheFile() throws IOException {
        Path rsa = directory.resolve("rsa.pem");
        openssl("genpkey", "-algorithm", "RSA", "-out", rsa.toString());
        assertRejected(
                certificates.ca(),
                rsa,
                rsa + ": private key does not match the certificate in " + client.certificate());
        for (String kind : List.of("", "RSA ", "EC ", "DSA ")) {
            Path garbled = write(
                    "garbled.pem",
                    "-----BEGIN " + kind + "PRIVATE KEY-----\nMIIB\n-----END " + kind + "PRIVATE KEY-----\n");
            assertRejected(certificates.ca(), garbled, garbled + ": invalid private key");
        }
        Path pkcs8 = directory.resolve("pkcs8.pem");
        Path legacy = directory.resolve("legacy.pem");
        String keyPath = client.key().toString();
        openssl("pkcs8", "-topk8", "-in", keyPath, "-passout", "pass:x", "-out", pkcs8.toString());
        openssl("ec", "-in", keyPath, "-aes128", "-passout", "pass:x", "-out", legacy.toString());
        for (Path key : List.of(pkcs8, legacy)) {
            assertRejected(certificates.ca(), key, key + ": encrypted private keys are not supported");
        }
    }

    @Test
    void context_pathsChange_followsThemWithNewGeneration() {
        AtomicReference<Optional<TlsFiles>> files = new AtomicReference<>(Optional.empty());
        ClientTls tls = new ClientTls(files::get, () -> 0);
        assertThrows(IllegalArgumentException.class, tls::context);
        List<Long> generations = new ArrayList<>(List.of(tls.generation()));

        files.set(Optional.of(new TlsFiles(certificates.ca(), Optional.empty(), Optional.empty())));
        assertTrue(tls.context().isClient());
        generations.add(tls.generation());

        Path missing = directory.resolve("missing.pem");
        files.set(Optional.of(new TlsFiles(missing, Optional.empty(), Optional.empty())));
        assertEquals(Optional.of(missing + ": no such file"), tls.error());
        generations.add(tls.generation());

        files.set(Optional.empty());
        assertEquals(Optional.empty(), tls.error());
        generations.add(tls.generation());
        assertEquals(generations.stream().sorted().distinct().toList(), generations);
    }

    @Test
    void context_loadsFilesWhenPresentAndReloadsOnlyOnChange() throws IOException {
        AtomicLong clock = new AtomicLong();
        long checkInterval = Duration.ofSeconds(2).toNanos();
        Path key = directory.resolve("key.pem");
        ClientTls tls = new ClientTls(
                () -> Optional.of(new TlsFiles(certificates.ca(), Optional.of(client.certificate()), Optional.of(key))),
                clock::get);
        assertThrows(IllegalArgumentException.class, tls::context);
        assertEquals(Optional.of(key + ": no such file"), tls.error());

        Files.copy(client.key(), key);
        clock.addAndGet(checkInterval);
        assertTrue(tls.context().isClient());
        assertEquals(Optional.empty(), tls.error());

        long generation = tls.generation();
        clock.addAndGet(checkInterval);
        assertEquals(generation, tls.generation());
    }

    @Test
    void tlsFiles_certificateWithoutKey_isRejected() {
        assertThrows(
                IllegalArgumentException.class,
                () -> new TlsFiles(certificates.ca(), Optional.of(client.certificate()), Optional.empty()));
    }
}
