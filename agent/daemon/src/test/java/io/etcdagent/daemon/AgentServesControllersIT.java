package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.http.TlsClient;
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

/** Tests the agent with the heap size of a release and with many clients over TLS. */
@Tag("long")
class AgentServesControllersIT {

    private static final Duration SOON = Duration.ofSeconds(60);

    /** More than the agent accepts, so that each new connection takes the place of an idle one. */
    private static final int IDLE = 240;

    private static final int BUSY = 60;
    private static final int REQUESTS_OF_EACH = 5;
    private static final int CLIENTS = 10;

    /** The heap that the launchers allow, everything else that a Java process needs, and what this class path adds. */
    private static final long MOST_RESIDENT_KIB = 180 * 1024;

    @Test
    void moreThanThereIsRoomForAreBorneAndTheSocketAnswersMeanwhile(@TempDir Path directory) throws Exception {
        TestCertificates authority = TestCertificates.create(directory);
        AgentsSetup setup = AgentsSetup.of(1)
                .withRemoteAccess(authority)
                .withProgram(SmallAgent.withHeap(48, Map.of("ETCD_AGENT_REMOTE_OBSERVE", "uri:urn:example:observer")));
        ExecutorService threads = Executors.newCachedThreadPool();
        try (TestAgents agents = TestAgents.start(setup)) {
            TestAgent agent = agents.get(0);
            Await.until(
                    "the listener's certificates are watched",
                    SOON,
                    () -> agent.client().health().checks().toString(),
                    checks -> checks.contains("Next of 2 certificates: " + directory));
            InetSocketAddress address =
                    new InetSocketAddress(agents.remoteAddress(agent).split(":", 2)[0], AgentsSetup.REMOTE_PORT);
            List<SSLContext> clients = new ArrayList<>();
            for (int i = 0; i < CLIENTS; i++) {
                clients.add(TlsClient.context(
                        Optional.of(authority.issue("client" + i, List.of("URI:urn:example:observer"))),
                        authority.ca()));
            }

            AtomicBoolean over = new AtomicBoolean();
            Future<Duration> longest = threads.submit(() -> longestAnswerOnTheSocket(agent, over));
            List<Closeable> idle = new ArrayList<>();
            try {
                for (int i = 0; i < IDLE; i++) {
                    // Every fourth client never sends anything. With more of them, all others would wait for ten
                    // seconds.
                    idle.add(
                            i % 4 == 0
                                    ? new Socket(address.getAddress(), address.getPort())
                                    : greeted(address, clients.get(i % CLIENTS)));
                }
                List<Callable<Boolean>> asking = new ArrayList<>();
                for (int i = 0; i < BUSY; i++) {
                    SSLContext client = clients.get(i % CLIENTS);
                    asking.add(() -> asksOften(address, client));
                }
                for (Future<Boolean> each : threads.invokeAll(asking)) {
                    assertTrue(each.get());
                }
            } finally {
                over.set(true);
                for (Closeable connection : idle) {
                    connection.close();
                }
            }

            Duration waited = longest.get();
            assertTrue(waited.compareTo(Duration.ofSeconds(45)) < 0, "the socket answered after " + waited);
            long resident = SmallAgent.memory(agent, "VmHWM");
            assertTrue(resident < MOST_RESIDENT_KIB, resident + " KiB were resident");
            assertFalse(agent.log().contains("Exception"), agent.log());
        } finally {
            threads.shutdownNow();
        }
    }

    private static Duration longestAnswerOnTheSocket(TestAgent agent, AtomicBoolean over) throws Exception {
        Duration longest = Duration.ZERO;
        while (!over.get()) {
            long begin = System.nanoTime();
            agent.client().health();
            Duration time = Duration.ofNanos(System.nanoTime() - begin);
            longest = time.compareTo(longest) > 0 ? time : longest;
        }
        return longest;
    }

    /** Connects a client, and waits for one answer. */
    private static TlsClient greeted(InetSocketAddress address, SSLContext own) throws IOException {
        TlsClient client = TlsClient.connect(address, own);
        try {
            ask(client);
            return client;
        } catch (IOException e) {
            client.close();
            throw e;
        }
    }

    /** Requests the agent's health, and then something that marks the end of that answer. */
    private static void ask(TlsClient client) throws IOException {
        String answers = client.send(TlsClient.get("/v1/health") + TlsClient.get("/livez"))
                .readUntil("ok\n");
        assertTrue(answers.startsWith("HTTP/1.1 200 "), answers);
    }

    /** Sends requests on one connection for as long as the agent keeps it open. */
    private static boolean asksOften(InetSocketAddress address, SSLContext own) throws IOException {
        // While there are too many handshakes, a slow client can lose its place. It connects again, as controllers do.
        try (TlsClient client = Await.until("there is a place", SOON, () -> greeted(address, own), open -> true)) {
            for (int asked = 1; asked < REQUESTS_OF_EACH; asked++) {
                ask(client);
            }
            return true;
        }
    }
}
