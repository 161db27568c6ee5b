package io.etcdagent.ctl.core;

import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.SshTransport;
import io.etcdagent.protocol.client.Transport;
import java.time.Duration;
import java.util.Collection;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/** An agent that the command line selects. Thread-safe. */
public final class AgentHost {

    /** A request to one host. */
    @FunctionalInterface
    public interface Request<T> {
        T send(AgentHost host) throws AgentException;
    }

    private final Optional<String> address;
    private final String name;
    private final AgentClient client;
    private final Optional<SshTransport> ssh;

    /** The names by which the agents' steps may refer to this host. */
    private final Set<String> aliases = ConcurrentHashMap.newKeySet();

    /**
     * Creates a host without connecting.
     *
     * @param address the value for {@code --host}, or empty for the local agent
     * @param name the host in that address
     */
    public AgentHost(Optional<String> address, String name, Transport transport, Duration timeout) {
        this.address = address;
        this.name = name;
        this.client = new AgentClient(transport, timeout);
        this.ssh = transport instanceof SshTransport login ? Optional.of(login) : Optional.empty();
        aliases.add(name);
    }

    public Optional<String> address() {
        return address;
    }

    public String name() {
        return name;
    }

    /** Returns the SSH login, or empty for the local agent and for TLS. */
    public Optional<SshTransport> ssh() {
        return ssh;
    }

    public AgentClient client() {
        return client;
    }

    /** Runs a health check, and remembers what the agent calls its host and its member. */
    public HealthReport checkHealth() throws AgentException {
        HealthReport report = client.freshHealth();
        aliases.add(report.node().host());
        aliases.add(report.node().memberName());
        return report;
    }

    public boolean isKnownAs(String alias) {
        return aliases.contains(alias);
    }

    /** Returns the value of {@code --host} that selects these hosts. */
    public static String joinAddresses(Collection<AgentHost> hosts) {
        return hosts.stream().flatMap(host -> host.address.stream()).collect(Collectors.joining(","));
    }
}
