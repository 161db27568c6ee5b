package io.etcdagent.testkit;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * A strict parser for the Prometheus text format, independent of the code under test. Malformed lines, duplicate series
 * and non-contiguous metric families are errors.
 */
public record Exposition(Map<String, String> types, Map<String, String> helpTexts, List<Sample> samples) {

    private static final Pattern COMMENT = Pattern.compile("# (HELP|TYPE) ([a-zA-Z_:][a-zA-Z0-9_:]*) (.*)");
    private static final Pattern SAMPLE =
            Pattern.compile("([a-zA-Z_:][a-zA-Z0-9_:]*)(?:[{](.*)[}])? (NaN|[+-]Inf|[-+0-9.eE]+)", Pattern.DOTALL);
    private static final Pattern LABEL =
            Pattern.compile("\\G([a-zA-Z_][a-zA-Z0-9_]*)=\"((?:[^\"\\\\\n]|\\\\[\\\\n\"])*)\"(?:,|$)");

    public record Sample(String name, Map<String, String> labels, double value) {}

    public static Exposition parse(String text) {
        if (!text.endsWith("\n")) {
            throw new AssertionError("missing trailing newline");
        }
        Map<String, String> types = new TreeMap<>();
        Map<String, String> helpTexts = new TreeMap<>();
        List<Sample> samples = new ArrayList<>();
        List<String> families = new ArrayList<>();
        for (String line : text.split("\n", -1)) {
            Matcher comment = COMMENT.matcher(line);
            if (comment.matches()) {
                Map<String, String> target = comment.group(1).equals("HELP") ? helpTexts : types;
                if (target.put(comment.group(2), comment.group(3)) != null) {
                    throw new AssertionError("duplicate metadata: " + line);
                }
            } else if (!line.isEmpty()) {
                Sample sample = parseSample(line);
                samples.add(sample);
                String family = family(sample.name(), types);
                if (families.isEmpty() || !families.get(families.size() - 1).equals(family)) {
                    families.add(family);
                }
            }
        }
        if (new TreeSet<>(families).size() != families.size()) {
            throw new AssertionError("metric family is not contiguous: " + families);
        }
        if (samples.stream()
                        .map(sample -> sample.name() + sample.labels())
                        .distinct()
                        .count()
                != samples.size()) {
            throw new AssertionError("duplicate series:\n" + text);
        }
        return new Exposition(types, helpTexts, samples);
    }

    private static Sample parseSample(String line) {
        Matcher matcher = SAMPLE.matcher(line);
        if (!matcher.matches()) {
            throw new AssertionError("malformed sample: " + line);
        }
        Map<String, String> labels = new HashMap<>();
        String labelText = Optional.ofNullable(matcher.group(2)).orElse("");
        Matcher label = LABEL.matcher(labelText);
        int end = 0;
        while (label.find()) {
            labels.put(label.group(1), label.group(2).translateEscapes());
            end = label.end();
        }
        if (end < labelText.length()) {
            throw new AssertionError("malformed labels: " + line);
        }
        String value = matcher.group(3);
        return new Sample(matcher.group(1), labels, Double.parseDouble(value.replace("Inf", "Infinity")));
    }

    private static String family(String sample, Map<String, String> types) {
        return types.containsKey(sample) ? sample : sample.replaceFirst("_(bucket|sum|count)$", "");
    }

    /** Returns the names of all metric families that have samples. */
    public TreeSet<String> families() {
        return samples.stream()
                .map(sample -> family(sample.name(), types))
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /**
     * Returns the samples with the given name and at least the given labels.
     *
     * @param labels alternating label names and values
     */
    public List<Sample> findAll(String name, String... labels) {
        return samples.stream()
                .filter(sample -> sample.name().equals(name) && hasLabels(sample, labels))
                .toList();
    }

    private static boolean hasLabels(Sample sample, String... labels) {
        for (int i = 0; i < labels.length; i += 2) {
            if (!labels[i + 1].equals(sample.labels().get(labels[i]))) {
                return false;
            }
        }
        return true;
    }

    /** Returns the value of the single sample that matches the name and labels. */
    public double value(String name, String... labels) {
        List<Sample> matches = findAll(name, labels);
        if (matches.size() != 1) {
            throw new AssertionError("expected one sample of " + name + List.of(labels) + ", but found " + matches);
        }
        return matches.get(0).value();
    }

    /** Returns the distinct values of a label across the samples of a metric. */
    public TreeSet<String> values(String name, String label) {
        return findAll(name).stream()
                .map(sample -> sample.labels().getOrDefault(label, ""))
                .collect(Collectors.toCollection(TreeSet::new));
    }
}
