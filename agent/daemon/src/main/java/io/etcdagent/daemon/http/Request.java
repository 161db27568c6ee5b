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
 * <p>A parameter that the route has not read is one that it does not know. {@link #refuseUnknownParameters} then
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
    private final Set<String> known = new LinkedHashSet<>();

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
    void prepareFor(Map<String, String> pathVariables) throws ApiException {
        variables = pathVariables;
        for (String pair : hasQuery() ? query.split("&", -1) : new String[0]) {
            int equals = pair.indexOf('=');
            if (equals < 1) {
                throw bad("The query must consist of NAME=VALUE pairs, joined by &, not " + quoted(pair));
            }
            String name = pair.substring(0, equals);
            if (parameters.put(name, pair.substring(equals + 1)) != null) {
                throw bad("The parameter " + quoted(name) + " is given twice");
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
    List<String> path() throws ApiException {
        if (!path.startsWith("/")) {
            throw bad("The request target cannot be read: it is not a path");
        }
        try {
            return Stream.of(path.substring(1).split("/", -1))
                    .map(Request::decoded)
                    .toList();
        } catch (IllegalArgumentException e) {
            throw bad("The request target cannot be read: it is badly percent-encoded");
        }
    }

    /** The value of a variable of the route's path. */
    public String variable(String name) {
        return new String(variableBytes(name), StandardCharsets.UTF_8);
    }

    /** The same as bytes, for a value that need not be text. */
    public byte[] variableBytes(String name) {
        String value = variables.get(name);
        if (value == null) {
            throw new IllegalStateException("the route's path has no variable " + name);
        }
        return bytesOf(value);
    }

    /** The bytes of a parameter; none if it is absent. */
    public byte[] bytes(String name) throws ApiException {
        try {
            return bytesOf(decoded(value(name, "")));
        } catch (IllegalArgumentException e) {
            throw bad("The parameter " + name + " is badly percent-encoded");
        }
    }

    /** The text of a parameter; empty if it is absent. */
    public String text(String name) throws ApiException {
        return new String(bytes(name), StandardCharsets.UTF_8);
    }

    /** A number from 0 to {@code most}; {@code otherwise} if the parameter is absent. */
    public long number(String name, long otherwise, long most) throws ApiException {
        String value = value(name, Long.toString(otherwise));
        try {
            long number = Long.parseLong(value);
            if (number >= 0 && number <= most) {
                return number;
            }
        } catch (NumberFormatException e) {
            // Refused like a number that is out of range.
        }
        throw bad("The parameter " + name + " must be a whole number from 0 to " + most + ", not " + quoted(value));
    }

    /**
     * Whether a parameter has the value {@code yes}. Its only other value is {@code no}, which it also has if it is
     * absent.
     */
    public boolean choice(String name, String no, String yes) throws ApiException {
        String value = value(name, no);
        if (!value.equals(no) && !value.equals(yes)) {
            throw bad("The parameter " + name + " must be " + no + " or " + yes + ", not " + quoted(value));
        }
        return value.equals(yes);
    }

    public boolean flag(String name) throws ApiException {
        return choice(name, "false", "true");
    }

    /** Call this when the route has read all parameters that it knows. */
    void refuseUnknownParameters() throws ApiException {
        for (String name : parameters.keySet()) {
            if (known.isEmpty()) {
                throw bad("This path takes no parameters, and so not " + quoted(name));
            }
            if (!known.contains(name)) {
                throw bad("This path takes no parameter " + quoted(name) + ", only " + String.join(", ", known));
            }
        }
    }

    private String value(String name, String otherwise) {
        known.add(name);
        return parameters.getOrDefault(name, otherwise);
    }

    private static String quoted(String foreign) {
        return '"' + foreign + '"';
    }

    private static ApiException bad(String why) {
        return ProblemType.BAD_REQUEST.refusal(why + '.');
    }

    /**
     * Decodes percent-encoding; each character of the result is one byte. A plus sign stays a plus sign: the JDK's
     * decoder is for forms, where it means a space.
     *
     * @throws IllegalArgumentException if a percent sign is not followed by two hexadecimal digits
     */
    private static String decoded(String encoded) {
        return URLDecoder.decode(encoded.replace("+", "%2B"), StandardCharsets.ISO_8859_1);
    }

    private static byte[] bytesOf(String decoded) {
        return decoded.getBytes(StandardCharsets.ISO_8859_1);
    }
}
