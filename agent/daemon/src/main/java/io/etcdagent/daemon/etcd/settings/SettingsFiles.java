package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.host.systemd.EnvironmentFile;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.ServiceDefinition.EnvironmentFileEntry;
import io.etcdagent.systemd.ServiceDefinition.ExecCommand;
import io.etcdagent.systemd.ServiceDefinition.WorkingDirectory;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * One reading of the environment files and the config file of a unit. It tells a file that etcd's next start will lack
 * from one whose content is only unknown.
 */
final class SettingsFiles {

    /** The directories that a reboot empties (file-hierarchy(7)). */
    private static final List<String> VOLATILE_DIRECTORIES = List.of("/run", "/var/run", "/dev/shm");

    /**
     * A source whose settings could not be read.
     *
     * @param source a file or a variable, for messages
     * @param fatal whether it will prevent the start. Otherwise etcd will get settings that the agent does not know
     */
    record Gap(String source, boolean fatal, ConfigProblem problem) {

        Gap(Path file, boolean fatal, ConfigProblem problem) {
            this(file.toString(), fatal, problem);
        }
    }

    /**
     * A file that does not exist.
     *
     * @param error the resulting problem; empty if the file is optional
     */
    private record MissingFile(Path path, Optional<ConfigProblem> error) {}

    private final ServiceDefinition service;
    private final Optional<LastRun> lastRun;
    private final Set<String> existing = new TreeSet<>();
    private final List<Path> environmentFiles = new ArrayList<>();
    private final Set<String> overridden = new TreeSet<>();
    private final List<MissingFile> missing = new ArrayList<>();
    private final List<Gap> unreadable = new ArrayList<>();
    private String firstArgument = "";

    SettingsFiles(ServiceDefinition service, Optional<LastRun> lastRun) {
        this.service = service;
        this.lastRun = lastRun;
    }

    /**
     * Builds the command and environment of the unit's next start, without the programs that merely launch etcd.
     *
     * @param processEnvironment see {@link EnvironmentFile#read(Path, Map)}
     */
    EtcdCommand readCommand(Map<String, String> processEnvironment) {
        UnitVariables variables = new UnitVariables(
                service.systemVariables(), readAssignments(processEnvironment), service.unsetEnvironment());
        ExecCommand command = service.command();
        List<String> argv = command.expandsVariables() ? variables.expand(command.argv()) : command.argv();
        firstArgument = argv.stream().findFirst().orElse("");
        for (String name : variables.usedUnknown()) {
            unreadable.add(unknown(
                    "$" + name,
                    service.unit() + " uses the variable " + name + ", whose value only systemd knows",
                    "Write the value into the unit"));
        }
        return EtcdCommand.of(
                        Stream.concat(
                                        Stream.of(findProgram(command)),
                                        argv.stream().skip(1))
                                .toList(),
                        "in ExecStart of " + service.unit(),
                        variables.environment())
                .unwrap(variables::find);
    }

    /** Returns the name under which the command appears in the list of processes. It need not be that of its program. */
    String firstArgument() {
        return firstArgument;
    }

    private static String findProgram(ExecCommand command) {
        return command.searchPath().stream()
                .map(directory -> Path.of(directory).resolve(command.program()))
                .filter(Files::isExecutable)
                .map(Path::toString)
                .findFirst()
                .orElse(command.program());
    }

    private static Gap unknown(String source, String message, String remedy) {
        return new Gap(source, false, ConfigProblem.blocking(message, remedy));
    }

    /** Returns the directory in which the next start will run. */
    Path readWorkingDirectory() {
        WorkingDirectory directory = service.workingDirectory().orElse(null);
        if (directory == null) {
            unreadable.add(unknown(
                    "WorkingDirectory=~",
                    "Cannot look up the home directory in which " + service.unit() + " runs",
                    "Write its path into the unit"));
            return Path.of("/");
        }
        Path path = Path.of(directory.path());
        return directory.optional() && Files.notExists(path) && !mayBeCreatedAtStart(path) ? Path.of("/") : path;
    }

    private boolean mayBeCreatedAtStart(Path directory) {
        return service.preparesStart()
                || service.systemVariables().known().entrySet().stream()
                        .filter(variable -> variable.getKey().endsWith("_DIRECTORY"))
                        .flatMap(variable -> Stream.of(variable.getValue().split(":", -1)))
                        .anyMatch(created -> Path.of(created).startsWith(directory));
    }

    private Map<String, SourcedValue<String>> readAssignments(Map<String, String> processEnvironment) {
        Map<String, SourcedValue<String>> environment =
                EtcdCommand.environment(service.environment(), "in Environment= of " + service.unit());
        for (EnvironmentFileEntry entry : service.environmentFiles()) {
            boolean optional = entry.optional() || Glob.isPattern(entry.path());
            for (Path file : resolve(entry)) {
                if (!optional || !Files.notExists(file)) {
                    environmentFiles.add(file);
                }
                try {
                    Map<String, String> content = EnvironmentFile.read(file, processEnvironment);
                    noteOverridden(environment, content.keySet());
                    EtcdDiscovery.putVariables(environment, file, content);
                    existing.add(file.toString());
                } catch (NoSuchFileException e) {
                    missing.add(new MissingFile(file, optional ? Optional.empty() : Optional.of(doesNotExist(file))));
                } catch (IOException e) {
                    existing.add(file.toString());
                    noteOverridden(environment, environment.keySet());
                    boolean fatal = e instanceof EnvironmentFile.RejectedException && !entry.optional();
                    unreadable.add(new Gap(file, fatal, describe(file, e)));
                }
            }
        }
        return environment;
    }

    private ConfigProblem doesNotExist(Path file) {
        return ConfigProblem.blocking("The environment file " + file + " of " + service.unit() + " does not exist");
    }

    private void noteOverridden(Map<String, SourcedValue<String>> environment, Set<String> names) {
        environment.forEach((name, earlier) -> {
            if (names.contains(name)) {
                overridden.add(name + "=" + earlier.value());
            }
        });
    }

    /** Returns the assignments, as {@code NAME=VALUE}, that a later file overrides or may override. */
    List<String> overridden() {
        return List.copyOf(overridden);
    }

    /** Returns the entry's files. A glob expands to those that match it now or did at the last run, sorted by name. */
    private List<Path> resolve(EnvironmentFileEntry entry) {
        Path path = Path.of(entry.path());
        if (!Glob.isPattern(entry.path())) {
            return List.of(path);
        }
        Glob glob = new Glob(path);
        Set<Path> files = new TreeSet<>();
        lastRun.stream()
                .flatMap(run -> run.files().stream())
                .map(Path::of)
                .filter(glob::matches)
                .forEach(files::add);
        try {
            List<Path> matches = glob.expand();
            if (matches.isEmpty() && !entry.optional() && !service.preparesStart()) {
                environmentFiles.add(path);
                missing.add(new MissingFile(path, Optional.of(doesNotExist(path))));
            }
            files.addAll(matches);
        } catch (IOException e) {
            Path subject = e instanceof FileSystemException failure ? Path.of(failure.getFile()) : path;
            environmentFiles.add(path);
            unreadable.add(new Gap(path, false, describe(subject, e)));
        }
        return List.copyOf(files);
    }

    /** Returns the config file of the next start, or empty if there is none or it cannot be read. */
    Optional<ConfigFile> readConfigFile(EtcdCommand command, Path workingDirectory) {
        Path file = EtcdSettings.of(command, workingDirectory)
                .path("config-file")
                .map(SourcedValue::value)
                .orElse(null);
        if (file == null) {
            return Optional.empty();
        }
        try {
            ConfigFile config = ConfigFile.read(file);
            existing.add(file.toString());
            return Optional.of(config);
        } catch (NoSuchFileException e) {
            missing.add(new MissingFile(file, Optional.of(describe(file, e))));
        } catch (IOException e) {
            // Unlike an environment file, it is read by etcd itself, which runs as the same user.
            unreadable.add(new Gap(file, true, describe(file, e)));
        }
        return Optional.empty();
    }

    private ConfigProblem describe(Path file, IOException e) {
        return EtcdDiscovery.unreadable(service.unit().value(), file, e);
    }

    /** Returns the files that were found, sorted by name. */
    List<String> existing() {
        return List.copyOf(existing);
    }

    /** Returns the environment files that are required or may exist. A glob that cannot be expanded is returned as is. */
    List<Path> environmentFiles() {
        return List.copyOf(environmentFiles);
    }

    /**
     * Returns the files whose settings are lacking. An optional file that is simply absent is not among them.
     *
     * @param running whether etcd was seen running after the files were read, so that its stop has removed none of them
     */
    List<Gap> gaps(boolean running) {
        List<Gap> gaps = new ArrayList<>(unreadable);
        for (MissingFile file : missing) {
            if (!running && mayBeWrittenAtStart(file)) {
                gaps.add(new Gap(
                        file.path(),
                        false,
                        ConfigProblem.warning(
                                file.path() + " does not exist, but may be written when " + service.unit() + " starts",
                                "To let the agent replace this member's data, stop " + service.unit()
                                        + " and create the file as its start would")));
            } else {
                file.error().ifPresent(error -> gaps.add(new Gap(file.path(), true, error)));
            }
        }
        return gaps;
    }

    /**
     * Returns whether the unit's next start may create the missing file. A file on a disk was deleted for good unless
     * the start runs something that could write it again. Without an optional one, etcd would start with its defaults,
     * so the stop must also run something that could have deleted it.
     */
    private boolean mayBeWrittenAtStart(MissingFile file) {
        boolean existed = lastRun.filter(run -> run.files().contains(file.path().toString()))
                .isPresent();
        if (VOLATILE_DIRECTORIES.stream().anyMatch(file.path()::startsWith)) {
            return existed || file.error().isPresent() || (lastRun.isEmpty() && service.preparesStart());
        }
        return existed && service.preparesStart() && (file.error().isPresent() || service.cleansUp());
    }
}
