package io.etcdagent.protocol.client;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The TCP address of a remote agent.
 *
 * @param host a host name or IP address, without brackets for IPv6
 */
public record AgentAddress(String host, int port) {

    /** The agent's default port, which is etcd's default peer port plus 10. */
    public static final int DEFAULT_PORT = 2390;

    private static final int MAX_PORT = 65535;
    private static final Pattern BARE_IPV6 = Pattern.compile("[0-9A-Fa-f]*:[0-9A-Fa-f.]*:[0-9A-Za-z:._%-]*");
    private static final Pattern HOST_AND_PORT =
            Pattern.compile("(?:\\[([0-9A-Za-z:._%-]+)]|([0-9A-Za-z._-]+))(?::([0-9]{1,9}))?");

    /**
     * Parses HOST, HOST:PORT, an IPv6 address or [ADDRESS]:PORT.
     *
     * @throws IllegalArgumentException with a user-facing message if the address is invalid
     */
    public static AgentAddress parse(String text) {
        if (BARE_IPV6.matcher(text).matches()) {
            return new AgentAddress(text, DEFAULT_PORT);
        }
        Matcher matcher = HOST_AND_PORT.matcher(text);
        if (!matcher.matches()) {
            throw new IllegalArgumentException(
                    "invalid address '" + text + "': expected HOST, HOST:PORT or [IPv6]:PORT");
        }
        int port = matcher.group(3) == null ? DEFAULT_PORT : Integer.parseInt(matcher.group(3));
        if (port < 1 || port > MAX_PORT) {
            throw new IllegalArgumentException("the port in '" + text + "' must be between 1 and " + MAX_PORT);
        }
        return new AgentAddress(matcher.group(1) == null ? matcher.group(2) : matcher.group(1), port);
    }

    @Override
    public String toString() {
        return (host.indexOf(':') < 0 ? host : '[' + host + ']') + ':' + port;
    }
}
