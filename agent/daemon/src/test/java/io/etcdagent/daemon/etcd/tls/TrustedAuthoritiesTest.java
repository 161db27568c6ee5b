package io.etcdagent.daemon.etcd.tls;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.tls.ChainDraft.PemFiles;
import io.etcdagent.daemon.host.certificates.AgentPem;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.FieldSource;

/** Tests the reason for each refusal. {@link EtcdctlComparisonIT} tests that etcdctl decides the same. */
class TrustedAuthoritiesTest {

    @TempDir
    private static Path directory;

    private static Optional<InvalidCertificateException> verify(Variation variation) throws Exception {
        ChainDraft chain = new ChainDraft("node", "127.0.0.1");
        variation.change().accept(chain);
        PemFiles files = chain.write(directory);
        try {
            TrustedAuthorities.read(List.of(files.ca()))
                    .verifyServer(AgentPem.of(files.certificate()).certificates(), chain.host, Instant.now());
            return Optional.empty();
        } catch (InvalidCertificateException e) {
            return Optional.of(e);
        }
    }

    @ParameterizedTest
    @FieldSource("io.etcdagent.daemon.etcd.tls.Variation#ALL")
    @Tag("ci")
    void verifyServer_variation_hasItsReason(Variation variation) throws Exception {
        Optional<InvalidCertificateException> refusal = verify(variation);

        assertEquals(variation.refusal(), refusal.map(InvalidCertificateException::reason), variation + ": " + refusal);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            no digitalSignature |
            underscore          |
            other name          | does not match the host name node.etcd.test: it is valid for other.etcd.test
            only common name    | does not match the host name node.etcd.test: it has no usable subject alternative name
            root for code       | depends on the CA 'CN=node root', which lacks the extended key usage serverAuth
            name not permitted  | depends on the CA 'CN=node root', which may not sign for the name node.etcd.test
            """)
    void verifyServer_message_namesTheCause(String variation, String message) throws Exception {
        assertEquals(
                Optional.ofNullable(message), verify(Variation.named(variation)).map(Throwable::getMessage));
    }
}
