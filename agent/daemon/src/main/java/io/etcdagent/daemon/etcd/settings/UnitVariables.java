package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.systemd.SystemVariables;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The variables of a unit's next start, and their expansion in its command line (systemd.service(5), "Command lines").
 * It notes each variable that is used although its value is unknown. Not thread-safe.
 */
final class UnitVariables {

    /** Matches "$$" and "${NAME}". A colon ends the latter, since systemd leaves the forms of a shell alone. */
    private static final Pattern EMBEDDED = Pattern.compile("\\$(?:\\$|\\{([^:}]*+)}|\\{[^:}]*+)");

    private static final String WHITESPACE = " \t\n\r";

    private final Map<String, SourcedValue<String>> assigned;
    private final Map<String, String> inherited;
    private final Set<String> unknown;
    private final Set<String> usedUnknown = new TreeSet<>();

    /**
     * Combines systemd's variables with the unit's own.
     *
     * @param assigned those of {@code Environment=} and of the environment files
     * @param unset the entries of {@code UnsetEnvironment=}: a name, or an assignment that must match the value too
     */
    UnitVariables(SystemVariables system, Map<String, SourcedValue<String>> assigned, List<String> unset) {
        this.assigned = new LinkedHashMap<>(assigned);
        this.inherited = new TreeMap<>(system.known());
        this.unknown = new TreeSet<>(system.unknown());
        inherited.keySet().removeAll(assigned.keySet());
        unknown.removeAll(assigned.keySet());
        unset.forEach(unknown::remove);
        inherited.entrySet().removeIf(variable -> isUnset(unset, variable.getKey(), variable.getValue()));
        this.assigned
                .entrySet()
                .removeIf(variable ->
                        isUnset(unset, variable.getKey(), variable.getValue().value()));
        unknown.stream().filter(name -> name.startsWith("ETCD_")).forEach(usedUnknown::add);
    }

    private static boolean isUnset(List<String> unset, String name, String value) {
        return unset.contains(name) || unset.contains(name + "=" + value);
    }

    /** Returns the unit's own variables, and those of systemd that are meant for etcd or etcdctl. */
    Map<String, SourcedValue<String>> environment() {
        Map<String, SourcedValue<String>> environment = new LinkedHashMap<>();
        inherited.forEach((name, value) -> {
            if (name.startsWith("ETCD")) {
                environment.put(name, new SourcedValue<>(value, name + " in systemctl show-environment"));
            }
        });
        environment.putAll(assigned);
        return environment;
    }

    /** Returns a variable's value, or empty if it is not set or is unknown. */
    Optional<String> find(String name) {
        return Optional.ofNullable(assigned.get(name))
                .map(SourcedValue::value)
                .or(() -> Optional.ofNullable(inherited.get(name)));
    }

    /** Returns the variables without a known value that etcd reads, or that {@link #expand} has met. */
    List<String> usedUnknown() {
        return List.copyOf(usedUnknown);
    }

    /**
     * Expands a command line. A standalone {@code $NAME} is split into several arguments, {@code ${NAME}} is replaced
     * in place, and {@code $$} becomes a dollar sign. A variable that is not set counts as empty.
     */
    List<String> expand(List<String> argv) {
        List<String> expanded = new ArrayList<>();
        for (String argument : argv) {
            if (argument.startsWith("$") && !argument.startsWith("${") && !argument.startsWith("$$")) {
                expanded.addAll(split(value(argument.substring(1))));
            } else {
                expanded.add(EMBEDDED.matcher(argument).replaceAll(match -> Matcher.quoteReplacement(replace(match))));
            }
        }
        return expanded;
    }

    private String replace(MatchResult match) {
        if (match.group(1) != null) {
            return value(match.group(1));
        }
        return match.group().equals("$$") ? "$" : match.group();
    }

    private String value(String name) {
        if (unknown.contains(name)) {
            usedUnknown.add(name);
        }
        return find(name).orElse("");
    }

    /** Splits at whitespace outside quotes. A backslash escapes any character, even in single quotes. */
    private static List<String> split(String text) {
        List<String> words = new ArrayList<>();
        StringBuilder word = new StringBuilder();
        boolean inWord = false;
        boolean escaped = false;
        char quote = 0;
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (!escaped && quote == 0 && WHITESPACE.indexOf(c) >= 0) {
                if (inWord) {
                    words.add(word.toString());
                }
                word.setLength(0);
                inWord = false;
                continue;
            }
            inWord = true;
            if (escaped) {
                word.append(c);
                escaped = false;
            } else if (c == '\\') {
                escaped = true;
            } else if (c == quote) {
                quote = 0;
            } else if (quote == 0 && (c == '\'' || c == '"')) {
                quote = c;
            } else {
                word.append(c);
            }
        }
        if (inWord) {
            words.add(word.toString());
        }
        return words;
    }
}
