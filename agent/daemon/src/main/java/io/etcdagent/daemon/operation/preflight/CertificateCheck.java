package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.CertificateInfo;
import io.etcdagent.daemon.etcd.tls.InvalidCertificateException;
import io.etcdagent.daemon.etcd.tls.Purpose;
import io.etcdagent.daemon.etcd.tls.TrustedAuthorities;
import io.etcdagent.daemon.host.certificates.AgentPem;
import io.etcdagent.daemon.host.files.Fingerprint;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.protocol.tls.KeyManagers;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.net.URI;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Checks the member's TLS files. Established connections outlive their certificates, so a member with an invalid
 * certificate appears healthy until it restarts and fails to rejoin. Not thread-safe.
 */
final class CertificateCheck {

    private static final String RENEW_REMEDY = "Issue a new certificate, which etcd loads without a restart";

    private final Supplier<Optional<Path>> agentCa;
    private final Predicate<Path> isHidden;
    private final ResultCache<List<PreflightFinding>> cache = new ResultCache<>(List::isEmpty);

    /**
     * Creates the check.
     *
     * @param agentCa returns the CA file that the agent uses to verify its member, which may differ from the one that
     *     etcd trusts
     */
    CertificateCheck(Supplier<Optional<Path>> agentCa, Predicate<Path> isHidden) {
        this.agentCa = agentCa;
        this.isHidden = isHidden;
    }

    /** Returns the TLS files that the settings refer to. */
    static List<Path> files(EtcdSettings settings) {
        return settings.names().stream()
                .filter(name -> name.matches(".*(cert|key|ca)-file"))
                .flatMap(name -> settings.path(name).map(SourcedValue::value).stream())
                .distinct()
                .toList();
    }

    List<PreflightFinding> check(EtcdSettings settings, Instant now) {
        // Signature verification is expensive, and one restart runs this check several times.
        Object cacheKey = List.of(
                settings.names().stream().map(settings::get).toList(),
                Stream.concat(files(settings).stream(), agentCa.get().stream())
                        .map(file -> List.of(
                                Fingerprint.of(file),
                                CertificateFile.read(file).certificates().stream()
                                        .map(info -> isValid(info, now))
                                        .toList()))
                        .toList());
        return cache.get(
                cacheKey,
                () -> inspect(settings, now).stream()
                        .map(finding -> finding.concerning(finding.findConcerned(settings)))
                        .toList());
    }

    private List<PreflightFinding> inspect(EtcdSettings settings, Instant now) {
        List<PreflightFinding> findings = new ArrayList<>();
        if (usesTls(settings, "listen-client-urls")) {
            // etcd does not load the agent's CA file, so an error in it says nothing about the next start.
            Optional<Path> usableAgentCa =
                    agentCa.get().filter(ca -> CertificateFile.read(ca).first().isPresent());
            List<Path> authorities = Stream.concat(file(settings, "trusted-ca-file").stream(), usableAgentCa.stream())
                    .distinct()
                    .toList();
            checkPair(settings, "", authorities, List.of(Purpose.SERVER), now, findings);
        }
        List<Path> peerAuthorities =
                file(settings, "peer-trusted-ca-file").stream().toList();
        if (usesTls(settings, "listen-peer-urls")) {
            // Without a CA file, the members do not ask each other for a client certificate.
            List<Purpose> asClient = peerAuthorities.isEmpty() ? List.of() : List.of(Purpose.CLIENT);
            List<Purpose> purposes = new ArrayList<>(List.of(Purpose.SERVER));
            if (settings.isSet("peer-client-cert-file")) {
                checkPair(settings, "peer-client-", peerAuthorities, asClient, now, findings);
            } else {
                purposes.addAll(asClient);
            }
            checkPair(settings, "peer-", peerAuthorities, purposes, now, findings)
                    .ifPresent(certificate -> checkPeerNames(settings, certificate, findings));
        }
        return findings;
    }

    private static void checkPeerNames(
            EtcdSettings settings, CertificateFile certificate, List<PreflightFinding> findings) {
        CertificateInfo info = certificate.first().orElseThrow();
        // With DNS discovery, the members verify the domain instead of the peer URL's host.
        if (settings.isSet("discovery-srv") || !settings.isSet("initial-advertise-peer-urls")) {
            return;
        }
        for (URI url : settings.urls("initial-advertise-peer-urls").value()) {
            if (url.getScheme().equals("https") && !info.matchesHost(UrlHost.of(url))) {
                findings.add(invalidCertificate(
                                "The peer certificate " + certificate.file() + " is valid for " + info.hosts()
                                        + " but not for the peer URL " + url + ".",
                                "Reissue it with " + UrlHost.of(url) + " as a subject alternative name",
                                certificate.file())
                        .concerning(List.of("initial-advertise-peer-urls")));
            }
        }
    }

    /** Checks a certificate and its key. Returns the certificate if both are set and readable. */
    private Optional<CertificateFile> checkPair(
            EtcdSettings settings,
            String prefix,
            List<Path> authorities,
            List<Purpose> purposes,
            Instant now,
            List<PreflightFinding> findings) {
        Optional<Path> path = file(settings, prefix + "cert-file");
        Optional<Path> key = file(settings, prefix + "key-file");
        if (path.isEmpty() || key.isEmpty()) {
            // Unless a file is hidden, etcd either generates a certificate (auto-tls) or rejects the settings.
            return Optional.empty();
        }
        try {
            KeyManagers.read(AgentPem.of(path.get()), AgentPem.of(key.get()));
            checkChain(path.get(), authorities, purposes, now).ifPresent(findings::add);
            return Optional.of(CertificateFile.read(path.get()))
                    .filter(file -> file.first().isPresent());
        } catch (TlsFilesException e) {
            findings.add(new PreflightFinding(
                            Kind.SETTINGS_REJECTED,
                            "Cannot load a TLS file: " + e.getMessage() + ".",
                            "Correct the file or the setting that refers to it")
                    .concerningFiles(e.files()));
            return Optional.empty();
        }
    }

    private static Optional<PreflightFinding> checkChain(
            Path file, List<Path> authorities, List<Purpose> purposes, Instant now) throws TlsFilesException {
        List<X509Certificate> chain = AgentPem.of(file).certificates();
        // Without a CA file, only the certificate itself can be judged.
        TrustedAuthorities trusted =
                authorities.isEmpty() ? new TrustedAuthorities(chain) : TrustedAuthorities.read(authorities);
        try {
            for (Purpose purpose : purposes) {
                trusted.verify(chain, purpose, now);
            }
            return Optional.empty();
        } catch (InvalidCertificateException e) {
            String message = "The certificate " + file + " " + e.getMessage() + ".";
            return Optional.of(
                    switch (e.reason()) {
                        case EXPIRED, NOT_YET_VALID, WRONG_NAME, WRONG_USAGE, BROKEN_RULE ->
                            invalidCertificate(message, RENEW_REMEDY, file);
                        case CA_OUT_OF_DATE ->
                            invalidCertificate(
                                    message, "Check the clock, then renew that CA", file, authorities.get(0));
                        case UNKNOWN_AUTHORITY ->
                            invalidCertificate(
                                    "The certificate " + file + " does not chain to a valid CA in " + authorities.get(0)
                                            + ".",
                                    "If " + authorities.get(0)
                                            + " differs from the CA file of the other members, copy theirs. Otherwise, restore a certificate from that CA",
                                    file,
                                    authorities.get(0));
                    });
        }
    }

    private static boolean isValid(CertificateInfo info, Instant now) {
        return !now.isBefore(info.notBefore()) && !now.isAfter(info.notAfter());
    }

    private static boolean usesTls(EtcdSettings settings, String name) {
        return settings.urls(name).value().stream()
                .anyMatch(url -> url.getScheme().equals("https"));
    }

    private Optional<Path> file(EtcdSettings settings, String name) {
        return settings.path(name).map(SourcedValue::value).filter(isHidden.negate());
    }

    private static PreflightFinding invalidCertificate(String message, String remedy, Path... files) {
        return new PreflightFinding(Kind.INVALID_CERTIFICATE, message, remedy).concerningFiles(List.of(files));
    }
}
