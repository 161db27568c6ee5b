package io.etcdagent.protocol;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;

/** The API paths, headers and media types shared by client and server. */
public final class Routes {

    public static final String HEALTH = "/v1/health";
    public static final String MEMBERS = "/v1/members";
    public static final String DIAGNOSIS = "/v1/diagnosis";
    public static final String ALARMS = "/v1/alarms";
    public static final String LOCK = "/v1/lock";
    public static final String UNLOCK = LOCK + "/unlock";
    public static final String GUARD = "/v1/guard";
    public static final String ACCEPT_ROLLBACK = "/v1/rollback/accept";
    public static final String HISTORY = "/v1/history";
    public static final String OPERATIONS = "/v1/operations";
    public static final String OWNERS = "/v1/owners";
    public static final String ROLLOUTS = "/v1/rollouts";
    public static final String ROLLOUT = ROLLOUTS + "/current";

    /** The suffix that selects the event stream of an operation or rollout. */
    public static final String EVENTS = "/events";

    public static final String ROLLOUT_EVENTS = ROLLOUT + EVENTS;
    public static final String PAUSE_ROLLOUT = ROLLOUT + "/pause";
    public static final String RESUME_ROLLOUT = ROLLOUT + "/resume";
    public static final String ABORT_ROLLOUT = ROLLOUT + "/abort";
    public static final String REPORT_ROLLOUT = ROLLOUT + "/report";

    public static final String BACKUPS = "/v1/backups";
    public static final String UPLOADS = "/v1/uploads";
    public static final String RESTORE_PREVIEW = "/v1/restore-preview";

    /** The default Prometheus scrape path. */
    public static final String METRICS = "/metrics";

    public static final String KEYS = "/v1/keys";
    public static final String CHANGES = "/v1/changes";
    public static final String UNDELETE = "/v1/undelete";
    public static final String PREFIXES = "/v1/prefixes";
    public static final String LEASES = "/v1/leases";
    public static final String SNAPSHOT = "/v1/snapshot";

    /** The header with a client-chosen key. Repeating a POST with the same key has no additional effect. */
    public static final String IDEMPOTENCY_KEY = "Idempotency-Key";

    /** The header in which a local client names the user who has run it through sudo. It is shown, and grants nothing. */
    public static final String SUDO_USER = "Sudo-User";

    /** The header of a snapshot with the revision of a linearizable read on its member just before, if that has worked. */
    public static final String CONFIRMED_REVISION = "Confirmed-Revision";

    /** The names that {@link #SUDO_USER} can have, including those of directory services. */
    public static final Pattern USER_NAME = Pattern.compile("[\\w.@$\\\\-]{1,64}");

    public static final String JSON = "application/json";

    /** The media type of streams, with one JSON document per line. Empty lines are heartbeats. */
    public static final String JSON_LINES = "application/x-ndjson";

    public static final String OCTET_STREAM = "application/octet-stream";

    /** The media type of problem documents (RFC 9457). */
    public static final String PROBLEM_JSON = "application/problem+json";

    private Routes() {}

    /** Returns the path of an operation. The ID is encoded, so user input cannot select another route. */
    public static String operation(String id) {
        return OPERATIONS + '/' + percentEncode(id.getBytes(StandardCharsets.UTF_8));
    }

    public static String owner(String id) {
        return OWNERS + '/' + percentEncode(id.getBytes(StandardCharsets.UTF_8));
    }

    public static String operationEvents(String id) {
        return operation(id) + EVENTS;
    }

    /** Returns the path of a specific rollout. The path remains valid after another rollout has started. */
    public static String rollout(String id) {
        return ROLLOUTS + '/' + percentEncode(id.getBytes(StandardCharsets.UTF_8));
    }

    /** Returns the path of the file for a request. */
    public static String upload(String requestId) {
        return UPLOADS + '/' + percentEncode(requestId.getBytes(StandardCharsets.UTF_8));
    }

    /** Returns the path of a key, which may contain arbitrary bytes. */
    public static String key(byte[] key) {
        return KEYS + '/' + percentEncode(key);
    }

    /** Returns the path of the changes to a key. */
    public static String keyHistory(byte[] key) {
        return key(key) + "/history";
    }

    /** Encodes arbitrary bytes as a path segment or a query parameter value. */
    public static String percentEncode(byte[] bytes) {
        // URLEncoder implements form encoding, which turns a space into "+". Dots are encoded to avoid ".." segments.
        return URLEncoder.encode(new String(bytes, StandardCharsets.ISO_8859_1), StandardCharsets.ISO_8859_1)
                .replace("+", "%20")
                .replace(".", "%2E");
    }
}
