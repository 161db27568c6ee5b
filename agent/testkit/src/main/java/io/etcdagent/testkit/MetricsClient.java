package io.etcdagent.testkit;

import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.OptionalLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads the health and metrics of a member over plain HTTP, without any of the tested code. */
final class MetricsClient {

    private static final int TIMEOUT_MILLIS = 2_000;
    private static final Pattern ID_PATTERN = Pattern.compile("(?m)^etcd_server_id\\{server_id=\"([0-9a-f]+)\"} 1$");

    private final URI baseUrl;

    MetricsClient(URI baseUrl) {
        this.baseUrl = baseUrl;
    }

    /** Whether the member reads through a quorum and sees no alarm; also false if it does not answer. */
    boolean isHealthy() {
        try {
            return get("/health").contains("\"health\":\"true\"");
        } catch (IOException e) {
            return false;
        }
    }

    /** The member's id; empty until it has one. */
    OptionalLong id() throws IOException {
        Matcher matcher = ID_PATTERN.matcher(get("/metrics"));
        return matcher.find() ? OptionalLong.of(Long.parseUnsignedLong(matcher.group(1), 16)) : OptionalLong.empty();
    }

    /** Whether the member is the leader; also false if it does not answer. */
    boolean isLeader() {
        try {
            return get("/metrics").lines().anyMatch("etcd_server_is_leader 1"::equals);
        } catch (IOException e) {
            return false;
        }
    }

    /** The sum of a metric's samples that have this label; of all samples if the label is empty. */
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
