package io.etcdagent.daemon.etcd.settings;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Sees through the programs that merely launch another, as in {@code ionice -c2 /usr/bin/etcd} or {@code bash -c
 * "GOMAXPROCS=$(nproc) /usr/bin/etcd"}. Whatever could change etcd's settings in another way is not understood.
 */
final class Launchers {

    /** Programs that run the rest of their command line unchanged. */
    private static final Pattern LAUNCHER = Pattern.compile("(?:.*/)?(?:env|nice|ionice|chrt|taskset|numactl)");

    /** Matches a launcher's options and numbers. A lone dash is not among them, since it makes env drop all variables. */
    private static final Pattern OPTION =
            Pattern.compile("-[cnat][0-9]*|-?[0-9][0-9,-]*|--(?:interleave|cpunodebind|membind)=[\\w,-]+");

    private static final Pattern OTHER_ASSIGNMENT = Pattern.compile("(?!ETCD_|PATH=)[A-Za-z_]\\w*=.*");

    private static final Pattern SHELL = Pattern.compile("(?:.*/)?(?:ba|da)?sh");
    private static final Pattern SHELL_OPTIONS = Pattern.compile("-[ex]*c[ex]*");

    /** Matches the assignments before a script's command. */
    private static final Pattern SCRIPT_PREFIX = Pattern.compile(
            "(?:[ \\t]*+(?!ETCD_|PATH=)[A-Za-z_]\\w*+=(?:\\$\\(nproc\\)|\\w*+)(?=[ \\t]))*+[ \\t]*+(?:exec[ \\t])?");

    private static final String VARIABLE = "\\$(?:(?<name>[A-Za-z_]\\w*+)|\\{(?<braced>[A-Za-z_]\\w*+)})";

    /** Matches the next part of a simple command: blanks, plain text, a quoted string or a variable. */
    private static final Pattern SCRIPT_PART = Pattern.compile(
            "(?<blank>[ \\t]++)|(?<plain>[\\p{L}\\p{N}_./:,=@+%-]++)|'(?<single>[^']*+)'|\"(?<double>[^\"\\\\`]*+)\"|"
                    + VARIABLE);

    private static final Pattern QUOTED_PART = Pattern.compile("(?<plain>[^$]++)|" + VARIABLE);

    /** Matches the names that no shell sets by itself, so that such a variable is empty unless the unit has it. */
    private static final Pattern USER_VARIABLE =
            Pattern.compile("ETCD\\w*|(?:(?!BASH)\\w*_)?(?:ARGS|OPTS|OPTIONS|FLAGS)");

    private static final Pattern GLOB_CHARACTER = Pattern.compile("[*?\\[]");

    private final Function<String, Optional<String>> variables;

    /** Creates an instance with the variables that a shell gets. */
    Launchers(Function<String, Optional<String>> variables) {
        this.variables = variables;
    }

    /** Returns the command at the end of the launchers, or the innermost one that is not understood. */
    List<String> unwrap(List<String> argv) {
        if (argv.size() == 3
                && SHELL.matcher(argv.get(0)).matches()
                && SHELL_OPTIONS.matcher(argv.get(1)).matches()) {
            // A shell within a shell could use the assignments of the outer one, which are not followed.
            return splitScript(argv.get(2)).map(Launchers::skipLaunchers).orElse(argv);
        }
        List<String> inner = skipLaunchers(argv);
        if (inner.size() == argv.size()) {
            return argv;
        }
        Map<String, SourcedValue<String>> assigned =
                EtcdCommand.environment(argv.subList(0, argv.size() - inner.size()), "");
        return new Launchers(name -> Optional.ofNullable(assigned.get(name))
                        .map(SourcedValue::value)
                        .or(() -> variables.apply(name)))
                .unwrap(inner);
    }

    private static List<String> skipLaunchers(List<String> argv) {
        if (argv.isEmpty() || !LAUNCHER.matcher(argv.get(0)).matches()) {
            return argv;
        }
        return argv.stream()
                .dropWhile(LAUNCHER.asMatchPredicate()
                        .or(OPTION.asMatchPredicate())
                        .or(OTHER_ASSIGNMENT.asMatchPredicate()))
                .toList();
    }

    /** Returns the words of a script that is one simple command, or empty for any other. */
    private Optional<List<String>> splitScript(String script) {
        Words words = new Words();
        Matcher part = SCRIPT_PART.matcher(SCRIPT_PREFIX.matcher(script).replaceFirst(""));
        while (part.regionStart() < part.regionEnd()) {
            if (!part.lookingAt() || !addPart(part, words)) {
                return Optional.empty();
            }
            part.region(part.end(), part.regionEnd());
        }
        words.end();
        return Optional.of(words.list);
    }

    private boolean addPart(Matcher part, Words words) {
        if (part.group("blank") != null) {
            words.end();
        } else if (part.group("plain") != null || part.group("single") != null) {
            words.append(Objects.requireNonNullElse(part.group("plain"), part.group("single")));
        } else if (part.group("double") != null) {
            return addQuoted(part.group("double"), words);
        } else {
            Optional<String> value =
                    findValue(part).filter(GLOB_CHARACTER.asPredicate().negate());
            value.ifPresent(words::appendSplit);
            return value.isPresent();
        }
        return true;
    }

    private boolean addQuoted(String text, Words words) {
        words.append("");
        Matcher part = QUOTED_PART.matcher(text);
        while (part.regionStart() < part.regionEnd()) {
            Optional<String> value = part.lookingAt()
                    ? Optional.ofNullable(part.group("plain")).or(() -> findValue(part))
                    : Optional.empty();
            if (value.isEmpty()) {
                return false;
            }
            words.append(value.get());
            part.region(part.end(), part.regionEnd());
        }
        return true;
    }

    private Optional<String> findValue(Matcher variable) {
        String name = Objects.requireNonNullElse(variable.group("name"), variable.group("braced"));
        return variables
                .apply(name)
                .or(() -> USER_VARIABLE.matcher(name).matches() ? Optional.of("") : Optional.empty());
    }

    /** Collects words. A pair of quotes makes one even if it is empty, but an empty variable does not. */
    private static final class Words {

        private final List<String> list = new ArrayList<>();
        private @Nullable StringBuilder current;

        void append(String text) {
            current = (current == null ? new StringBuilder() : current).append(text);
        }

        void appendSplit(String text) {
            text.chars().forEach(c -> {
                if (c == ' ' || c == '\t' || c == '\n') {
                    end();
                } else {
                    append(String.valueOf((char) c));
                }
            });
        }

        void end() {
            if (current != null) {
                list.add(current.toString());
            }
            current = null;
        }
    }
}
