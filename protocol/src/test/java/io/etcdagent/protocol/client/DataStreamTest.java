package io.etcdagent.protocol.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.json.Messages;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests data streams and snapshot downloads. */
@Timeout(600)
class DataStreamTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final InspectLine HEADER = InspectLine.of(new InspectHeader("c1", "a1", 7, false));
    private static final InspectLine KEY = InspectLine.of(new KeyView("L2E=", 1, 2, 3, "694d", 4L, "AAEC"));
    private static final InspectLine TRAILER = InspectLine.of(new InspectTrailer(1));

    @TempDir
    Path directory;

    private AgentClient client() {
        return new AgentClient(new UnixSocketTransport(directory.resolve("s")), TIMEOUT);
    }

    private FakeAgent agent(FakeAgent.Script script) throws Exception {
        return new FakeAgent(directory.resolve("s"), script);
    }

    @Test
    void keys_returnsHeaderKeysAndTrailer() throws Exception {
        try (FakeAgent agent = agent(FakeAgent.lines(HEADER, KEY, TRAILER));
                DataStream keys = client().keys(
                                DataQuery.all()
                                        .prefix(new byte[] {'/', 0, -1})
                                        .revision(5)
                                        .stale(),
                                TIMEOUT)) {
            assertEquals(HEADER.header(), keys.header());
            assertEquals(KEY, keys.next());
            assertEquals(TRAILER, keys.next());
            assertEquals(
                    "/v1/keys?prefix=%2F%00%FF&revision=5&consistency=s",
                    agent.requests().get(0).target());
        }
    }

    @Test
    void keys_missingTrailer_throws() throws Exception {
        for (FakeAgent.Script truncated :
                List.of(FakeAgent.lines(HEADER, KEY), FakeAgent.truncatedLines(HEADER, KEY))) {
            try (FakeAgent agent = agent(truncated);
                    DataStream keys = client().keys(DataQuery.all(), TIMEOUT)) {
                assertEquals(KEY, keys.next());
                assertThrows(AgentUnreachableException.class, keys::next);
                assertEquals(1, agent.requests().size());
            }
        }
    }

    @Test
    void keys_problemMidStream_throwsProblemException() throws Exception {
        Problem problem = Problem.of("/problems/compacted", "Gone", 410, "revision compacted", null);
        try (FakeAgent agent = agent(FakeAgent.lines(HEADER, KEY, InspectLine.of(problem)));
                DataStream keys = client().keys(DataQuery.all(), TIMEOUT)) {
            assertEquals(KEY, keys.next());
            assertEquals(
                    problem,
                    assertThrows(AgentProblemException.class, keys::next).problem());
            assertEquals(1, agent.requests().size());
        }
    }

    @Test
    void prefixes_missingHeader_throwsProtocolException() throws Exception {
        try (FakeAgent agent = agent(FakeAgent.lines(KEY, TRAILER))) {
            assertThrows(AgentProtocolException.class, () -> client().prefixes(DataQuery.all(), TIMEOUT));
            assertEquals(1, agent.requests().size());
        }
    }

    @Test
    void keyLineParser_agreesWithJsonParser() throws Exception {
        for (InspectLine line : List.of(
                KEY,
                InspectLine.of(new KeyView("", 0, 0, 0, null, null, null)),
                InspectLine.of(new KeyView("L2E=", 123456789012L, 2, 3, null, 0L, "")),
                InspectLine.of(new EventView(EventKind.PUT, new KeyView("L2E=", 1, 2, 3, "1", 4L, "AAEC"))),
                InspectLine.of(new EventView(EventKind.DELETE, new KeyView("L2E=", 0, 2, 0, null, null, null))))) {
            byte[] json = Messages.toBytes(line);
            assertEquals(Optional.of(line), KeyLineParser.parse(json));
            assertEquals(line, Messages.read(json, InspectLine.class));
        }
    }

    @Test
    void keyLineParser_nonCanonicalLine_returnsEmpty() {
        String canonical = new String(Messages.toBytes(KEY), UTF_8);
        for (String line : List.of(
                canonical + " ",
                canonical.substring(0, canonical.length() - 1),
                canonical.replace("\"version\":3", "\"version\":03"),
                canonical.replace("\"version\":3", "\"version\":-3"),
                canonical.replace("\"version\":3", "\"version\":1234567890123456789"),
                canonical.replace("\"version\":3", "\"more\":1,\"version\":3"),
                canonical.replace("L2E=", "\\u004c2E="),
                canonical.replace("{\"key\":", "{ \"key\":"),
                "{\"trailer\":{\"count\":1}}",
                "{}",
                "")) {
            assertEquals(Optional.empty(), KeyLineParser.parse(line.getBytes(UTF_8)), line);
        }
    }

    @Test
    void key_maxValueSize_isRead() throws Exception {
        KeyResponse large = new KeyResponse(
                new InspectHeader("cdf8", "1f", 2, false),
                new KeyView("L2E=", 1, 2, 3, null, 1572864L, "A".repeat(2 << 20)));
        try (FakeAgent agent = agent(FakeAgent.json(large))) {
            assertEquals(large, client().key(new byte[] {'/', 'a'}, DataQuery.all()));
            assertEquals("/v1/keys/%2Fa", agent.requests().get(0).target());
        }
    }

    @Test
    void keys_maxValueSize_isRead() throws Exception {
        InspectLine large = InspectLine.of(new KeyView("L2E=", 1, 2, 3, null, 1572864L, "A".repeat(2 << 20)));
        try (FakeAgent agent = agent(FakeAgent.lines(HEADER, large, TRAILER));
                DataStream keys = client().keys(DataQuery.all(), TIMEOUT)) {
            assertEquals(large, keys.next());
            assertEquals("/v1/keys", agent.requests().get(0).target());
        }
    }

    @Test
    void routes_percentEncodeAnyBytes() {
        assertEquals(
                "/v1/keys/%2Fa-b_c%2E%20%00%FF",
                Routes.key(new byte[] {'/', 'a', '-', 'b', '_', 'c', '.', ' ', 0, -1}));
        assertEquals("/v1/operations/%2E%2E%2Fx%20y", Routes.operation("../x y"));
    }

    @Test
    void snapshot_truncatedDownload_throws() throws Exception {
        FakeAgent.Script truncated = FakeAgent.raw(
                "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nContent-Length: 10\r\n\r\n12345");
        try (FakeAgent agent = agent(truncated);
                Download download = client().snapshot("etcd 2", TIMEOUT)) {
            byte[] bytes = new byte[100];
            assertEquals(10, download.contentLength());
            assertEquals(5, download.read(bytes));
            assertThrows(AgentUnreachableException.class, () -> download.read(bytes));
            assertTrue(agent.requests().get(0).target().endsWith("?member=etcd%202"));
        }
    }
}
