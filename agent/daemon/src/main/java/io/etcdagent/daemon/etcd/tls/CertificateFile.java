package io.etcdagent.daemon.etcd.tls;

import io.etcdagent.protocol.tls.TlsFilesException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * The contents of a certificate file: either a bundle of independent CAs, or a leaf certificate followed by its
 * intermediates.
 *
 * @param certificates the certificates in file order; empty if the file is unreadable
 * @param readError the error message if the file is unreadable
 */
public record CertificateFile(Path file, List<CertificateInfo> certificates, Optional<String> readError) {

    public static CertificateFile read(Path file) {
        try {
            return new CertificateFile(file, CertificateInfo.read(file), Optional.empty());
        } catch (TlsFilesException e) {
            return new CertificateFile(file, List.of(), Optional.of(String.valueOf(e.getMessage())));
        }
    }

    /** Returns the leaf certificate or the first CA, or empty if the file is unreadable. */
    public Optional<CertificateInfo> first() {
        return certificates.stream().findFirst();
    }

    public boolean isCaBundle() {
        return first().filter(CertificateInfo::trustAnchor).isPresent();
    }

    /** Returns the expiry of the leaf certificate or, for a CA bundle, of the CA that expires last. */
    public Optional<Instant> expiry() {
        return isCaBundle()
                ? certificates.stream().map(CertificateInfo::notAfter).max(Comparator.naturalOrder())
                : first().map(CertificateInfo::notAfter);
    }
}
