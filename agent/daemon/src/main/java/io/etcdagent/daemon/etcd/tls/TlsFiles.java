package io.etcdagent.daemon.etcd.tls;

import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The PEM files for the agent's TLS connections to etcd.
 *
 * @param ca the CAs that sign the server certificates
 * @param cert the client certificate and its intermediates; empty if etcd requires none
 * @param key the private key; present if and only if {@code cert} is
 */
public record TlsFiles(Path ca, Optional<Path> cert, Optional<Path> key) {

    public TlsFiles {
        if (cert.isPresent() != key.isPresent()) {
            throw new IllegalArgumentException("the client certificate and key must be set together, but got only "
                    + cert.or(() -> key).orElseThrow());
        }
    }

    List<Path> all() {
        return Stream.of(cert, key, Optional.of(ca)).flatMap(Optional::stream).toList();
    }
}
