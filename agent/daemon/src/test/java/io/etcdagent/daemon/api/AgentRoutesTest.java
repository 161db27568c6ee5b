package io.etcdagent.daemon.api;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.Curl;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.api.http.UnixListenerFixture;
import io.etcdagent.daemon.inspect.DataReader.HistoryQuery;
import io.etcdagent.daemon.inspect.DataReader.KeyQuery;
import io.etcdagent.daemon.inspect.DataReader.KeysQuery;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests the routes with curl as the client. */
class AgentRoutesTest {

    private static final String HOST = "http://localhost";
    private static final String JSON = "Content-Type: application/json";

    private UnixListenerFixture server;
    private FakeAgentApi api;

    @BeforeEach
    void setUp() throws Exception {
        server = UnixListenerFixture.withDefaults();
        api = server.api;
    }

    @AfterEach
    void tearDown() throws Exception {
        server.close();
    }

    @Test
    void health_unavailable_returns503WithReport() throws Exception {
        assertEquals(200, healthStatus(Verdict.HEALTHY, Verdict.DEGRADED));
        assertEquals(200, healthStatus(Verdict.DEGRADED, Verdict.HEALTHY));
        assertEquals(503, healthStatus(Verdict.UNAVAILABLE, Verdict.HEALTHY));
        assertEquals(503, healthStatus(Verdict.HEALTHY, Verdict.UNAVAILABLE));
    }

    private int healthStatus(Verdict node, Verdict cluster) throws Exception {
        api.health = Samples.health(node, cluster, false);
        Curl.Result response = server.curl(HOST + "/v1/health");
        assertEquals(api.health, read(response, HealthReport.class));
        assertEquals("no-store", response.header("cache-control"));
        return response.status();
    }

    @Test
    void health_refreshesOnlyWithFreshParameter() throws Exception {
        server.curl(HOST + "/v1/health");
        server.curl(HOST + "/v1/health?fresh=false");
        assertEquals(0, api.refreshCount.get());
        assertEquals(api.health, read(server.curl(HOST + "/v1/health?fresh=true"), HealthReport.class));
        assertEquals(1, api.refreshCount.get());
        assertProblem(server.curl(HOST + "/v1/health?fresh=now"), ProblemType.BAD_REQUEST);
        assertProblem(server.curl(HOST + "/v1/health?cached=true"), ProblemType.BAD_REQUEST);
        assertEquals(1, api.refreshCount.get());
    }

    @Test
    void probes_nodeUnavailable_liveButNotReady() throws Exception {
        api.health = Samples.health(Verdict.UNAVAILABLE, Verdict.HEALTHY, false);
        assertEquals("ok\n", server.curl(HOST + "/livez").body());
        Problem unavailable = assertProblem(server.curl(HOST + "/readyz"), ProblemType.NOT_READY);
        assertTrue(unavailable.detail().contains("node reason"), unavailable.detail());

        api.health = Samples.health(Verdict.HEALTHY, Verdict.HEALTHY, true);
        Problem stale = assertProblem(server.curl(HOST + "/readyz"), ProblemType.NOT_READY);
        assertTrue(stale.detail().contains("stale"), stale.detail());

        api.health = Samples.health(Verdict.DEGRADED, Verdict.HEALTHY, false);
        assertEquals(200, server.curl(HOST + "/readyz").status());
    }

    @Test
    void startOperation_rebootLock_isRejected() throws Exception {
        Curl.Result response = server.curl("-H", JSON, "-d", "{\"kind\":\"reboot-lock\"}", HOST + "/v1/operations");

        assertEquals(400, response.status());
        assertTrue(read(response, Problem.class).detail().contains("Use stop-for-reboot"));
        assertTrue(api.startCalls.isEmpty());
    }

    /** Uses "Expect: 100-continue", as curl does for large bodies. */
    @Test
    void startOperation_passesRequestAndCaller() throws Exception {
        String body = "{\"kind\":\"restart\",\"reason\":\"kernel\",\"settleSeconds\":5}";
        String[] headers = {"-H", JSON, "-H", "Idempotency-Key: k-1", "-H", "Expect: 100-continue"};
        Curl.Result response =
                server.curl(append(headers, "--expect100-timeout", "15", "-d", body, HOST + "/v1/operations"));

        assertEquals(202, response.status());
        assertEquals("/v1/operations/5f3a", response.header("location"));
        assertEquals(OperationState.RUNNING, read(response, OperationView.class).state());
        FakeAgentApi.StartCall call = api.startCalls.remove();
        assertEquals(
                OperationRequest.of(OperationKind.RESTART).withReason("kernel").withSettleSeconds(5.0), call.request());
        assertEquals(Optional.of("k-1"), call.key().map(IdempotencyKey::value));
        assertEquals(Role.OPERATE, call.caller().role());
        assertTrue(
                call.caller()
                        .name()
                        .matches("uid=" + UnixListenerFixture.currentUid() + "( \\([^)]+\\))? pid=[1-9][0-9]*"),
                call.caller().name());
    }

    @Test
    void startOperation_gateFails_returnsFailedGates() throws Exception {
        Curl.Result response =
                server.curl(HOST + "/v1/operations", "-H", JSON, "-d", "{\"kind\":\"restart\",\"allowOutage\":true}");

        Problem problem = assertProblem(response, ProblemType.REFUSED_BY_GATE);
        assertEquals(409, response.status());
        assertEquals(List.of(Samples.FAILED_GATE), problem.gates());
    }

    @Test
    void startRollout_locationRefersToThatRollout() throws Exception {
        String location =
                server.curl(HOST + "/v1/rollouts", "-H", JSON, "-d", "{}").header("location");

        assertEquals("/v1/rollouts/r1", location);
        assertEquals(api.rollout("r1"), read(server.curl(HOST + location), RolloutView.class));
        assertEquals(api.rollout(), read(server.curl(HOST + "/v1/rollouts/current"), RolloutView.class));
    }

    @Test
    void idempotencyKey_digestIgnoresJsonFormatting() throws Exception {
        IdempotencyKey first = idempotencyKey("/v1/operations", "{\"kind\":\"restart\",\"reason\":\"kernel\"}");
        assertEquals(first, idempotencyKey("/v1/operations", "{ \"reason\": \"kernel\", \"kind\": \"restart\" }"));
        assertNotEquals(first, idempotencyKey("/v1/operations", "{\"kind\":\"restart\"}"));
        assertNotEquals(first, idempotencyKey("/v1/operations", "{\"kind\":\"stop\",\"reason\":\"kernel\"}"));
    }

    private IdempotencyKey idempotencyKey(String path, String body) throws Exception {
        assertEquals(
                202,
                server.curl(HOST + path, "-H", JSON, "-H", "Idempotency-Key: k-1", "-d", body)
                        .status());
        return api.startCalls.remove().key().orElseThrow();
    }

    @Test
    void startOperation_dryRun_hasNoLocationAndIgnoresKey() throws Exception {
        String body = "{\"kind\":\"restart\",\"dryRun\":true}";

        Curl.Result response =
                server.curl(HOST + "/v1/operations", "-H", JSON, "-H", "Idempotency-Key: k-1", "-d", body);

        assertEquals(202, response.status());
        assertEquals("", response.header("location"));
        assertEquals(Optional.empty(), api.startCalls.remove().key());
    }

    @Test
    void idempotencyKey_withSpace_isRejected() throws Exception {
        String[] restart = {HOST + "/v1/operations", "-H", JSON, "-d", "{\"kind\":\"restart\"}"};
        assertProblem(server.curl(append(restart, "-H", "Idempotency-Key: a b")), ProblemType.BAD_REQUEST);
        assertTrue(api.startCalls.isEmpty(), api.startCalls::toString);
    }

    @Test
    void dataParameters_acceptAnyBytesAndAreValidated() throws Exception {
        assertEquals(
                200,
                server.curl(HOST + "/v1/keys?prefix=%2F%00%FF&revision=7&consistency=s&valueBytes=5")
                        .status());
        KeysQuery keys = (KeysQuery) api.queries.take();
        assertArrayEquals(new byte[] {'/', 0, (byte) 0xff}, keys.prefix());
        assertEquals(7, keys.revision());
        assertTrue(keys.stale());
        assertEquals(5, keys.valueBytes());

        assertEquals(200, server.curl(HOST + "/v1/keys/%2Fa%2F%FE+").status());
        assertArrayEquals(new byte[] {'/', 'a', '/', (byte) 0xfe, '+'}, ((KeyQuery) api.queries.take()).key());

        assertEquals(200, server.curl(HOST + "/v1/keys/%2Fa/history").status());
        assertArrayEquals(new byte[] {'/', 'a'}, ((HistoryQuery) api.queries.take()).key());

        for (String target : List.of("keys?consistency=x", "keys?keysOnly=true&valueBytes=1", "prefixes?depth=33")) {
            assertProblem(server.curl(HOST + "/v1/" + target), ProblemType.BAD_REQUEST);
        }
        assertTrue(api.queries.isEmpty());
    }

    @Test
    void head_returnsHeadersWithoutSubscribing() throws Exception {
        Curl.Result get = server.curl(HOST + "/v1/lock");
        Curl.Result head = server.curl("-I", HOST + "/v1/lock");
        assertEquals(get.headers(), head.headers());
        assertEquals("", head.body());

        Curl.Result events = server.curl("-I", HOST + "/v1/operations/5f3a/events");
        assertEquals("application/x-ndjson", events.header("content-type"));
        assertTrue(api.operationSubscriptions.isEmpty());
    }

    @Test
    void startOperation_malformedBody_startsNothing() throws Exception {
        assertTrue(postMalformed("").contains("at byte 0"));
        assertTrue(postMalformed("{\"kind\":\"restart\",\"reason\": tru}").contains("at byte 29"));
        assertTrue(postMalformed("{\"reason\":\"x\"}").contains("\"kind\" is missing"));
        assertTrue(postMalformed("{\"kind\":\"explode\"}").contains("explode"));
        assertTrue(postMalformed("{\"kind\":\"restart\",\"dryrun\":true}").contains("dryrun"));
        assertTrue(postMalformed("{\"kind\":\"restart\"} {}").contains("after the end"));
        assertTrue(postMalformed("{\"kind\":\"restart\",\"x\":" + "[".repeat(60_000))
                .contains("Unknown property x"));
        assertTrue(postMalformed("{\"kind\":\"stop-for-upgrade\"}").contains("targetVersion"));
        assertTrue(postMalformed("{\"kind\":\"stop-for-upgrade\",\"targetVersion\":\"3.6\"}")
                .contains("version number"));
        assertTrue(postMalformed("{\"kind\":\"stop\",\"ifRequired\":true}").contains("ifRequired"));
        // A client of version 0.5.0 must not get a plain restart instead.
        assertTrue(postMalformed("{\"kind\":\"restart\",\"hook\":\"patch\"}").contains("Unknown property hook"));
        assertTrue(postMalformed("{\"kind\":\"restart\",\"settleSeconds\":-1}").contains("settleSeconds"));
        assertTrue(
                postMalformed("{\"kind\":\"restart\",\"settleSeconds\":1e999}").contains("settleSeconds"));
        assertTrue(postMalformed("{\"kind\":\"restart\",\"reason\":\"a\\nb\"}").contains("reason"));
        assertTrue(postMalformed("{\"kind\":\"restart\",\"reason\":\"TEXT\"}").contains("placeholder"));
        assertTrue(api.startCalls.isEmpty(), api.startCalls::toString);
    }

    private String postMalformed(String body) throws Exception {
        Curl.Result response = server.curl(HOST + "/v1/operations", "-H", JSON, "--data-binary", body);
        return assertProblem(response, ProblemType.BAD_REQUEST).detail();
    }

    @Test
    void internalError_exposesOnlyErrorId() throws Exception {
        api.onMembers = () -> {
            throw new IllegalStateException("secret");
        };

        Curl.Result response = server.curl(HOST + "/v1/members");

        Problem problem = assertProblem(response, ProblemType.INTERNAL_ERROR);
        assertTrue(problem.detail().matches(".*\\(ID [0-9a-f]{8}\\).*"), problem.detail());
        assertFalse(response.body().contains("secret") || response.body().contains("IllegalState"), response.body());
    }

    @Test
    void oversizedBody_isRejectedDuringUpload() throws Exception {
        server.close();
        server = new UnixListenerFixture(UnixListenerFixture.longTimeouts());
        Path body = Files.createTempFile("body", ".json");
        try {
            Files.writeString(body, " ".repeat(4 * 1024 * 1024));
            String[] arguments = {HOST + "/v1/operations", "-H", JSON, "--data-binary", "@" + body};
            assertProblem(server.curl(arguments), ProblemType.BODY_TOO_LARGE);
            assertProblem(
                    server.curl(append(arguments, "-H", "Transfer-Encoding: chunked")), ProblemType.BODY_TOO_LARGE);
        } finally {
            Files.delete(body);
        }
    }

    private static String[] append(String[] first, String... second) {
        String[] result = Arrays.copyOf(first, first.length + second.length);
        System.arraycopy(second, 0, result, first.length, second.length);
        return result;
    }

    private static Problem assertProblem(Curl.Result response, ProblemType type) throws MalformedMessageException {
        assertEquals("application/problem+json", response.header("content-type"), response.body());
        Problem problem = read(response, Problem.class);
        assertEquals(type.uri(), problem.type(), problem.detail());
        assertEquals(type.status(), response.status());
        assertEquals(type.status(), problem.status());
        return problem;
    }

    private static <T extends Record> T read(Curl.Result response, Class<T> type) throws MalformedMessageException {
        return Messages.read(response.body().getBytes(StandardCharsets.UTF_8), type);
    }
}
