package io.etcdagent.systemd;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A connection to a client port that a stopping etcd has closed, as the root helper lists it.
 *
 * @param bytes how much it has carried so far, in both directions
 * @param queuedBytes how much waits in the kernel, for either side
 */
public record ClientConnection(Socket socket, long bytes, long queuedBytes) {

    /** The two ends, which identify a connection. */
    public record Socket(InetSocketAddress server, InetSocketAddress client) {}

    /** A numeric address as ss(8) prints it, so that no name is ever looked up. It may name an interface. */
    private static final String ADDRESS = "(\\d{1,3}(?:\\.\\d{1,3}){3}|\\[[0-9a-f:.]+])(?:%\\S+)?:(\\d{1,5})";

    private static final Pattern LINE = Pattern.compile(ADDRESS + " " + ADDRESS + " (\\d{1,18}) (\\d{1,18})");

    static ClientConnection parse(String line) throws SystemdException {
        Matcher fields = LINE.matcher(line);
        if (!fields.matches()) {
            throw new SystemdException("the helper has listed an unreadable connection: " + line);
        }
        try {
            return new ClientConnection(
                    new Socket(
                            toAddress(fields.group(1), fields.group(2)), toAddress(fields.group(3), fields.group(4))),
                    Long.parseLong(fields.group(5)),
                    Long.parseLong(fields.group(6)));
        } catch (UnknownHostException | IllegalArgumentException e) {
            throw new SystemdException("the helper has listed an invalid address: " + line, e);
        }
    }

    private static InetSocketAddress toAddress(String host, String port) throws UnknownHostException {
        return new InetSocketAddress(InetAddress.getByName(host), Integer.parseInt(port));
    }
}
