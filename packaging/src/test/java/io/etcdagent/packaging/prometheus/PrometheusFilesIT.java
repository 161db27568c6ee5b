package io.etcdagent.packaging.prometheus;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.etcdagent.daemon.api.metrics.Metric;
import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.snakeyaml.engine.v2.api.Load;
import org.snakeyaml.engine.v2.api.LoadSettings;

/** Verifies that the Prometheus and Grafana files are valid and use only metrics that the agent exports. */
@Tag("ci")
class PrometheusFilesIT {

    private static final Path PACKAGE_DIRECTORY = Path.of("packages/prometheus");
    private static final Path RULES = PACKAGE_DIRECTORY.resolve("etcd-agent.rules.yml");
    private static final Path DASHBOARD = PACKAGE_DIRECTORY.resolve("etcd-agent.dashboard.json");
    private static final Path RULE_TESTS = Path.of("src/test/prometheus/etcd-agent.rules.test.yml");

    /** The rule tests take about 10 seconds of CPU time. */
    private static final Duration PROMTOOL_TIMEOUT = Duration.ofMinutes(4);

    private static final Pattern RECORDED_METRIC = Pattern.compile("\\w+:\\w+");
    private static final Pattern ALERT_NAME = Pattern.compile("Etcd\\w+");
    private static final Pattern STRING_LITERAL = Pattern.compile("\"(?:[^\"\\\\]|\\\\.)*\"");

    /**
     * Matches a metric name and its label selector. Metric names have at least three words, which distinguishes them
     * from labels, and are not followed by a parenthesis, which distinguishes them from functions.
     */
    private static final Pattern METRIC =
            Pattern.compile("\\b(up|[a-z]+_[a-z]+_\\w+)\\b(?!\\s*[(])(?:[{]([^{}]*)[}])?");

    private static final Pattern MATCHED_LABEL = Pattern.compile("([a-z_]+)\\s*(?:=~|!~|!=|=)");

    /** The labels that Prometheus attaches to every scraped series. */
    private static final Set<String> TARGET_LABELS = Set.of("job", "instance");

    @TempDir
    private Path directory = Path.of("");

    @Test
    void rulesAndSampleConfig_passPromtoolCheck() throws Exception {
        promtool("check", "rules", "--lint-fatal", RULES.toString());
        promtool(
                "check",
                "config",
                "--syntax-only",
                PACKAGE_DIRECTORY.resolve("prometheus.yml").toString());
    }

    @Test
    void rules_passPromtoolTests() throws Exception {
        promtool("test", "rules", RULE_TESTS.toString());
    }

    @Test
    void rules_referOnlyToExistingRules() throws Exception {
        Set<String> names = rules().stream()
                .map(rule -> String.valueOf(rule.getOrDefault("alert", rule.get("record"))))
                .collect(Collectors.toSet());
        for (Map<String, Object> rule : rules()) {
            Stream.of(RECORDED_METRIC, ALERT_NAME)
                    .flatMap(pattern ->
                            pattern.matcher(String.valueOf(rule.get("expr"))).results())
                    .forEach(name -> assertTrue(names.contains(name.group()), name::group));
        }
    }

    @Test
    void alerts_haveAnnotationsAndSeverity() throws Exception {
        for (Map<String, Object> alert : alerts()) {
            String name = String.valueOf(alert.get("alert"));
            Map<String, Object> annotations = asMap(alert.get("annotations"));
            assertEquals(Set.of("summary", "description", "command", "runbook_url"), annotations.keySet(), name);
            assertTrue(
                    Set.of("warning", "critical")
                            .contains(String.valueOf(asMap(alert.get("labels")).get("severity"))),
                    name);
        }
    }

    @Test
    void rules_useOnlyExportedMetrics() throws Exception {
        List<String> expressions = rules().stream()
                .map(rule -> RECORDED_METRIC
                        .matcher(String.valueOf(rule.get("expr")))
                        .replaceAll(""))
                .toList();

        Set<String> metrics = assertAllExported(expressions);
        assertTrue(metrics.contains("etcd_agent_check_state"), metrics::toString);
        assertTrue(metrics.contains("etcd_agent_disruption"), metrics::toString);
    }

    @Test
    void dashboard_usesOnlyExportedMetrics() throws Exception {
        List<String> expressions = new ArrayList<>();
        collectExpressions(read(DASHBOARD), expressions);
        assertTrue(expressions.size() > 25, expressions::toString);

        Set<String> metrics = assertAllExported(expressions);
        assertTrue(metrics.contains("etcd_agent_node_info"), metrics::toString);
        assertTrue(metrics.contains("process_cpu_seconds_total"), metrics::toString);
    }

    @Test
    void dashboard_expressionsAreValidPromQl() throws Exception {
        List<String> expressions = new ArrayList<>();
        collectExpressions(read(DASHBOARD), expressions);
        StringBuilder rules = new StringBuilder("groups:\n  - name: dashboard\n    rules:\n");
        int number = 0;
        for (String expression : expressions) {
            if (!expression.startsWith("label_values(")) {
                rules.append("      - record: panel:").append(number++).append("\n        expr: '");
                rules.append(expression.replace("'", "''").replace("$__rate_interval", "1m"))
                        .append("'\n");
            }
        }
        Path file = Files.writeString(directory.resolve("dashboard.yml"), rules.toString(), StandardCharsets.UTF_8);

        promtool("check", "rules", file.toString());
    }

    /** With a range query, a stat panel shows the last value of every series, however old it is. */
    @Test
    void dashboard_statPanels_useInstantQueries() throws Exception {
        for (Map<String, Object> panel : panels("stat")) {
            for (Object target : asList(panel.get("targets"))) {
                assertEquals(true, asMap(target).get("instant"), String.valueOf(panel.get("title")));
            }
        }
    }

    /** With the color mode "thresholds", Grafana labels the states with numbers and ignores the value mappings. */
    @Test
    void dashboard_stateTimelines_useFixedColorMode() throws Exception {
        for (Map<String, Object> panel : panels("state-timeline")) {
            Map<String, Object> defaults = asMap(asMap(panel.get("fieldConfig")).get("defaults"));
            assertEquals("fixed", asMap(defaults.get("color")).get("mode"), String.valueOf(panel.get("title")));
        }
    }

    @Test
    void dashboard_panelsDoNotOverlap() throws Exception {
        Set<String> occupiedCells = new HashSet<>();
        for (Object panel : asList(asMap(read(DASHBOARD)).get("panels"))) {
            Map<String, Object> position = asMap(asMap(panel).get("gridPos"));
            int left = (Integer) position.getOrDefault("x", -1);
            int top = (Integer) position.getOrDefault("y", -1);
            for (int x = left; x < left + (Integer) position.getOrDefault("w", 0); x++) {
                for (int y = top; y < top + (Integer) position.getOrDefault("h", 0); y++) {
                    assertTrue(
                            x >= 0 && x < 24 && occupiedCells.add(x + "," + y),
                            () -> String.valueOf(asMap(panel).get("title")));
                }
            }
        }
        assertTrue(occupiedCells.size() > 1000);
    }

    /** Returns the labels of every exported series name, including the series of histograms. */
    private static Map<String, Set<String>> exportedSeries() {
        Map<String, Set<String>> exportedSeries = new HashMap<>();
        exportedSeries.put("up", TARGET_LABELS);
        for (Metric metric : Metric.ALL) {
            Set<String> labels = new TreeSet<>(metric.labels());
            labels.addAll(TARGET_LABELS);
            if (Set.of("gauge", "counter").contains(metric.type())) {
                exportedSeries.put(metric.name(), labels);
            } else {
                exportedSeries.put(metric.name() + "_sum", labels);
                exportedSeries.put(metric.name() + "_count", labels);
                Set<String> bucketLabels = new TreeSet<>(labels);
                bucketLabels.add("le");
                exportedSeries.put(metric.name() + "_bucket", bucketLabels);
            }
        }
        return exportedSeries;
    }

    private static Set<String> assertAllExported(Collection<String> expressions) {
        Map<String, Set<String>> exportedSeries = exportedSeries();
        Set<String> referenced = new TreeSet<>();
        for (String expression : expressions) {
            Matcher metric = METRIC.matcher(STRING_LITERAL.matcher(expression).replaceAll("\"\""));
            while (metric.find()) {
                String name = metric.group(1);
                referenced.add(name);
                Set<String> labels = exportedSeries.getOrDefault(name, Set.of());
                String selector = Optional.ofNullable(metric.group(2)).orElse("");
                MATCHED_LABEL
                        .matcher(selector)
                        .results()
                        .map(label -> label.group(1))
                        .forEach(label -> assertTrue(
                                labels.contains(label), () -> name + " has no label " + label + ", only " + labels));
            }
        }
        Set<String> unknown = new TreeSet<>(referenced);
        unknown.removeAll(exportedSeries.keySet());
        assertEquals(Set.of(), unknown);
        return referenced;
    }

    /** Collects the panel expressions and variable queries. */
    private static void collectExpressions(Object node, List<String> expressions) {
        if (node instanceof Map<?, ?> fields) {
            fields.forEach((key, value) -> {
                boolean query = key.equals("expr") || key.equals("query");
                if (query && value instanceof String text && !text.equals("prometheus")) {
                    expressions.add(text);
                } else {
                    collectExpressions(value, expressions);
                }
            });
        } else if (node instanceof List<?> items) {
            items.forEach(item -> collectExpressions(item, expressions));
        }
    }

    private static List<Map<String, Object>> panels(String type) throws IOException {
        return asList(asMap(read(DASHBOARD)).get("panels")).stream()
                .map(PrometheusFilesIT::asMap)
                .filter(panel -> type.equals(panel.get("type")))
                .toList();
    }

    private static List<Map<String, Object>> alerts() throws IOException {
        return rules().stream().filter(rule -> rule.containsKey("alert")).toList();
    }

    /** Returns the alerting rules and the recording rules. */
    private static List<Map<String, Object>> rules() throws IOException {
        List<Map<String, Object>> rules = new ArrayList<>();
        for (Object group : asList(asMap(read(RULES)).get("groups"))) {
            asList(asMap(group).get("rules")).forEach(rule -> rules.add(asMap(rule)));
        }
        return rules;
    }

    private static Object read(Path file) throws IOException {
        return new Load(LoadSettings.builder().setCodePointLimit(1 << 22).build())
                .loadFromString(Files.readString(file));
    }

    @SuppressWarnings("unchecked") // All keys in these documents are strings.
    private static Map<String, Object> asMap(@Nullable Object node) {
        return (Map<String, Object>) Objects.requireNonNull(node);
    }

    @SuppressWarnings("unchecked")
    private static List<Object> asList(@Nullable Object node) {
        return (List<Object>) Objects.requireNonNull(node);
    }

    /** Runs promtool. If it is not installed, the test is skipped locally and fails in CI. */
    private static void promtool(String... arguments) {
        boolean installed = Stream.of(System.getenv("PATH").split(":", -1))
                .anyMatch(pathEntry -> Files.isExecutable(Path.of(pathEntry, "promtool")));
        assumeTrue(
                installed || "true".equals(System.getenv("CI")),
                "promtool is not installed: apt-get install prometheus");
        List<String> command = new ArrayList<>(List.of("promtool"));
        command.addAll(List.of(arguments));
        Commands.run(command, PROMTOOL_TIMEOUT);
    }
}
