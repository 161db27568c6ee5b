package io.etcdagent.daemon.etcd;

import io.etcdagent.protocol.tls.TlsFilesException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * The certificates in a file: either CAs, each of which counts for itself, or one certificate followed by its
 * intermediates.
 *
 * @param certificates in file order; empty if the file cannot be read
 * @param readError why the file cannot be read, for operators
 */
public record CertificateFile(Path file, List<CertificateInfo> certificates, Optional<String> readError) {

    public static CertificateFile read(Path file) {
        try {
            return new CertificateFile(file, CertificateInfo.read(file), Optional.empty());
        } catch (TlsFilesException e) {
            return new CertificateFile(file, List.of(), Optional.of(String.valueOf(e.getMessage())));
        }
    }

    /** The certificate that is presented to others, or the first CA; empty if the file cannot be read. */
    public Optional<CertificateInfo> first() {
        return certificates.stream().findFirst();
    }

    /** When the file becomes useless: when its certificate expires or, for CAs, when the last of them does. */
    public Optional<Instant> expiry() {
        return first().filter(CertificateInfo::trustAnchor).isPresent()
                ? certificates.stream().map(CertificateInfo::notAfter).max(Comparator.naturalOrder())
                : first().map(CertificateInfo::notAfter);
    }
}
