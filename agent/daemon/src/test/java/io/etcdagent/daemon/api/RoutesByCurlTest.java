package io.etcdagent.daemon.api;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.data.DataReader.KeyQuery;
import io.etcdagent.daemon.data.DataReader.KeysQuery;
import io.etcdagent.daemon.data.DataReader.WatchQuery;
import io.etcdagent.daemon.http.Curl;
import io.etcdagent.daemon.http.ProblemType;
import io.etcdagent.daemon.http.Role;
import io.etcdagent.daemon.http.RunningServer;
import io.etcdagent.daemon.operation.IdempotencyKey;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests the routes as an operator with curl uses them. */
class RoutesByCurlTest {

    private static final String HOST = "http://localhost";
    private static final String JSON = "Content-Type: application/json";

    private RunningServer running;
    private ScriptedApi api;

    @BeforeEach
    void open() throws Exception {
        running = RunningServer.usual();
        api = running.api;
    }

    @AfterEach
    void close() throws Exception {
        running.close();
    }

    @Test
    void healthIs503WhenNodeOrClusterIsUnavailableAndTheReportComesAllTheSame() throws Exception {
        assertEquals(200, healthWith(Verdict.HEALTHY, Verdict.DEGRADED));
        assertEquals(200, healthWith(Verdict.DEGRADED, Verdict.HEALTHY));
        assertEquals(503, healthWith(Verdict.UNAVAILABLE, Verdict.HEALTHY));
        assertEquals(503, healthWith(Verdict.HEALTHY, Verdict.UNAVAILABLE));
    }

    private int healthWith(Verdict node, Verdict cluster) throws Exception {
        api.health = Samples.health(node, cluster, false);
        Curl.Answer answer = running.curl(HOST + "/v1/health");
        assertEquals(api.health, read(answer, HealthReport.class));
        assertEquals("no-store", answer.header("cache-control"));
        return answer.status();
    }

    @Test
    void aFreshReportIsMadeOnlyOnRequest() throws Exception {
        running.curl(HOST + "/v1/health");
        running.curl(HOST + "/v1/health?fresh=false");
        assertEquals(0, api.freshAsked.get());
        assertEquals(api.health, read(running.curl(HOST + "/v1/health?fresh=true"), HealthReport.class));
        assertEquals(1, api.freshAsked.get());
        problem(running.curl(HOST + "/v1/health?fresh=now"), ProblemType.BAD_REQUEST);
        problem(running.curl(HOST + "/v1/health?cached=true"), ProblemType.BAD_REQUEST);
        assertEquals(1, api.freshAsked.get());
    }

    @Test
    void livezAndReadyzDifferWhenTheNodeIsUnavailable() throws Exception {
        api.health = Samples.health(Verdict.UNAVAILABLE, Verdict.HEALTHY, false);
        assertEquals("ok\n", running.curl(HOST + "/livez").body());
        Problem down = problem(running.curl(HOST + "/readyz"), ProblemType.NOT_READY);
        assertTrue(down.detail().contains("node reason"), down.detail());

        api.health = Samples.health(Verdict.HEALTHY, Verdict.HEALTHY, true);
        Problem stale = problem(running.curl(HOST + "/readyz"), ProblemType.NOT_READY);
        assertTrue(stale.detail().contains("stale"), stale.detail());

        api.health = Samples.health(Verdict.DEGRADED, Verdict.HEALTHY, false);
        assertEquals(200, running.curl(HOST + "/readyz").status());
    }

    /** With a client that waits until the server asks for the body, as curl does with a long one. */
    @Test
    void anOperationIsStartedWithWhatWasAskedAndByWhom() throws Exception {
        String body = "{\"kind\":\"restart\",\"reason\":\"kernel\",\"settleSeconds\":5}";
        String[] header = {"-H", JSON, "-H", "Idempotency-Key: k-1", "-H", "Expect: 100-continue"};
        Curl.Answer answer =
                running.curl(append(header, "--expect100-timeout", "15", "-d", body, HOST + "/v1/operations"));

        assertEquals(202, answer.status());
        assertEquals("/v1/operations/5f3a", answer.header("location"));
        assertEquals(OperationState.RUNNING, read(answer, OperationView.class).state());
        ScriptedApi.Started started = api.started.remove();
        assertEquals(
                OperationRequest.of(OperationKind.RESTART).withReason("kernel").withSettleSeconds(5.0),
                started.request());
        assertEquals(Optional.of("k-1"), started.key().map(IdempotencyKey::value));
        assertEquals(Role.OPERATE, started.caller().role());
        assertTrue(
                started.caller().name().matches("uid=" + RunningServer.ownUid() + "( \\([^)]+\\))? pid=[1-9][0-9]*"),
                started.caller().name());
    }

    @Test
    void aRefusalOfAGateComesWithTheGates() throws Exception {
        Curl.Answer answer =
                running.curl(HOST + "/v1/operations", "-H", JSON, "-d", "{\"kind\":\"restart\",\"allowOutage\":true}");

        Problem problem = problem(answer, ProblemType.REFUSED_BY_GATE);
        assertEquals(409, answer.status());
        assertEquals(List.of(Samples.CLOSED_GATE), problem.gates());
    }

    @Test
    void idempotencyKeyBelongsToTheMeaningOfTheRequest() throws Exception {
        IdempotencyKey first = keyOf("/v1/operations", "{\"kind\":\"restart\",\"reason\":\"kernel\"}");
        assertEquals(first, keyOf("/v1/operations", "{ \"reason\": \"kernel\", \"kind\": \"restart\" }"));
        assertNotEquals(first, keyOf("/v1/operations", "{\"kind\":\"restart\"}"));
        assertNotEquals(first, keyOf("/v1/operations", "{\"kind\":\"stop\",\"reason\":\"kernel\"}"));
    }

    private IdempotencyKey keyOf(String path, String body) throws Exception {
        assertEquals(
                202,
                running.curl(HOST + path, "-H", JSON, "-H", "Idempotency-Key: k-1", "-d", body)
                        .status());
        return api.started.remove().key().orElseThrow();
    }

    @Test
    void idempotencyKeyIsOneWord() throws Exception {
        String[] restart = {HOST + "/v1/operations", "-H", JSON, "-d", "{\"kind\":\"restart\"}"};
        problem(running.curl(append(restart, "-H", "Idempotency-Key: a b")), ProblemType.BAD_REQUEST);
        assertTrue(api.started.isEmpty(), api.started::toString);
    }

    @Test
    void dataParametersMayHaveAnyBytesAndAreChecked() throws Exception {
        assertEquals(
                200,
                running.curl(HOST + "/v1/keys?prefix=%2F%00%FF&revision=7&consistency=s&valueBytes=5")
                        .status());
        KeysQuery keys = (KeysQuery) api.dataAsked.take();
        assertArrayEquals(new byte[] {'/', 0, (byte) 0xff}, keys.prefix());
        assertEquals(7, keys.revision());
        assertTrue(keys.stale());
        assertEquals(5, keys.valueBytes());

        assertEquals(200, running.curl(HOST + "/v1/keys/%2Fa%2F%FE+").status());
        assertArrayEquals(new byte[] {'/', 'a', '/', (byte) 0xfe, '+'}, ((KeyQuery) api.dataAsked.take()).key());
        assertEquals(200, running.curl(HOST + "/v1/watch?prefix=%2Fa").status());
        assertArrayEquals(new byte[] {'/', 'a'}, ((WatchQuery) api.dataAsked.take()).prefix());

        for (String bad : List.of("keys?consistency=x", "keys?keysOnly=true&valueBytes=1", "tables?depth=33")) {
            problem(running.curl(HOST + "/v1/" + bad), ProblemType.BAD_REQUEST);
        }
        assertTrue(api.dataAsked.isEmpty());
    }

    @Test
    void headGivesTheHeaderOfGetAndSubscribesNobody() throws Exception {
        Curl.Answer get = running.curl(HOST + "/v1/lock");
        Curl.Answer head = running.curl("-I", HOST + "/v1/lock");
        assertEquals(get.headers(), head.headers());
        assertEquals("", head.body());

        Curl.Answer events = running.curl("-I", HOST + "/v1/operations/5f3a/events");
        assertEquals("application/x-ndjson", events.header("content-type"));
        assertTrue(api.operationFollowers.isEmpty());
    }

    @Test
    void malformedBodyDoesNothing() throws Exception {
        assertTrue(post("").contains("at byte 0"));
        assertTrue(post("{\"kind\":\"restart\",\"reason\": tru}").contains("at byte 29"));
        assertTrue(post("{\"reason\":\"x\"}").contains("\"kind\" is missing"));
        assertTrue(post("{\"kind\":\"explode\"}").contains("explode"));
        assertTrue(post("{\"kind\":\"restart\",\"dryrun\":true}").contains("dryrun"));
        assertTrue(post("{\"kind\":\"restart\"} {}").contains("after the end"));
        assertTrue(post("{\"kind\":\"restart\",\"x\":" + "[".repeat(60_000)).contains("Unknown property x"));
        assertTrue(post("{\"kind\":\"restart\",\"hook\":\"../sh\"}").contains("between.d"));
        assertTrue(post("{\"kind\":\"restart\",\"settleSeconds\":-1}").contains("settleSeconds"));
        assertTrue(post("{\"kind\":\"restart\",\"settleSeconds\":1e999}").contains("settleSeconds"));
        assertTrue(post("{\"kind\":\"restart\",\"reason\":\"a\\nb\"}").contains("reason"));
        assertTrue(api.started.isEmpty(), api.started::toString);
    }

    private String post(String body) throws Exception {
        Curl.Answer answer = running.curl(HOST + "/v1/operations", "-H", JSON, "--data-binary", body);
        return problem(answer, ProblemType.BAD_REQUEST).detail();
    }

    @Test
    void internalErrorIsAnsweredWithAnIdOnly() throws Exception {
        api.gatesStep = () -> {
            throw new IllegalStateException("secret");
        };

        Curl.Answer answer = running.curl(HOST + "/v1/gates");

        Problem problem = problem(answer, ProblemType.INTERNAL_ERROR);
        assertTrue(problem.detail().matches(".*ID [0-9a-f]{8}: .*"), problem.detail());
        assertFalse(answer.body().contains("secret") || answer.body().contains("IllegalState"), answer.body());
    }

    @Test
    void aBodyTooLargeIsRefusedWhileCurlIsStillSendingIt() throws Exception {
        running.close();
        running = new RunningServer(RunningServer.patient());
        Path body = Files.createTempFile("body", ".json");
        try {
            Files.writeString(body, " ".repeat(4 * 1024 * 1024));
            String[] send = {HOST + "/v1/operations", "-H", JSON, "--data-binary", "@" + body};
            problem(running.curl(send), ProblemType.BODY_TOO_LARGE);
            problem(running.curl(append(send, "-H", "Transfer-Encoding: chunked")), ProblemType.BODY_TOO_LARGE);
        } finally {
            Files.delete(body);
        }
    }

    private static String[] append(String[] first, String... then) {
        String[] all = java.util.Arrays.copyOf(first, first.length + then.length);
        System.arraycopy(then, 0, all, first.length, then.length);
        return all;
    }

    private static Problem problem(Curl.Answer answer, ProblemType type) throws MalformedMessageException {
        assertEquals("application/problem+json", answer.header("content-type"), answer.body());
        Problem problem = read(answer, Problem.class);
        assertEquals(type.uri(), problem.type(), problem.detail());
        assertEquals(type.status(), answer.status());
        assertEquals(type.status(), problem.status());
        return problem;
    }

    private static <T extends Record> T read(Curl.Answer answer, Class<T> type) throws MalformedMessageException {
        return Messages.read(answer.body().getBytes(StandardCharsets.UTF_8), type);
    }
}
