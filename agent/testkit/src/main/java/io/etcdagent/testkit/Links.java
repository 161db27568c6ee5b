package io.etcdagent.testkit;

import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * A {@link Link} from every agent to every member, including the agent's local member. Members advertise host names,
 * which each agent JVM resolves to its own links through {@code jdk.net.hosts.file}. Peer traffic and direct
 * connections from tests bypass the links. Agents and members are numbered from 1.
 */
final class Links implements AutoCloseable {

    private final LoopbackAddresses range;
    private final int size;
    private final List<Link> links = new ArrayList<>();

    Links(LoopbackAddresses range, int size) {
        this.range = range;
        this.size = size;
        for (int agent = 1; agent <= size; agent++) {
            for (int member = 1; member <= size; member++) {
                links.add(new Link(
                        new InetSocketAddress(address(agent, member), LoopbackAddresses.CLIENT_PORT),
                        new InetSocketAddress(range.address(member), LoopbackAddresses.CLIENT_PORT)));
            }
        }
    }

    /** Members use the last octets 1 to 9 and links use 11 to 99, which limits a cluster to nine members. */
    private String address(int agent, int member) {
        return range.address(10 * agent + member);
    }

    /** Returns the host name that a member advertises. It contains an underscore, as is common in Compose files. */
    static String hostName(int member) {
        return "node_" + member + ".test";
    }

    /** Returns the contents of an agent's hosts file. A JVM that uses it cannot resolve any other names. */
    String hostsFile(int agent) {
        return IntStream.rangeClosed(1, size)
                .mapToObj(member -> address(agent, member) + " " + hostName(member))
                .collect(Collectors.joining("\n", "127.0.0.1 localhost\n", "\n"));
    }

    /** Returns the links of an agent in member order. */
    List<Link> forAgent(int agent) {
        return links.subList((agent - 1) * size, agent * size);
    }

    @Override
    public void close() {
        links.forEach(Link::close);
    }
}
