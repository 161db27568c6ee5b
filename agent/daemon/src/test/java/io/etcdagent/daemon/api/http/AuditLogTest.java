package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.testkit.LogCapture;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the audit lines that reach the logging backend. */
class AuditLogTest {

    private static final String OPERATIONS = "http://localhost/v1/operations";

    private final LogCapture log = LogCapture.of("audit");
    private final AtomicLong nanos = new AtomicLong();

    @AfterEach
    void tearDown() {
        log.close();
    }

    @Test
    void audit_logsOnlyMutatingRequests() throws Exception {
        try (UnixListenerFixture server = UnixListenerFixture.withDefaults()) {
            String json = "Content-Type: application/json";
            server.curl("http://localhost/v1/health");
            assertEquals(List.of(), log.lines());

            server.curl(OPERATIONS, "-H", json, "-d", "{\"kind\":\"restart\"}");
            assertLastLineContains(
                    "role=operate POST /v1/operations {\"kind\":\"restart\"} -> 202 /v1/operations/5f3a");
            server.curl(OPERATIONS, "-H", json, "-d", "{\"kind\":\"restart\",\"allowOutage\":true}");
            assertLastLineContains("-> 409 {\"type\":\"/problems/refused-by-gate\"");
            server.curl(OPERATIONS + "/5f3a", "-X", "DELETE");
            assertLastLineContains("DELETE /v1/operations/5f3a  -> 200");
            assertEquals(3, log.lines().size(), log.lines()::toString);
            assertTrue(log.lines().get(0).startsWith("uid=" + UnixListenerFixture.currentUid()), log.lines()::toString);
        }
    }

    @Test
    void audit_deniedRequest_cannotForgeLine() {
        router().handle(new Request(
                "DELETE",
                "/v1/operations/5f3a",
                Map.of(),
                "x\nuid=0 role=operate\u001b[2J\u202e",
                Optional.empty(),
                caller("uid=7", 1, Role.OBSERVE)));

        assertLastLineContains("uid=7 pid=1 role=observe DELETE /v1/operations/5f3a x?uid=0 role=operate?[2J? -> 403");
        assertEquals(1, log.lines().size());
        assertFalse(log.lines().get(0).contains("\n"));
    }

    @Test
    void audit_controlCharactersInResponse_areReplaced() {
        router().handle(delete("/v1/operations/x%C2%9B2J%E2%80%AE", caller("uid=7", 1, Role.OPERATE)));

        assertFalse(log.lines().get(0).contains("\u009b"), log.lines().get(0));
        assertFalse(log.lines().get(0).contains("\u202e"), log.lines().get(0));
    }

    @Test
    void audit_dataRead_isLoggedEvenIfDenied() {
        Router router = router();

        router.handle(getKeys(caller("uid=7", 1, Role.OBSERVE)));
        assertLastLineContains("uid=7 pid=1 role=observe GET /v1/keys?prefix=x  -> 403");

        router.handle(getKeys(caller("uid=7", 1, Role.INSPECT)));
        assertLastLineContains("uid=7 pid=1 role=inspect GET /v1/keys?prefix=x -> data read");
        assertEquals(2, log.lines().size(), log.lines()::toString);
    }

    @Test
    void audit_floodOfDenials_isRateLimitedPerClient() {
        Router router = router();
        for (int i = 0; i < 1000; i++) {
            router.handle(getKeys(caller("uid=7", i, Role.OBSERVE)));
        }
        router.handle(getKeys(caller("uid=8", 1, Role.OBSERVE)));

        assertEquals(62, log.lines().size(), log.lines()::toString);
        assertEquals(
                "uid=7 role=observe: further messages suppressed for up to 1 minute",
                log.lines().get(60));
        assertLastLineContains("uid=8 pid=1 role=observe GET /v1/keys?prefix=x  -> 403");

        nanos.addAndGet(TimeUnit.MINUTES.toNanos(1));
        router.handle(getKeys(caller("uid=7", 5, Role.OBSERVE)));
        assertLastLineContains("uid=7 pid=5 role=observe GET /v1/keys?prefix=x  -> 403");
    }

    @Test
    void audit_manyClients_shareOverflowLimit() {
        Router router = router();
        for (int i = 0; i < 1000; i++) {
            router.handle(getKeys(caller("uid=" + i, 1, Role.OBSERVE)));
        }
        assertEquals(64 + 60 + 1, log.lines().size());
    }

    @Test
    void audit_operator_isNeverRateLimited() {
        Router router = router();
        for (int i = 0; i < 1000; i++) {
            router.handle(delete("/v1/operations/5f3a", caller("uid=0", i, Role.OPERATE)));
        }
        assertEquals(1000, log.lines().size());
    }

    @Test
    void audit_malformedRequests_areRateLimited() {
        Router router = router();
        for (int i = 0; i < 1000; i++) {
            router.malformedRequestResponse(
                    caller("uid=0", i, Role.OPERATE), ProblemType.BODY_TOO_LARGE.toProblem("no"));
        }
        assertEquals(61, log.lines().size());
        assertEquals(
                "uid=0 pid=0 role=operate sent a malformed request -> 413 no",
                log.lines().get(0));
    }

    /** Returns a router that uses the test clock. */
    private Router router() {
        return new Router(new FakeAgentApi().routes(), "try sudo", new AuditLog(nanos::get));
    }

    private static Request getKeys(Caller caller) {
        return new Request("GET", "/v1/keys?prefix=x", Map.of(), "", Optional.empty(), caller);
    }

    private static Request delete(String target, Caller caller) {
        return new Request("DELETE", target, Map.of(), "", Optional.empty(), caller);
    }

    private static Caller caller(String client, int pid, Role role) {
        return new Caller(client + " pid=" + pid, client, role);
    }

    private void assertLastLineContains(String expected) {
        String last = log.lines().get(log.lines().size() - 1);
        assertTrue(last.contains(expected), last);
    }
}
