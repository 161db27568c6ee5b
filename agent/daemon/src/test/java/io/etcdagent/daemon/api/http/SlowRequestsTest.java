package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.OperationKind;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that a request that waits delays only its own route, and that none is begun for a caller who has gone. */
class SlowRequestsTest {

    private static final String START = "{\"kind\":\"start\"}";

    private final CountDownLatch release = new CountDownLatch(1);
    private final Semaphore begun = new Semaphore(0);
    private UnixListenerFixture server;

    @BeforeEach
    void open() throws Exception {
        server = UnixListenerFixture.withDefaults();
    }

    @AfterEach
    void close() throws Exception {
        release.countDown();
        server.close();
    }

    private void block() {
        begun.release();
        UnixListenerFixture.await(release);
    }

    private static String post(String body) {
        return "POST /v1/operations HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: "
                + body.length() + "\r\n\r\n" + body;
    }

    /** Sends a request several times, and waits until as many of them block as the route runs at once. */
    private List<RawClient> occupy(String request, int count) throws Exception {
        List<RawClient> clients = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            clients.add(server.connect().send(request));
        }
        assertTrue(begun.tryAcquire(HttpServer.MAX_RUNNING_PER_ROUTE, 30, TimeUnit.SECONDS));
        return clients;
    }

    private void assertAnswered(String request, int status) throws Exception {
        String response = server.connect().send(request).readUntil("\r\n\r\n");
        assertTrue(response.startsWith("HTTP/1.1 " + status), response);
    }

    @ParameterizedTest
    @ValueSource(strings = {"/v1/diagnosis", "/v1/health?fresh=true", "/v1/alarms", "/v1/lock"})
    void slowRoute_delaysNoOther_andAnswersAllInTheEnd(String path) throws Exception {
        server.api.onSlowRead = this::block;
        List<RawClient> waiting = occupy(RawClient.get(path), 24);

        assertAnswered(RawClient.get("/livez"), 200);
        assertAnswered(RawClient.get("/v1/health"), 200);
        assertAnswered(RawClient.get("/v1/members"), 200);
        assertAnswered(post(START), 202);

        release.countDown();
        for (RawClient client : waiting) {
            client.readUntil("HTTP/1.1 200 ");
        }
    }

    @Test
    void slowReads_leaveConnectionsForOtherRequests() throws Exception {
        server.api.onSlowRead = this::block;
        occupy(RawClient.get("/v1/diagnosis"), 60);
        // The server has read the earlier connections by the time it answers a later one.
        assertAnswered(RawClient.get("/livez"), 200);

        for (int i = 0; i < 8; i++) {
            assertAnswered(RawClient.get("/v1/diagnosis"), 503);
        }
        assertAnswered(post(START), 202);
    }

    @Test
    void queuedRequest_callerHasGone_isNotBegun() throws Exception {
        server.api.onStart = this::block;
        List<RawClient> running = occupy(post(START), HttpServer.MAX_RUNNING_PER_ROUTE);
        RawClient gone = server.connect().send(post("{\"kind\":\"stop\"}"));
        RawClient patient = server.connect().send(post(START));
        assertAnswered(RawClient.get("/livez"), 200);
        gone.close();
        assertAnswered(RawClient.get("/livez"), 200);

        release.countDown();

        patient.readUntil("HTTP/1.1 202 ");
        for (RawClient client : running) {
            client.readUntil("HTTP/1.1 202 ");
        }
        assertEquals(running.size() + 1, server.api.startCalls.size());
        assertTrue(
                server.api.startCalls.stream().allMatch(call -> call.request().kind() == OperationKind.START));
    }

    @Test
    void longUrl_namesLimitOfAgent() throws Exception {
        String response = server.connect()
                .send(RawClient.get("/v1/keys/" + "x".repeat(9000)))
                .readToEnd();

        assertTrue(response.contains("exceeds the agent's limit of 8192 bytes"), response);
    }
}
