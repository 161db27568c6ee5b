package io.etcdagent.daemon.discovery;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The command line and the environment that etcd is started with, by its unit or in a running process.
 *
 * @param argv the program and its arguments, with all variables expanded
 * @param origin where the command line comes from, for people: {@code in ExecStart of etcd.service}
 * @param environment each variable with where it was set
 * @param script whether the program is a script, whatever its name
 */
public record EtcdCommand(
        List<String> argv, String origin, Map<String, SourcedValue<String>> environment, boolean script) {

    /** With these commands etcd is not a member, but a proxy to members on other hosts (etcdmain/main.go). */
    private static final Set<String> PROXIES = Set.of("gateway", "grpc-proxy");

    /**
     * The program may have its version in its name, where several are installed. Scripts such as etcd-start.sh do not
     * match.
     */
    private static final Pattern ETCD_PROGRAM = Pattern.compile("(?:.*/)?etcd(?:-?v?[0-9][0-9.]*)?");

    private static final Pattern EMBEDDED_VARIABLE = Pattern.compile("\\$(?:\\$|\\{([A-Za-z_][A-Za-z0-9_]*)\\})");
    private static final Pattern TOKEN = Pattern.compile("(?:'[^']*'|\"(?:[^\"\\\\]|\\\\.)*\"|[^\\s'\"])+");

    /** Programs that run the rest of their command line unchanged. */
    private static final Pattern LAUNCHER =
            Pattern.compile("(?:.*/)?(?:env|nice|ionice|chrt|taskset|numactl|(?:ba|da)?sh)");

    /** What may precede etcd: options, numbers, assignments that etcd does not read, and further launchers. */
    private static final Pattern LAUNCHER_ARGUMENT = Pattern.compile(
            "exec|-[cnat]?[0-9]*|[0-9,-]+|--(?:interleave|cpunodebind|membind)=[\\w,-]+|(?!ETCD_)\\w+=(?:\\w*|\\$\\(nproc\\))|"
                    + LAUNCHER.pattern());

    /** A word that means the same with and without a shell, apart from its quotes. */
    private static final Pattern LITERAL = Pattern.compile("(?:[\\w./:,=@+%-]|\"[\\w./:,=@+%\\[\\]-]*\")+");

    /** Parses assignments {@code NAME=VALUE}, and skips anything else. */
    static Map<String, SourcedValue<String>> environment(List<String> assignments, String origin) {
        Map<String, SourcedValue<String>> variables = new LinkedHashMap<>();
        for (String assignment : assignments) {
            int separator = assignment.indexOf('=');
            if (separator > 0) {
                String name = assignment.substring(0, separator);
                variables.put(name, new SourcedValue<>(assignment.substring(separator + 1), name + " " + origin));
            }
        }
        return variables;
    }

    /**
     * Expands variables as systemd does (systemd.service(5), "Command lines"). A word that is just {@code $NAME}
     * becomes as many words as the value has, {@code ${NAME}} within a word becomes the value, and {@code $$} becomes a
     * dollar sign. Variables that are not set are empty.
     */
    static List<String> expand(List<String> argv, Map<String, SourcedValue<String>> environment) {
        List<String> expanded = new ArrayList<>();
        for (String argument : argv) {
            if (argument.startsWith("$") && !argument.startsWith("${") && !argument.startsWith("$$")) {
                TOKEN.matcher(value(environment, argument.substring(1)))
                        .results()
                        .forEach(token -> expanded.add(token.group().replaceAll("['\"]", "")));
            } else {
                expanded.add(EMBEDDED_VARIABLE
                        .matcher(argument)
                        .replaceAll(match -> Matcher.quoteReplacement(
                                match.group(1) == null ? "$" : value(environment, match.group(1)))));
            }
        }
        return expanded;
    }

    private static String value(Map<String, SourcedValue<String>> environment, String name) {
        return Optional.ofNullable(environment.get(name))
                .map(SourcedValue::value)
                .orElse("");
    }

    /**
     * The command of etcd itself, if this one only passes it on, as {@code bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd"} or
     * {@code ionice -c2 /usr/bin/etcd} do. Anything that could change etcd's settings leaves this command as it is.
     */
    EtcdCommand unwrap() {
        if (!LAUNCHER.matcher(program()).matches()) {
            return this;
        }
        List<String> remaining =
                argv.stream().dropWhile(LAUNCHER_ARGUMENT.asMatchPredicate()).toList();
        if (remaining.isEmpty() || !remaining.stream().allMatch(LITERAL.asMatchPredicate())) {
            return this;
        }
        List<String> unquoted =
                remaining.stream().map(argument -> argument.replace("\"", "")).toList();
        EtcdCommand inner = new EtcdCommand(unquoted, origin, environment, isScript(Path.of(unquoted.get(0))));
        return inner.isEtcd() ? inner : this;
    }

    /** A script may be named etcd, and start the real one with other arguments. */
    static boolean isScript(Path program) {
        try (InputStream file = Files.newInputStream(program)) {
            return file.read() == '#' && file.read() == '!';
        } catch (IOException e) {
            return false;
        }
    }

    public String program() {
        return argv.isEmpty() ? "nothing" : argv.get(0);
    }

    /** Whether the program is etcd itself. A shell or a container tool that runs etcd has arguments of its own. */
    public boolean isEtcd() {
        return !script && ETCD_PROGRAM.matcher(program()).matches();
    }

    /** The command that makes etcd a proxy to members on other hosts; empty if this is a member, or not etcd. */
    Optional<String> proxyCommand() {
        return argv.stream().skip(1).findFirst().filter(subcommand -> isEtcd() && PROXIES.contains(subcommand));
    }

    /** A variable, if it is not empty: etcd treats an empty variable as not set (pkg/flags/flag.go). */
    public Optional<SourcedValue<String>> variable(String name) {
        return Optional.ofNullable(environment.get(name))
                .filter(variable -> !variable.value().isEmpty());
    }

    /**
     * etcd's flags, parsed as Go's flag package does: with one dash or two, and the value after {@code =} or as the
     * next word, up to the first word that is not a flag. A flag without a value is a switch that is on. If a flag is
     * given twice, the last one counts. Empty if another program starts etcd.
     */
    public Map<String, String> flags() {
        Map<String, String> flags = new LinkedHashMap<>();
        for (int i = 1; isEtcd() && i < argv.size(); i++) {
            String argument = argv.get(i);
            if (!argument.startsWith("-") || argument.equals("-") || argument.equals("--")) {
                break;
            }
            String flag = argument.replaceFirst("^--?", "");
            int separator = flag.indexOf('=');
            if (separator >= 0) {
                flags.put(flag.substring(0, separator), flag.substring(separator + 1));
            } else if (i + 1 < argv.size() && !argv.get(i + 1).startsWith("-")) {
                // This is the flag's value and not a separate argument: etcd accepts no such arguments.
                flags.put(flag, argv.get(++i));
            } else {
                flags.put(flag, "true");
            }
        }
        return flags;
    }
}
