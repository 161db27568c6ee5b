package io.etcdagent.testkit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * A reserved 127.x.y.0/24 range of loopback addresses. The reservation is a bound marker socket, so the kernel releases
 * it if the owner dies.
 */
public final class LoopbackAddresses implements AutoCloseable {

    public static final int CLIENT_PORT = 2379;
    public static final int PEER_PORT = 2380;
    static final int METRICS_PORT = 2381;

    private static final int MARKER_HOST = 254;
    private static final int MAX_ATTEMPTS = 200;

    private final String range;
    private final ServerSocket marker;

    private LoopbackAddresses(String range, ServerSocket marker) {
        this.range = range;
        this.marker = marker;
    }

    /** Reserves an unused range. */
    public static LoopbackAddresses reserve() {
        ThreadLocalRandom random = ThreadLocalRandom.current();
        for (int attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
            String range = "127." + random.nextInt(16, 255) + "." + random.nextInt(256) + ".";
            try {
                // Bind the marker first, so that the probe below cannot take the port from another test's member.
                ServerSocket marker = listen(range + MARKER_HOST);
                try {
                    // An orphaned member may have outlived the test run that held the marker.
                    listen(range + 1).close();
                    return new LoopbackAddresses(range, marker);
                } catch (IOException e) {
                    marker.close();
                }
            } catch (IOException ignored) {
                // Try another range.
            }
        }
        throw new IllegalStateException("no free address range after " + MAX_ATTEMPTS + " attempts");
    }

    private static ServerSocket listen(String address) throws IOException {
        return new ServerSocket(CLIENT_PORT, 0, InetAddress.getByName(address));
    }

    public String address(int host) {
        return range + host;
    }

    URI url(String scheme, int host, int port) {
        return URI.create(scheme + "://" + address(host) + ":" + port);
    }

    /**
     * Returns the environment of one member, in a cluster whose members are hosts 1 to {@code size}.
     *
     * @param directory the member's directory, which is named after the member and ends with its number
     */
    Map<String, String> memberSettings(String scheme, Path directory, int number, int size) {
        String name = directory.getFileName().toString();
        String client = url(scheme, number, CLIENT_PORT).toString();
        String peer = url(scheme, number, PEER_PORT).toString();
        Map<String, String> settings = new HashMap<>(Map.of(
                "ETCD_NAME", name,
                "ETCD_DATA_DIR", directory.resolve("data").toString(),
                "ETCD_LISTEN_CLIENT_URLS", client,
                "ETCD_ADVERTISE_CLIENT_URLS", client,
                "ETCD_LISTEN_PEER_URLS", peer,
                "ETCD_INITIAL_ADVERTISE_PEER_URLS", peer,
                "ETCD_INITIAL_CLUSTER_TOKEN", "test-" + address(1)));
        String namePrefix = name.replaceFirst("[0-9]+$", "");
        settings.put(
                "ETCD_INITIAL_CLUSTER",
                IntStream.rangeClosed(1, size)
                        .mapToObj(host -> namePrefix + host + "=" + url(scheme, host, PEER_PORT))
                        .collect(Collectors.joining(",")));
        if (EtcdBinaries.minorVersion() > 3) {
            // zap is the default logger since etcd 3.5 and is not supported in 3.3.
            settings.put("ETCD_LOGGER", "zap");
            // Disabling fsync is safe in tests, because killing a process does not lose writes.
            settings.put("ETCD_UNSAFE_NO_FSYNC", "true");
        }
        return settings;
    }

    @Override
    public void close() {
        try {
            marker.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
