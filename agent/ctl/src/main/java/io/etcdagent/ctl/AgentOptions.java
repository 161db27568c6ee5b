package io.etcdagent.ctl;

import static io.etcdagent.ctl.CommandException.usage;

import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.ShellWords;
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

/** The options that select the agent. The default is the local agent. */
final class AgentOptions {

    @Option(
            names = "--socket",
            scope = ScopeType.INHERIT,
            paramLabel = "PATH",
            description = "Socket of the local agent")
    private @Nullable Path socket;

    @Option(
            names = "--host",
            scope = ScopeType.INHERIT,
            paramLabel = "HOST[:PORT]",
            description = "Connect to a remote agent (default port: 2390)")
    private @Nullable String host;

    @Option(
            names = "--cert",
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "With --host: client certificate")
    private @Nullable Path cert;

    @Option(
            names = "--key",
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "With --host: client private key")
    private @Nullable Path key;

    @Option(
            names = "--cacert",
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "With --host: CA that signed the agent's certificate")
    private @Nullable Path cacert;

    /** Returns the transport to the selected agent, without connecting. */
    Transport transport(Path defaultSocket) throws CommandException {
        if (host == null && cert == null && key == null && cacert == null) {
            return new UnixSocketTransport(socket == null ? defaultSocket : socket);
        }
        if (host == null || cert == null || key == null || cacert == null || socket != null) {
            throw usage("To reach a remote agent, use --host, --cert, --key and --cacert together, without --socket.");
        }
        try {
            Transport transport = new TlsTransport(AgentAddress.parse(host), cert, key, cacert);
            requireNotWorldReadable(key);
            return transport;
        } catch (TlsFilesException | IllegalArgumentException e) {
            throw new CommandException(ExitCode.USAGE, Notice.of(String.valueOf(e.getMessage())), e);
        }
    }

    /**
     * Rejects {@code --host} for commands that read local files, whose output could be mistaken for the remote host's.
     */
    void requireLocalHost() throws CommandException {
        if (host != null) {
            throw usage("This command reads local files and does not support --host. Run it on that host, or copy the"
                    + " files.");
        }
    }

    private static void requireNotWorldReadable(Path key) throws CommandException {
        try {
            if (Files.getPosixFilePermissions(key).contains(PosixFilePermission.OTHERS_READ)) {
                throw new CommandException(
                        ExitCode.USAGE,
                        Notice.of("The private key " + key + " is world-readable.")
                                .withNext("To protect it", "chmod o= " + ShellWords.quote(key.toString())));
            }
        } catch (IOException | UnsupportedOperationException ignored) {
            // The key was just read successfully, so the file system probably does not support POSIX permissions.
        }
    }
}
