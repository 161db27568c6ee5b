package io.etcdagent.daemon.etcd.tls;

import io.etcdagent.daemon.etcd.tls.CertificateDraft.Signed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;

/** A certificate with its CAs, and the CA file of the other side. It is valid until a {@link Variation} changes it. */
final class ChainDraft {

    /** What the CA file holds. */
    enum Trust {
        ROOT,
        ISSUER,
        LEAF,
        /** Only the certificates of {@link #addRootVersion}. */
        OTHER_VERSIONS
    }

    /** What follows the leaf in the certificate file. */
    enum Sent {
        INTERMEDIATES,
        NOTHING,
        ALL_REVERSED
    }

    /** The files of a chain. */
    record PemFiles(Path certificate, Path key, Path ca) {}

    final String address;
    final CertificateDraft leaf;
    final CertificateDraft root;

    /** The host that the client dials. */
    String host;

    Trust trust = Trust.ROOT;
    Sent sent = Sent.INTERMEDIATES;
    boolean selfSigned;

    private final String name;
    private final List<CertificateDraft> intermediates = new ArrayList<>();
    private final List<Consumer<CertificateDraft>> rootVersions = new ArrayList<>();

    /**
     * Creates a leaf that a root has signed.
     *
     * @param name sets the subjects apart from those of other chains
     * @param address the server's IP address
     */
    ChainDraft(String name, String address) {
        this.name = name;
        this.address = address;
        host = address;
        root = CertificateDraft.authority("/CN=" + name + " root", "root");
        leaf = new CertificateDraft("/CN=" + name, "leaf")
                .set("basicConstraints", "CA:FALSE")
                .set("keyUsage", "critical,digitalSignature,keyEncipherment")
                .set("extendedKeyUsage", "serverAuth,clientAuth")
                .set("subjectAltName", "DNS:node.etcd.test,IP:" + address);
    }

    /** Sets the host that is dialed, and the alternative names of the leaf. */
    void dial(String newHost, String names) {
        host = newHost;
        leaf.set("subjectAltName", names);
    }

    /** Adds a CA directly above the leaf. It inherits the type of key, on which the leaf's signature may depend. */
    CertificateDraft addIntermediate() {
        String level = "intermediate" + intermediates.size();
        CertificateDraft intermediate = CertificateDraft.authority("/CN=" + name + " " + level, level);
        if (!intermediates.isEmpty()) {
            intermediate.keyType = intermediates.get(intermediates.size() - 1).keyType;
        }
        intermediates.add(intermediate);
        return intermediate;
    }

    /** Puts a changed copy of the root at the start of the CA file. That copy has signed nothing. */
    void addRootVersion(Consumer<CertificateDraft> change) {
        rootVersions.add(change);
    }

    void replaceRoot(Consumer<CertificateDraft> change) {
        addRootVersion(change);
        trust = Trust.OTHER_VERSIONS;
    }

    PemFiles write(Path directory) throws IOException {
        List<Signed> authorities = new ArrayList<>(List.of(root.sign(directory, null)));
        for (CertificateDraft intermediate : intermediates) {
            authorities.add(0, intermediate.sign(directory, authorities.get(0)));
        }
        Signed signedLeaf = leaf.sign(directory, selfSigned ? null : authorities.get(0));

        List<Signed> trusted = new ArrayList<>();
        for (Consumer<CertificateDraft> change : rootVersions) {
            CertificateDraft version = root.copy();
            change.accept(version);
            trusted.add(version.sign(directory, null));
        }
        trusted.addAll(
                switch (trust) {
                    case ROOT -> List.of(authorities.get(intermediates.size()));
                    case ISSUER -> List.of(authorities.get(0));
                    case LEAF -> List.of(signedLeaf);
                    case OTHER_VERSIONS -> List.of();
                });

        List<Signed> presented = new ArrayList<>(
                switch (sent) {
                    case INTERMEDIATES -> authorities.subList(0, intermediates.size());
                    case NOTHING -> List.of();
                    case ALL_REVERSED -> authorities;
                });
        if (sent == Sent.ALL_REVERSED) {
            Collections.reverse(presented);
        }
        presented.add(0, signedLeaf);
        return new PemFiles(concatenate(presented, directory), signedLeaf.key(), concatenate(trusted, directory));
    }

    private Path concatenate(List<Signed> certificates, Path directory) throws IOException {
        StringBuilder text = new StringBuilder();
        for (Signed signed : certificates) {
            text.append(Files.readString(signed.certificate()));
        }
        return Files.writeString(Files.createTempFile(directory, name, ".pem"), text);
    }
}
