package io.etcdagent.protocol.tls;

import io.etcdagent.protocol.ShellWords;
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
 * A PEM file that contains certificates or a private key.
 *
 * @param reader reads the file
 * @param accessDeniedMessage maps the path to the error message for a permission failure
 */
public record PemFile(Path path, ContentReader reader, UnaryOperator<String> accessDeniedMessage) {

    /** Returns the content of a file, with the errors of {@link Files#readAllBytes}. */
    public interface ContentReader {
        byte[] read(Path path) throws IOException;
    }

    private static final Pattern PRIVATE_KEY_BLOCK =
            Pattern.compile("-----BEGIN ((?:[A-Z]+ )?)PRIVATE KEY-----(.*?)-----END", Pattern.DOTALL);

    /** Matches the key and parameter blocks that etcd ignores in a certificate file, but the JDK would parse. */
    private static final Pattern NON_CERTIFICATE_BLOCK =
            Pattern.compile("-----BEGIN [A-Z ]*(?:PRIVATE KEY|PARAMETERS)-----.*?-----END [^-]+-----", Pattern.DOTALL);

    /** AlgorithmIdentifier rsaEncryption with its NULL parameter (RFC 8017, appendix A.1). */
    private static final byte[] RSA = HexFormat.of().parseHex("300d06092a864886f70d0101010500");

    /** id-ecPublicKey (RFC 5480, section 2.1.1). In an AlgorithmIdentifier, it is followed by the curve. */
    private static final byte[] EC_PUBLIC_KEY = HexFormat.of().parseHex("06072a8648ce3d0201");

    /** Creates an instance with the default message for permission failures. */
    public PemFile(Path path) {
        this(
                path,
                Files::readAllBytes,
                file -> "permission denied. Check it with 'ls -l " + ShellWords.quote(file) + "'");
    }

    /** Returns the certificates in the file. The list is never empty. */
    public List<X509Certificate> certificates() throws TlsFilesException {
        String text = new String(read(), StandardCharsets.ISO_8859_1);
        byte[] pem = NON_CERTIFICATE_BLOCK.matcher(text).replaceAll("").getBytes(StandardCharsets.ISO_8859_1);
        try {
            List<X509Certificate> chain =
                    CertificateFactory.getInstance("X.509").generateCertificates(new ByteArrayInputStream(pem)).stream()
                            .map(X509Certificate.class::cast)
                            .toList();
            if (chain.isEmpty()) {
                throw new TlsFilesException(path, "no PEM certificate found", null);
            }
            return chain;
        } catch (CertificateException e) {
            throw new TlsFilesException(path, "invalid PEM certificate: " + e.getMessage(), e);
        }
    }

    /** Returns a trust manager that trusts only the CAs in this file. */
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
            throw new TlsFilesException(path, "cannot create a trust store: " + e.getMessage(), e);
        }
    }

    /** Returns the first private key in the file, which must be unencrypted PKCS#8, PKCS#1 (RSA) or SEC 1 (EC). */
    public PrivateKey privateKey() throws TlsFilesException {
        Matcher matcher = PRIVATE_KEY_BLOCK.matcher(new String(read(), StandardCharsets.US_ASCII));
        if (!matcher.find()) {
            throw new TlsFilesException(path, "no PEM private key found", null);
        }
        if (matcher.group().contains("ENCRYPTED")) {
            throw new TlsFilesException(path, "encrypted private keys are not supported", null);
        }
        try {
            byte[] der = Base64.getMimeDecoder().decode(matcher.group(2));
            return switch (matcher.group(1)) {
                case "" -> decode(der, "RSA", "EC", "EdDSA");
                case "RSA " -> decode(wrapInPkcs8(RSA, der), "RSA");
                case "EC " -> decode(wrapInPkcs8(der(0x30, EC_PUBLIC_KEY, extractCurve(der)), der), "EC");
                default -> throw new InvalidKeySpecException("unsupported key type: " + matcher.group(1));
            };
        } catch (GeneralSecurityException | IllegalArgumentException | IndexOutOfBoundsException e) {
            throw new TlsFilesException(path, "invalid private key: " + e.getMessage(), e);
        }
    }

    /** Decodes a PKCS#8 key by trying each algorithm in turn, because the JDK does not infer it. */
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
     * Wraps a key in the PKCS#8 structure that the JDK requires (RFC 5208: version, algorithm, key). kubeadm, cfssl and
     * older OpenSSL versions write keys without this wrapper.
     */
    private static byte[] wrapInPkcs8(byte[] algorithm, byte[] key) {
        return der(0x30, new byte[] {2, 1, 0}, algorithm, der(0x04, key));
    }

    /** Extracts the curve OID from an ECPrivateKey (RFC 5915: version, key, {@code [0]} curve). */
    private static byte[] extractCurve(byte[] key) throws InvalidKeySpecException {
        int versionOffset = key[1] < 0 ? 2 + (key[1] & 0x7f) : 2;
        int keyOffset = versionOffset + 3;
        int curveOffset = keyOffset + 2 + key[keyOffset + 1];
        if (curveOffset >= key.length || key[curveOffset] != (byte) 0xa0) {
            throw new InvalidKeySpecException("the EC key does not specify a named curve");
        }
        return Arrays.copyOfRange(key, curveOffset + 2, curveOffset + 2 + key[curveOffset + 1]);
    }

    /** Encodes an ASN.1 element, using the shortest length form as DER requires. */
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
            return reader.read(path);
        } catch (NoSuchFileException e) {
            throw new TlsFilesException(path, "no such file", e);
        } catch (AccessDeniedException e) {
            throw new TlsFilesException(path, accessDeniedMessage.apply(path.toString()), e);
        } catch (IOException e) {
            throw new TlsFilesException(path, "read failed: " + e.getMessage(), e);
        }
    }
}
