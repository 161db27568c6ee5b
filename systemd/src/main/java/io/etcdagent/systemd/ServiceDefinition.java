package io.etcdagent.systemd;

import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * How a service starts its program, as systemd has read it from the unit's file and its drop-ins (systemd.exec(5),
 * systemd.service(5)). Specifiers such as {@code %H} are already replaced; variables in the command line are not.
 *
 * @param loadState {@code loaded}, or why nothing else is known: {@code not-found}, {@code bad-setting} …
 * @param environment the assignments of {@code Environment=}, in their order
 * @param environmentFiles the files of {@code EnvironmentFile=}, in their order; each overrides all assignments before
 *     it
 * @param unsetEnvironment the names and assignments of {@code UnsetEnvironment=}, which are removed at the end
 * @param command the words of the last {@code ExecStart=}, the program first; empty if there is none. systemctl prints
 *     them with spaces between them and without quotes, so an argument that contains a space becomes several words
 * @param mainPid the main process; 0 if none is running
 * @param user the user as which it runs; empty for root
 * @param group its primary group; empty for that of the user
 * @param supplementaryGroups the groups of {@code SupplementaryGroups=}
 * @param workingDirectory the directory in which the program starts, and to which relative paths refer
 * @param reloadNeeded whether the unit's files have changed since systemd read them
 */
public record ServiceDefinition(
        UnitName unit,
        String loadState,
        List<String> environment,
        List<EnvironmentFileEntry> environmentFiles,
        List<String> unsetEnvironment,
        List<String> command,
        long mainPid,
        String user,
        String group,
        List<String> supplementaryGroups,
        String workingDirectory,
        boolean reloadNeeded) {

    private static final List<String> PROPERTIES = List.of(
            "LoadState",
            "Environment",
            "EnvironmentFiles",
            "UnsetEnvironment",
            "ExecStart",
            "MainPID",
            "User",
            "Group",
            "SupplementaryGroups",
            "WorkingDirectory",
            "NeedDaemonReload");

    private static final Pattern COMMAND = Pattern.compile(" argv\\[\\]=(.*?) ; (?:ignore_errors|flags)=");
    private static final Pattern FILE = Pattern.compile("(.*) \\(ignore_errors=(yes|no)\\)");

    /**
     * An assignment with a space, a quote, a backslash or a dollar is printed in double quotes, with the escapes of C.
     */
    private static final Pattern ASSIGNMENT = Pattern.compile("\"((?:[^\"\\\\]++|\\\\.)*+)\"|[^ ]+");

    /** Escapes of control characters are not decoded, because no setting of etcd has any. */
    private static final Pattern ESCAPED = Pattern.compile("\\\\(.)");

    /**
     * One {@code EnvironmentFile=}.
     *
     * @param path a path or a pattern of paths
     * @param optional whether the service starts without it
     */
    public record EnvironmentFileEntry(String path, boolean optional) {}

    /** Asks systemd once. A unit that does not exist is no error; its load state says so. */
    public static ServiceDefinition read(Systemctl systemctl, UnitName unit) throws SystemdException {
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
                command(lastValue(properties, "ExecStart")),
                mainPid(lastValue(properties, "MainPID")),
                lastValue(properties, "User"),
                lastValue(properties, "Group"),
                parseAssignments(lastValue(properties, "SupplementaryGroups")),
                // With "!" the directory may be missing.
                lastValue(properties, "WorkingDirectory").replaceFirst("^[!-]", ""),
                lastValue(properties, "NeedDaemonReload").equals("yes"));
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

    private static List<String> command(String output) {
        Matcher matcher = COMMAND.matcher(output);
        return matcher.find()
                ? Stream.of(matcher.group(1).split(" ", -1))
                        .filter(argument -> !argument.isEmpty())
                        .toList()
                : List.of();
    }

    private static long mainPid(String output) {
        return output.matches("\\d{1,18}") ? Long.parseLong(output) : 0;
    }
}
