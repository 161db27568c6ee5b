package io.etcdagent.protocol.client;

import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import java.io.IOException;
import java.net.BindException;
import java.net.ConnectException;
import java.net.SocketTimeoutException;
import java.net.UnixDomainSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;

/** Connects to the local agent over its Unix socket. */
public final class UnixSocketTransport extends Transport {

    private final Path path;
    private final Optional<String> sudoUser;

    public UnixSocketTransport(Path path) {
        this(path, Optional.empty());
    }

    /** Creates a transport whose requests name the user who has run sudo. A name that the agent would ignore is left out. */
    public UnixSocketTransport(Path path, Optional<String> sudoUser) {
        this.path = path;
        this.sudoUser = sudoUser.filter(Routes.USER_NAME.asMatchPredicate());
    }

    @Override
    Optional<String> sudoUser() {
        return sudoUser;
    }

    @Override
    public String name() {
        return path.toString();
    }

    @Override
    Connection connect(Duration timeout) throws AgentUnreachableException {
        try {
            return Connection.open(UnixDomainSocketAddress.of(path), timeout);
        } catch (IOException e) {
            Reason reason = classify(e);
            throw new AgentUnreachableException(reason, name(), reason == Reason.CONNECTION_LOST ? e : null);
        }
    }

    /**
     * Classifies a failure by exception type, because the message depends on the locale. ECONNREFUSED is reported as
     * ConnectException, EACCES and EPERM as BindException, and ENOENT and ENOTDIR have no specific type.
     */
    Reason classify(IOException failure) {
        if (failure instanceof SocketTimeoutException) {
            return Reason.BUSY;
        } else if (failure instanceof ConnectException) {
            return Reason.SOCKET_REFUSED;
        } else if (failure instanceof BindException) {
            return Reason.PERMISSION_DENIED;
        }
        return Files.exists(path) ? Reason.CONNECTION_LOST : Reason.SOCKET_MISSING;
    }
}
