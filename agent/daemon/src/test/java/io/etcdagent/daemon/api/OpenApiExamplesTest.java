package io.etcdagent.daemon.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.Curl;
import io.etcdagent.daemon.api.http.RawClient;
import io.etcdagent.daemon.api.http.UnixListenerFixture;
import io.etcdagent.daemon.inspect.ClientDisconnectedException;
import io.etcdagent.daemon.inspect.DataReader.KeyQuery;
import io.etcdagent.daemon.inspect.Output;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Sends the examples from the OpenAPI specification to the server and validates the responses. */
class OpenApiExamplesTest {

    private UnixListenerFixture server;
    private Thread publisherThread;

    @BeforeEach
    void setUp() throws Exception {
        server = UnixListenerFixture.withDefaults();
        server.api.onQuery = this::writeData;
        publisherThread = new Thread(this::publishEvents, "event-publisher");
        publisherThread.setDaemon(true);
        publisherThread.start();
    }

    @AfterEach
    void tearDown() throws Exception {
        publisherThread.interrupt();
        publisherThread.join();
        server.close();
    }

    private void writeData(Output output) throws ClientDisconnectedException {
        KeyView key = new KeyView("Zm9v", 5, 7, 1, "694d71ddacfda227", 3L, "YmFy");
        InspectHeader header = new InspectHeader("cdf818194e3a8c32", "7c37f7dc10558fae", 7, false);
        List<Record> lines = server.api.queries.remove() instanceof KeyQuery
                ? List.of(new KeyResponse(header, key))
                : List.of(
                        InspectLine.of(header),
                        InspectLine.of(key),
                        InspectLine.of(new EventView(EventKind.PUT, key)),
                        InspectLine.of(new InspectTrailer(1)));
        for (Record line : lines) {
            byte[] bytes = (Messages.toJson(line) + '\n').getBytes(StandardCharsets.UTF_8);
            output.write(bytes, 0, bytes.length);
        }
    }

    /** Sends one event to each subscriber and completes its stream. */
    private void publishEvents() {
        try {
            while (true) {
                publish(server.api.operationSubscriptions, Samples.event(1, "queue"));
                publish(server.api.rolloutSubscriptions, Samples.rollout(RolloutState.SUCCEEDED));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static <T> void publish(BlockingQueue<FakeAgentApi.Subscription<T>> subscriptions, T item)
            throws InterruptedException {
        FakeAgentApi.Subscription<T> subscription = subscriptions.poll(1, TimeUnit.MILLISECONDS);
        if (subscription != null) {
            subscription.subscriber().onNext(item);
            subscription.subscriber().onComplete();
        }
    }

    private Curl.Result send(OpenApiSpec.Example example) throws Exception {
        List<String> arguments =
                new ArrayList<>(List.of("http://localhost" + example.target(), "-X", example.method()));
        example.headers().forEach(header -> arguments.addAll(List.of("-H", header)));
        if (!example.body().isEmpty()) {
            arguments.addAll(List.of("-H", "Content-Type: application/json", "--data-binary", example.body()));
        }
        return server.curl(arguments.toArray(String[]::new));
    }

    @Test
    void ownerStream_clientCloses_isNoticed() throws Exception {
        try (RawClient client = server.connect()) {
            client.send(RawClient.get(Routes.owner("patch-1")));
            assertEquals("connected patch-1", server.api.ownerEvents.poll(60, TimeUnit.SECONDS));
            assertNull(server.api.ownerEvents.peek());
        }
        assertEquals("gone patch-1", server.api.ownerEvents.poll(60, TimeUnit.SECONDS));
    }

    @Test
    void examples_responsesMatchSpec() throws Exception {
        OpenApiSpec spec = new OpenApiSpec();
        int sent = 0;
        for (String route : spec.operations().keySet()) {
            if (route.equals("GET " + Routes.OWNERS + "/{id}")) {
                // Only its client ends this stream, so it has a test of its own.
                continue;
            }
            for (OpenApiSpec.Example example : spec.examples(route)) {
                Curl.Result response = send(example);
                assertTrue(spec.hasDocumentedStatus(route, response), () -> example + " returned " + response);
                spec.assertMatches(route, example, response);
                sent++;
            }
        }
        assertTrue(sent > 50, sent + " examples");
    }
}
