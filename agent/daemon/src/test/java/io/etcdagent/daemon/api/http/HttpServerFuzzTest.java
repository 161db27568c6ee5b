package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.code_intelligence.jazzer.junit.FuzzTest;
import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.daemon.api.OpenApiSpec;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.handler.codec.http.FullHttpRequest;
import io.netty.util.concurrent.ImmediateEventExecutor;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Fuzzes the HTTP server. Every parseable request must get exactly one response, and never an internal error. The whole
 * stack is production code except for the API behind the routes, which is faked for speed.
 */
@Timeout(600)
final class HttpServerFuzzTest {

    /** Matches only a complete status line, to avoid counting status lines that are quoted in error messages. */
    private static final Pattern STATUS = Pattern.compile("HTTP/1\\.1 ([0-9]{3}) [^\r\n]*\r\n");

    /** Sent by Netty in response to an Expect header. */
    private static final Set<String> INTERIM = Set.of("100", "417");

    private static final int MAX_MUTATIONS_PER_INPUT = 3;
    private static final Caller OPERATOR = new Caller("test-caller", Role.OPERATE);

    private final HttpServer server = new HttpServer(
            new HttpServer.Service(
                    new Router(new FakeAgentApi().routes(), "try sudo", new AuditLog(System::nanoTime)),
                    Runnable::run,
                    Runnable::run,
                    Runnable::run),
            HttpServer.Limits.local(),
            ImmediateEventExecutor.INSTANCE);

    @Test
    void wellFormedRequests_getOneResponse() {
        seeds().forEach(seed -> assertEquals(1, serve(seed), () -> text(seed)));
    }

    @Test
    void mutatedRequests_shortRun_causeNoInternalError() {
        sendMutations(1_000);
    }

    @Test
    @Tag("long")
    void mutatedRequests_longRun_causeNoInternalError() {
        sendMutations(50_000);
    }

    private void sendMutations(int mutations) {
        List<byte[]> seeds = seeds().toList();
        Random random = new Random(20261127);
        int parsed = 0;
        for (int i = 0; i < mutations; i++) {
            parsed += serve(mutate(seeds.get(i % seeds.size()), random));
        }
        // Ensure that enough inputs get past the HTTP parser.
        assertTrue(parsed > mutations / 4, "only " + parsed + " requests were parsed");
    }

    /**
     * Replays the inputs saved in the test resources. To run coverage-guided fuzzing for five minutes:
     * <pre>
     * JAZZER_FUZZ=1 mvn verify -pl agent/daemon -am -DexcludedGroups=none -Dsurefire.failIfNoSpecifiedTests=false \
     * -Dtest=HttpServerFuzzTest#arbitraryBytes_causeNoInternalError
     * </pre>
     *
     * <p>Failing inputs are added to the resources. Both modes are slow, because they instrument all classes.
     */
    @FuzzTest
    @Tag("long")
    void arbitraryBytes_causeNoInternalError(byte[] input) {
        // Use a new instance for each input, because the fake API records every request.
        HttpServerFuzzTest instance = new HttpServerFuzzTest();
        instance.serve(input);
        assertEquals(1, instance.serve(request("GET", "/livez", List.of(), "").getBytes(StandardCharsets.UTF_8)));
    }

    /** Returns the examples from the OpenAPI specification and a few unusual requests. */
    private static Stream<byte[]> seeds() {
        Stream<String> edgeCases = Stream.of(
                "GET /v1/operations/%2e%2e/%2f/events HTTP/1.1\r\nHost: a\r\nAccept: a/*;q=0.1, */*\r\n\r\n",
                "GET http://a/v1/health?x=%ff#y HTTP/1.0\r\n\r\n",
                request("GET", "/v1/keys?prefix=%2fa%ff&revision=9223372036854775807&keysOnly=true", List.of(), ""),
                request(
                        "POST",
                        "/v1/operations",
                        List.of("Idempotency-Key: k"),
                        "{\"kind\":\"stop\",\"reason\":7,\"overrides\":[\"\u0000\"],\"settleSeconds\":1e308}"));
        Stream<String> examples = new OpenApiSpec()
                .examples()
                .map(example -> request(example.method(), example.target(), example.headers(), example.body()));
        return Stream.concat(examples, edgeCases).map(text -> text.getBytes(StandardCharsets.UTF_8));
    }

    private static String request(String method, String target, List<String> headers, String body) {
        List<String> lines = new ArrayList<>(List.of(method + " " + target + " HTTP/1.1", "Host: a"));
        lines.addAll(headers);
        if (!body.isEmpty()) {
            lines.add("Content-Type: application/json");
            lines.add("Content-Length: " + body.getBytes(StandardCharsets.UTF_8).length);
        }
        return String.join("\r\n", lines) + "\r\n\r\n" + body;
    }

    private static byte[] mutate(byte[] seed, Random random) {
        byte[] bytes = seed.clone();
        for (int i = random.nextInt(MAX_MUTATIONS_PER_INPUT); i >= 0; i--) {
            int index = random.nextInt(bytes.length);
            switch (random.nextInt(8)) {
                case 0 -> bytes[index] = (byte) random.nextInt(256);
                case 1 -> bytes = Arrays.copyOf(bytes, Math.max(1, index));
                case 2 -> System.arraycopy(bytes, index, bytes, random.nextInt(index + 1), bytes.length - index);
                default -> bytes[index] ^= (byte) (1 << random.nextInt(8));
            }
        }
        return bytes;
    }

    /**
     * Feeds the input to the server through an embedded channel.
     *
     * @return the number of requests that were parsed and handled
     */
    private int serve(byte[] input) {
        EmbeddedChannel channel = new EmbeddedChannel();
        List<Object> requests = new ArrayList<>();
        try {
            server.serve(channel, OPERATOR);
            channel.pipeline()
                    .addBefore(
                            channel.pipeline().context(RequestHandler.class).name(),
                            "counter",
                            new ChannelInboundHandlerAdapter() {
                                @Override
                                public void channelRead(ChannelHandlerContext ctx, Object message) {
                                    requests.add(message);
                                    ctx.fireChannelRead(message);
                                }
                            });
            // Send line by line to stay within the pipelining limit.
            for (String line : text(input).split("(?<=\n)", -1)) {
                if (channel.isOpen()) {
                    channel.writeInbound(Unpooled.copiedBuffer(line, StandardCharsets.ISO_8859_1));
                }
            }
            StringBuilder received = new StringBuilder();
            for (ByteBuf buffer = channel.readOutbound(); buffer != null; buffer = channel.readOutbound()) {
                received.append(buffer.toString(StandardCharsets.ISO_8859_1));
                buffer.release();
            }
            List<String> statuses = STATUS.matcher(received)
                    .results()
                    .map(status -> status.group(1))
                    .filter(status -> !INTERIM.contains(status))
                    .toList();
            assertEquals(requests.size(), statuses.size(), () -> text(input) + "\nresponse: " + received);
            assertFalse(statuses.contains("500"), () -> text(input) + "\nresponse: " + received);
            return (int)
                    requests.stream().filter(FullHttpRequest.class::isInstance).count();
        } finally {
            channel.finishAndReleaseAll();
        }
    }

    private static String text(byte[] input) {
        return new String(input, StandardCharsets.ISO_8859_1);
    }
}
