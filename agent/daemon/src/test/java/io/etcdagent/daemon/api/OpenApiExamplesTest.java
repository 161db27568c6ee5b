package io.etcdagent.daemon.api;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.data.Output;
import io.etcdagent.daemon.data.OutputGone;
import io.etcdagent.daemon.http.Curl;
import io.etcdagent.daemon.http.RunningServer;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Sends the examples in the description to the server, and compares the answers with the description. */
class OpenApiExamplesTest {

    private RunningServer running;
    private Thread followerThread;

    @BeforeEach
    void open() throws Exception {
        running = RunningServer.usual();
        running.api.dataStep = OpenApiExamplesTest::writeData;
        followerThread = new Thread(this::serveFollowers, "teller");
        followerThread.setDaemon(true);
        followerThread.start();
    }

    @AfterEach
    void close() throws Exception {
        followerThread.interrupt();
        followerThread.join();
        running.close();
    }

    private static void writeData(Output output) throws OutputGone {
        KeyView key = new KeyView("Zm9v", 5, 7, 1, "694d71ddacfda227", 3L, "YmFy");
        for (InspectLine line : List.of(
                InspectLine.of(new InspectHeader("cdf818194e3a8c32", "7c37f7dc10558fae", 7, false)),
                InspectLine.of(key),
                InspectLine.of(new EventView(EventKind.PUT, key)),
                InspectLine.of(new InspectTrailer(1)))) {
            byte[] bytes = (Messages.toJson(line) + '\n').getBytes(StandardCharsets.UTF_8);
            output.write(bytes, 0, bytes.length);
        }
    }

    /** Sends every follower one event, and then ends the stream. */
    private void serveFollowers() {
        try {
            while (true) {
                tell(running.api.operationFollowers, Samples.event(1, "queue"));
                tell(running.api.rolloutFollowers, Samples.rollout(RolloutState.SUCCEEDED));
            }
        } catch (InterruptedException over) {
            Thread.currentThread().interrupt();
        }
    }

    private static <T> void tell(BlockingQueue<ScriptedApi.Following<T>> followers, T item)
            throws InterruptedException {
        ScriptedApi.Following<T> next = followers.poll(1, TimeUnit.MILLISECONDS);
        if (next != null) {
            next.follower().next(item);
            next.follower().end();
        }
    }

    private Curl.Answer send(OpenApi.Example example) throws Exception {
        List<String> arguments =
                new ArrayList<>(List.of("http://localhost" + example.target(), "-X", example.method()));
        example.headers().forEach(header -> arguments.addAll(List.of("-H", header)));
        if (!example.body().isEmpty()) {
            arguments.addAll(List.of("-H", "Content-Type: application/json", "--data-binary", example.body()));
        }
        return running.curl(arguments.toArray(String[]::new));
    }

    @Test
    void everyExampleIsAnsweredAsItIsDescribed() throws Exception {
        OpenApi description = new OpenApi();
        int sent = 0;
        for (String route : description.operations().keySet()) {
            for (OpenApi.Example example : description.examples(route)) {
                Curl.Answer answer = send(example);
                assertTrue(description.isSuccess(route, answer), () -> example + " is answered " + answer);
                description.check(route, answer);
                sent++;
            }
        }
        assertTrue(sent > 50, sent + " examples");
    }
}
