package io.etcdagent.daemon.etcd;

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
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class CurrentTlsTest {

    private static TestCertificates authority;
    private static IssuedCertificate client;

    @TempDir
    private Path directory;

    @BeforeAll
    static void issue(@TempDir Path pki) {
        authority = TestCertificates.create(pki);
        client = authority.issue("client", List.of("DNS:client"));
    }

    private static void openssl(String... arguments) {
        List<String> command = new ArrayList<>(List.of("openssl"));
        command.addAll(List.of(arguments));
        Commands.run(command);
    }

    private static void assertRefused(Path ca, Path key, String why) {
        TlsFiles files = new TlsFiles(ca, Optional.of(client.certificate()), Optional.of(key));
        TlsFilesException refused = assertThrows(TlsFilesException.class, () -> CurrentTls.contextOf(files));
        assertTrue(String.valueOf(refused.getMessage()).startsWith(why), refused.getMessage());
    }

    private Path write(String name, String content) throws IOException {
        return Files.writeString(directory.resolve(name), content);
    }

    /**
     * A long key that follows its parameters in the file, and a key of a new kind. {@code TlsTransportTest} covers the
     * usual ones.
     */
    @ParameterizedTest
    @ValueSource(strings = {"ecparam -name secp521r1 -genkey", "genpkey -algorithm ed25519"})
    void readsKeysAsOpensslWritesThem(String made) throws Exception {
        Path key = directory.resolve("key.pem");
        Path certificate = directory.resolve("certificate.pem");
        openssl((made + " -out " + key).split(" ", -1));
        openssl("req", "-x509", "-new", "-key", key.toString(), "-subj", "/CN=a", "-out", certificate.toString());
        assertTrue(CurrentTls.contextOf(new TlsFiles(authority.ca(), Optional.of(certificate), Optional.of(key)))
                .isClient());
    }

    @Test
    void readsCertificateAndKeyFromOneFileAsEtcdDoes() throws Exception {
        Path both = write("both.pem", Files.readString(client.key()) + Files.readString(client.certificate()));
        assertTrue(CurrentTls.contextOf(new TlsFiles(authority.ca(), Optional.of(both), Optional.of(both)))
                .isClient());
    }

    @Test
    void anAuthorityThatCannotBeReadIsNamed() throws IOException {
        String certificate = Files.readString(authority.ca());
        assertRefused(directory, client.key(), directory + ": cannot be read: ");
        Path empty = write("empty.pem", "");
        assertRefused(empty, client.key(), empty + ": no PEM certificate in it");
        Path cut = write("cut.pem", certificate.substring(0, certificate.length() / 2));
        assertRefused(cut, client.key(), cut + ": not a readable PEM certificate: ");
    }

    @Test
    void aKeyThatCannotBeUsedIsNamed() throws IOException {
        Path rsa = directory.resolve("rsa.pem");
        openssl("genpkey", "-algorithm", "RSA", "-out", rsa.toString());
        assertRefused(authority.ca(), rsa, rsa + ": is not the key of the certificate in " + client.certificate());
        for (String kind : List.of("", "RSA ", "EC ", "DSA ")) {
            Path garbled = write(
                    "garbled.pem",
                    "-----BEGIN " + kind + "PRIVATE KEY-----\nMIIB\n-----END " + kind + "PRIVATE KEY-----\n");
            assertRefused(authority.ca(), garbled, garbled + ": not a readable private key");
        }
        Path modern = directory.resolve("modern.pem");
        Path old = directory.resolve("old.pem");
        String in = client.key().toString();
        openssl("pkcs8", "-topk8", "-in", in, "-passout", "pass:x", "-out", modern.toString());
        openssl("ec", "-in", in, "-aes128", "-passout", "pass:x", "-out", old.toString());
        for (Path key : List.of(modern, old)) {
            assertRefused(authority.ca(), key, key + ": the private key has a passphrase");
        }
    }

    @Test
    void filesAreReadOnceTheyAreThereAndAgainOnlyWhenTheyHaveChanged() throws IOException {
        AtomicLong clock = new AtomicLong();
        long later = Duration.ofSeconds(2).toNanos();
        Path key = directory.resolve("key.pem");
        CurrentTls tls = new CurrentTls(
                new TlsFiles(authority.ca(), Optional.of(client.certificate()), Optional.of(key)), clock::get);
        assertThrows(IllegalArgumentException.class, tls::context);
        assertEquals(Optional.of(key + ": no such file"), tls.fault());

        Files.copy(client.key(), key);
        clock.addAndGet(later);
        assertTrue(tls.context().isClient());
        assertEquals(Optional.empty(), tls.fault());

        long generation = tls.generation();
        clock.addAndGet(later);
        assertEquals(generation, tls.generation());
    }

    @Test
    void aCertificateWithoutItsKeyIsRefused() {
        assertThrows(
                IllegalArgumentException.class,
                () -> new TlsFiles(authority.ca(), Optional.of(client.certificate()), Optional.empty()));
    }
}
