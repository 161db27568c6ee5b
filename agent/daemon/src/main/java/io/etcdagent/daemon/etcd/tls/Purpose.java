package io.etcdagent.daemon.etcd.tls;

import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.List;

/** The side of a TLS connection for which a certificate is used. */
public enum Purpose {
    SERVER("serverAuth", "1.3.6.1.5.5.7.3.1"),
    CLIENT("clientAuth", "1.3.6.1.5.5.7.3.2");

    private static final String ANY_EXTENDED_KEY_USAGE = "2.5.29.37.0";

    private final String usageName;
    private final String oid;

    Purpose(String usageName, String oid) {
        this.usageName = usageName;
        this.oid = oid;
    }

    /** Returns OpenSSL's name for the extended key usage. */
    String usageName() {
        return usageName;
    }

    /** Only the extended key usage counts. Unlike the JDK, Go ignores the key usage bits and Netscape's type. */
    boolean isAllowedBy(X509Certificate certificate) throws CertificateParsingException {
        List<String> usages = certificate.getExtendedKeyUsage();
        return usages == null || usages.isEmpty() || usages.contains(oid) || usages.contains(ANY_EXTENDED_KEY_USAGE);
    }
}
