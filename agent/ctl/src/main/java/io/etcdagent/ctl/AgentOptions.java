package io.etcdagent.ctl;

import static io.etcdagent.ctl.CommandException.usage;

import io.etcdagent.protocol.client.AgentAddress;
import io.etcdagent.protocol.client.TlsTransport;
import io.etcdagent.protocol.client.Transport;
import io.etcdagent.protocol.client.UnixSocketTransport;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** The options that say which agent to ask: by default the one on this host. */
final class AgentOptions {

    @Option(
            names = "--socket",
            scope = ScopeType.INHERIT,
            paramLabel = "PATH",
            description = "Socket of the agent on this host")
    private @Nullable Path socket;

    @Option(
            names = "--host",
            scope = ScopeType.INHERIT,
            paramLabel = "HOST[:PORT]",
            description = "Use the agent on another host (default port: 2390)")
    private @Nullable String host;

    @Option(
            names = "--cert",
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "With --host: your client certificate")
    private @Nullable Path cert;

    @Option(
            names = "--key",
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "With --host: the private key of --cert")
    private @Nullable Path key;

    @Option(
            names = "--cacert",
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "With --host: the CA of the agent's certificate")
    private @Nullable Path cacert;

    /**
     * Returns how to connect to that agent. Does not connect yet.
     *
     * @param defaultSocket the socket of this host's agent, unless an option names another one
     */
    Transport transport(Path defaultSocket) throws CommandException {
        if (host == null && cert == null && key == null && cacert == null) {
            return new UnixSocketTransport(socket == null ? defaultSocket : socket);
        }
        if (host == null || cert == null || key == null || cacert == null || socket != null) {
            throw usage("for the agent on another host, use --host, --cert, --key and --cacert together, without"
                    + " --socket");
        }
        try {
            Transport transport = new TlsTransport(AgentAddress.parse(host), cert, key, cacert);
            requireNotWorldReadable(key);
            return transport;
        } catch (TlsFilesException | IllegalArgumentException e) {
            throw usage(String.valueOf(e.getMessage()));
        }
    }

    /**
     * Refuses {@code --host} for a command that reads files of this machine, which would be those of the wrong host.
     */
    void requireLocalHost() throws CommandException {
        if (host != null) {
            throw usage("this command reads files on this machine and cannot be used with --host; run it on that"
                    + " machine, or copy the files from there");
        }
    }

    /**
     * Refuses a private key that every user of this host can read, because then all of them can do what its owner may.
     */
    private static void requireNotWorldReadable(Path key) throws CommandException {
        try {
            if (Files.getPosixFilePermissions(key).contains(PosixFilePermission.OTHERS_READ)) {
                throw usage("every user on this host can read the private key " + key + "; protect it first: chmod o= "
                        + key);
            }
        } catch (IOException | UnsupportedOperationException e) {
            // The key was read just now, so the file system does not know these permissions, and there is nothing to
            // refuse.
            return;
        }
    }
}
