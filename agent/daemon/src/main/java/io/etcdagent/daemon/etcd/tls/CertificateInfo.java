package io.etcdagent.daemon.etcd.tls;

import io.etcdagent.daemon.host.certificates.AgentPem;
import io.etcdagent.daemon.host.certificates.CertificateNames;
import io.etcdagent.daemon.host.certificates.CertificateNames.Kind;
import io.etcdagent.protocol.tls.TlsFilesException;
import io.netty.util.NetUtil;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;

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

    private static final String SERVER_AUTHENTICATION = "1.3.6.1.5.5.7.3.1";
    private static final String CLIENT_AUTHENTICATION = "1.3.6.1.5.5.7.3.2";
    private static final String ANY_EXTENDED_KEY_USAGE = "2.5.29.37.0";

    /** The first X.509 version with extensions, which a certificate needs to be marked as a CA (RFC 5280, 4.1.2.1). */
    private static final int VERSION_WITH_EXTENSIONS = 3;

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
                hosts(certificate),
                allowsUsage(certificate, SERVER_AUTHENTICATION),
                allowsUsage(certificate, CLIENT_AUTHENTICATION));
    }

    private static boolean isTrustAnchor(X509Certificate certificate) {
        return certificate.getVersion() < VERSION_WITH_EXTENSIONS
                || certificate.getBasicConstraints() >= 0
                || certificate.getIssuerX500Principal().equals(certificate.getSubjectX500Principal());
    }

    /**
     * Returns whether any certificate in the file is signed by a CA in the CA file. Returns true if either file is
     * unreadable, because the code that loads the file reports that error.
     */
    public static boolean isSignedBy(Path certificateFile, Path caFile) {
        try {
            for (X509Certificate certificate : AgentPem.of(certificateFile).certificates()) {
                for (X509Certificate ca : AgentPem.of(caFile).certificates()) {
                    if (isSignedBy(certificate, ca)) {
                        return true;
                    }
                }
            }
            return false;
        } catch (TlsFilesException e) {
            return true;
        }
    }

    private static boolean isSignedBy(X509Certificate certificate, X509Certificate ca) {
        try {
            certificate.verify(ca.getPublicKey());
            return true;
        } catch (GeneralSecurityException e) {
            return false;
        }
    }

    private static boolean allowsUsage(X509Certificate certificate, String usageOid)
            throws CertificateParsingException {
        List<String> usages = certificate.getExtendedKeyUsage();
        return usages == null || usages.contains(usageOid) || usages.contains(ANY_EXTENDED_KEY_USAGE);
    }

    private static List<String> hosts(X509Certificate certificate) throws CertificateParsingException {
        List<String> hosts = new ArrayList<>(CertificateNames.of(certificate, Kind.DNS));
        hosts.addAll(CertificateNames.of(certificate, Kind.IP));
        return hosts;
    }

    /**
     * Returns whether the certificate is valid for the host of a URL (RFC 6125). An IP address must match an IP SAN,
     * and a wildcard matches exactly one label.
     */
    public boolean matchesHost(String host) {
        byte[] address = NetUtil.createByteArrayFromIpAddressString(host);
        if (address != null) {
            // Compare bytes, because an IPv6 address has many textual forms.
            return hosts.stream()
                    .anyMatch(name -> Arrays.equals(address, NetUtil.createByteArrayFromIpAddressString(name)));
        }
        String hostName = host.toLowerCase(Locale.ROOT);
        return hosts.stream().anyMatch(name -> matchesName(name.toLowerCase(Locale.ROOT), hostName));
    }

    private static boolean matchesName(String pattern, String hostName) {
        int dot = hostName.indexOf('.');
        boolean isWildcard = pattern.startsWith("*.") && dot > 0;
        return isWildcard ? pattern.substring(1).equals(hostName.substring(dot)) : pattern.equals(hostName);
    }
}
