package io.etcdagent.testkit;

import io.etcd.jetcd.api.MaintenanceGrpc;
import io.etcd.jetcd.api.StatusRequest;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.NettyChannelBuilder;
import io.netty.handler.ssl.SslContext;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/** Polls client URLs and records every cluster ID that they serve, to detect a second cluster. */
public final class ClusterIdObserver implements AutoCloseable {

    private static final Duration POLL_INTERVAL = Duration.ofMillis(200);
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    private final ScheduledExecutorService executor;
    private final List<ManagedChannel> channels = new ArrayList<>();

    // Guarded by "this".
    private final Map<String, Set<String>> hostsByClusterId = new TreeMap<>();

    /** Starts polling. The endpoints do not have to be reachable. */
    @SuppressWarnings("FutureReturnValueIgnored") // The tasks run until the executor is shut down.
    public ClusterIdObserver(List<URI> endpoints, SslContext tls) {
        executor = Executors.newScheduledThreadPool(endpoints.size());
        for (URI endpoint : endpoints) {
            ManagedChannel channel = NettyChannelBuilder.forAddress(endpoint.getHost(), endpoint.getPort())
                    .sslContext(tls)
                    .build();
            channels.add(channel);
            executor.scheduleWithFixedDelay(
                    () -> poll(endpoint, channel), 0, POLL_INTERVAL.toMillis(), TimeUnit.MILLISECONDS);
        }
    }

    /** Returns each cluster ID observed so far, in hexadecimal, with the hosts that served it. */
    public synchronized Map<String, List<String>> servingHosts() {
        Map<String, List<String>> copy = new TreeMap<>();
        hostsByClusterId.forEach((clusterId, hosts) -> copy.put(clusterId, List.copyOf(hosts)));
        return copy;
    }

    private void poll(URI endpoint, ManagedChannel channel) {
        try {
            long clusterId = MaintenanceGrpc.newBlockingStub(channel)
                    .withDeadlineAfter(CALL_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                    .status(StatusRequest.getDefaultInstance())
                    .getHeader()
                    .getClusterId();
            recordClusterId(Long.toHexString(clusterId), endpoint.getHost());
        } catch (StatusRuntimeException e) {
            // Reconnect without backoff, so that a member that is up only briefly is not missed.
            channel.resetConnectBackoff();
        }
    }

    private synchronized void recordClusterId(String clusterId, String host) {
        hostsByClusterId.computeIfAbsent(clusterId, ignored -> new TreeSet<>()).add(host);
    }

    @Override
    public void close() {
        executor.shutdownNow();
        channels.forEach(ManagedChannel::shutdownNow);
    }
}
