package io.etcdagent.daemon.etcd.grpc;

import io.etcdagent.daemon.host.files.ReadAccess;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.protocol.ShellWords;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.Optional;

/**
 * An etcd user and its password file. The file is read at every login, so a password change needs no restart.
 *
 * @param passwordFile contains the password on its first line; must not be world-readable
 */
public record EtcdLogin(String user, Path passwordFile) {

    /** Returns the reason why the password file is unusable, or empty if it is valid. */
    public Optional<String> error() {
        try {
            password();
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of(String.valueOf(e.getMessage()));
        }
    }

    String password() throws IOException {
        try {
            if (Files.getPosixFilePermissions(passwordFile).contains(PosixFilePermission.OTHERS_READ)) {
                throw new IOException(passwordFile + ": the password of etcd user " + user
                        + " must not be world-readable. Run 'chmod o-rwx " + ShellWords.quote(passwordFile) + "'");
            }
            String password =
                    SafeFiles.readString(passwordFile).lines().findFirst().orElse("");
            if (password.isEmpty()) {
                throw new IOException(
                        passwordFile + ": the first line is empty (expected the password of etcd user " + user + ")");
            }
            return password;
        } catch (NoSuchFileException e) {
            throw new IOException(passwordFile + ": no such file (expected the password of etcd user " + user + ")", e);
        } catch (AccessDeniedException e) {
            throw new IOException(passwordFile + ": " + ReadAccess.describeDenial(passwordFile), e);
        }
    }
}
