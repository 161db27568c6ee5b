package io.etcdagent.daemon.etcd.tls;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.TestCertificates;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class CertificateInfoTest {

    @TempDir
    private Path directory;

    @Test
    void read_returnsSubjectHostsAndUsage() throws Exception {
        Path file = TestCertificates.create(directory)
                .issue("node1", List.of("IP:10.0.0.1", "DNS:etcd.example", "IP:fd00::1"))
                .certificate();

        CertificateInfo info = CertificateInfo.read(file).get(0);

        assertEquals("CN=node1", info.subject());
        assertEquals(Set.of("10.0.0.1", "etcd.example", "fd00:0:0:0:0:0:0:1"), Set.copyOf(info.hosts()));
        assertTrue(info.clientAuthentication());
        assertTrue(info.matchesHost("[fd00::1]"));
    }

    @Test
    void matchesHost_addressListedAsDnsName_isFalse() throws Exception {
        Path file = TestCertificates.create(directory)
                .issue("node1", List.of("DNS:10.0.0.1"))
                .certificate();

        assertFalse(CertificateInfo.read(file).get(0).matchesHost("10.0.0.1"));
    }

    @ParameterizedTest
    @CsvSource({
        "serverAuth, true, false",
        "clientAuth, false, true",
        "'serverAuth,clientAuth', true, true",
        "anyExtendedKeyUsage, true, true",
        "'', true, true",
    })
    void read_extendedKeyUsage_determinesAllowedRoles(String usages, boolean server, boolean client) throws Exception {
        Path file = directory.resolve("cert.pem");
        List<String> options = usages.isEmpty() ? List.of() : List.of("-addext", "extendedKeyUsage=" + usages);
        List<String> command = new ArrayList<>(List.of("openssl", "req", "-x509", "-nodes", "-newkey", "ec"));
        command.addAll(List.of("-pkeyopt", "ec_paramgen_curve:P-256", "-subj", "/O=x/CN=a\\,b"));
        command.addAll(List.of("-keyout", directory.resolve("key.pem").toString(), "-out", file.toString()));
        command.addAll(options);
        Commands.run(command);

        CertificateInfo info = CertificateInfo.read(file).get(0);
        assertEquals(server, info.serverAuthentication());
        assertEquals(client, info.clientAuthentication());
        assertEquals(List.of(), info.hosts());
    }

    @ParameterizedTest
    @CsvSource({
        "10.0.0.1, true",
        "10.0.0.2, false",
        "[::1], true",
        "[0:0:0:0:0:0:0:1], true",
        "a.example, true",
        "A.Example, true",
        "x.star.example, true",
        "star.example, false",
        "x.y.star.example, false",
        "example, false",
        "a.example., true",
        "x_1.star.example, true",
        ".star.example, false",
        "[::ffff:10.0.0.1], true",
    })
    void matchesHost_followsRfc6125(String host, boolean matches) {
        CertificateInfo info = new CertificateInfo(
                "CN=b.example",
                false,
                Instant.EPOCH,
                Instant.EPOCH,
                List.of("10.0.0.1", "0:0:0:0:0:0:0:1", "a.example", "*.star.example"),
                true,
                true);

        assertEquals(matches, info.matchesHost(host));
    }
}
