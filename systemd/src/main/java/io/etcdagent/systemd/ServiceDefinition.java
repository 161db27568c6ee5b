package io.etcdagent.systemd;

import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The execution settings of a service, as loaded by systemd from its unit file and drop-ins (systemd.exec(5),
 * systemd.service(5)). Specifiers such as {@code %H} are expanded; variables in the command line are not.
 *
 * @param loadState {@code loaded}, or a state such as {@code not-found}, in which case the other properties are empty
 * @param environment the assignments of {@code Environment=}, in order
 * @param environmentFiles the files of {@code EnvironmentFile=}, in order; later assignments override earlier ones
 * @param unsetEnvironment the names and assignments of {@code UnsetEnvironment=}, which are applied last
 * @param command the arguments of the last {@code ExecStart=}, starting with the program, or an empty list. systemctl
 *     prints them unquoted, so an argument that contains a space is split.
 * @param preparesStart whether a start runs something before that command: {@code ExecStartPre=}, or another service
 * @param cleansUp whether a stop is followed by {@code ExecStopPost=}
 * @param mainPid the PID of the main process, or 0 if it is not running
 * @param user the service's user, or an empty string for root
 * @param group the service's primary group, or an empty string for the user's default
 * @param supplementaryGroups the groups of {@code SupplementaryGroups=}
 * @param workingDirectory the directory against which relative paths are resolved
 * @param unitFiles the unit file and its drop-ins
 * @param reloadNeeded whether the unit files have changed since systemd loaded them
 */
public record ServiceDefinition(
        UnitName unit,
        String loadState,
        List<String> environment,
        List<EnvironmentFileEntry> environmentFiles,
        List<String> unsetEnvironment,
        List<String> command,
        boolean preparesStart,
        boolean cleansUp,
        long mainPid,
        String user,
        String group,
        List<String> supplementaryGroups,
        String workingDirectory,
        List<String> unitFiles,
        boolean reloadNeeded) {

    private static final List<String> PROPERTIES = List.of(
            "LoadState",
            "Environment",
            "EnvironmentFiles",
            "UnsetEnvironment",
            "ExecStart",
            "ExecStartPre",
            "ExecStopPost",
            "After",
            "Wants",
            "Requires",
            "BindsTo",
            "MainPID",
            "User",
            "Group",
            "SupplementaryGroups",
            "WorkingDirectory",
            "FragmentPath",
            "DropInPaths",
            "NeedDaemonReload");

    private static final Pattern COMMAND = Pattern.compile(" argv\\[\\]=(.*?) ; (?:ignore_errors|flags)=");
    private static final Pattern FILE = Pattern.compile("(.*) \\(ignore_errors=(yes|no)\\)");

    /** Matches an assignment. systemctl quotes and C-escapes one with a space, quote, backslash or dollar sign. */
    private static final Pattern ASSIGNMENT = Pattern.compile("\"((?:[^\"\\\\]++|\\\\.)*+)\"|[^ ]+");

    /** Matches a backslash escape. Those of control characters are not decoded, as no etcd setting contains them. */
    private static final Pattern ESCAPED = Pattern.compile("\\\\(.)");

    /**
     * An {@code EnvironmentFile=} entry.
     *
     * @param path a path or glob pattern
     * @param optional whether the service starts even if the file is missing
     */
    public record EnvironmentFileEntry(String path, boolean optional) {}

    /** A source of definitions. */
    @FunctionalInterface
    public interface Reader {
        ServiceDefinition read(UnitName unit) throws SystemdException;
    }

    static ServiceDefinition read(Systemctl systemctl, UnitName unit) throws SystemdException {
        Map<String, List<String>> properties = systemctl.showAll(unit, PROPERTIES);
        return new ServiceDefinition(
                unit,
                lastValue(properties, "LoadState"),
                parseAssignments(lastValue(properties, "Environment")),
                properties.getOrDefault("EnvironmentFiles", List.of()).stream()
                        .map(FILE::matcher)
                        .filter(Matcher::matches)
                        .map(file -> new EnvironmentFileEntry(
                                file.group(1), file.group(2).equals("yes")))
                        .toList(),
                parseAssignments(lastValue(properties, "UnsetEnvironment")),
                parseCommand(lastValue(properties, "ExecStart")),
                preparesStart(properties),
                !lastValue(properties, "ExecStopPost").isEmpty(),
                parseMainPid(lastValue(properties, "MainPID")),
                lastValue(properties, "User"),
                lastValue(properties, "Group"),
                parseAssignments(lastValue(properties, "SupplementaryGroups")),
                // Strip the prefix that marks the directory as optional.
                lastValue(properties, "WorkingDirectory").replaceFirst("^[!-]", ""),
                Stream.concat(
                                Stream.of(lastValue(properties, "FragmentPath")),
                                parseAssignments(lastValue(properties, "DropInPaths")).stream())
                        .filter(file -> !file.isEmpty())
                        .toList(),
                lastValue(properties, "NeedDaemonReload").equals("yes"));
    }

    public boolean runsAsRoot() {
        return List.of("", "root", "0").contains(user);
    }

    private static boolean preparesStart(Map<String, List<String>> properties) {
        List<String> earlierUnits = parseAssignments(lastValue(properties, "After"));
        return !lastValue(properties, "ExecStartPre").isEmpty()
                || Stream.of("Wants", "Requires", "BindsTo")
                        .flatMap(name -> parseAssignments(lastValue(properties, name)).stream())
                        .anyMatch(unit -> unit.endsWith(".service") && earlierUnits.contains(unit));
    }

    private static String lastValue(Map<String, List<String>> properties, String name) {
        List<String> values = properties.getOrDefault(name, List.of(""));
        return values.get(values.size() - 1);
    }

    private static List<String> parseAssignments(String output) {
        return ASSIGNMENT
                .matcher(output)
                .results()
                .map(match -> match.group(1) == null
                        ? match.group()
                        : ESCAPED.matcher(match.group(1)).replaceAll("$1"))
                .toList();
    }

    private static List<String> parseCommand(String output) {
        Matcher matcher = COMMAND.matcher(output);
        return matcher.find()
                ? Stream.of(matcher.group(1).split(" ", -1))
                        .filter(argument -> !argument.isEmpty())
                        .toList()
                : List.of();
    }

    static long parseMainPid(String output) {
        return output.matches("\\d{1,18}") ? Long.parseLong(output) : 0;
    }
}
