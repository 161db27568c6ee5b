package io.etcdagent.testkit;

import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.OptionalLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads a member's /health and /metrics over plain HTTP, independently of the code under test. */
final class MetricsClient {

    private static final int TIMEOUT_MILLIS = 2_000;
    private static final Pattern ID_PATTERN = Pattern.compile("(?m)^etcd_server_id\\{server_id=\"([0-9a-f]+)\"} 1$");

    private final URI baseUrl;

    MetricsClient(URI baseUrl) {
        this.baseUrl = baseUrl;
    }

    /** Returns whether /health reports a quorum and no alarms. Returns false if the member is unreachable. */
    boolean isHealthy() {
        try {
            return get("/health").contains("\"health\":\"true\"");
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns the member ID, or empty if it has not been assigned yet. */
    OptionalLong id() throws IOException {
        Matcher matcher = ID_PATTERN.matcher(get("/metrics"));
        return matcher.find() ? OptionalLong.of(Long.parseUnsignedLong(matcher.group(1), 16)) : OptionalLong.empty();
    }

    /** Returns whether the member is the leader. Returns false if it is unreachable. */
    boolean isLeader() {
        try {
            return get("/metrics").lines().anyMatch("etcd_server_is_leader 1"::equals);
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns the sum of the samples that have the label, or of all samples if the label is empty. */
    double sum(String name, String label) throws IOException {
        return get("/metrics")
                .lines()
                .filter(line -> line.startsWith(name) && line.contains(label))
                .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' ') + 1)))
                .sum();
    }

    private String get(String path) throws IOException {
        HttpURLConnection connection =
                (HttpURLConnection) baseUrl.resolve(path).toURL().openConnection();
        connection.setConnectTimeout(TIMEOUT_MILLIS);
        connection.setReadTimeout(TIMEOUT_MILLIS);
        try (InputStream body =
                connection.getResponseCode() < 400 ? connection.getInputStream() : connection.getErrorStream()) {
            return body == null ? "" : new String(body.readAllBytes(), StandardCharsets.UTF_8);
        } finally {
            connection.disconnect();
        }
    }
}
