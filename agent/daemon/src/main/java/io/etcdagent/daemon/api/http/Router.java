package io.etcdagent.daemon.api.http;

import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.json.Messages;
import java.security.SecureRandom;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Matches a request to a route, authorizes the caller and invokes the route. Failures are converted to problem
 * documents.
 *
 * <p>Mutating requests, data reads and denied requests are written to the {@link AuditLog} before the response is sent.
 */
public final class Router {

    private static final Logger log = LoggerFactory.getLogger(Router.class);

    private final List<Route> routes;
    private final String forbiddenHint;
    private final AuditLog audit;
    private final SecureRandom random = new SecureRandom();

    /** The supported HTTP methods. HEAD is served by the GET route. */
    public enum Method {
        GET,
        POST,
        PUT,
        DELETE;

        boolean matches(String requestMethod) {
            return name().equals(requestMethod) || (this == GET && requestMethod.equals("HEAD"));
        }
    }

    /** Handles the requests for a route. Runs on a worker thread and may block. */
    @FunctionalInterface
    public interface Endpoint {
        Response handle(Request request) throws ApiException;
    }

    /**
     * A route.
     *
     * @param path an OpenAPI path template such as {@code /v1/operations/{id}}, in which a variable matches one
     *     non-empty segment
     * @param role the minimum required role
     * @param mediaType the media type of successful responses
     * @param isSlow matches the requests that may wait for etcd, the disk or another program
     */
    public record Route(
            Method method, String path, Role role, String mediaType, Endpoint endpoint, Predicate<Request> isSlow) {

        /** Creates a route that answers from memory. */
        public Route(Method method, String path, Role role, String mediaType, Endpoint endpoint) {
            this(method, path, role, mediaType, endpoint, request -> false);
        }

        public Route slowIf(Predicate<Request> condition) {
            return new Route(method, path, role, mediaType, endpoint, condition);
        }

        /** Returns the path variables, or empty if the path does not match. */
        private Optional<Map<String, String>> match(List<String> segments) {
            String[] template = path.substring(1).split("/", -1);
            if (segments.size() != template.length) {
                return Optional.empty();
            }
            Map<String, String> variables = new HashMap<>();
            for (int i = 0; i < template.length; i++) {
                String segment = segments.get(i);
                if (template[i].startsWith("{") && !segment.isEmpty()) {
                    variables.put(template[i].substring(1, template[i].length() - 1), segment);
                } else if (!template[i].equals(segment)) {
                    return Optional.empty();
                }
            }
            return Optional.of(variables);
        }

        @Override
        public String toString() {
            return method + " " + path;
        }
    }

    /**
     * Creates a router.
     *
     * @param forbiddenHint text for 403 responses that explains how to obtain a higher role
     */
    public Router(List<Route> routes, String forbiddenHint, AuditLog audit) {
        this.routes = List.copyOf(routes);
        this.forbiddenHint = forbiddenHint;
        this.audit = audit;
    }

    /** Handles a request on the calling thread. */
    public Response handle(Request request) {
        Response response;
        try {
            response = dispatch(request);
        } catch (ApiException | RuntimeException e) {
            response = document(toProblem(request, e));
        }
        return response instanceof Response.Document document ? auditIfRequired(request, document) : response;
    }

    /** Returns the route of a request that may be slow. Does not block. */
    Optional<Route> findSlowRoute(Request request) {
        List<String> path;
        try {
            path = request.pathSegments();
        } catch (ApiException e) {
            return Optional.empty();
        }
        return routes.stream()
                .filter(route -> route.method().matches(request.method())
                        && route.match(path).isPresent())
                .findFirst()
                .filter(route -> request.caller().role().includes(route.role())
                        && route.isSlow().test(request));
    }

    /** Records that a request was not started, because its caller had gone. */
    void abandon(Request request) {
        if (!Method.GET.matches(request.method())) {
            audit.recordAbandoned(request);
        }
    }

    /** Returns the response for a request that the worker pool rejected. */
    Response.Document busyResponse(Request request) {
        Problem problem = ProblemType.BUSY.toProblem("Too many pending requests. Try again later.");
        return auditIfRequired(request, document(problem).withHeader("Retry-After", "1"));
    }

    /** Returns the response for a request that could not be parsed. */
    Response.Document malformedRequestResponse(Caller caller, Problem problem) {
        audit.recordMalformed(caller, problem);
        return document(problem);
    }

    Response.Document document(Problem problem) {
        return new Response.Document(problem.status(), Routes.PROBLEM_JSON, Messages.toJson(problem));
    }

    /** Converts a failure to a problem. An internal error is logged, and the client receives only an error ID. */
    Problem toProblem(Request request, Exception failure) {
        if (failure instanceof ApiException apiException) {
            return apiException.problem();
        }
        String id = HexFormat.of().toHexDigits(random.nextInt());
        log.error("Internal error {} while handling {} {}", id, request.method(), request.target(), failure);
        return ProblemType.INTERNAL_ERROR.toProblem("Internal error (ID " + id
                + "). This is a bug in the agent. For details, run 'journalctl -u etcd-agent | grep -A 30 " + id
                + "'.");
    }

    /** Writes the audit line for a mutating or denied request, before the response is returned for sending. */
    private Response.Document auditIfRequired(Request request, Response.Document response) {
        boolean readOnly = Method.GET.matches(request.method()) || response.heartbeat();
        if (!readOnly || response.status() == ProblemType.FORBIDDEN.status()) {
            audit.record(request, response);
        }
        return response;
    }

    private Response dispatch(Request request) throws ApiException {
        List<String> path = request.pathSegments();
        TreeSet<String> allowed = new TreeSet<>();
        for (Route route : routes) {
            Optional<Map<String, String>> variables = route.match(path);
            if (variables.isPresent() && route.method().matches(request.method())) {
                return invoke(route, request, variables.get());
            }
            if (variables.isPresent()) {
                allowed.addAll(
                        route.method() == Method.GET
                                ? List.of("GET", "HEAD")
                                : List.of(route.method().name()));
            }
        }
        if (allowed.isEmpty()) {
            throw ProblemType.NOT_FOUND.toException(
                    "Unknown path. GET /openapi.yaml lists the routes, except on the metrics port.");
        }
        String allow = String.join(", ", allowed);
        return document(ProblemType.METHOD_NOT_ALLOWED.toProblem("Allowed methods: " + allow + '.'))
                .withHeader("Allow", allow);
    }

    private Response invoke(Route route, Request request, Map<String, String> variables) throws ApiException {
        Caller caller = request.caller();
        if (!caller.role().includes(route.role())) {
            throw ProblemType.FORBIDDEN.toException("Permission denied. " + forbiddenHint + " " + route
                    + " requires the role '" + route.role().wireName() + "', but " + caller.requester()
                    + " has the role '"
                    + caller.role().wireName() + "'.");
        }
        // Ignoring a parameter such as ?dryRun=true would run the real operation.
        if (route.method() != Method.GET && request.hasQuery()) {
            throw ProblemType.BAD_REQUEST.toException(
                    route + " takes no query parameters. Send options in the request body. Nothing was changed.");
        }
        // HTML forms cannot send JSON, so this also prevents cross-site form posts.
        if (route.method() == Method.POST && !isJson(request)) {
            throw ProblemType.UNSUPPORTED_MEDIA_TYPE.toException(route + " requires Content-Type: application/json.");
        }
        if (route.role() == Role.INSPECT) {
            audit.recordStream(request, "data read");
        } else if (route.method() == Method.PUT) {
            audit.recordStream(request, "upload");
        }
        request.bind(variables);
        Response response = route.endpoint().handle(request);
        // Probes and scrapers may add their own parameters to the plain-text routes.
        if (!route.mediaType().startsWith("text/")) {
            request.rejectUnknownParameters();
        }
        return response;
    }

    /** Checks the Content-Type, ignoring parameters such as the charset. */
    private static boolean isJson(Request request) {
        String mediaType = request.header("Content-Type").orElse("").split(";", 2)[0];
        return mediaType.strip().equalsIgnoreCase(Routes.JSON);
    }
}
