package io.etcdagent.protocol.tls;

import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.X509Certificate;
import java.util.List;
import javax.net.ssl.KeyManagerFactory;

/** Loads the certificate and private key that identify a TLS client or server. */
public final class KeyManagers {

    private static final char[] NO_PASSWORD = {};

    private KeyManagers() {}

    /**
     * Creates a key manager factory from PEM files.
     *
     * @param certFile the certificate, followed by any intermediate certificates
     * @throws TlsFilesException if a file is missing, unreadable or malformed, or the key does not match the
     *     certificate
     */
    public static KeyManagerFactory read(PemFile certFile, PemFile keyFile) throws TlsFilesException {
        List<X509Certificate> chain = certFile.certificates();
        PrivateKey key = keyFile.privateKey();
        checkKeyMatches(chain.get(0).getPublicKey(), key, certFile.path(), keyFile.path());
        try {
            // Use JKS: the default type (PKCS12) encrypts the key with 10,000 iterations, which would dominate startup
            // time.
            KeyStore keyStore = KeyStore.getInstance("JKS");
            keyStore.load(null, null);
            keyStore.setKeyEntry("identity", key, NO_PASSWORD, chain.toArray(X509Certificate[]::new));
            KeyManagerFactory factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
            factory.init(keyStore, NO_PASSWORD);
            return factory;
        } catch (GeneralSecurityException | IOException e) {
            throw new TlsFilesException(certFile.path(), "cannot initialize TLS: " + e.getMessage(), e);
        }
    }

    /** Detects a mismatched key early. Otherwise, the only symptom would be a failed handshake. */
    private static void checkKeyMatches(PublicKey publicKey, PrivateKey key, Path certFile, Path keyFile)
            throws TlsFilesException {
        byte[] probe = {1};
        try {
            Signature signature = Signature.getInstance(
                    switch (key.getAlgorithm()) {
                        case "RSA" -> "SHA256withRSA";
                        case "EC" -> "SHA256withECDSA";
                        default -> key.getAlgorithm();
                    });
            signature.initSign(key);
            signature.update(probe);
            byte[] signatureBytes = signature.sign();
            signature.initVerify(publicKey);
            signature.update(probe);
            if (signature.verify(signatureBytes)) {
                return;
            }
        } catch (GeneralSecurityException e) {
            throw new TlsFilesException(
                    List.of(keyFile, certFile), "private key does not match the certificate in " + certFile, e);
        }
        throw new TlsFilesException(
                List.of(keyFile, certFile), "private key does not match the certificate in " + certFile, null);
    }
}
