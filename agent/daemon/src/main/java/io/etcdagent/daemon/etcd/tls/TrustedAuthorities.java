package io.etcdagent.daemon.etcd.tls;

import io.etcdagent.daemon.etcd.tls.InvalidCertificateException.Reason;
import io.etcdagent.daemon.host.certificates.AgentPem;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Queue;
import java.util.stream.Stream;

/**
 * The certificates of a CA file. This class alone decides whether etcd and etcdctl, which use Go's verifier, accept a
 * certificate with that file. Where versions of Go differ, it follows the latest.
 */
public record TrustedAuthorities(List<X509Certificate> certificates) {

    /** Go's own limit. It bounds the search through certificates that have signed each other. */
    private static final int MAX_SIGNATURE_CHECKS = 100;

    /** The most names that a message lists. */
    private static final int MAX_LISTED_HOSTS = 10;

    public static TrustedAuthorities read(List<Path> files) throws TlsFilesException {
        List<X509Certificate> certificates = new ArrayList<>();
        for (Path file : files) {
            certificates.addAll(AgentPem.of(file).certificates());
        }
        return new TrustedAuthorities(certificates);
    }

    /**
     * Verifies a server's certificate. The name comes last, so {@link Reason#WRONG_NAME} means that nothing else is wrong.
     *
     * @param host the host of the server's URL
     */
    void verifyServer(List<X509Certificate> presented, String host, Instant now) throws CertificateException {
        verify(presented, Purpose.SERVER, now);
        List<String> hosts = AlternativeNames.hosts(presented.get(0));
        if (!AlternativeNames.matches(hosts, host)) {
            throw new InvalidCertificateException(
                    Reason.WRONG_NAME, "does not match the host name " + host + ": " + describe(hosts));
        }
    }

    private static String describe(List<String> hosts) {
        if (hosts.isEmpty()) {
            return "it has no usable subject alternative name";
        }
        return "it is valid for "
                + String.join(", ", hosts.subList(0, Math.min(hosts.size(), MAX_LISTED_HOSTS)))
                + (hosts.size() > MAX_LISTED_HOSTS ? " and others" : "");
    }

    /**
     * Verifies everything but the name. One valid chain is enough.
     *
     * @param presented the certificate, followed by any others in any order
     */
    public void verify(List<X509Certificate> presented, Purpose purpose, Instant now)
            throws InvalidCertificateException {
        List<InvalidCertificateException> failures = new ArrayList<>();
        for (List<X509Certificate> chain : findChains(presented)) {
            try {
                new ChainRules(chain, now).check(purpose);
                return;
            } catch (InvalidCertificateException e) {
                failures.add(e);
            }
        }
        throw failures.stream()
                .min(Comparator.comparing(InvalidCertificateException::reason))
                .orElseGet(() -> new InvalidCertificateException(
                        Reason.UNKNOWN_AUTHORITY, "is not signed by a CA in the CA file"));
    }

    /**
     * Returns the chains of signatures that lead to a trusted certificate, valid or not. The JDK's search does not say
     * why it has discarded a chain.
     */
    private List<List<X509Certificate>> findChains(List<X509Certificate> presented) {
        List<X509Certificate> issuers = Stream.concat(certificates.stream(), presented.stream())
                .distinct()
                .toList();
        List<List<X509Certificate>> chains = new ArrayList<>();
        Queue<List<X509Certificate>> unfinished = new ArrayDeque<>(List.of(List.of(presented.get(0))));
        int signatureChecks = 0;
        while (!unfinished.isEmpty()) {
            List<X509Certificate> chain = unfinished.remove();
            X509Certificate last = chain.get(chain.size() - 1);
            if (certificates.contains(last)) {
                chains.add(chain);
                continue;
            }
            for (X509Certificate issuer : issuers) {
                if (namesAsIssuer(last, issuer)
                        && !chain.contains(issuer)
                        && signatureChecks++ < MAX_SIGNATURE_CHECKS
                        && isSignedBy(last, issuer)) {
                    unfinished.add(
                            Stream.concat(chain.stream(), Stream.of(issuer)).toList());
                }
            }
        }
        return chains;
    }

    /** Go compares the bytes, whereas the JDK ignores the case and the type of a string. */
    private static boolean namesAsIssuer(X509Certificate certificate, X509Certificate issuer) {
        return Arrays.equals(
                certificate.getIssuerX500Principal().getEncoded(),
                issuer.getSubjectX500Principal().getEncoded());
    }

    private static boolean isSignedBy(X509Certificate certificate, X509Certificate issuer) {
        try {
            certificate.verify(issuer.getPublicKey());
            return true;
        } catch (GeneralSecurityException e) {
            return false;
        }
    }
}
