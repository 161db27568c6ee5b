package io.etcdagent.daemon.api.http;

import io.etcdagent.protocol.Routes;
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
 * An HTTP request and its caller. Because etcd keys are binary, the path and query are stored with one char per byte
 * and decoded as UTF-8 only on demand.
 *
 * <p>{@link #rejectUnknownParameters} fails the request if it has a parameter that the route did not read, so that a
 * parameter is never silently ignored.
 */
public final class Request {

    private final String method;
    private final String target;
    private final String path;
    private final String query;
    private final Map<String, String> headers;
    private final String body;
    private final Optional<RequestBody> upload;
    private final Caller caller;

    // Set by bind() before the route is invoked.
    private Map<String, String> variables = Map.of();
    private final Map<String, String> parameters = new LinkedHashMap<>();

    private final Set<String> consumedParameters = new LinkedHashSet<>();

    /**
     * Creates a request.
     *
     * @param target the path and query from the request line
     * @param headers a case-insensitive map of the headers
     * @param body the body, or an empty string
     */
    public Request(
            String method,
            String target,
            Map<String, String> headers,
            String body,
            Optional<RequestBody> upload,
            Caller caller) {
        String[] parts = target.split("\\?", 2);
        this.method = method;
        this.target = target;
        this.path = parts[0];
        this.query = parts.length > 1 ? parts[1] : "";
        this.headers = headers;
        this.body = body;
        this.upload = upload;
        this.caller = header(Routes.SUDO_USER).map(caller::withSudoUser).orElse(caller);
    }

    /** Sets the path variables of the matched route and parses the query. */
    void bind(Map<String, String> pathVariables) throws ApiException {
        variables = pathVariables;
        for (String pair : hasQuery() ? query.split("&", -1) : new String[0]) {
            int separator = pair.indexOf('=');
            if (separator < 1) {
                throw badRequest("Query parameters must have the form NAME=VALUE, not " + quote(pair));
            }
            String name = pair.substring(0, separator);
            if (parameters.put(name, pair.substring(separator + 1)) != null) {
                throw badRequest("Parameter " + quote(name) + " is specified more than once");
            }
        }
    }

    public String method() {
        return method;
    }

    /** Returns the path and query from the request line. */
    public String target() {
        return target;
    }

    public String body() {
        return body;
    }

    /** Returns the body of an upload, which has yet to be read. */
    public RequestBody upload() throws ApiException {
        return upload.orElseThrow(() -> ProblemType.UNSUPPORTED_MEDIA_TYPE.toException(
                "An upload requires Content-Type: " + Routes.OCTET_STREAM + " and a Content-Length."));
    }

    public Caller caller() {
        return caller;
    }

    /** Returns the values of a header, joined by commas. */
    public Optional<String> header(String name) {
        return Optional.ofNullable(headers.get(name));
    }

    public boolean hasQuery() {
        return !query.isEmpty();
    }

    /**
     * Returns the decoded path segments. The path is split before decoding, so an encoded slash stays within its
     * segment. Dot segments are not normalized and match no route.
     */
    List<String> pathSegments() throws ApiException {
        if (!path.startsWith("/")) {
            throw badRequest("The request target must be an absolute path");
        }
        try {
            return Stream.of(path.substring(1).split("/", -1))
                    .map(Request::percentDecode)
                    .toList();
        } catch (IllegalArgumentException e) {
            throw badRequest("The request target has invalid percent-encoding");
        }
    }

    /** Returns a path variable, decoded as UTF-8. */
    public String pathVariable(String name) {
        return new String(pathVariableBytes(name), StandardCharsets.UTF_8);
    }

    /** Returns a path variable as raw bytes. */
    public byte[] pathVariableBytes(String name) {
        String value = variables.get(name);
        if (value == null) {
            throw new IllegalStateException("Unknown path variable " + name);
        }
        return toBytes(value);
    }

    /** Returns a parameter as raw bytes, or an empty array if it is absent. */
    public byte[] bytesParameter(String name) throws ApiException {
        try {
            return toBytes(percentDecode(rawParameter(name, "")));
        } catch (IllegalArgumentException e) {
            throw badRequest("Parameter " + name + " has invalid percent-encoding");
        }
    }

    /** Returns a parameter decoded as UTF-8, or an empty string if it is absent. */
    public String stringParameter(String name) throws ApiException {
        return new String(bytesParameter(name), StandardCharsets.UTF_8);
    }

    /** Returns an integer parameter between 0 and {@code max}, or {@code defaultValue} if it is absent. */
    public long longParameter(String name, long defaultValue, long max) throws ApiException {
        String value = rawParameter(name, Long.toString(defaultValue));
        try {
            long parsed = Long.parseLong(value);
            if (parsed >= 0 && parsed <= max) {
                return parsed;
            }
        } catch (NumberFormatException e) {
            // Reported below, like an out-of-range value.
        }
        throw badRequest("Parameter " + name + " must be an integer between 0 and " + max + ", not " + quote(value));
    }

    /** Returns whether a parameter equals {@code trueValue}. It must be one of the two given values, or absent. */
    public boolean booleanParameter(String name, String falseValue, String trueValue) throws ApiException {
        String value = rawParameter(name, falseValue);
        if (!value.equals(falseValue) && !value.equals(trueValue)) {
            throw badRequest(
                    "Parameter " + name + " must be " + falseValue + " or " + trueValue + ", not " + quote(value));
        }
        return value.equals(trueValue);
    }

    public boolean booleanParameter(String name) throws ApiException {
        return booleanParameter(name, "false", "true");
    }

    /** Fails if any parameter was not read. Must be called after the route has been invoked. */
    void rejectUnknownParameters() throws ApiException {
        for (String name : parameters.keySet()) {
            if (consumedParameters.isEmpty()) {
                throw badRequest("Unknown parameter " + quote(name) + ". This path takes no parameters");
            }
            if (!consumedParameters.contains(name)) {
                throw badRequest("Unknown parameter " + quote(name) + ". Valid parameters: "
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
     * Decodes percent-encoding to one char per byte. Plus signs are preserved, although URLDecoder's form decoding
     * would turn them into spaces.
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
