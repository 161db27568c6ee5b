package io.etcdagent.daemon.http;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * A request, and who sent it. Path and query may contain any bytes, because a key in etcd may. So they are kept as
 * strings in which each character is one byte, and decoded as text only where text is needed.
 *
 * <p>A parameter that the route has not read is one that it does not know. {@link #rejectUnknownParameters} then
 * refuses the request: the client must not believe that the parameter had an effect.
 */
public final class Request {

    private final String method;
    private final String target;
    private final String path;
    private final String query;
    private final Map<String, String> headers;
    private final String body;
    private final Caller caller;

    // Set for the route, before it is called.
    private Map<String, String> variables = Map.of();
    private final Map<String, String> parameters = new LinkedHashMap<>();

    /** The parameters that the route has read. */
    private final Set<String> consumedParameters = new LinkedHashSet<>();

    /**
     * A request as it was received.
     *
     * @param target path and query, as on the request line
     * @param headers by name, in a map that ignores case
     * @param body empty if there is none
     */
    public Request(String method, String target, Map<String, String> headers, String body, Caller caller) {
        String[] parts = target.split("\\?", 2);
        this.method = method;
        this.target = target;
        this.path = parts[0];
        this.query = parts.length > 1 ? parts[1] : "";
        this.headers = headers;
        this.body = body;
        this.caller = caller;
    }

    /** Sets the variables of the route's path, and parses the query. */
    void bind(Map<String, String> pathVariables) throws ApiException {
        variables = pathVariables;
        for (String pair : hasQuery() ? query.split("&", -1) : new String[0]) {
            int separator = pair.indexOf('=');
            if (separator < 1) {
                throw badRequest("The query must consist of NAME=VALUE pairs, joined by &, not " + quote(pair));
            }
            String name = pair.substring(0, separator);
            if (parameters.put(name, pair.substring(separator + 1)) != null) {
                throw badRequest("The parameter " + quote(name) + " is given twice");
            }
        }
    }

    public String method() {
        return method;
    }

    /** Path and query, as on the request line. */
    public String target() {
        return target;
    }

    public String body() {
        return body;
    }

    public Caller caller() {
        return caller;
    }

    /** All values of a header, joined by commas. */
    public Optional<String> header(String name) {
        return Optional.ofNullable(headers.get(name));
    }

    boolean hasQuery() {
        return !query.isEmpty();
    }

    /**
     * The segments of the path, each of which may contain any bytes. The path is split before it is decoded, so that an
     * encoded slash stays inside its segment. Dot segments have no special meaning here, and no route contains them.
     */
    List<String> pathSegments() throws ApiException {
        if (!path.startsWith("/")) {
            throw badRequest("The request target cannot be read: it is not a path");
        }
        try {
            return Stream.of(path.substring(1).split("/", -1))
                    .map(Request::percentDecode)
                    .toList();
        } catch (IllegalArgumentException e) {
            throw badRequest("The request target cannot be read: it is badly percent-encoded");
        }
    }

    /** The value of a variable of the route's path. */
    public String pathVariable(String name) {
        return new String(pathVariableBytes(name), StandardCharsets.UTF_8);
    }

    /** The same as bytes, for a value that need not be text. */
    public byte[] pathVariableBytes(String name) {
        String value = variables.get(name);
        if (value == null) {
            throw new IllegalStateException("the route's path has no variable " + name);
        }
        return toBytes(value);
    }

    /** The bytes of a parameter; none if it is absent. */
    public byte[] bytesParameter(String name) throws ApiException {
        try {
            return toBytes(percentDecode(rawParameter(name, "")));
        } catch (IllegalArgumentException e) {
            throw badRequest("The parameter " + name + " is badly percent-encoded");
        }
    }

    /** The text of a parameter; empty if it is absent. */
    public String stringParameter(String name) throws ApiException {
        return new String(bytesParameter(name), StandardCharsets.UTF_8);
    }

    /** A number from 0 to {@code most}; {@code otherwise} if the parameter is absent. */
    public long longParameter(String name, long defaultValue, long max) throws ApiException {
        String value = rawParameter(name, Long.toString(defaultValue));
        try {
            long parsed = Long.parseLong(value);
            if (parsed >= 0 && parsed <= max) {
                return parsed;
            }
        } catch (NumberFormatException e) {
            // Refused like a number that is out of range.
        }
        throw badRequest(
                "The parameter " + name + " must be a whole number from 0 to " + max + ", not " + quote(value));
    }

    /**
     * Whether a parameter has the value {@code yes}. Its only other value is {@code no}, which it also has if it is
     * absent.
     */
    public boolean booleanParameter(String name, String falseValue, String trueValue) throws ApiException {
        String value = rawParameter(name, falseValue);
        if (!value.equals(falseValue) && !value.equals(trueValue)) {
            throw badRequest(
                    "The parameter " + name + " must be " + falseValue + " or " + trueValue + ", not " + quote(value));
        }
        return value.equals(trueValue);
    }

    public boolean booleanParameter(String name) throws ApiException {
        return booleanParameter(name, "false", "true");
    }

    /** Call this when the route has read all parameters that it knows. */
    void rejectUnknownParameters() throws ApiException {
        for (String name : parameters.keySet()) {
            if (consumedParameters.isEmpty()) {
                throw badRequest("This path takes no parameters, and so not " + quote(name));
            }
            if (!consumedParameters.contains(name)) {
                throw badRequest("This path takes no parameter " + quote(name) + ", only "
                        + String.join(", ", consumedParameters));
            }
        }
    }

    private String rawParameter(String name, String defaultValue) {
        consumedParameters.add(name);
        return parameters.getOrDefault(name, defaultValue);
    }

    private static String quote(String text) {
        return '"' + text + '"';
    }

    private static ApiException badRequest(String message) {
        return ProblemType.BAD_REQUEST.toException(message + '.');
    }

    /**
     * Decodes percent-encoding; each character of the result is one byte. A plus sign stays a plus sign: the JDK's
     * decoder is for forms, where it means a space.
     *
     * @throws IllegalArgumentException if a percent sign is not followed by two hexadecimal digits
     */
    private static String percentDecode(String encoded) {
        return URLDecoder.decode(encoded.replace("+", "%2B"), StandardCharsets.ISO_8859_1);
    }

    private static byte[] toBytes(String text) {
        return text.getBytes(StandardCharsets.ISO_8859_1);
    }
}
