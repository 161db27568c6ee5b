package io.etcdagent.daemon.api.metrics;

import io.etcdagent.daemon.cluster.probe.EtcdMetrics.Histogram;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Writes the Prometheus text format, version 0.0.4. Not thread-safe. No client library is needed, because all values
 * are collected for each scrape.
 *
 * <p>Label values, such as member names, are untrusted. They are escaped and truncated, and the number of series per
 * metric is limited. Duplicate series are dropped, because Prometheus would reject the whole scrape.
 */
final class PrometheusText {

    /** The series limit per metric, which is several times what a nine-member cluster needs. */
    static final int MAX_SERIES = 512;

    /** The maximum length of a label value in UTF-16 code units, which is enough for any realistic path or URL. */
    static final int MAX_LABEL_LENGTH = 256;

    private static final Map<String, Metric> METRICS =
            Metric.ALL.stream().collect(Collectors.toUnmodifiableMap(Metric::name, Function.identity()));

    /** The text of each series, keyed by metric name, then by labels. */
    private final Map<String, Map<String, String>> lines = new HashMap<>();

    /**
     * Adds a sample.
     *
     * @param name the name of a metric in {@link Metric#ALL}
     * @param labels the label values, in declaration order
     */
    void put(String name, Number value, String... labels) {
        String labelList = labelList(name, labels);
        add(name, labelList, line(name, labelList, value));
    }

    void put(String name, boolean value, String... labels) {
        put(name, value ? 1 : 0, labels);
    }

    /** Adds a duration, in seconds. */
    void put(String name, Duration value, String... labels) {
        put(name, value.toNanos() / 1e9, labels);
    }

    void put(String name, Histogram histogram, String... labels) {
        String labelList = labelList(name, labels);
        String bucketPrefix = (labelList.isEmpty() ? "" : labelList + ",") + "le=\"";
        StringBuilder text = new StringBuilder();
        for (Histogram.Bucket bucket : histogram.buckets()) {
            text.append(line(name + "_bucket", bucketPrefix + format(bucket.bound()) + '"', bucket.count()));
        }
        text.append(line(name + "_bucket", bucketPrefix + "+Inf\"", histogram.count()));
        text.append(line(name + "_sum", labelList, histogram.sum()));
        text.append(line(name + "_count", labelList, histogram.count()));
        add(name, labelList, text.toString());
    }

    private void add(String name, String labelList, String text) {
        Map<String, String> series = lines.computeIfAbsent(name, key -> new LinkedHashMap<>());
        if (series.size() < MAX_SERIES) {
            series.putIfAbsent(labelList, text);
        }
    }

    /** Returns the page, omitting metrics without samples. */
    String text() {
        StringBuilder text = new StringBuilder();
        for (Metric metric : Metric.ALL) {
            Map<String, String> series = lines.getOrDefault(metric.name(), Map.of());
            if (!series.isEmpty()) {
                text.append("# HELP " + metric.name() + ' ' + metric.help() + '\n');
                text.append("# TYPE " + metric.name() + ' ' + metric.type() + '\n');
                series.values().forEach(text::append);
            }
        }
        return text.toString();
    }

    private static String line(String name, String labelList, Number value) {
        return name + (labelList.isEmpty() ? "" : '{' + labelList + '}') + ' ' + format(value) + '\n';
    }

    private static String labelList(String name, String... values) {
        Metric metric = METRICS.get(name);
        if (metric == null || metric.labels().size() != values.length) {
            throw new IllegalArgumentException("Unknown metric " + name + " with " + values.length + " labels");
        }
        StringBuilder labelList = new StringBuilder();
        for (int i = 0; i < values.length; i++) {
            String value = values[i].substring(0, Math.min(values[i].length(), MAX_LABEL_LENGTH));
            String escaped = value.replace("\\", "\\\\").replace("\n", "\\n").replace("\"", "\\\"");
            labelList.append(i == 0 ? "" : ",").append(metric.labels().get(i));
            labelList.append("=\"").append(escaped).append('"');
        }
        return labelList.toString();
    }

    /** Formats a number for Go's ParseFloat. Integers are written without a fraction, for readability. */
    private static String format(Number value) {
        double number = value.doubleValue();
        boolean isInteger = number == Math.rint(number) && Math.abs(number) < 1e15;
        return isInteger ? Long.toString(value.longValue()) : value.toString();
    }
}
