package io.etcdagent.testkit;

import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Links from every agent to every member, its own included. The members advertise names. Each agent's JVM resolves
 * these with a hosts file of its own ({@code jdk.net.hosts.file}) to the addresses of its links. Connections between
 * members do not use the links, and neither do tests that use a member's own address. Agents and members are counted
 * from 1.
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

    /** Members are hosts 1 to 9 of the range, and links are hosts 11 to 99. So there can be nine members at most. */
    private String address(int agent, int member) {
        return range.address(10 * agent + member);
    }

    /** The name that a member advertises. It has an underscore, as names in Compose files have. */
    static String hostName(int member) {
        return "node_" + member + ".test";
    }

    /** The hosts file of one agent. A JVM with such a file resolves no other names. */
    String hostsFile(int agent) {
        return IntStream.rangeClosed(1, size)
                .mapToObj(member -> address(agent, member) + " " + hostName(member))
                .collect(Collectors.joining("\n", "127.0.0.1 localhost\n", "\n"));
    }

    /** All links of one agent, in the order of the members. */
    List<Link> forAgent(int agent) {
        return links.subList((agent - 1) * size, agent * size);
    }

    @Override
    public void close() {
        links.forEach(Link::close);
    }
}
