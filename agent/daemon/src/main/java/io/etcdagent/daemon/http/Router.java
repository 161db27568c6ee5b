package io.etcdagent.daemon.http;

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
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the route of a request, checks the caller's role, and calls the route. Every failure becomes a problem
 * document.
 *
 * <p>A request that changes something has its line in the {@link AuditLog} before it is answered, and so has one that
 * reads data, or that the caller's role does not allow.
 */
public final class Router {

    private static final Logger log = LoggerFactory.getLogger(Router.class);

    private final List<Route> routes;
    private final String forbiddenHint;
    private final AuditLog audit;
    private final SecureRandom random = new SecureRandom();

    /** The methods that routes are made of. HEAD is no route of its own: it is GET without the body. */
    public enum Method {
        GET,
        POST,
        DELETE;

        boolean matches(String requestMethod) {
            return name().equals(requestMethod) || (this == GET && requestMethod.equals("HEAD"));
        }
    }

    /** Answers the requests of a route. May block; it runs on a worker's thread. */
    @FunctionalInterface
    public interface Endpoint {
        Response handle(Request request) throws ApiException;
    }

    /**
     * A route.
     *
     * @param path as in OpenAPI: a segment in braces stands for any that is not empty, as in
     *     {@code /v1/operations/{id}}
     * @param role the least that the caller must have
     * @param mediaType of its answers, except for errors
     */
    public record Route(Method method, String path, Role role, String mediaType, Endpoint endpoint) {

        /** The values of the path's variables, by name, if the path fits. */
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
     * Makes a router for these routes.
     *
     * @param forbiddenHint tells a caller whose role is too low how to get a higher one
     */
    public Router(List<Route> routes, String forbiddenHint, AuditLog audit) {
        this.routes = List.copyOf(routes);
        this.forbiddenHint = forbiddenHint;
        this.audit = audit;
    }

    /** Answers on the calling thread, which blocks for as long as the route does. */
    public Response handle(Request request) {
        Response response;
        try {
            response = dispatch(request);
        } catch (ApiException | RuntimeException e) {
            response = document(problem(request, e));
        }
        return response instanceof Response.Document document ? auditIfRequired(request, document) : response;
    }

    /** The answer to a request for which no thread is free. */
    Response.Document busy(Request request) {
        Problem problem = ProblemType.BUSY.toProblem("Too many requests are waiting. Nothing was done; try again.");
        return auditIfRequired(request, document(problem).withHeader("Retry-After", "1"));
    }

    /** The answer to what could not be read as a request. */
    Response.Document malformed(Caller caller, Problem problem) {
        audit.recordMalformed(caller, problem);
        return document(problem);
    }

    Response.Document document(Problem problem) {
        return new Response.Document(problem.status(), Routes.PROBLEM_JSON, Messages.toJson(problem));
    }

    /**
     * The problem that describes a failure to the client. For an internal error it contains an id, by which the log has
     * the details.
     */
    Problem problem(Request request, Exception failure) {
        if (failure instanceof ApiException apiException) {
            return apiException.problem();
        }
        String id = HexFormat.of().toHexDigits(random.nextInt());
        log.error("error {} while answering {} {}", id, request.method(), request.target(), failure);
        return ProblemType.INTERNAL_ERROR.toProblem("This is a bug in the agent. Its log has the details under the ID "
                + id + ": journalctl -u etcd-agent | grep -A 30 " + id);
    }

    /** Writes the audit line before the answer is sent, so that nobody gets an answer without one. */
    private Response.Document auditIfRequired(Request request, Response.Document response) {
        boolean readOnly = Method.GET.matches(request.method());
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
            throw ProblemType.NOT_FOUND.toException("No route has this path; GET /openapi.yaml describes them all.");
        }
        String allow = String.join(", ", allowed);
        return document(ProblemType.METHOD_NOT_ALLOWED.toProblem("This path supports " + allow + '.'))
                .withHeader("Allow", allow);
    }

    private Response invoke(Route route, Request request, Map<String, String> variables) throws ApiException {
        Caller caller = request.caller();
        if (!caller.role().includes(route.role())) {
            throw ProblemType.FORBIDDEN.toException(route + " needs the role "
                    + route.role().wireName() + "; you, " + caller.name() + ", have "
                    + caller.role().wireName() + ". " + forbiddenHint);
        }
        // A parameter that would be ignored, such as ?dryRun=true, must not turn into the real thing.
        if (route.method() != Method.GET && request.hasQuery()) {
            throw ProblemType.BAD_REQUEST.toException(
                    route + " takes no query parameters; send them in the body. Nothing was done.");
        }
        // No browser sends a form as JSON, so this also keeps out forms on other web sites.
        if (route.method() == Method.POST && !isJson(request)) {
            throw ProblemType.UNSUPPORTED_MEDIA_TYPE.toException(
                    route + " takes JSON: send the header Content-Type: application/json.");
        }
        if (route.role() == Role.INSPECT) {
            audit.recordRead(request);
        }
        request.bind(variables);
        Response response = route.endpoint().handle(request);
        // Probes and scrapers read the routes with plain text, and add parameters of their own.
        if (!route.mediaType().startsWith("text/")) {
            request.rejectUnknownParameters();
        }
        return response;
    }

    /** Whether the body is JSON. Parameters of the media type, such as the character set, do not matter. */
    private static boolean isJson(Request request) {
        String mediaType = request.header("Content-Type").orElse("").split(";", 2)[0];
        return mediaType.strip().equalsIgnoreCase(Routes.JSON);
    }
}
