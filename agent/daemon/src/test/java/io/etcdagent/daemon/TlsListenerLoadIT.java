package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.TlsClient;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import io.etcdagent.testkit.TestCertificates;
import java.io.Closeable;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the TLS listener under load, with the heap size of the release build. */
@Tag("long")
class TlsListenerLoadIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /** Exceeds the connection limit, so that each new connection evicts an idle one. */
    private static final int IDLE_CONNECTIONS = 240;

    private static final int BUSY_CONNECTIONS = 60;
    private static final int REQUESTS_PER_CONNECTION = 5;
    private static final int CLIENT_COUNT = 10;

    /** The maximum heap, plus JVM overhead and the test class path. */
    private static final long MAX_RESIDENT_KIB = 180 * 1024;

    @Test
    void listener_overloaded_controlSocketStaysResponsive(@TempDir Path directory) throws Exception {
        TestCertificates authority = TestCertificates.create(directory);
        AgentsSetup setup = AgentsSetup.of(1)
                .withRemoteAccess(authority)
                .withProgram(
                        LimitedHeapAgent.withHeap(48, Map.of("ETCD_AGENT_REMOTE_OBSERVE", "uri:urn:example:observer")));
        ExecutorService executor = Executors.newCachedThreadPool();
        try (TestAgents agents = TestAgents.start(setup)) {
            TestAgent agent = agents.get(0);
            Await.until(
                    "the listener's certificates are monitored",
                    TIMEOUT,
                    () -> agent.client().health().checks().toString(),
                    checks -> checks.contains("Next certificate to expire (2 checked): " + directory));
            InetSocketAddress address =
                    new InetSocketAddress(agents.remoteAddress(agent).split(":", 2)[0], AgentsSetup.REMOTE_PORT);
            List<SSLContext> clients = new ArrayList<>();
            for (int i = 0; i < CLIENT_COUNT; i++) {
                clients.add(TlsClient.context(
                        Optional.of(authority.issue("client" + i, List.of("URI:urn:example:observer"))),
                        authority.ca()));
            }

            AtomicBoolean done = new AtomicBoolean();
            Future<Duration> maxLatency = executor.submit(() -> measureMaxSocketLatency(agent, done));
            List<Closeable> idleConnections = new ArrayList<>();
            try {
                for (int i = 0; i < IDLE_CONNECTIONS; i++) {
                    // Every fourth client never starts its handshake. A higher ratio would delay the other clients by
                    // 10 s.
                    idleConnections.add(
                            i % 4 == 0
                                    ? new Socket(address.getAddress(), address.getPort())
                                    : connectAndRequest(address, clients.get(i % CLIENT_COUNT)));
                }
                List<Callable<Boolean>> requestTasks = new ArrayList<>();
                for (int i = 0; i < BUSY_CONNECTIONS; i++) {
                    SSLContext client = clients.get(i % CLIENT_COUNT);
                    requestTasks.add(() -> sendRequests(address, client));
                }
                for (Future<Boolean> result : executor.invokeAll(requestTasks)) {
                    assertTrue(result.get());
                }
            } finally {
                done.set(true);
                for (Closeable connection : idleConnections) {
                    connection.close();
                }
            }

            Duration latency = maxLatency.get();
            assertTrue(latency.compareTo(Duration.ofSeconds(45)) < 0, "control socket latency: " + latency);
            long residentKib = LimitedHeapAgent.memoryKib(agent, "VmHWM");
            assertTrue(residentKib < MAX_RESIDENT_KIB, residentKib + " KiB peak RSS");
            assertFalse(agent.log().contains("Exception"), agent.log());
        } finally {
            executor.shutdownNow();
        }
    }

    private static Duration measureMaxSocketLatency(TestAgent agent, AtomicBoolean done) throws Exception {
        Duration maxLatency = Duration.ZERO;
        while (!done.get()) {
            long startNanos = System.nanoTime();
            agent.client().health();
            Duration latency = Duration.ofNanos(System.nanoTime() - startNanos);
            maxLatency = latency.compareTo(maxLatency) > 0 ? latency : maxLatency;
        }
        return maxLatency;
    }

    private static TlsClient connectAndRequest(InetSocketAddress address, SSLContext sslContext) throws IOException {
        TlsClient client = TlsClient.connect(address, sslContext);
        try {
            requestHealth(client);
            return client;
        } catch (IOException e) {
            client.close();
            throw e;
        }
    }

    /** Pipelines a /livez request behind the health request, to detect the end of the health response. */
    private static void requestHealth(TlsClient client) throws IOException {
        String responses = client.send(TlsClient.get("/v1/health") + TlsClient.get("/livez"))
                .readUntil("ok\n");
        assertTrue(responses.startsWith("HTTP/1.1 200 "), responses);
    }

    private static boolean sendRequests(InetSocketAddress address, SSLContext sslContext) throws IOException {
        // A slow client can be evicted while too many handshakes are pending. It reconnects, as a controller would.
        try (TlsClient client = Await.until(
                "the connection is accepted", TIMEOUT, () -> connectAndRequest(address, sslContext), ignored -> true)) {
            for (int sent = 1; sent < REQUESTS_PER_CONNECTION; sent++) {
                requestHealth(client);
            }
            return true;
        }
    }
}
