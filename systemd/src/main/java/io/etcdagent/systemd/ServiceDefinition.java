package io.etcdagent.systemd;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The execution settings of a service, as loaded by systemd from its unit file and drop-ins (systemd.exec(5),
 * systemd.service(5)). Specifiers such as {@code %H} are expanded; variables in the command line are not.
 *
 * @param loadState {@code loaded}, or a state such as {@code not-found}, in which case the other properties are empty
 * @param managerEnvironment the assignments that the service manager gives to every service
 * @param environment the assignments of {@code Environment=}, in order
 * @param environmentFiles the files of {@code EnvironmentFile=}, in order; later assignments override earlier ones
 * @param unsetEnvironment the names and assignments of {@code UnsetEnvironment=}, which are applied last
 * @param command the last {@code ExecStart=}
 * @param preparesStart whether a start runs something before that command: {@code ExecStartPre=}, or another service
 * @param cleansUp whether a stop is followed by {@code ExecStopPost=}
 * @param mainPid the PID of the main process, or 0 if it is not running
 * @param user the service's user, or an empty string for root
 * @param group the service's primary group, or an empty string for the user's default
 * @param supplementaryGroups the groups of {@code SupplementaryGroups=}
 * @param workingDirectory empty if it is the home of a user who could not be looked up
 * @param unitFiles the unit file and its drop-ins
 * @param reloadNeeded whether the unit files have changed since systemd loaded them
 */
public record ServiceDefinition(
        UnitName unit,
        String loadState,
        List<String> managerEnvironment,
        SystemVariables systemVariables,
        List<String> environment,
        List<EnvironmentFileEntry> environmentFiles,
        List<String> unsetEnvironment,
        ExecCommand command,
        boolean preparesStart,
        boolean cleansUp,
        long mainPid,
        String user,
        String group,
        List<String> supplementaryGroups,
        Optional<WorkingDirectory> workingDirectory,
        Output output,
        List<String> unitFiles,
        boolean reloadNeeded) {

    private static final Pattern ACCOUNT_VARIABLE = Pattern.compile("\\$\\{?(?:HOME|USER|LOGNAME)\\b");

    /**
     * An {@code EnvironmentFile=} entry.
     *
     * @param path a path or glob pattern
     * @param optional whether the service starts even if the file is missing
     */
    public record EnvironmentFileEntry(String path, boolean optional) {}

    /**
     * A command line.
     *
     * @param program the file to execute. With the prefix "@", it differs from the first argument
     * @param argv empty if the service has no command
     * @param expandsVariables false with the prefix ":"
     * @param searchPath the directories of {@code ExecSearchPath=}, for a program without one
     */
    public record ExecCommand(String program, List<String> argv, boolean expandsVariables, List<String> searchPath) {}

    /**
     * The directory against which relative paths are resolved.
     *
     * @param optional whether the service starts in the root directory if this one is missing
     */
    public record WorkingDirectory(String path, boolean optional) {}

    /**
     * Where the service's standard error goes, to which etcd logs by default.
     *
     * @param setting {@code StandardError}, or {@code StandardOutput} if the former follows it
     * @param kind such as {@code journal}, {@code append} or {@code null}. systemd does not reveal the path of a file
     * @param namespace the journal of {@code LogNamespace=}, or an empty string for the default one
     * @param since when the latest start began, or the epoch
     */
    public record Output(String setting, String kind, String namespace, Instant since) {}

    /** A source of definitions. */
    @FunctionalInterface
    public interface Reader {
        /** Returns the unit's current definition. */
        ServiceDefinition read(UnitName unit) throws SystemdException;
    }

    /**
     * Interprets the properties of a service.
     *
     * @param accounts looks up a user. It is called only for a service that depends on the result, as few do
     */
    public static ServiceDefinition of(
            UnitName unit,
            BusProperties properties,
            List<String> managerEnvironment,
            Function<String, Optional<Account>> accounts) {
        String user = properties.text("User");
        ExecCommand command = readCommand(properties);
        Optional<Account> account = !user.isEmpty() && command.argv().stream().anyMatch(ACCOUNT_VARIABLE.asPredicate())
                ? accounts.apply(user)
                : Optional.empty();
        return new ServiceDefinition(
                unit,
                properties.text("LoadState"),
                managerEnvironment,
                SystemVariables.of(properties, managerEnvironment, account),
                properties.texts("Environment"),
                properties.structures("EnvironmentFiles").stream()
                        .map(file ->
                                new EnvironmentFileEntry(String.valueOf(file.get(0)), Boolean.TRUE.equals(file.get(1))))
                        .toList(),
                properties.texts("UnsetEnvironment"),
                command,
                preparesStart(properties),
                !properties.structures("ExecStopPost").isEmpty(),
                properties.number("MainPID"),
                user,
                properties.text("Group"),
                properties.texts("SupplementaryGroups"),
                readWorkingDirectory(
                        properties.text("WorkingDirectory"), () -> accounts.apply(user.isEmpty() ? "root" : user)),
                readOutput(properties),
                Stream.concat(Stream.of(properties.text("FragmentPath")), properties.texts("DropInPaths").stream())
                        .filter(file -> !file.isEmpty())
                        .toList(),
                properties.isTrue("NeedDaemonReload"));
    }

    public boolean runsAsRoot() {
        return List.of("", "root", "0").contains(user);
    }

    /** An element of ExecStartEx begins with the program, the arguments and the flags that stand for the prefixes. */
    private static ExecCommand readCommand(BusProperties properties) {
        List<List<?>> commands = properties.structures("ExecStartEx");
        List<?> last = commands.isEmpty() ? List.of("", List.of(), List.of()) : commands.get(commands.size() - 1);
        return new ExecCommand(
                String.valueOf(last.get(0)),
                BusProperties.toTexts(last.get(1)),
                !BusProperties.toTexts(last.get(2)).contains("no-env-expand"),
                properties.texts("ExecSearchPath"));
    }

    private static boolean preparesStart(BusProperties properties) {
        List<String> earlierUnits = properties.texts("After");
        return !properties.structures("ExecStartPre").isEmpty()
                || Stream.of("Wants", "Requires", "BindsTo")
                        .flatMap(name -> properties.texts(name).stream())
                        .anyMatch(unit -> unit.endsWith(".service") && earlierUnits.contains(unit));
    }

    /** systemd reports the unit's prefix "-" as "!". */
    private static Optional<WorkingDirectory> readWorkingDirectory(String value, Supplier<Optional<Account>> account) {
        boolean optional = value.startsWith("!");
        String path = optional ? value.substring(1) : value;
        return (path.equals("~") ? account.get().map(Account::home) : Optional.of(path))
                .map(directory -> new WorkingDirectory(directory.isEmpty() ? "/" : directory, optional));
    }

    private static Output readOutput(BusProperties properties) {
        String setting = properties.text("StandardError").equals("inherit") ? "StandardOutput" : "StandardError";
        return new Output(
                setting,
                properties.text(setting),
                properties.text("LogNamespace"),
                Instant.EPOCH.plus(properties.number("InactiveExitTimestamp"), ChronoUnit.MICROS));
    }
}
