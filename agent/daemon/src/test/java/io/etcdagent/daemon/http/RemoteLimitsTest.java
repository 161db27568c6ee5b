package io.etcdagent.daemon.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.daemon.data.DataReader.WatchQuery;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.testkit.Await;
import java.io.IOException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the limits for clients of the TLS listener, and what happens to clients that exceed them. */
class RemoteLimitsTest {

    private static final String WATCH = TlsClient.get("/v1/watch?prefix=a");
    private static final String EVENTS = TlsClient.get("/v1/operations/5f3a/events");
    private static final String GATES = TlsClient.get("/v1/gates");
    private static final String LIVEZ = TlsClient.get("/livez");

    /** Far more than a busy machine needs. */
    private static final Duration AMPLE = Duration.ofSeconds(60);

    @TempDir
    private Path directory;

    private final CountDownLatch hold = new CountDownLatch(1);
    private @Nullable RunningRemote opened;

    @AfterEach
    void close() throws Exception {
        hold.countDown();
        running().close();
    }

    private RunningRemote running() {
        return Objects.requireNonNull(opened);
    }

    /** With three connections, of which one certificate may have two, and with one stream for each certificate. */
    private void openForFew() throws IOException {
        open(RunningRemote.limits(RunningServer.patient(), AMPLE, 2, 1));
    }

    private void open(TlsListener.Limits limits) throws IOException {
        opened = RunningRemote.in(directory, limits);
    }

    private SSLContext client(String name) throws Exception {
        return running().by(running().client(name));
    }

    private TlsClient connect(SSLContext context) throws IOException {
        return running().connect(context);
    }

    private TlsClient busy(SSLContext context) throws Exception {
        CountDownLatch working = new CountDownLatch(1);
        running().api.onGates = () -> {
            working.countDown();
            RunningServer.await(hold);
        };
        TlsClient client = connect(context).send(GATES);
        assertTrue(working.await(60, TimeUnit.SECONDS));
        return client;
    }

    private FakeAgentApi.Subscription<OperationEvent> next() throws InterruptedException {
        var following = running().api.operationSubscriptions.poll(60, TimeUnit.SECONDS);
        assertNotNull(following);
        return following;
    }

    private static void assertBusy(String words, String answer) {
        assertTrue(answer.startsWith("HTTP/1.1 503 "), answer);
        assertTrue(answer.contains(words), answer);
    }

    /** The limit for all clients together works as on the control socket. */
    @Test
    void aClientThatOnlyWaitsMakesRoomForItsNextConnectionAndOneAtWorkDoesNot() throws Exception {
        openForFew();
        SSLContext operator = client("operator");
        TlsClient waiting = connect(operator);
        waiting.send(LIVEZ).readUntil("ok\n");
        TlsClient first = busy(operator);
        busy(operator);

        assertEquals("", waiting.readToEnd());
        String third = running().ask(operator);
        assertTrue(third.startsWith("refused: "), third);
        connect(client("observer")).send(LIVEZ).readUntil("ok\n");
        hold.countDown();
        first.readUntil("HTTP/1.1 200 ");
    }

    @Test
    void aClientHasSoManyStreamsAndGetsAnotherWhenOneHasEnded() throws Exception {
        openForFew();
        SSLContext operator = client("operator");
        TlsClient streaming = connect(operator);
        streaming.send(EVENTS).readUntil("\r\n\r\n");
        var first = next();

        TlsClient other = connect(operator);
        assertBusy("1 streams to certificate", other.send(EVENTS).readUntil("}"));
        connect(client("observer")).send(EVENTS).readUntil("\r\n\r\n");
        next();

        first.subscriber().end();
        streaming.readUntil("0\r\n\r\n");
        other.send(EVENTS).readUntil("HTTP/1.1 200 ");
        var third = next();
        other.close();
        assertTrue(third.closed().await(60, TimeUnit.SECONDS));
        streaming.send(EVENTS).readUntil("HTTP/1.1 200 ");
    }

    @Test
    void streamsOfAllClientsTogetherLeaveConnectionsForRequests() throws Exception {
        open(RunningRemote.limits(HttpServer.Limits.ofOtherMachines(), AMPLE, 128, 128));
        SSLContext operator = client("operator");
        for (int i = 0; i < 64; i++) {
            connect(operator).send(EVENTS).readUntil("\r\n\r\n");
        }

        TlsClient next = connect(operator);
        assertBusy("64 streams are running", next.send(EVENTS).readUntil("}"));
        next.send(LIVEZ).readUntil("ok\n");
    }

    @Test
    void remoteClientsLeaveOneWatchToLocalOnes() throws Exception {
        open(TlsListener.Limits.usual());
        CountDownLatch left = new CountDownLatch(1);
        running().api.onQuery = output -> {
            output.write("begun\n".getBytes(StandardCharsets.US_ASCII), 0, 6);
            if (running().api.queries.remove() instanceof WatchQuery) {
                output.whenGone(left::countDown);
                RunningServer.await(hold);
            }
        };
        SSLContext operator = client("operator");
        TlsClient first = connect(operator);
        first.send(WATCH).readUntil("begun");

        assertBusy(
                "1 endless answers are running",
                connect(client("inspector")).send(WATCH).readUntil("}"));
        connect(operator).send(TlsClient.get("/v1/keys?prefix=a")).readUntil("0\r\n\r\n");

        first.close();
        assertTrue(left.await(60, TimeUnit.SECONDS));
        hold.countDown();
        Await.until(
                "its place is free",
                RunningRemote.SOON,
                () -> connect(operator).send(WATCH).readUntil("\r\n\r\n"),
                answer -> answer.startsWith("HTTP/1.1 200 "));
    }

    /** The agent can do three such reads at a time. */
    @Test
    void remoteClientsLeaveOneReadOfTheDataToLocalOnes() throws Exception {
        open(TlsListener.Limits.usual());
        running().api.onQuery = output -> {
            output.write("begun\n".getBytes(StandardCharsets.US_ASCII), 0, 6);
            RunningServer.await(hold);
        };
        String keys = TlsClient.get("/v1/keys?prefix=a");
        connect(client("operator")).send(keys).readUntil("begun");
        connect(client("inspector")).send(keys).readUntil("begun");

        assertBusy(
                "2 answers of this kind", connect(client("operator")).send(keys).readUntil("}"));
    }

    @Test
    void observersKeepNoOperatorWaiting() throws Exception {
        open(TlsListener.Limits.usual());
        SSLContext observer = client("observer");
        busy(observer);
        for (int i = 0; i < 5; i++) {
            connect(observer).send(GATES);
        }

        connect(client("operator")).send(LIVEZ).readUntil("ok\n");
    }

    @Test
    void slowHandshakeIsCutOff() throws Exception {
        open(RunningRemote.limits(RunningServer.patient(), Duration.ofMillis(700), 3, 3));
        try (Socket socket = running().connectPlain()) {
            socket.setSoTimeout(50);
            // The start of a record of 16 KiB, and then a byte now and then.
            socket.getOutputStream().write(new byte[] {22, 3, 1, 64, 0});
            Await.until("it is waited for no more", RunningRemote.SOON, () -> isClosedAfterOneMoreByte(socket));
        }
    }

    private static boolean isClosedAfterOneMoreByte(Socket socket) {
        try {
            socket.getOutputStream().write(1);
            return socket.getInputStream().read() < 0;
        } catch (SocketTimeoutException e) {
            return false;
        } catch (IOException e) {
            return true;
        }
    }

    @Test
    void unfinishedHandshakesKeepNobodyOutForLong() throws Exception {
        TlsListener.Limits usual = TlsListener.Limits.usual();
        open(new TlsListener.Limits(usual.http(), 4, Duration.ofSeconds(1)));
        SSLContext operator = client("operator");
        List<Socket> silent = new ArrayList<>();
        try {
            for (int i = 0; i < 10; i++) {
                silent.add(running().connectPlain());
            }
            // On a busy machine a proper handshake may take too long, too.
            Await.until(
                    "there is room for another client",
                    RunningRemote.SOON,
                    () -> running().ask(operator),
                    answer -> answer.startsWith("HTTP/1.1 200 "));
        } finally {
            for (Socket socket : silent) {
                socket.close();
            }
        }
    }

    /** An uncaught exception would end the agent while it is still cleaning up. */
    @Test
    void aRequestThatOutlivesTheListenerThrowsNothing() throws Exception {
        open(TlsListener.Limits.usual());
        List<Throwable> uncaught = new CopyOnWriteArrayList<>();
        CompletableFuture<Thread> worker = new CompletableFuture<>();
        running().api.onGates = () -> {
            Thread.currentThread().setUncaughtExceptionHandler((thread, defect) -> uncaught.add(defect));
            worker.complete(Thread.currentThread());
            try {
                hold.await();
            } catch (InterruptedException e) {
                RunningServer.await(hold);
            }
        };
        connect(client("operator")).send(GATES);
        Thread answering = worker.get(60, TimeUnit.SECONDS);

        running().listener.close();
        hold.countDown();
        answering.join(TimeUnit.SECONDS.toMillis(60));

        assertFalse(answering.isAlive());
        assertEquals(List.of(), uncaught);
    }
}
