package io.etcdagent.daemon.etcd.settings;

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
 * The command line and environment of etcd, taken from its unit or from a running process.
 *
 * @param argv the program and its arguments, with all variables expanded
 * @param origin the source of the command line for messages, such as {@code in ExecStart of etcd.service}
 * @param environment the variables with their sources
 * @param script whether the program is a script, regardless of its name
 */
public record EtcdCommand(
        List<String> argv, String origin, Map<String, SourcedValue<String>> environment, boolean script) {

    /** The subcommands that run a proxy instead of a member (etcdmain/main.go). */
    private static final Set<String> PROXIES = Set.of("gateway", "grpc-proxy");

    /** Matches the etcd binary, optionally with a version suffix, but not scripts such as etcd-start.sh. */
    private static final Pattern ETCD_PROGRAM = Pattern.compile("(?:.*/)?etcd(?:-?v?[0-9][0-9.]*)?");

    private static final Pattern EMBEDDED_VARIABLE = Pattern.compile("\\$(?:\\$|\\{([A-Za-z_][A-Za-z0-9_]*)\\})");
    private static final Pattern TOKEN = Pattern.compile("(?:'[^']*'|\"(?:[^\"\\\\]|\\\\.)*\"|[^\\s'\"])+");

    /** Programs that run the rest of their command line unchanged. */
    private static final Pattern LAUNCHER =
            Pattern.compile("(?:.*/)?(?:env|nice|ionice|chrt|taskset|numactl|(?:ba|da)?sh)");

    /**
     * Matches the arguments that may precede etcd: options, numbers, assignments that etcd does not read, and further
     * launchers.
     */
    private static final Pattern LAUNCHER_ARGUMENT = Pattern.compile(
            "exec|-[cnat]?[0-9]*|[0-9,-]+|--(?:interleave|cpunodebind|membind)=[\\w,-]+|(?!ETCD_)\\w+=(?:\\w*|\\$\\(nproc\\))|"
                    + LAUNCHER.pattern());

    /** Matches an argument that a shell would not alter, apart from removing its quotes. */
    private static final Pattern LITERAL =
            Pattern.compile("(?:[\\w./:,=@+%-]|\"[\\w./:,=@+%\\[\\]-]*\")+", Pattern.UNICODE_CHARACTER_CLASS);

    /** Creates a command, and reads its program to tell whether that is a script. */
    static EtcdCommand of(List<String> argv, String origin, Map<String, SourcedValue<String>> environment) {
        return new EtcdCommand(argv, origin, environment, !argv.isEmpty() && isScript(Path.of(argv.get(0))));
    }

    /** Parses {@code NAME=VALUE} assignments and skips everything else. */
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
     * Expands variables as systemd does (systemd.service(5), "Command lines"). A standalone {@code $NAME} is split into
     * several arguments, {@code ${NAME}} is replaced in place, and {@code $$} becomes a dollar sign. Unset variables
     * expand to an empty string.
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
     * Returns the inner etcd command if this one merely launches it, as in {@code bash -c "GOMAXPROCS=$(nproc)
     * /usr/bin/etcd"} or {@code ionice -c2 /usr/bin/etcd}. Returns this command if the launcher could change etcd's
     * settings.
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
        EtcdCommand inner = of(unquoted, origin, environment);
        return inner.isEtcd() ? inner : this;
    }

    /** Replaces a wrapper with the deployment's host command, if it has one. A unit that runs etcd itself knows best. */
    EtcdCommand withHostCommand(Deployment deployment) {
        List<String> command = deployment.hostCommand();
        return command.isEmpty() || isEtcd() ? this : of(command, "in ETCD_AGENT_ETCD_COMMAND", environment);
    }

    /** Returns whether the program is a script. A script named etcd may start the real binary with other arguments. */
    static boolean isScript(Path program) {
        try (InputStream file = Files.newInputStream(program)) {
            return file.read() == '#' && file.read() == '!';
        } catch (IOException e) {
            return false;
        }
    }

    public String program() {
        return argv.isEmpty() ? "(none)" : argv.get(0);
    }

    /** Returns whether the program is etcd itself, rather than a shell or container tool with its own arguments. */
    public boolean isEtcd() {
        return !script && ETCD_PROGRAM.matcher(program()).matches();
    }

    /** Returns the proxy subcommand, or empty if the command runs a member or is not etcd. */
    Optional<String> proxyCommand() {
        return argv.stream().skip(1).findFirst().filter(subcommand -> isEtcd() && PROXIES.contains(subcommand));
    }

    /** Returns a variable if it is set. Like etcd, treats an empty value as unset (pkg/flags/flag.go). */
    public Optional<SourcedValue<String>> variable(String name) {
        return Optional.ofNullable(environment.get(name))
                .filter(variable -> !variable.value().isEmpty());
    }

    /**
     * Parses etcd's flags like Go's flag package: one or two dashes, with the value after {@code =} or in the next
     * argument, up to the first non-flag argument. A flag without a value is true, and the last duplicate wins. Returns
     * an empty map if the program is not etcd.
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
                // etcd accepts no positional arguments, so this must be the flag's value.
                flags.put(flag, argv.get(++i));
            } else {
                flags.put(flag, "true");
            }
        }
        return flags;
    }
}
