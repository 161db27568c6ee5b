package io.etcdagent.protocol.client;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** A certificate authority backed by the openssl command. */
public final class TestCa {

    /** The private key formats commonly used with etcd. */
    public enum KeyFormat {
        PKCS8,
        /** PKCS#1 for RSA, SEC 1 for EC. */
        TRADITIONAL
    }

    /** The PEM files of a certificate and its key. */
    public record IssuedCertificate(Path cert, Path key) {}

    private static final int VALIDITY_DAYS = 10;

    private final Path directory;
    private final IssuedCertificate root;

    private TestCa(Path directory, IssuedCertificate root) {
        this.directory = directory;
        this.root = root;
    }

    /** Creates a CA in the given directory. */
    public static TestCa create(Path directory) throws IOException {
        Files.createDirectories(directory);
        IssuedCertificate root = new IssuedCertificate(directory.resolve("ca.pem"), directory.resolve("ca-key.pem"));
        List<String> command = newKeyCommand("/CN=authority " + directory.getFileName(), "EC", root.key());
        command.addAll(
                List.of("-x509", "-days", Integer.toString(VALIDITY_DAYS), "-addext", "keyUsage=critical,keyCertSign"));
        command.addAll(List.of("-out", root.cert().toString()));
        openssl(command);
        return new TestCa(directory, root);
    }

    public Path certificateFile() {
        return root.cert();
    }

    /** Issues a server and client certificate that is valid for ten days. */
    public IssuedCertificate issue(String name, String subjectAltName) {
        return issue(name, subjectAltName, "EC", KeyFormat.PKCS8);
    }

    /** Issues a certificate with an EC or RSA key in the given format. */
    public IssuedCertificate issue(String name, String subjectAltName, String algorithm, KeyFormat format) {
        IssuedCertificate certificate = issue(name, subjectAltName, algorithm, "serverAuth,clientAuth", VALIDITY_DAYS);
        if (format == KeyFormat.PKCS8) {
            return certificate;
        }
        Path traditional = directory.resolve(name + "-traditional-key.pem");
        openssl(List.of("pkey", "-in", certificate.key().toString(), "-traditional", "-out", traditional.toString()));
        return new IssuedCertificate(certificate.cert(), traditional);
    }

    /** Issues a certificate that is valid only for clients. */
    public IssuedCertificate issueForClients(String name, String subjectAltName) {
        return issue(name, subjectAltName, "EC", "clientAuth", VALIDITY_DAYS);
    }

    /** Issues a certificate that expired yesterday. */
    public IssuedCertificate issueExpired(String name, String subjectAltName) {
        return issue(name, subjectAltName, "EC", "serverAuth,clientAuth", -1);
    }

    private IssuedCertificate issue(String name, String subjectAltName, String algorithm, String usage, int days) {
        IssuedCertificate certificate =
                new IssuedCertificate(directory.resolve(name + ".pem"), directory.resolve(name + "-key.pem"));
        Path request = directory.resolve(name + ".csr");
        List<String> requestCommand = newKeyCommand("/CN=" + name, algorithm, certificate.key());
        requestCommand.addAll(
                List.of("-addext", "basicConstraints=critical,CA:FALSE", "-addext", "extendedKeyUsage=" + usage));
        requestCommand.addAll(List.of("-addext", "subjectAltName=" + subjectAltName, "-out", request.toString()));
        openssl(requestCommand);
        List<String> signCommand =
                new ArrayList<>(List.of("x509", "-req", "-in", request.toString(), "-CAcreateserial"));
        signCommand.addAll(
                List.of("-CA", root.cert().toString(), "-CAkey", root.key().toString()));
        signCommand.addAll(List.of("-copy_extensions", "copyall", "-days", Integer.toString(days)));
        signCommand.addAll(List.of("-out", certificate.cert().toString()));
        openssl(signCommand);
        return certificate;
    }

    private static List<String> newKeyCommand(String subject, String algorithm, Path key) {
        List<String> command = new ArrayList<>(List.of("req", "-new", "-nodes", "-subj", subject));
        command.addAll(List.of("-keyout", key.toString(), "-newkey"));
        command.addAll(
                algorithm.equals("RSA") ? List.of("rsa:2048") : List.of("ec", "-pkeyopt", "ec_paramgen_curve:P-256"));
        return command;
    }

    private static void openssl(List<String> arguments) {
        List<String> command = new ArrayList<>(List.of("openssl"));
        command.addAll(arguments);
        try {
            Process process =
                    new ProcessBuilder(command).redirectErrorStream(true).start();
            String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (!process.waitFor(30, TimeUnit.SECONDS) || process.exitValue() != 0) {
                throw new AssertionError(command + ": " + output);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError(e);
        }
    }
}
