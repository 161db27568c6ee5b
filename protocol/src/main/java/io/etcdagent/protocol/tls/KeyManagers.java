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

/** A private key and its certificate, with which a client or a server identifies itself. */
public final class KeyManagers {

    private static final char[] NO_PASSWORD = {};

    private KeyManagers() {}

    /**
     * Reads the two files, for use with TLS.
     *
     * @param certFile the certificate, followed by the intermediate certificates of its authority
     * @throws TlsFilesException if a file is missing, unreadable or not PEM of its kind, or if the key does not belong
     *     to the certificate
     */
    public static KeyManagerFactory read(PemFile certFile, PemFile keyFile) throws TlsFilesException {
        List<X509Certificate> chain = certFile.certificates();
        PrivateKey key = keyFile.privateKey();
        checkKeyMatches(chain.get(0).getPublicKey(), key, certFile.path(), keyFile.path());
        try {
            // The default type of store encrypts the key ten thousand times over, which would take most of the time
            // that an agent needs to start.
            KeyStore keyStore = KeyStore.getInstance("JKS");
            keyStore.load(null, null);
            keyStore.setKeyEntry("own", key, NO_PASSWORD, chain.toArray(X509Certificate[]::new));
            KeyManagerFactory factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
            factory.init(keyStore, NO_PASSWORD);
            return factory;
        } catch (GeneralSecurityException | IOException e) {
            throw new TlsFilesException(certFile.path(), "TLS cannot be set up with it: " + e.getMessage(), e);
        }
    }

    /** Checks that key and certificate belong together. Otherwise the only symptom would be a refused handshake. */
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
            throw new TlsFilesException(keyFile, "is not the key of the certificate in " + certFile, e);
        }
        throw new TlsFilesException(keyFile, "is not the key of the certificate in " + certFile, null);
    }
}
