package io.etcdagent.protocol;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;

/** The paths, headers and media types of the API, for both sides. */
public final class Routes {

    public static final String HEALTH = "/v1/health";
    public static final String NODE = "/v1/node";
    public static final String MEMBERS = "/v1/members";
    public static final String GATES = "/v1/gates";
    public static final String DIAGNOSIS = "/v1/diagnosis";
    public static final String ALARMS = "/v1/alarms";
    public static final String LOCK = "/v1/lock";
    public static final String UNLOCK = LOCK + "/unlock";
    public static final String ACCEPT_ROLLBACK = "/v1/rollback/accept";
    public static final String AGENTS = "/v1/agents";
    public static final String OPERATIONS = "/v1/operations";
    public static final String ROLLOUTS = "/v1/rollouts";
    public static final String ROLLOUT = ROLLOUTS + "/current";

    /** Comes after the path of an operation, or of the rollout, to follow its events. */
    public static final String EVENTS = "/events";

    public static final String ROLLOUT_EVENTS = ROLLOUT + EVENTS;
    public static final String PAUSE_ROLLOUT = ROLLOUT + "/pause";
    public static final String RESUME_ROLLOUT = ROLLOUT + "/resume";
    public static final String ABORT_ROLLOUT = ROLLOUT + "/abort";

    public static final String BACKUPS = "/v1/backups";

    /** The usual path for Prometheus. */
    public static final String METRICS = "/metrics";

    public static final String KEYS = "/v1/keys";
    public static final String TABLES = "/v1/tables";
    public static final String LEASES = "/v1/leases";
    public static final String USERS = "/v1/users";
    public static final String ROLES = "/v1/roles";
    public static final String WATCH = "/v1/watch";
    public static final String SNAPSHOT = "/v1/snapshot";

    /** The header with a key that the client chooses. A POST with the same key has an effect only once. */
    public static final String IDEMPOTENCY_KEY = "Idempotency-Key";

    public static final String JSON = "application/json";

    /** One JSON document per line; a reader skips empty lines, which only show that the stream is alive. */
    public static final String JSON_LINES = "application/x-ndjson";

    /** For a backend file. */
    public static final String OCTET_STREAM = "application/octet-stream";

    /** RFC 9457, section 3. */
    public static final String PROBLEM_JSON = "application/problem+json";

    private Routes() {}

    /** The path of an operation. Whatever an operator typed as its id, the path cannot lead to another route. */
    public static String operation(String id) {
        return OPERATIONS + '/' + percentEncode(id.getBytes(StandardCharsets.UTF_8));
    }

    public static String operationEvents(String id) {
        return operation(id) + EVENTS;
    }

    /** The path of a key, which may contain any bytes. */
    public static String key(byte[] key) {
        return KEYS + '/' + percentEncode(key);
    }

    /** Encodes any bytes for a path segment or for the value of a query parameter. */
    public static String percentEncode(byte[] bytes) {
        // The JDK's encoder is for forms, where a plus sign is a space. And a segment that has only dots would mean a
        // parent path.
        return URLEncoder.encode(new String(bytes, StandardCharsets.ISO_8859_1), StandardCharsets.ISO_8859_1)
                .replace("+", "%20")
                .replace(".", "%2E");
    }
}
