package io.etcdagent.daemon.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.Curl;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.snakeyaml.engine.v2.api.Load;
import org.snakeyaml.engine.v2.api.LoadSettings;

/** Reads the OpenAPI specification to provide example requests and to validate responses. */
public final class OpenApiSpec {

    private final Node document = Node.loadSpec();

    /**
     * An example request from the specification.
     *
     * @param target the path and query
     * @param headers the headers as {@code NAME: VALUE}
     * @param body the JSON body, or an empty string
     */
    public record Example(String method, String target, List<String> headers, String body) {

        boolean isDryRun() {
            return body.contains("\"dryRun\":true");
        }
    }

    /** Returns all operations, keyed by method and path. */
    Map<String, Node> operations() {
        Map<String, Node> operations = new LinkedHashMap<>();
        document.get("paths")
                .forEach((path, item) -> item.forEach((method, operation) -> {
                    if (!method.equals("parameters")) {
                        operations.put(method.toUpperCase(Locale.ROOT) + " " + path, operation);
                    }
                }));
        return operations;
    }

    private Node operation(String route) {
        return Objects.requireNonNull(operations().get(route), route);
    }

    /** Returns the examples of all routes. */
    public Stream<Example> examples() {
        return operations().keySet().stream().flatMap(route -> examples(route).stream());
    }

    /** Returns one request for each example body and each optional parameter of a route. */
    List<Example> examples(String route) {
        String method = route.split(" ", 2)[0];
        String path = route.split(" ", 2)[1];
        Node operation = operation(route);
        if (operation.has("requestBody")
                && !operation.get("requestBody").get("content").has("application/json")) {
            // The response to an upload does not end by itself. UploadTest covers it.
            return List.of();
        }
        List<Node> parameters = new ArrayList<>();
        for (Node pathOrOperation : List.of(document.get("paths").get(path), operation)) {
            if (pathOrOperation.has("parameters")) {
                pathOrOperation
                        .get("parameters")
                        .items()
                        .forEach(parameter -> parameters.add(parameter.resolve(document)));
            }
        }
        String target = path;
        for (Node parameter : parameters) {
            if (parameter.get("in").text().equals("path")) {
                target = target.replace(
                        "{" + parameter.get("name").text() + "}",
                        urlEncode(parameter.get("example").text()));
            }
        }
        List<Example> examples = new ArrayList<>();
        for (String body : bodies(operation)) {
            examples.add(new Example(method, target, List.of(), body));
        }
        String defaultBody = examples.get(0).body();
        for (Node parameter : parameters) {
            String name = parameter.get("name").text();
            String value = parameter.get("example").text();
            String location = parameter.get("in").text();
            if (location.equals("query")) {
                examples.add(new Example(method, target + "?" + name + "=" + urlEncode(value), List.of(), defaultBody));
            } else if (location.equals("header")) {
                examples.add(new Example(method, target, List.of(name + ": " + value), defaultBody));
            }
        }
        return examples;
    }

    /** Returns the example bodies of an operation, or a single empty string if it takes no body. */
    private static List<String> bodies(Node operation) {
        if (!operation.has("requestBody")) {
            return List.of("");
        }
        Node examples = operation
                .get("requestBody")
                .get("content")
                .get("application/json")
                .get("examples");
        return examples.keys().stream()
                .map(name -> toJson(examples.get(name).get("value").value()))
                .toList();
    }

    private static String urlEncode(String text) {
        return text.replace("%", "%25").replace("/", "%2F").replace(" ", "%20");
    }

    private static String toJson(Object value) {
        if (value instanceof Map<?, ?> map) {
            return map.entrySet().stream()
                    .map(entry -> toJson(String.valueOf(entry.getKey())) + ":" + toJson(entry.getValue()))
                    .collect(Collectors.joining(",", "{", "}"));
        }
        if (value instanceof List<?> list) {
            return list.stream().map(OpenApiSpec::toJson).collect(Collectors.joining(",", "[", "]"));
        }
        return value instanceof String text
                ? '"' + text.replace("\\", "\\\\").replace("\"", "\\\"") + '"'
                : String.valueOf(value);
    }

    /**
     * Asserts that the status, media type and body of a response match the specification. The body is parsed into the
     * protocol record, which {@link OpenApiTest} compares with the schema.
     */
    void assertMatches(String route, Example request, Curl.Result actual) {
        Node responses = operation(route).get("responses");
        String status = Integer.toString(actual.status());
        Node response =
                responses.get(responses.has(status) ? status : "default").resolve(document);
        String type = actual.header("content-type").split(";", 2)[0];
        assertTrue(
                response.get("content").has(type),
                () -> route + " returned " + status + " with undocumented type " + type + ": " + actual.body());
        if (response.has("headers")) {
            response.get("headers")
                    .keys()
                    .forEach(name -> assertEquals(
                            request.isDryRun() && name.equals("Location"),
                            actual.header(name.toLowerCase(Locale.ROOT)).isEmpty(),
                            () -> "missing or unexpected header " + name + " in the response to " + request));
        }
        if (type.endsWith("json")) {
            String schema =
                    response.get("content").get(type).get("schema").get("$ref").text();
            actual.body()
                    .lines()
                    .filter(line -> !line.isEmpty())
                    .forEach(line -> assertParses(line, schema.substring(schema.lastIndexOf('/') + 1), route));
        }
    }

    private static void assertParses(String json, String schemaName, String route) {
        try {
            Messages.readStrict(
                    json.getBytes(StandardCharsets.UTF_8),
                    Class.forName("io.etcdagent.protocol." + schemaName).asSubclass(Record.class));
        } catch (MalformedMessageException | ClassNotFoundException e) {
            throw new AssertionError(route + " returned an invalid " + schemaName + ": " + json, e);
        }
    }

    /** Returns whether the status is listed explicitly for the route, rather than covered by the default error. */
    boolean hasDocumentedStatus(String route, Curl.Result response) {
        return operation(route).get("responses").has(Integer.toString(response.status()));
    }

    /** A YAML node, with its path for error messages. */
    record Node(Object value, String path) {

        static Node loadSpec() {
            Object document = new Load(LoadSettings.builder().build()).loadFromString(AgentRoutes.openApi());
            return new Node(document, "etcd-agent.yaml");
        }

        /** Follows the node's {@code $ref}, if it has one. */
        Node resolve(Node document) {
            return has("$ref")
                    ? Stream.of(get("$ref").text().substring(2).split("/", -1))
                            .reduce(document, Node::get, (first, second) -> second)
                    : this;
        }

        boolean has(String key) {
            return map().containsKey(key);
        }

        Node get(String key) {
            Object child = map().get(key);
            if (child == null) {
                throw new AssertionError(path + " has no " + key);
            }
            return new Node(child, path + " > " + key);
        }

        Set<String> keys() {
            return map().keySet().stream().map(String::valueOf).collect(Collectors.toCollection(LinkedHashSet::new));
        }

        void forEach(BiConsumer<String, Node> action) {
            keys().forEach(key -> action.accept(key, get(key)));
        }

        String text() {
            return String.valueOf(value);
        }

        List<String> texts() {
            return ((List<?>) value).stream().map(String::valueOf).toList();
        }

        List<Node> items() {
            return ((List<?>) value).stream().map(item -> new Node(item, path)).toList();
        }

        private Map<?, ?> map() {
            return (Map<?, ?>) value;
        }
    }
}
