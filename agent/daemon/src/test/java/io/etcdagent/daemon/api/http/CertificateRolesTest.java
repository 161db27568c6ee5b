package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.certificates.CertificateNames.Kind;
import io.etcdagent.protocol.tls.PemFile;
import io.etcdagent.protocol.tls.TlsFilesException;
import io.etcdagent.testkit.TestCertificates;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests how certificate names are matched. The name syntax is covered by the configuration tests. */
class CertificateRolesTest {

    @TempDir
    private static Path directory;

    private static TestCertificates authority;

    @BeforeAll
    static void createAuthority() {
        authority = TestCertificates.create(directory);
    }

    private static X509Certificate certificate(String subject, String... subjectAltNames) throws TlsFilesException {
        return new PemFile(authority
                        .issueWithSubject(subject, "client", List.of(subjectAltNames))
                        .certificate())
                .certificates()
                .get(0);
    }

    private static boolean matches(String name, X509Certificate certificate) {
        CertificateRoles roles = new CertificateRoles(CertificateRoles.Name.parseList(name), List.of(), List.of());
        return roles.resolve(certificate).role() == Role.OBSERVE;
    }

    @Test
    void resolve_matchesEachNameKindInItsOwnField() throws Exception {
        X509Certificate certificate = certificate(
                "/O=example/CN=The Controller",
                "DNS:Ctl.example.org",
                "URI:spiffe://example/ctl",
                "IP:10.0.0.9",
                "IP:fd00::9",
                "email:ops@example.org");
        for (String name : List.of(
                "cn:The Controller",
                "dns:ctl.example.org",
                "uri:spiffe://example/ctl",
                "ip:10.0.0.9",
                "ip:fd00:0:0:0:0:0:0:9",
                "email:ops@example.org")) {
            assertTrue(matches(name, certificate), name);
        }
        for (String name : List.of(
                "cn:the controller",
                "cn:ctl.example.org",
                "dns:example.org",
                "dns:The",
                "uri:spiffe://example/ctl/",
                "ip:10.0.0.90",
                "email:ops@example.com")) {
            assertFalse(matches(name, certificate), name);
        }
    }

    @Test
    void resolve_wildcardCertificate_doesNotMatch() throws Exception {
        assertFalse(matches("dns:ctl.example.org", certificate("/CN=x", "DNS:*.example.org")));
    }

    @Test
    void resolve_lookalikeSubject_doesNotMatch() throws Exception {
        for (String subject : List.of(
                "/CN=operator,CN=x", "/O=a,CN=operator", "/CN=OPERATOR", "/CN=operator ", "/CN=operator/CN=operator")) {
            assertFalse(matches("cn:operator", certificate(subject, "DNS:x")), subject);
        }
    }

    @Test
    void resolve_severalMatches_returnsHighestRole() throws Exception {
        CertificateRoles roles = new CertificateRoles(
                CertificateRoles.Name.parseList("cn:a, dns:b.example"),
                CertificateRoles.Name.parseList("dns:b.example"),
                CertificateRoles.Name.parseList("cn:c"));
        X509Certificate certificate = certificate("/CN=a", "DNS:b.example");
        assertEquals(
                new CertificateRoles.Grant(Role.INSPECT, Optional.of(new CertificateRoles.Name(Kind.DNS, "b.example"))),
                roles.resolve(certificate));
    }
}
