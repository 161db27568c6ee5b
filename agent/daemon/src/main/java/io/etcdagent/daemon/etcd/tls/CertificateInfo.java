package io.etcdagent.daemon.etcd.tls;

import io.etcdagent.daemon.host.certificates.AgentPem;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.nio.file.Path;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;

/**
 * The attributes of an X.509 certificate that the agent checks.
 *
 * @param subject the RFC 2253 distinguished name, or the serial number if the subject is empty
 * @param trustAnchor whether the certificate is a CA, is self-signed, or predates X.509 v3
 * @param hosts the DNS and IP subject alternative names, without brackets
 * @param serverAuthentication whether the extended key usage is absent or includes serverAuth
 * @param clientAuthentication whether the extended key usage is absent or includes clientAuth
 */
public record CertificateInfo(
        String subject,
        boolean trustAnchor,
        Instant notBefore,
        Instant notAfter,
        List<String> hosts,
        boolean serverAuthentication,
        boolean clientAuthentication) {

    /** The first X.509 version with extensions, which a certificate needs to be marked as a CA (RFC 5280, 4.1.2.1). */
    static final int VERSION_WITH_EXTENSIONS = 3;

    /** Returns the certificates of a PEM file in file order. The list is never empty. */
    static List<CertificateInfo> read(Path file) throws TlsFilesException {
        List<CertificateInfo> certificates = new ArrayList<>();
        try {
            for (X509Certificate certificate : AgentPem.of(file).certificates()) {
                certificates.add(of(certificate));
            }
            return certificates;
        } catch (CertificateParsingException e) {
            throw new TlsFilesException(file, "invalid certificate: " + e.getMessage(), e);
        }
    }

    private static CertificateInfo of(X509Certificate certificate) throws CertificateParsingException {
        String subject = certificate.getSubjectX500Principal().getName();
        return new CertificateInfo(
                subject.isEmpty() ? "serial " + certificate.getSerialNumber().toString(16) : subject,
                isTrustAnchor(certificate),
                certificate.getNotBefore().toInstant(),
                certificate.getNotAfter().toInstant(),
                AlternativeNames.hosts(certificate),
                Purpose.SERVER.isAllowedBy(certificate),
                Purpose.CLIENT.isAllowedBy(certificate));
    }

    private static boolean isTrustAnchor(X509Certificate certificate) {
        return certificate.getVersion() < VERSION_WITH_EXTENSIONS
                || certificate.getBasicConstraints() >= 0
                || certificate.getIssuerX500Principal().equals(certificate.getSubjectX500Principal());
    }

    /** Returns whether the certificate is valid for the host of a URL, by the same rule as in a handshake. */
    public boolean matchesHost(String host) {
        return AlternativeNames.matches(hosts, host);
    }
}
