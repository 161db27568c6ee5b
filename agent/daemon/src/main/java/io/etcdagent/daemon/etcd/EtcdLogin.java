package io.etcdagent.daemon.etcd;

import io.etcdagent.daemon.storage.ReadAccess;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.Optional;

/**
 * A user of an etcd with authentication. Each login reads the password file again, so changing the password needs no
 * restart.
 *
 * @param passwordFile its first line is the password; only its owner and group may be able to read it
 */
public record EtcdLogin(String user, Path passwordFile) {

    /** What is wrong with the file, with the remedy; empty if it contains a password. */
    public Optional<String> error() {
        try {
            password();
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of(String.valueOf(e.getMessage()));
        }
    }

    /** @throws IOException with a message for operators */
    String password() throws IOException {
        try {
            if (Files.getPosixFilePermissions(passwordFile).contains(PosixFilePermission.OTHERS_READ)) {
                throw new IOException(passwordFile + ": every user of this host may read the password of etcd's user "
                        + user + ", so it is not used; fix it with: chmod o-rwx " + passwordFile);
            }
            String password = Files.readString(passwordFile).lines().findFirst().orElse("");
            if (password.isEmpty()) {
                throw new IOException(passwordFile + ": its first line, which should be the password of etcd's user "
                        + user + ", is empty");
            }
            return password;
        } catch (NoSuchFileException e) {
            throw new IOException(
                    passwordFile + ": no such file; it should contain the password of etcd's user " + user, e);
        } catch (AccessDeniedException e) {
            throw new IOException(passwordFile + ": " + ReadAccess.describeDenial(passwordFile), e);
        }
    }
}
