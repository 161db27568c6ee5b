package io.etcdagent.daemon.etcd.tls;

import io.etcdagent.daemon.etcd.tls.InvalidCertificateException.Reason;
import java.io.IOException;
import java.security.AlgorithmParameters;
import java.security.GeneralSecurityException;
import java.security.cert.CertPathValidator;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.cert.PKIXCertPathChecker;
import java.security.cert.PKIXParameters;
import java.security.cert.TrustAnchor;
import java.security.cert.X509Certificate;
import java.security.spec.MGF1ParameterSpec;
import java.security.spec.PSSParameterSpec;
import java.time.Instant;
import java.util.Collection;
import java.util.Date;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/**
 * What Go demands of a chain (crypto/x509/verify.go).
 *
 * <p>The JDK validates each link: its signature, the strength of its keys, and its policies. It is not given the whole
 * chain at once, because it would apply its own reading of name constraints. The other rules are those that the JDK
 * lacks, or does not apply to a root.
 *
 * @param chain the certificate, followed by its issuers up to a trusted one
 */
record ChainRules(List<X509Certificate> chain, Instant now) {

    private static final String POLICY_CONSTRAINTS = "2.5.29.36";

    /** The extensions that Go understands, so that they may be critical. */
    private static final Set<String> KNOWN_EXTENSIONS = Set.of(
            "2.5.29.15", // key usage
            "2.5.29.17", // subject alternative names
            "2.5.29.19", // basic constraints
            NameConstraints.EXTENSION,
            "2.5.29.31", // CRL distribution points
            "2.5.29.32", // policies
            "2.5.29.33", // policy mappings
            POLICY_CONSTRAINTS,
            "2.5.29.37", // extended key usage
            "2.5.29.54"); // inhibit anyPolicy

    private static final Set<String> SIGNATURE_ALGORITHMS = Set.of(
            "SHA256withRSA",
            "SHA384withRSA",
            "SHA512withRSA",
            "SHA256withECDSA",
            "SHA384withECDSA",
            "SHA512withECDSA",
            "Ed25519");

    private static final String PSS = "RSASSA-PSS";

    /** Go accepts a PSS signature only if its salt is as long as its hash. */
    private static final Map<String, Integer> PSS_SALT_BYTES = Map.of("SHA-256", 32, "SHA-384", 48, "SHA-512", 64);

    /** The position of keyCertSign among the key usage bits (RFC 5280, 4.2.1.3). */
    private static final int KEY_CERT_SIGN = 5;

    void check(Purpose purpose) throws InvalidCertificateException {
        try {
            for (int i = 0; i < chain.size(); i++) {
                checkValidity(i);
                checkCriticalExtensions(i);
                if (!purpose.isAllowedBy(chain.get(i))) {
                    throw refuse(i, Reason.WRONG_USAGE, "lacks the extended key usage " + purpose.usageName());
                }
            }
            for (int i = 1; i < chain.size(); i++) {
                checkMaySign(i);
                checkNameConstraints(i);
                checkSignatureAlgorithm(i - 1);
                validate(chain.subList(i - 1, i + 1));
            }
            // This is the only rule of the JDK that spans several links.
            if (chain.size() > 2 && chain.stream().anyMatch(ca -> ca.getExtensionValue(POLICY_CONSTRAINTS) != null)) {
                validate(chain);
            }
        } catch (InvalidCertificateException e) {
            throw e;
        } catch (GeneralSecurityException | IOException e) {
            throw refuse(0, Reason.BROKEN_RULE, "is invalid: " + e.getMessage());
        }
    }

    private void checkValidity(int index) throws InvalidCertificateException {
        Instant start = chain.get(index).getNotBefore().toInstant();
        Instant end = chain.get(index).getNotAfter().toInstant();
        if (now.isAfter(end)) {
            throw refuse(index, index == 0 ? Reason.EXPIRED : Reason.CA_OUT_OF_DATE, "has expired at " + end);
        }
        if (now.isBefore(start)) {
            Reason reason = index == 0 ? Reason.NOT_YET_VALID : Reason.CA_OUT_OF_DATE;
            throw refuse(index, reason, "is not yet valid: its validity begins at " + start);
        }
    }

    private void checkCriticalExtensions(int index) throws GeneralSecurityException {
        X509Certificate certificate = chain.get(index);
        for (String oid : Objects.requireNonNullElse(certificate.getCriticalExtensionOIDs(), Set.<String>of())) {
            if (!KNOWN_EXTENSIONS.contains(oid)
                    || (oid.equals(NameConstraints.EXTENSION)
                            && !NameConstraints.of(certificate).isSupported())) {
                throw refuse(index, Reason.BROKEN_RULE, "has the unsupported critical extension " + oid);
            }
        }
    }

    private void checkMaySign(int index) throws InvalidCertificateException {
        X509Certificate authority = chain.get(index);
        if (index == chain.size() - 1 && authority.getVersion() < CertificateInfo.VERSION_WITH_EXTENSIONS) {
            return;
        }
        int maxIntermediates = authority.getBasicConstraints();
        if (maxIntermediates < 0) {
            throw refuse(index, Reason.BROKEN_RULE, "lacks the basic constraint CA:TRUE");
        }
        if (index - 1 > maxIntermediates) {
            throw refuse(index, Reason.BROKEN_RULE, "allows only " + maxIntermediates + " intermediate CAs");
        }
        boolean[] keyUsage = authority.getKeyUsage();
        if (keyUsage != null && !keyUsage[KEY_CERT_SIGN]) {
            throw refuse(index, Reason.BROKEN_RULE, "lacks the key usage keyCertSign");
        }
    }

    private void checkNameConstraints(int index) throws GeneralSecurityException {
        NameConstraints constraints = NameConstraints.of(chain.get(index));
        for (X509Certificate certificate : chain.subList(0, index)) {
            for (DerElement name : AlternativeNames.of(certificate)) {
                if (!constraints.allows(name)) {
                    throw refuse(
                            index, Reason.BROKEN_RULE, "may not sign for the name " + AlternativeNames.describe(name));
                }
            }
        }
    }

    private void checkSignatureAlgorithm(int index) throws GeneralSecurityException, IOException {
        X509Certificate certificate = chain.get(index);
        String algorithm = certificate.getSigAlgName();
        if (algorithm.equals(PSS)) {
            AlgorithmParameters encoded = AlgorithmParameters.getInstance(PSS);
            encoded.init(Objects.requireNonNullElse(certificate.getSigAlgParams(), new byte[0]));
            PSSParameterSpec pss = encoded.getParameterSpec(PSSParameterSpec.class);
            if (pss.getSaltLength() != PSS_SALT_BYTES.getOrDefault(pss.getDigestAlgorithm(), -1)
                    || !(pss.getMGFParameters() instanceof MGF1ParameterSpec mask
                            && mask.getDigestAlgorithm().equals(pss.getDigestAlgorithm()))) {
                throw refuse(index, Reason.BROKEN_RULE, "is signed with unsupported parameters of " + PSS);
            }
        } else if (!SIGNATURE_ALGORITHMS.contains(algorithm)) {
            throw refuse(
                    index, Reason.BROKEN_RULE, "is signed with the insecure or unsupported algorithm " + algorithm);
        }
    }

    /** Has the JDK validate a part of the chain against the last certificate of that part. */
    private void validate(List<X509Certificate> part) throws GeneralSecurityException {
        X509Certificate top = part.get(part.size() - 1);
        // Given the certificate itself, the JDK would compare key identifiers, which are only a hint for Go.
        PKIXParameters parameters =
                new PKIXParameters(Set.of(new TrustAnchor(top.getSubjectX500Principal(), top.getPublicKey(), null)));
        parameters.setDate(Date.from(now));
        parameters.setRevocationEnabled(false);
        parameters.setPolicyQualifiersRejected(false);
        parameters.addCertPathChecker(new KnownExtensions());
        CertPathValidator.getInstance("PKIX")
                .validate(
                        CertificateFactory.getInstance("X.509").generateCertPath(part.subList(0, part.size() - 1)),
                        parameters);
    }

    private InvalidCertificateException refuse(int index, Reason reason, String predicate) {
        String authority = chain.get(index).getSubjectX500Principal().getName().replaceAll("\\p{Cc}", "?");
        return new InvalidCertificateException(
                reason, index == 0 ? predicate : "depends on the CA '" + authority + "', which " + predicate);
    }

    /** Keeps the JDK from refusing a critical extension that Go accepts. */
    private static final class KnownExtensions extends PKIXCertPathChecker {
        @Override
        public void init(boolean forward) {}

        @Override
        public boolean isForwardCheckingSupported() {
            return true;
        }

        @Override
        public Set<String> getSupportedExtensions() {
            return KNOWN_EXTENSIONS;
        }

        @Override
        public void check(Certificate certificate, Collection<String> unresolved) {
            unresolved.removeAll(KNOWN_EXTENSIONS);
        }
    }
}
