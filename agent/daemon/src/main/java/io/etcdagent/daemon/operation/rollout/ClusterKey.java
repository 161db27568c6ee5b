package io.etcdagent.daemon.operation.rollout;

import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.Optional;
import java.util.Set;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** A secret shared by the agents of a cluster but not by etcd's clients. It authenticates rollouts that run a hook. */
public final class ClusterKey {

    /** The location of the key on every host. */
    public static final Path FILE = Path.of("/etc/etcd-agent/cluster.key");

    private static final String ALGORITHM = "HmacSHA256";

    /** The minimum key length. etcd's clients can read the MACs, so a short key could be brute-forced offline. */
    private static final int MIN_BYTES = 32;

    private static final int MAX_BYTES = 1024;
    private static final int ID_LENGTH = 16;

    /** The permissions that the file may have. Its group gets none, because it may include read-only users. */
    private static final Set<PosixFilePermission> ALLOWED_PERMISSIONS = PosixFilePermissions.fromString("rwx------");

    /** Provides the key. It is read on every use, so that installing or replacing it needs no agent restart. */
    @FunctionalInterface
    public interface Source {

        /** Returns the current key. */
        ClusterKey read() throws UnusableKeyException;

        /** Returns the current key, or empty if it is unusable. */
        default Optional<ClusterKey> find() {
            try {
                return Optional.of(read());
            } catch (UnusableKeyException e) {
                return Optional.empty();
            }
        }
    }

    /** Thrown if the key file is missing, unreadable or unsafe. */
    public static final class UnusableKeyException extends Exception {

        private static final long serialVersionUID = 1L;

        private final transient Notice notice;

        private UnusableKeyException(Notice notice) {
            super(notice.text());
            this.notice = notice;
        }

        Notice notice() {
            return notice;
        }
    }

    private final SecretKeySpec secret;
    private final String id;

    public ClusterKey(String secret) {
        this.secret = new SecretKeySpec(secret.getBytes(StandardCharsets.ISO_8859_1), ALGORITHM);
        this.id = mac("key ID").substring(0, ID_LENGTH);
    }

    /** Reads a key file, ignoring leading and trailing whitespace. */
    public static ClusterKey read(Path file) throws UnusableKeyException {
        try {
            PosixFileAttributes attributes = Files.readAttributes(file, PosixFileAttributes.class);
            if (!attributes.isRegularFile() || attributes.size() > MAX_BYTES) {
                throw unusableKey(file + " is not a regular file of at most " + MAX_BYTES + " bytes.");
            }
            if (!ALLOWED_PERMISSIONS.containsAll(attributes.permissions())) {
                throw unusableKey(file + " is accessible to other users (mode "
                        + PosixFilePermissions.toString(attributes.permissions()) + ") and must be replaced.");
            }
            try (InputStream input = SafeFiles.newInputStream(file)) {
                String secret = new String(input.readNBytes(MAX_BYTES), StandardCharsets.ISO_8859_1).strip();
                if (secret.length() < MIN_BYTES) {
                    throw unusableKey(file + " is shorter than " + MIN_BYTES + " bytes.");
                }
                return new ClusterKey(secret);
            }
        } catch (NoSuchFileException e) {
            throw unusableKey("A rollout with a hook or a reboot requires " + file + ", which does not exist.");
        } catch (AccessDeniedException e) {
            throw new UnusableKeyException(Notice.of("User " + agentUser() + " cannot read " + file + ".")
                    .withNext(NextStep.here(
                            "To grant access as root",
                            new Shell(installCommand() + ".new <" + FILE + " && mv " + FILE + ".new " + FILE))));
        } catch (IOException e) {
            throw unusableKey("Cannot read " + file + ": " + e.getMessage() + ".");
        }
    }

    private static UnusableKeyException unusableKey(String reason) {
        return new UnusableKeyException(Notice.of(reason)
                .withNext(NextStep.here(
                        "To create a key as root", new Shell("head -c 32 /dev/urandom | base64 | " + installCommand())))
                .withNext(copyStep()));
    }

    /**
     * Returns the command that copies the local key to another host. The operator fills in the host, because a name
     * read from etcd could direct the key to an attacker.
     */
    static NextStep copyStep() {
        return NextStep.here(
                        "To copy the key as root to each other HOST",
                        new Shell("ssh root@HOST " + installCommand() + " <" + FILE))
                .onlyIf(NextStep.Condition.OTHER);
    }

    private static String installCommand() {
        return "install -m 0600 -o " + agentUser() + " /dev/stdin " + FILE;
    }

    private static String agentUser() {
        return System.getProperty("user.name", "etcd");
    }

    /** Returns a public fingerprint that agents use to compare their keys. */
    public String id() {
        return id;
    }

    /** Returns whether {@code mac} is the HMAC of the message. The comparison takes constant time. */
    boolean verify(String message, String mac) {
        return MessageDigest.isEqual(
                mac(message).getBytes(StandardCharsets.UTF_8), mac.getBytes(StandardCharsets.UTF_8));
    }

    /** Returns the HMAC of a message, in hexadecimal. */
    String mac(String message) {
        try {
            Mac mac = Mac.getInstance(ALGORITHM);
            mac.init(secret);
            return HexFormat.of().formatHex(mac.doFinal(message.getBytes(StandardCharsets.UTF_8)));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(ALGORITHM + " is not available", e);
        }
    }
}
