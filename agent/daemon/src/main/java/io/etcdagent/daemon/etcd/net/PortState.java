package io.etcdagent.daemon.etcd.net;

import io.etcdagent.daemon.etcd.model.UrlHost;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.URI;
import java.net.UnknownHostException;
import java.time.Duration;

/** The result of a TCP connection attempt. */
public enum PortState {
    OPEN,
    REFUSED,
    /** Timeout, no route, DNS failure, or a URL without a TCP port. */
    UNKNOWN;

    /**
     * Connects and disconnects without sending data. Returns {@code REFUSED} only if every address of the host refuses.
     *
     * @param timeout the limit for all attempts together, excluding DNS resolution
     */
    public static PortState probe(URI url, Duration timeout) {
        int port = UrlHost.port(url);
        if (port < 0 || port > 0xffff || !String.valueOf(url.getScheme()).startsWith("http")) {
            return UNKNOWN;
        }
        InetAddress[] addresses;
        try {
            addresses = InetAddress.getAllByName(UrlHost.of(url));
        } catch (UnknownHostException e) {
            return UNKNOWN;
        }
        // Zero would mean no timeout.
        int timeoutMillis = (int) Math.max(1, timeout.toMillis() / addresses.length);
        PortState state = REFUSED;
        for (InetAddress address : addresses) {
            try (Socket socket = new Socket(Proxy.NO_PROXY)) {
                socket.connect(new InetSocketAddress(address, port), timeoutMillis);
                return OPEN;
            } catch (IOException e) {
                // A kernel connect timeout also throws ConnectException, but only after 3 s or more, so it is not
                // mistaken for a refusal as long as the timeout is shorter.
                if (!(e instanceof ConnectException)) {
                    state = UNKNOWN;
                }
            }
        }
        return state;
    }
}
