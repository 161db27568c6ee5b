package io.etcdagent.daemon.api.http;

import io.netty.channel.Channel;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

/**
 * Limits the number of unfinished TLS handshakes. When the limit is exceeded, the oldest handshake from the address
 * with the most handshakes is evicted. A client that floods the port therefore evicts its own connections and does not
 * delay other clients. Not thread-safe.
 */
final class PendingHandshakes {

    private final int limit;

    /** The client address of each handshake, oldest first. */
    private final Map<Channel, InetAddress> handshakes = new LinkedHashMap<>();

    PendingHandshakes(int limit) {
        this.limit = limit;
    }

    /** Adds a handshake, and returns the connection that the caller must close if the limit is exceeded. */
    Optional<Channel> add(Channel channel) {
        handshakes.put(channel, ((InetSocketAddress) channel.remoteAddress()).getAddress());
        if (handshakes.size() <= limit) {
            return Optional.empty();
        }
        Map<InetAddress, Integer> counts = new HashMap<>();
        handshakes.values().forEach(address -> counts.merge(address, 1, Integer::sum));
        Integer maxCount = Collections.max(counts.values());
        Optional<Channel> evicted = handshakes.entrySet().stream()
                .filter(handshake -> maxCount.equals(counts.get(handshake.getValue())))
                .map(Map.Entry::getKey)
                .findFirst();
        evicted.ifPresent(this::remove);
        return evicted;
    }

    void remove(Channel channel) {
        handshakes.remove(channel);
    }
}
