package io.etcdagent.daemon.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.testkit.LoggedLines;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the audit lines as the logging back end receives them. */
class AuditTest {

    private static final String OPERATIONS = "http://localhost/v1/operations";

    private final LoggedLines log = LoggedLines.of("audit");
    private final AtomicLong nanos = new AtomicLong();

    @AfterEach
    void stopListening() {
        log.close();
    }

    @Test
    void everyMutatingCallLeavesOneLineAndNoOtherDoes() throws Exception {
        try (RunningServer running = RunningServer.usual()) {
            String json = "Content-Type: application/json";
            running.curl("http://localhost/v1/health");
            assertEquals(List.of(), log.lines());

            running.curl(OPERATIONS, "-H", json, "-d", "{\"kind\":\"restart\"}");
            assertLast("role=operate POST /v1/operations {\"kind\":\"restart\"} -> 202 /v1/operations/5f3a");
            running.curl(OPERATIONS, "-H", json, "-d", "{\"kind\":\"restart\",\"allowOutage\":true}");
            assertLast("-> 409 {\"type\":\"/problems/refused-by-gate\"");
            running.curl(OPERATIONS + "/5f3a", "-X", "DELETE");
            assertLast("DELETE /v1/operations/5f3a  -> 200");
            assertEquals(3, log.lines().size(), log.lines()::toString);
            assertTrue(log.lines().get(0).startsWith("uid=" + RunningServer.ownUid()), log.lines()::toString);
        }
    }

    @Test
    void aDeniedCallLeavesALineThatACallerCannotForge() {
        router().answer(new Request(
                "DELETE",
                "/v1/operations/5f3a",
                Map.of(),
                "x\nuid=0 role=operate\u001b[2J\u202e",
                caller("uid=7", 1, Role.OBSERVE)));

        assertLast("uid=7 pid=1 role=observe DELETE /v1/operations/5f3a x?uid=0 role=operate?[2J? -> 403");
        assertEquals(1, log.lines().size());
        assertFalse(log.lines().get(0).contains("\n"));
    }

    @Test
    void controlCharactersInTheAnswerAreReplacedToo() {
        router().answer(deletes("/v1/operations/x%C2%9B2J%E2%80%AE", caller("uid=7", 1, Role.OPERATE)));

        assertFalse(log.lines().get(0).contains("\u009b"), log.lines().get(0));
        assertFalse(log.lines().get(0).contains("\u202e"), log.lines().get(0));
    }

    @Test
    void everyReadOfDataLeavesALineEvenIfItIsDenied() {
        Router router = router();

        router.answer(reads(caller("uid=7", 1, Role.OBSERVE)));
        assertLast("uid=7 pid=1 role=observe GET /v1/keys?prefix=x  -> 403");

        router.answer(reads(caller("uid=7", 1, Role.INSPECT)));
        assertLast("uid=7 pid=1 role=inspect GET /v1/keys?prefix=x -> reads data");
        assertEquals(2, log.lines().size(), log.lines()::toString);
    }

    @Test
    void aFloodOfDeniedCallsFillsNoLogAndHidesNobodyWhoWasDenied() {
        Router router = router();
        for (int i = 0; i < 1000; i++) {
            router.answer(reads(caller("uid=7", i, Role.OBSERVE)));
        }
        router.answer(reads(caller("uid=8", 1, Role.OBSERVE)));

        assertEquals(62, log.lines().size(), log.lines()::toString);
        assertEquals(
                "uid=7 role=observe -> more of this is not logged for up to a minute",
                log.lines().get(60));
        assertLast("uid=8 pid=1 role=observe GET /v1/keys?prefix=x  -> 403");

        nanos.addAndGet(TimeUnit.MINUTES.toNanos(1));
        router.answer(reads(caller("uid=7", 5, Role.OBSERVE)));
        assertLast("uid=7 pid=5 role=observe GET /v1/keys?prefix=x  -> 403");
    }

    @Test
    void manyDifferentClientsCannotFillTheLogEither() {
        Router router = router();
        for (int i = 0; i < 1000; i++) {
            router.answer(reads(caller("uid=" + i, 1, Role.OBSERVE)));
        }
        assertEquals(64 + 60 + 1, log.lines().size());
    }

    @Test
    void everyCallOfAnOperatorIsLogged() {
        Router router = router();
        for (int i = 0; i < 1000; i++) {
            router.answer(deletes("/v1/operations/5f3a", caller("uid=0", i, Role.OPERATE)));
        }
        assertEquals(1000, log.lines().size());
    }

    @Test
    void unreadableRequestsCannotFillTheLog() {
        Router router = router();
        for (int i = 0; i < 1000; i++) {
            router.unreadable(caller("uid=0", i, Role.OPERATE), ProblemType.BODY_TOO_LARGE.because("no"));
        }
        assertEquals(61, log.lines().size());
        assertEquals(
                "uid=0 pid=0 role=operate sent an unreadable request -> 413 no",
                log.lines().get(0));
    }

    /** A router whose clock is set by the test. */
    private Router router() {
        return new Router(new FakeAgentApi().routes(), "try sudo", new AuditLog(nanos::get));
    }

    private static Request reads(Caller caller) {
        return new Request("GET", "/v1/keys?prefix=x", Map.of(), "", caller);
    }

    private static Request deletes(String target, Caller caller) {
        return new Request("DELETE", target, Map.of(), "", caller);
    }

    private static Caller caller(String client, int pid, Role role) {
        return new Caller(client + " pid=" + pid, client, role);
    }

    private void assertLast(String part) {
        String last = log.lines().get(log.lines().size() - 1);
        assertTrue(last.contains(part), last);
    }
}
