package io.etcdagent.ctl.core;

import static io.etcdagent.ctl.core.CommandException.usage;

import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.client.AgentAddress;
import io.etcdagent.protocol.client.SshTransport;
import io.etcdagent.protocol.client.TlsTransport;
import io.etcdagent.protocol.client.Transport;
import io.etcdagent.protocol.client.UnixSocketTransport;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** The options and environment variables that select the agent. The default is the local agent. */
public final class AgentOptions {

    public static final String SOCKET_VARIABLE = "ETCD_AGENT_SOCKET";

    // These variables use a separate prefix because ETCD_AGENT_CERT and related variables configure the agent itself.
    private static final String HOST_VARIABLE = "ETCD_AGENTCTL_HOST";
    private static final String CERT_VARIABLE = "ETCD_AGENTCTL_CERT";
    private static final String KEY_VARIABLE = "ETCD_AGENTCTL_KEY";
    private static final String CACERT_VARIABLE = "ETCD_AGENTCTL_CACERT";

    private static final Path DEFAULT_SOCKET = Path.of("/run/etcd-agent/agent.sock");

    @Option(
            names = "--socket",
            scope = ScopeType.INHERIT,
            paramLabel = "PATH",
            description = "Socket of the local agent")
    private @Nullable Path socket;

    @Option(
            names = "--host",
            scope = ScopeType.INHERIT,
            paramLabel = "HOSTS",
            description = "[ssh://[USER@]]HOST[:PORT],... (" + HOST_VARIABLE + ")")
    private @Nullable String host;

    @Option(
            names = "--cert",
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "Client certificate (" + CERT_VARIABLE + ")")
    private @Nullable String cert;

    @Option(
            names = "--key",
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "Client private key (" + KEY_VARIABLE + ")")
    private @Nullable String key;

    @Option(
            names = "--cacert",
            scope = ScopeType.INHERIT,
            paramLabel = "FILE",
            description = "CA for verifying the agent (" + CACERT_VARIABLE + ")")
    private @Nullable String cacert;

    private final Map<String, String> environment;

    public AgentOptions(Map<String, String> environment) {
        this.environment = environment;
    }

    /** Returns the socket of the agent on this host, regardless of the options. */
    public Path defaultSocket() {
        return variable(SOCKET_VARIABLE).map(Utf8Input::toPath).orElse(DEFAULT_SOCKET);
    }

    /**
     * Returns the selected agents, without connecting. An option takes precedence over its variable, and {@code
     * --socket} takes precedence over all variables.
     */
    List<AgentHost> hosts(Duration timeout) throws CommandException {
        boolean hasRemoteOption = host != null || cert != null || key != null || cacert != null;
        if (socket != null && hasRemoteOption) {
            throw usage("To reach a remote agent, use --host, --cert, --key and --cacert without --socket.");
        }
        if (socket != null || (!hasRemoteOption && variable(HOST_VARIABLE).isEmpty())) {
            Transport transport = new UnixSocketTransport(socket == null ? defaultSocket() : socket, sudoUser());
            return List.of(new AgentHost(Optional.empty(), "This host", transport, timeout));
        }
        List<String> addresses = List.of(require(host, "--host", HOST_VARIABLE).split(",", -1));
        if (Set.copyOf(addresses).size() < addresses.size()) {
            throw usage("--host lists a host twice.");
        }
        List<AgentHost> hosts = new ArrayList<>();
        try {
            for (String address : addresses) {
                hosts.add(remoteHost(address, timeout));
            }
        } catch (TlsFilesException | IllegalArgumentException e) {
            throw new CommandException(ExitCode.USAGE, Notice.of(String.valueOf(e.getMessage())), e);
        }
        return hosts;
    }

    private AgentHost remoteHost(String address, Duration timeout) throws CommandException, TlsFilesException {
        if (address.startsWith(SshTransport.SCHEME)) {
            SshTransport ssh = new SshTransport(address);
            return new AgentHost(Optional.of(address), ssh.host(), ssh, timeout);
        }
        AgentAddress tcpAddress = AgentAddress.parse(address);
        if (cert == null && variable(CERT_VARIABLE).isEmpty()) {
            throw usage("To reach a remote agent, add --cert or set " + CERT_VARIABLE + ". Or write "
                    + SshTransport.SCHEME + address + " to use SSH.");
        }
        Path certFile = Utf8Input.toPath(require(cert, "--cert", CERT_VARIABLE));
        Path keyFile = Utf8Input.toPath(require(key, "--key", KEY_VARIABLE));
        Path caFile = Utf8Input.toPath(require(cacert, "--cacert", CACERT_VARIABLE));
        Transport transport = new TlsTransport(tcpAddress, certFile, keyFile, caFile);
        requireNotWorldReadable(keyFile);
        return new AgentHost(Optional.of(address), tcpAddress.host(), transport, timeout);
    }

    /** Returns the TLS options of the command line, each with a leading space. The variables also apply to the next command. */
    String tlsOptions() {
        return new FollowUpCommand("")
                .addOption("--cert", cert)
                .addOption("--key", key)
                .addOption("--cacert", cacert)
                .toString();
    }

    private String require(@Nullable String value, String option, String variable) throws CommandException {
        return Optional.ofNullable(value)
                .or(() -> variable(variable))
                .orElseThrow(() -> usage("To reach a remote agent, add " + option + " or set " + variable + "."));
    }

    /** Returns the login name of the user who has run this process through sudo; see sudo(8). */
    public Optional<String> sudoUser() {
        return variable("SUDO_USER");
    }

    /** Returns the value of an environment variable. An empty value is treated as unset. */
    private Optional<String> variable(String name) {
        return Optional.ofNullable(environment.get(name)).filter(value -> !value.isEmpty());
    }

    /**
     * Rejects {@code --host} for commands that read local files, because their output could be mistaken for that of the
     * remote host. ETCD_AGENTCTL_HOST is ignored, so that a snapshot can be inspected on the machine that downloaded
     * it.
     */
    public void requireLocalHost() throws CommandException {
        if (host != null) {
            throw usage(
                    "Files are read on this machine, so --host cannot be used. Run the command on that host, or copy the files.");
        }
    }

    /**
     * Rejects hosts that only the variable names, for a command line that would otherwise look as if it acted on this
     * host.
     */
    public void requireExplicitHosts() throws CommandException {
        if (usesHostVariable()) {
            throw usage(
                    HOST_VARIABLE + " is set, so it is unclear where the command should run. Nothing was stopped.",
                    NextStep.manual("Name the hosts with --host, or unset the variable to restart this host's member"));
        }
    }

    private static void requireNotWorldReadable(Path key) throws CommandException {
        try {
            if (Files.getPosixFilePermissions(key).contains(PosixFilePermission.OTHERS_READ)) {
                throw usage(
                        "The private key " + key + " is world-readable.",
                        NextStep.forCaller("To protect it", "chmod o= " + ShellWords.quote(key)));
            }
        } catch (IOException | UnsupportedOperationException ignored) {
            // The key was just read successfully, so the file system probably does not support POSIX permissions.
        }
    }

    /** Returns whether only the variable names the hosts. It then also applies to the next command. */
    boolean usesHostVariable() {
        return host == null && socket == null && variable(HOST_VARIABLE).isPresent();
    }
}
