package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.daemon.api.http.Router.Route;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;

/** Tests authorization by role. */
class AuthorizationTest {

    /**
     * Calls every route with every role, using stubs that record whether they were reached. OpenApiTest checks the
     * required roles against the specification.
     */
    @Test
    void routes_requireTheirRole() {
        for (Route route : new FakeAgentApi().routes()) {
            List<Route> reached = new ArrayList<>();
            Route stub = new Route(route.method(), route.path(), route.role(), route.mediaType(), request -> {
                reached.add(route);
                return new Response.Document(200, "text/plain", "");
            });
            for (Role role : Role.values()) {
                reached.clear();
                int status = status(stub, role);
                boolean allowed = role.includes(route.role());
                assertEquals(allowed ? 200 : 403, status, role + " " + route);
                assertEquals(allowed ? List.of(route) : List.of(), reached, role + " " + route);
            }
        }
    }

    @Test
    void localCaller_isNamedByUidAndUserName() {
        List<String> passwd = List.of("root:x:0:0::/root:/bin/sh", "toor:x:0:0::/:", "broken", "a:x:b");
        UnixListener.LocalUsers users = new UnixListener.LocalUsers(115, UnixListener.LocalUsers.parsePasswd(passwd));
        assertEquals(
                new Caller("uid=0 (root) pid=123", "uid=0 (root)", Role.OPERATE, true, "root"), users.caller(0, 123));
        assertEquals(new Caller("uid=7 pid=123", "uid=7", Role.OBSERVE, true, "user 7"), users.caller(7, 123));
        assertEquals(Role.OPERATE, users.caller(115, 123).role(), "the agent's user is an operator");
    }

    /** Requires root to run a client as another user. Without root, the tests above still cover the role mapping. */
    @Test
    void otherLocalUsers_canOnlyObserve() throws Exception {
        assumeTrue(UnixListenerFixture.currentUid() == 0, "switching users requires root");
        try (UnixListenerFixture server = worldAccessibleServer(HttpServer.Limits.local())) {
            assertEquals(
                    200,
                    Curl.awaitResult(curlAsNobody(server, "http://localhost/v1/lock"))
                            .status());
            assertEquals(
                    403,
                    Curl.awaitResult(curlAsNobody(server, "http://localhost/v1/keys"))
                            .status());
            Curl.Result denied =
                    Curl.awaitResult(curlAsNobody(server, "-X", "DELETE", "http://localhost/v1/operations/5f3a"));
            assertEquals(403, denied.status());
            assertTrue(denied.body().contains("but nobody has the role"), denied.body());
            assertTrue(denied.body().contains(ProblemType.FORBIDDEN.uri()), denied.body());
        }
    }

    @Test
    void observers_cannotExhaustOperatorCapacity() throws Exception {
        assumeTrue(UnixListenerFixture.currentUid() == 0, "switching users requires root");
        try (UnixListenerFixture server = worldAccessibleServer(UnixListenerFixture.longTimeouts())) {
            List<Process> observers = new ArrayList<>();
            CountDownLatch started = new CountDownLatch(1);
            CountDownLatch release = new CountDownLatch(1);
            server.api.onMembers = () -> {
                started.countDown();
                UnixListenerFixture.await(release);
            };
            observers.add(curlAsNobody(server, "http://localhost/v1/members"));
            started.await();
            for (int i = 0; i < 2 * UnixListenerFixture.MAX_CONNECTIONS; i++) {
                observers.add(curlAsNobody(server, "-N", "http://localhost/v1/rollouts/current/events"));
            }
            assertThrows(IOException.class, () -> Curl.awaitResult(observers.get(1)));

            assertEquals(200, server.curl("http://localhost/v1/lock").status());

            release.countDown();
            assertEquals(200, Curl.awaitResult(observers.get(0)).status());
            observers.forEach(Process::destroy);
        }
    }

    private static UnixListenerFixture worldAccessibleServer(HttpServer.Limits limits) throws IOException {
        UnixListenerFixture server = new UnixListenerFixture(limits);
        Files.setPosixFilePermissions(server.directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        Files.setPosixFilePermissions(server.socket, PosixFilePermissions.fromString("rw-rw-rw-"));
        return server;
    }

    private static Process curlAsNobody(UnixListenerFixture server, String... arguments) throws IOException {
        List<String> command = new ArrayList<>(List.of("setpriv", "--reuid=65534", "--regid=65534"));
        command.addAll(List.of("--clear-groups", "curl", "-q", "-sS", "-i", "--max-time", "60"));
        command.addAll(List.of("--unix-socket", server.socket.toString()));
        command.addAll(List.of(arguments));
        return new ProcessBuilder(command).start();
    }

    private static int status(Route route, Role role) {
        Router router = new Router(List.of(route), "try sudo", new AuditLog(System::nanoTime));
        String path = route.path().replace("{id}", "5f3a").replace("{key}", "%2Fa");
        Map<String, String> headers = Map.of("Content-Type", "application/json");
        Request request = new Request(
                route.method().name(), path, headers, "", Optional.empty(), new Caller("uid=1 pid=1", role));
        return ((Response.Document) router.handle(request)).status();
    }

    @Test
    void sudoUser_isTakenOnlyFromLocalOperators() {
        UnixListener.LocalUsers users = new UnixListener.LocalUsers(115, Map.of());
        assertEquals(
                "CORP\\a.b through sudo, uid=0 pid=1",
                users.caller(0, 1).withSudoUser("CORP\\a.b").name());
        assertEquals("uid=0 pid=1", users.caller(0, 1).withSudoUser("a uid=7").name());
        assertEquals("uid=7 pid=1", users.caller(7, 1).withSudoUser("alice").name());
        assertEquals(
                "CN=controller",
                new Caller("CN=controller", Role.OPERATE).withSudoUser("alice").name());
    }
}
