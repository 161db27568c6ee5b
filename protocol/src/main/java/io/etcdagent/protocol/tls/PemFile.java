package io.etcdagent.protocol.tls;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Arrays;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/**
 * A PEM file with certificates or with a private key.
 *
 * @param accessDeniedMessage returns the message for a file that may not be read; it depends on the program, and on its user
 */
public record PemFile(Path path, UnaryOperator<String> accessDeniedMessage) {

    private static final Pattern PRIVATE_KEY_BLOCK =
            Pattern.compile("-----BEGIN ((?:[A-Z]+ )?)PRIVATE KEY-----(.*?)-----END", Pattern.DOTALL);

    /** Other parts of a file with certificates. etcd ignores them, but the JDK would take them for certificates. */
    private static final Pattern NON_CERTIFICATE_BLOCK =
            Pattern.compile("-----BEGIN [A-Z ]*(?:PRIVATE KEY|PARAMETERS)-----.*?-----END [^-]+-----", Pattern.DOTALL);

    /** AlgorithmIdentifier rsaEncryption with its NULL parameter (RFC 8017, appendix A.1). */
    private static final byte[] RSA = HexFormat.of().parseHex("300d06092a864886f70d0101010500");

    /** id-ecPublicKey (RFC 5480, 2.1.1); in an AlgorithmIdentifier the curve follows. */
    private static final byte[] EC_PUBLIC_KEY = HexFormat.of().parseHex("06072a8648ce3d0201");

    /** A file that is read as the user who started this program. */
    public PemFile(Path path) {
        this(path, file -> "you may not read it; see: ls -l " + file);
    }

    /** All certificates in the file, at least one. */
    public List<X509Certificate> certificates() throws TlsFilesException {
        String text = new String(read(), StandardCharsets.ISO_8859_1);
        byte[] pem = NON_CERTIFICATE_BLOCK.matcher(text).replaceAll("").getBytes(StandardCharsets.ISO_8859_1);
        try {
            List<X509Certificate> chain =
                    CertificateFactory.getInstance("X.509").generateCertificates(new ByteArrayInputStream(pem)).stream()
                            .map(X509Certificate.class::cast)
                            .toList();
            if (chain.isEmpty()) {
                throw new TlsFilesException(path, "no PEM certificate in it", null);
            }
            return chain;
        } catch (CertificateException e) {
            throw new TlsFilesException(path, "not a readable PEM certificate: " + e.getMessage(), e);
        }
    }

    /** Trusts what the authorities in the file have signed, and nothing else. */
    public X509TrustManager trustManager() throws TlsFilesException {
        List<X509Certificate> authorities = certificates();
        try {
            KeyStore trustStore = KeyStore.getInstance(KeyStore.getDefaultType());
            trustStore.load(null, null);
            for (X509Certificate authority : authorities) {
                trustStore.setCertificateEntry("authority-" + trustStore.size(), authority);
            }
            TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
            factory.init(trustStore);
            return (X509TrustManager) factory.getTrustManagers()[0];
        } catch (GeneralSecurityException | IOException e) {
            throw new TlsFilesException(path, "nobody can be verified with it: " + e.getMessage(), e);
        }
    }

    /** The first private key in the file: PKCS#8, PKCS#1 (RSA) or SEC 1 (EC), without a passphrase. */
    public PrivateKey privateKey() throws TlsFilesException {
        Matcher matcher = PRIVATE_KEY_BLOCK.matcher(new String(read(), StandardCharsets.US_ASCII));
        if (!matcher.find()) {
            throw new TlsFilesException(path, "no PEM private key in it", null);
        }
        if (matcher.group().contains("ENCRYPTED")) {
            throw new TlsFilesException(
                    path, "the private key has a passphrase; etcd cannot use such a key either", null);
        }
        try {
            byte[] der = Base64.getMimeDecoder().decode(matcher.group(2));
            return switch (matcher.group(1)) {
                case "" -> decode(der, "RSA", "EC", "EdDSA");
                case "RSA " -> decode(pkcs8(RSA, der), "RSA");
                case "EC " -> decode(pkcs8(der(0x30, EC_PUBLIC_KEY, curve(der)), der), "EC");
                default -> throw new InvalidKeySpecException("unknown kind of key: " + matcher.group(1));
            };
        } catch (GeneralSecurityException | IllegalArgumentException | IndexOutOfBoundsException e) {
            throw new TlsFilesException(path, "not a readable private key: " + e.getMessage(), e);
        }
    }

    /** The JDK needs to know the algorithm, although the envelope names it. */
    private static PrivateKey decode(byte[] pkcs8, String... algorithms) throws GeneralSecurityException {
        for (int i = 0; ; i++) {
            try {
                return KeyFactory.getInstance(algorithms[i]).generatePrivate(new PKCS8EncodedKeySpec(pkcs8));
            } catch (InvalidKeySpecException e) {
                if (i == algorithms.length - 1) {
                    throw e;
                }
            }
        }
    }

    /**
     * Adds the envelope that the JDK requires (RFC 5208: version, algorithm, key). kubeadm, cfssl and older openssl
     * write keys without it.
     */
    private static byte[] pkcs8(byte[] algorithm, byte[] key) {
        return der(0x30, new byte[] {2, 1, 0}, algorithm, der(0x04, key));
    }

    /** The curve's identifier from an ECPrivateKey (RFC 5915): version, key, {@code [0]} curve. */
    private static byte[] curve(byte[] key) throws InvalidKeySpecException {
        int versionOffset = key[1] < 0 ? 2 + (key[1] & 0x7f) : 2;
        int keyOffset = versionOffset + 3;
        int curveOffset = keyOffset + 2 + key[keyOffset + 1];
        if (curveOffset >= key.length || key[curveOffset] != (byte) 0xa0) {
            throw new InvalidKeySpecException("the EC key does not name its curve");
        }
        return Arrays.copyOfRange(key, curveOffset + 2, curveOffset + 2 + key[curveOffset + 1]);
    }

    /** An element of ASN.1. Its length is in the fewest octets, as DER requires. */
    private static byte[] der(int tag, byte[]... parts) {
        ByteArrayOutputStream content = new ByteArrayOutputStream();
        Arrays.stream(parts).forEach(content::writeBytes);
        int length = content.size();
        ByteArrayOutputStream element = new ByteArrayOutputStream();
        element.write(tag);
        if (length > 0xff) {
            element.write(0x82);
            element.write(length >> 8);
        } else if (length > 0x7f) {
            element.write(0x81);
        }
        element.write(length);
        element.writeBytes(content.toByteArray());
        return element.toByteArray();
    }

    private byte[] read() throws TlsFilesException {
        try {
            return Files.readAllBytes(path);
        } catch (NoSuchFileException e) {
            throw new TlsFilesException(path, "no such file", e);
        } catch (AccessDeniedException e) {
            throw new TlsFilesException(path, accessDeniedMessage.apply(path.toString()), e);
        } catch (IOException e) {
            throw new TlsFilesException(path, "cannot be read: " + e.getMessage(), e);
        }
    }
}
