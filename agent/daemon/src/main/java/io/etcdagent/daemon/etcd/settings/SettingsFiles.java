package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.host.systemd.EnvironmentFile;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.ServiceDefinition.EnvironmentFileEntry;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/**
 * One reading of the environment files and the config file of a unit. It tells a file that etcd's next start will lack
 * from one whose content is only unknown.
 */
final class SettingsFiles {

    /** The directories that a reboot empties (file-hierarchy(7)). */
    private static final List<String> VOLATILE_DIRECTORIES = List.of("/run", "/var/run", "/dev/shm");

    /**
     * A file whose settings could not be read.
     *
     * @param fatal whether it will prevent the start. Otherwise etcd will get settings that the agent does not know
     */
    record Gap(Path file, boolean fatal, ConfigProblem problem) {}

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

    SettingsFiles(ServiceDefinition service, Optional<LastRun> lastRun) {
        this.service = service;
        this.lastRun = lastRun;
    }

    /**
     * Builds the command and environment of the unit's next start.
     *
     * @param processEnvironment see {@link EnvironmentFile#read(Path, Map)}
     */
    EtcdCommand readCommand(Map<String, String> processEnvironment) {
        Map<String, SourcedValue<String>> environment =
                EtcdCommand.environment(service.environment(), "in Environment= of " + service.unit());
        for (EnvironmentFileEntry entry : service.environmentFiles()) {
            boolean optional = entry.optional() || isGlob(entry);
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
                    ConfigProblem error = ConfigProblem.blocking(
                            "The environment file " + file + " of " + service.unit() + " does not exist");
                    missing.add(new MissingFile(file, optional ? Optional.empty() : Optional.of(error)));
                } catch (IOException e) {
                    existing.add(file.toString());
                    noteOverridden(environment, environment.keySet());
                    unreadable.add(new Gap(file, false, describe(file, e)));
                }
            }
        }
        // UnsetEnvironment= may contain NAME=VALUE, which removes the variable only if it has that value
        // (systemd.exec(5)).
        environment
                .entrySet()
                .removeIf(variable -> service.unsetEnvironment().contains(variable.getKey())
                        || service.unsetEnvironment()
                                .contains(variable.getKey() + "="
                                        + variable.getValue().value()));
        List<String> argv = EtcdCommand.expand(service.command(), environment);
        return EtcdCommand.of(argv, "in ExecStart of " + service.unit(), environment);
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

    private static boolean isGlob(EnvironmentFileEntry entry) {
        return entry.path().matches(".*[*?\\[].*");
    }

    /** Returns the entry's files. A glob expands to those that match it now or did at the last run, sorted by name. */
    private List<Path> resolve(EnvironmentFileEntry entry) {
        Path path = Path.of(entry.path());
        Path directory = path.getParent();
        if (!isGlob(entry) || directory == null) {
            return List.of(path);
        }
        Set<Path> files = new TreeSet<>();
        lastRun.stream()
                .flatMap(run -> run.files().stream())
                .map(Path::of)
                .filter(path.getFileSystem().getPathMatcher("glob:" + path)::matches)
                .forEach(files::add);
        try (DirectoryStream<Path> matches = Files.newDirectoryStream(directory, String.valueOf(path.getFileName()))) {
            matches.forEach(files::add);
        } catch (NoSuchFileException ignored) {
            // A RuntimeDirectory= exists only while its unit runs.
        } catch (IOException e) {
            environmentFiles.add(path);
            unreadable.add(new Gap(path, false, describe(directory, e)));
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
