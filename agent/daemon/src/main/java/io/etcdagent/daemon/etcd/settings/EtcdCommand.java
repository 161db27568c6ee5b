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
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;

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

    /**
     * Matches the flags that the agent reads and that have a value, which Go takes from the next argument even if that
     * looks like a flag.
     */
    private static final Pattern VALUE_FLAG = Pattern.compile(
            "name|initial-cluster(?:-state|-token)?|.*-(?:dir|file|urls|bytes|count|interval|timeout|retention|outputs)|auto-compaction-mode");

    private static final Pattern FLAG_OR_END = Pattern.compile("-[^0-9].*", Pattern.DOTALL);

    /** A flag with its value, and the arguments that it was made of. */
    public record Flag(String name, String value, List<String> arguments) {}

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
     * Returns the inner etcd command if this one merely launches it, and otherwise this command.
     *
     * @param variables returns the value that a shell would get
     */
    EtcdCommand unwrap(Function<String, Optional<String>> variables) {
        EtcdCommand inner = of(new Launchers(variables).unwrap(argv), origin, environment);
        return inner.isEtcd() ? inner : this;
    }

    /** Returns the arguments, and the words in each, since one may be a shell script. That is only good for a search. */
    static Stream<String> words(List<String> arguments) {
        return arguments.stream()
                .flatMap(argument -> Stream.concat(
                        Stream.of(argument),
                        Stream.of(argument.replaceAll("[\"']", "").split("\\s+", -1))))
                .distinct();
    }

    EtcdCommand withProgram(String program) {
        return new EtcdCommand(
                Stream.concat(Stream.of(program), argv.stream().skip(1)).toList(), origin, environment, script);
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

    /** Returns the value of each flag. The last duplicate wins. The map is empty if the program is not etcd. */
    public Map<String, String> flags() {
        Map<String, String> flags = new LinkedHashMap<>();
        flagList().forEach(flag -> flags.put(flag.name(), flag.value()));
        return flags;
    }

    /**
     * Parses etcd's flags like Go's flag package: one or two dashes, with the value after {@code =} or in the next
     * argument, up to the first non-flag argument. A flag without a value is true.
     */
    public List<Flag> flagList() {
        List<Flag> flags = new ArrayList<>();
        for (int i = 1; isEtcd() && i < argv.size(); i++) {
            String argument = argv.get(i);
            if (!argument.startsWith("-") || argument.equals("-") || argument.equals("--")) {
                break;
            }
            String[] parts = argument.replaceFirst("^--?", "").split("=", 2);
            if (parts.length == 1 && i + 1 < argv.size() && isValue(parts[0], argv.get(i + 1))) {
                flags.add(new Flag(parts[0], argv.get(i + 1), argv.subList(i, i + 2)));
                i++;
            } else {
                flags.add(new Flag(parts[0], parts.length == 1 ? "true" : parts[1], List.of(argument)));
            }
        }
        return flags;
    }

    /** etcd accepts no positional arguments, so whatever is no flag must be the value of the one before it. */
    private static boolean isValue(String flag, String nextArgument) {
        return VALUE_FLAG.matcher(flag).matches()
                || !FLAG_OR_END.matcher(nextArgument).matches();
    }
}
