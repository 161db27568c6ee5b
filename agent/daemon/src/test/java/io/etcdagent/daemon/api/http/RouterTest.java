package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.api.http.Router.Method;
import io.etcdagent.daemon.api.http.Router.Route;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Tests the matching of paths, parameters and headers. */
class RouterTest {

    private final List<String> postedBodies = new ArrayList<>();

    private final Router router = new Router(
            List.of(
                    route(Method.GET, "/things/{name}/parts", request -> request.pathVariable("name")),
                    route(Method.GET, "/things/{name}", RouterTest::nameAsHex),
                    route(
                            Method.GET,
                            "/things",
                            request -> request.stringParameter("from") + request.longParameter("max", 7, 9)),
                    route(Method.POST, "/things", request -> {
                        postedBodies.add(request.body());
                        return "";
                    })),
            "",
            new AuditLog(System::nanoTime));

    private interface Handler {
        String handle(Request request) throws ApiException;
    }

    private static Route route(Method method, String path, Handler handler) {
        return new Route(
                method,
                path,
                Role.OBSERVE,
                "application/json",
                request -> new Response.Document(200, "application/json", handler.handle(request)));
    }

    private static String nameAsHex(Request request) {
        return HexFormat.of().formatHex(request.pathVariableBytes("name"));
    }

    private Response.Document send(String method, String target, String... namesAndValues) {
        Map<String, String> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        for (int i = 0; i < namesAndValues.length; i += 2) {
            headers.put(namesAndValues[i], namesAndValues[i + 1]);
        }
        Caller caller = new Caller("test-caller", Role.OPERATE);
        return (Response.Document) router.handle(new Request(method, target, headers, "{}", Optional.empty(), caller));
    }

    @Test
    void path_isSplitBeforeDecodingAndKeepsPlusSign() {
        assertEquals("a/b+c", send("GET", "/things/a%2Fb+c/parts").body());
        assertEquals("ä", send("GET", "/things/%C3%A4/parts").body());
        assertEquals("2f00ff2b", send("GET", "/things/%2F%00%ff+").body());
        assertEquals("+7", send("GET", "/things?from=+").body());
    }

    @Test
    void pathVariable_matchesOneNonEmptySegment() {
        for (String target :
                List.of("/", "/x/../things", "/things/", "/things//parts", "/things/a/part", "/things/a/parts/")) {
            assertEquals(404, send("GET", target).status(), target);
        }
        for (String target : List.of("*", "things", "", "/things/%", "/things/%zz", "/things?from=%2")) {
            assertEquals(400, send("GET", target).status(), target);
        }
    }

    @Test
    void unsupportedMethod_returns405WithAllowHeader() {
        assertEquals(200, send("HEAD", "/things").status());
        Response.Document response = send("DELETE", "/things");
        assertEquals(405, response.status());
        assertEquals(Map.of("Allow", "GET, HEAD, POST"), response.headers());
        assertEquals(Map.of("Allow", "GET, HEAD"), send("POST", "/things/a").headers());
    }

    @Test
    void parameters_invalidOrSentWithPost_areRejected() {
        assertEquals("x9", send("GET", "/things?from=x&max=9").body());
        for (String query : List.of("from=x&from=y", "from", "=x", "max=10", "max=-1", "max=", "dryRun=true")) {
            assertEquals(400, send("GET", "/things?" + query).status(), query);
        }
        String json = "application/json";
        assertEquals(200, send("POST", "/things", "content-type", json).status());
        for (String query : List.of("?dryRun=true", "?dryRun=true?")) {
            assertEquals(
                    400, send("POST", "/things" + query, "content-type", json).status(), query);
        }
        assertEquals(List.of("{}"), postedBodies, "rejected requests must not reach the route");
    }

    @Test
    void contentType_ignoresParameters() {
        for (String mediaType : List.of("application/json", "Application/Json; charset=utf-8")) {
            assertEquals(200, send("POST", "/things", "Content-Type", mediaType).status(), mediaType);
        }
        for (String mediaType : List.of("application/jsonp", "", "text/plain")) {
            assertEquals(415, send("POST", "/things", "Content-Type", mediaType).status(), mediaType);
        }
    }
}
