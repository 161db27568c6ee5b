package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.AgentRoutes;
import io.etcdagent.daemon.api.Samples;
import io.etcdagent.protocol.Routes;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.epoll.EpollIoHandler;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the unauthenticated port for metrics. */
class MetricsListenerTest {

    private static final int TIMEOUT_MILLIS = 60_000;

    private final EventLoopGroup eventLoops = new MultiThreadIoEventLoopGroup(1, EpollIoHandler.newFactory());
    private final ThreadPoolExecutor workers = HttpServer.newWorkerPool(2, 64, "worker");
    private final MetricsListener server = open(0).orElseThrow();

    private Optional<MetricsListener> open(int port) {
        return MetricsListener.open(
                new InetSocketAddress(InetAddress.getLoopbackAddress(), port),
                List.of(AgentRoutes.metrics(() -> Samples.METRICS)),
                eventLoops,
                workers);
    }

    @AfterEach
    void close() {
        server.close();
        workers.shutdownNow();
        eventLoops.shutdownGracefully(0, 5, TimeUnit.SECONDS).awaitUninterruptibly();
    }

    @Test
    void metrics_prometheusHeaders_returnsTextFormat() throws IOException {
        Curl.Result response = send(
                "GET",
                Routes.METRICS,
                "localhost",
                "Accept: application/openmetrics-text;version=1.0.0;q=0.75,text/plain;version=0.0.4;q=0.5,*/*;q=0.1",
                "Accept-Encoding: gzip",
                "X-Prometheus-Scrape-Timeout-Seconds: 10");

        assertEquals(200, response.status());
        assertEquals(Samples.METRICS, response.body());
        assertEquals("text/plain; version=0.0.4; charset=utf-8", response.header("content-type"));
    }

    @Test
    void otherRoutes_areNotServed() throws IOException {
        assertEquals(404, send("GET", Routes.HEALTH, "localhost").status());
        assertEquals(404, send("POST", Routes.OPERATIONS, "localhost").status());
        assertEquals(405, send("POST", Routes.METRICS, "localhost").status());
    }

    @Test
    void open_portInUse_returnsEmpty() {
        assertEquals(Optional.empty(), open(server.address().getPort()));
    }

    /** The rejected names include those that a browser sends in a DNS rebinding attack. */
    @Test
    void metrics_nonLocalHostHeader_isRejected() throws IOException {
        for (String host : List.of(
                "localhost", "LOCALHOST:9090", "127.0.0.1", "127.8.9.10:1", "[::1]:9090", "[0:0:0:0:0:0:0:1]")) {
            assertEquals(200, send("GET", Routes.METRICS, host).status(), host);
        }
        for (String host : List.of(
                "rebound.example",
                "rebound.example:9090",
                "localhost.rebound.example",
                "127.0.0.1.rebound.example",
                "10.0.0.1:9090",
                "0.0.0.0:9090",
                "[::]:9090",
                "localhost:x",
                "localhost@rebound.example",
                "")) {
            Curl.Result response = send("GET", Routes.METRICS, host);
            assertEquals(421, response.status(), host);
            assertTrue(response.body().contains(ProblemType.MISDIRECTED.uri()), response.body());
        }
    }

    /** A scraper on another host sends this host's name, whatever that is. */
    @Test
    void metrics_listeningOnAllAddresses_acceptsAnyHostHeader() throws IOException {
        try (MetricsListener open = MetricsListener.open(
                        new InetSocketAddress(0),
                        List.of(AgentRoutes.metrics(() -> Samples.METRICS)),
                        eventLoops,
                        workers)
                .orElseThrow()) {
            assertEquals(
                    200, send(open, "GET", Routes.METRICS, "etcd1.example:2391").status());
            assertEquals(
                    404, send(open, "GET", Routes.HEALTH, "etcd1.example:2391").status());
        }
    }

    private Curl.Result send(String method, String path, String host, String... headers) throws IOException {
        return send(server, method, path, host, headers);
    }

    private static Curl.Result send(
            MetricsListener listener, String method, String path, String host, String... headers) throws IOException {
        List<String> lines = new ArrayList<>(List.of(method + " " + path + " HTTP/1.1", "Host: " + host));
        lines.addAll(List.of(headers));
        lines.addAll(List.of("Connection: close", "", ""));
        try (Socket socket = connect(listener)) {
            socket.getOutputStream().write(String.join("\r\n", lines).getBytes(StandardCharsets.US_ASCII));
            return Curl.Result.parse(new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8));
        }
    }

    private static Socket connect(MetricsListener listener) throws IOException {
        Socket socket = new Socket();
        socket.connect(
                new InetSocketAddress(
                        InetAddress.getLoopbackAddress(), listener.address().getPort()),
                TIMEOUT_MILLIS);
        socket.setSoTimeout(TIMEOUT_MILLIS);
        return socket;
    }
}
