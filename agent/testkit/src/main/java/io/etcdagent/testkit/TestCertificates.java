package io.etcdagent.testkit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Year;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;

/** A test CA backed by openssl. Keys are PKCS#8 and use P-256 unless stated otherwise. */
public final class TestCertificates {

    private static final String VALIDITY_DAYS = "10";
    private static final List<String> ELLIPTIC_CURVE = List.of("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256");
    private static final List<String> RSA = List.of("-newkey", "rsa:2048");
    private static final String SERVER_AND_CLIENT_AUTH = "serverAuth,clientAuth";

    private final Path directory;
    private final IssuedCertificate authority;

    private TestCertificates(Path directory, IssuedCertificate authority) {
        this.directory = directory;
        this.authority = authority;
    }

    /** The PEM files of a certificate and its PKCS#8 key. */
    public record IssuedCertificate(Path certificate, Path key) {}

    /** Creates a new CA in a directory. */
    public static TestCertificates create(Path directory) {
        FileTree.createDirectories(directory);
        IssuedCertificate authority =
                new IssuedCertificate(directory.resolve("ca.pem"), directory.resolve("ca-key.pem"));
        List<String> command = requestCommand("/CN=test authority", ELLIPTIC_CURVE, authority.key());
        command.addAll(List.of("-x509", "-days", VALIDITY_DAYS, "-addext", "keyUsage=critical,keyCertSign,cRLSign"));
        command.addAll(List.of("-out", authority.certificate().toString()));
        Commands.run(command);
        return new TestCertificates(directory, authority);
    }

    public Path ca() {
        return authority.certificate();
    }

    /**
     * Issues a server and client certificate that is valid for ten days.
     *
     * @param name the common name, also used as the base name of the files
     * @param subjectAltNames in openssl syntax, such as {@code IP:127.0.0.1} or {@code DNS:localhost}
     */
    public IssuedCertificate issue(String name, List<String> subjectAltNames) {
        return issueWithSubject("/CN=" + name, name, subjectAltNames);
    }

    /** Issues a certificate that expired a day ago. */
    public IssuedCertificate issueExpired(String name, List<String> subjectAltNames) {
        return issue("/CN=" + name, name, subjectAltNames, SERVER_AND_CLIENT_AUTH, ELLIPTIC_CURVE, "-1");
    }

    /** Issues a certificate that becomes valid in ten years. */
    public IssuedCertificate issueNotYetValid(String name, List<String> subjectAltNames) {
        IssuedCertificate pemFiles =
                new IssuedCertificate(directory.resolve(name + ".pem"), directory.resolve(name + "-key.pem"));
        Path request = createRequest(
                "/CN=" + name, name, subjectAltNames, SERVER_AND_CLIENT_AUTH, ELLIPTIC_CURVE, pemFiles.key());
        Path database = directory.resolve("index.txt");
        Path settings = directory.resolve("ca.cnf");
        try {
            Files.writeString(database, "");
            Files.writeString(settings, """
                    [ca]
                    default_ca = test_ca
                    [test_ca]
                    database = %s
                    new_certs_dir = %s
                    rand_serial = yes
                    default_md = sha256
                    copy_extensions = copy
                    policy = any
                    [any]
                    commonName = supplied
                    """.formatted(database, directory));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        String year = Integer.toString(Year.now(ZoneOffset.UTC).getValue() + 10);
        List<String> command = new ArrayList<>(List.of("openssl", "ca", "-batch", "-notext"));
        command.addAll(List.of("-config", settings.toString(), "-in", request.toString()));
        command.addAll(List.of("-cert", authority.certificate().toString()));
        command.addAll(List.of("-keyfile", authority.key().toString()));
        command.addAll(List.of("-startdate", year + "0101000000Z", "-enddate", year + "0201000000Z"));
        command.addAll(List.of("-out", pemFiles.certificate().toString()));
        Commands.run(command);
        return pemFiles;
    }

    public IssuedCertificate issueWithRsaKey(String name, List<String> subjectAltNames) {
        return issue("/CN=" + name, name, subjectAltNames, SERVER_AND_CLIENT_AUTH, RSA, VALIDITY_DAYS);
    }

    public IssuedCertificate issueServerOnly(String name, List<String> subjectAltNames) {
        return issue("/CN=" + name, name, subjectAltNames, "serverAuth", ELLIPTIC_CURVE, VALIDITY_DAYS);
    }

    public IssuedCertificate issueClientOnly(String name, List<String> subjectAltNames) {
        return issue("/CN=" + name, name, subjectAltNames, "clientAuth", ELLIPTIC_CURVE, VALIDITY_DAYS);
    }

    /**
     * Issues a certificate with an arbitrary subject.
     *
     * @param subject in openssl syntax, such as {@code /O=example/CN=client}
     * @param baseName the base name of the files
     */
    public IssuedCertificate issueWithSubject(String subject, String baseName, List<String> subjectAltNames) {
        return issue(subject, baseName, subjectAltNames, SERVER_AND_CLIENT_AUTH, ELLIPTIC_CURVE, VALIDITY_DAYS);
    }

    private IssuedCertificate issue(
            String subject,
            String name,
            List<String> subjectAltNames,
            String usage,
            List<String> keyOptions,
            String days) {
        IssuedCertificate pemFiles =
                new IssuedCertificate(directory.resolve(name + ".pem"), directory.resolve(name + "-key.pem"));
        Path request = createRequest(subject, name, subjectAltNames, usage, keyOptions, pemFiles.key());
        List<String> command = new ArrayList<>(List.of("openssl", "x509", "-req", "-in", request.toString()));
        command.addAll(List.of("-CA", authority.certificate().toString()));
        command.addAll(List.of("-CAkey", authority.key().toString(), "-CAcreateserial"));
        command.addAll(List.of("-copy_extensions", "copyall", "-days", days));
        command.addAll(List.of("-out", pemFiles.certificate().toString()));
        Commands.run(command);
        return pemFiles;
    }

    private Path createRequest(
            String subject,
            String name,
            List<String> subjectAltNames,
            String usage,
            List<String> keyOptions,
            Path key) {
        Path request = directory.resolve(name + ".csr");
        List<String> command = requestCommand(subject, keyOptions, key);
        command.addAll(
                List.of("-addext", "basicConstraints=critical,CA:FALSE", "-addext", "extendedKeyUsage=" + usage));
        command.addAll(List.of("-addext", "subjectAltName=" + String.join(",", subjectAltNames)));
        command.addAll(List.of("-out", request.toString()));
        Commands.run(command);
        return request;
    }

    private static List<String> requestCommand(String subject, List<String> keyOptions, Path key) {
        List<String> command = new ArrayList<>(List.of("openssl", "req", "-new", "-nodes", "-sha256"));
        command.addAll(keyOptions);
        command.addAll(List.of("-subj", subject, "-keyout", key.toString()));
        return command;
    }
}
