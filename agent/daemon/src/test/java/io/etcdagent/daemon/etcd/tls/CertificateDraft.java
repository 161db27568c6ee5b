package io.etcdagent.daemon.etcd.tls;

import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** A certificate that can be changed at will until OpenSSL signs it. */
final class CertificateDraft {

    enum KeyType {
        P256("EC -pkeyopt ec_paramgen_curve:P-256"),
        P384("EC -pkeyopt ec_paramgen_curve:P-384"),
        P521("EC -pkeyopt ec_paramgen_curve:P-521"),
        RSA("RSA -pkeyopt rsa_keygen_bits:2048"),
        ED25519("ED25519"),
        ED448("ED448");

        private final String algorithm;

        KeyType(String algorithm) {
            this.algorithm = algorithm;
        }
    }

    private static final DateTimeFormatter DATE =
            DateTimeFormatter.ofPattern("yyyyMMddHHmmss'Z'").withZone(ZoneOffset.UTC);

    private static final String SETTINGS = """
            [ca]
            default_ca = authority
            [authority]
            database = %1$s/index
            new_certs_dir = %1$s
            rand_serial = yes
            policy = policy
            %2$s
            [policy]
            [directory]
            O = etcd
            [notice]
            policyIdentifier = 1.2.3.4
            CPS.1 = http://ca.test/cps
            [extensions]
            %3$s
            """;

    String subject;

    /** Drafts with the same name and type of key share that key. */
    String keyName;

    KeyType keyType = KeyType.P256;
    int firstDay = -30;
    int lastDay = 30;

    /** The options of {@code openssl ca} with which the issuer signs. */
    String signature = "-md sha256";

    private final Map<String, String> extensions = new LinkedHashMap<>();

    CertificateDraft(String subject, String keyName) {
        this.subject = subject;
        this.keyName = keyName;
    }

    static CertificateDraft authority(String subject, String keyName) {
        return new CertificateDraft(subject, keyName)
                .set("basicConstraints", "critical,CA:TRUE")
                .set("keyUsage", "critical,keyCertSign,cRLSign");
    }

    /** Sets an extension, in the syntax of x509v3_config(5). */
    CertificateDraft set(String extension, String value) {
        extensions.put(extension, value);
        return this;
    }

    CertificateDraft remove(String extension) {
        extensions.remove(extension);
        return this;
    }

    void removeExtensions() {
        extensions.clear();
    }

    CertificateDraft copy() {
        CertificateDraft copy = new CertificateDraft(subject, keyName);
        copy.keyType = keyType;
        copy.firstDay = firstDay;
        copy.lastDay = lastDay;
        copy.extensions.putAll(extensions);
        return copy;
    }

    /** A signed certificate. */
    record Signed(Path certificate, Path key) {}

    /**
     * Signs the certificate.
     *
     * @param directory keeps the keys, because RSA keys are slow to make
     * @param issuer null for a self-signed certificate
     */
    Signed sign(Path directory, @Nullable Signed issuer) throws IOException {
        Path key = directory.resolve(keyName + "-" + keyType + ".key");
        if (!Files.exists(key)) {
            openssl("genpkey -algorithm " + keyType.algorithm, "-out", key);
        }
        Path work = Files.createTempDirectory(directory, keyName);
        Files.createFile(work.resolve("index"));
        String lines = extensions.entrySet().stream().map(Object::toString).collect(Collectors.joining("\n"));
        Path settings = Files.writeString(
                work.resolve("settings"),
                SETTINGS.formatted(work, extensions.isEmpty() ? "" : "x509_extensions = extensions", lines));
        Path request = work.resolve("request");
        Path certificate = work.resolve("certificate.pem");
        openssl("req -new -utf8", "-subj", subject, "-key", key, "-out", request);

        List<Object> arguments = new ArrayList<>(List.of("-config", settings, "-in", request, "-out", certificate));
        arguments.addAll(List.of("-startdate", formatDay(firstDay), "-enddate", formatDay(lastDay)));
        arguments.addAll(
                issuer == null
                        ? List.of("-selfsign", "-keyfile", key)
                        : List.of("-cert", issuer.certificate(), "-keyfile", issuer.key()));
        openssl("ca -batch -notext -preserveDN " + signature, arguments.toArray());
        return new Signed(certificate, key);
    }

    private static String formatDay(int daysFromNow) {
        return DATE.format(Instant.now().plus(Duration.ofDays(daysFromNow)));
    }

    private static void openssl(String words, Object... arguments) {
        List<String> command = new ArrayList<>(List.of(("openssl " + words).split(" ", -1)));
        List.of(arguments).forEach(argument -> command.add(argument.toString()));
        Commands.run(command);
    }
}
