package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.SettingsFiles.Gap;
import io.etcdagent.daemon.host.files.ReadAccess;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.host.systemd.EnvironmentFile;
import io.etcdagent.daemon.host.systemd.SystemdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Discovers the settings of the local etcd from systemd, from the files that the unit refers to, and from the running
 * process. The settings of the process take precedence.
 */
public final class EtcdDiscovery {

    private final ServiceDefinition.Reader definitions;
    private final Path proc;
    private final Map<String, String> processEnvironment;

    /**
     * Creates an instance.
     *
     * @param proc the mount point of procfs, normally {@code /proc}
     * @param processEnvironment the environment of this process, see {@link EnvironmentFile#read(Path, Map)}
     */
    public EtcdDiscovery(ServiceDefinition.Reader definitions, Path proc, Map<String, String> processEnvironment) {
        this.definitions = definitions;
        this.proc = proc;
        this.processEnvironment = processEnvironment;
    }

    /**
     * The result of a discovery.
     *
     * @param member empty if the settings could not be determined, in which case {@code problems} has the reason
     * @param unitUser the user that the unit runs as; empty if unknown
     * @param running whether the settings were read from a running process
     * @param problems the problems that an operator should fix
     */
    public record DiscoveryResult(
            Optional<LocalMember> member, Optional<String> unitUser, boolean running, List<ConfigProblem> problems) {

        public static DiscoveryResult unknown(List<ConfigProblem> problems) {
            return new DiscoveryResult(Optional.empty(), Optional.empty(), false, problems);
        }
    }

    /** Discovers the member that runs on this host, or that its unit or its static pod would run. */
    public DiscoveryResult discover(Deployment deployment) {
        return deployment
                .unit()
                .map(unit -> discover(unit, deployment))
                .orElseGet(() -> pod(deployment).discover());
    }

    private PodDiscovery pod(Deployment deployment) {
        return new PodDiscovery(KubeadmSpelling.MANIFEST, deployment.stateDirectory(), proc);
    }

    private DiscoveryResult discover(UnitName unit, Deployment deployment) {
        ServiceDefinition service;
        try {
            service = definitions.read(unit);
        } catch (SystemdException e) {
            return DiscoveryResult.unknown(List.of(ConfigProblem.blocking(String.valueOf(e.getMessage()))));
        }
        if (service.loadState().equals("masked")) {
            return unknownMember(
                    unit + " is masked, so it cannot be started and its settings cannot be read",
                    "Set ETCD_AGENT_ENDPOINT in /etc/default/etcd-agent, or run 'systemctl unmask "
                            + ShellWords.quote(unit.value()) + "'");
        }
        if (service.loadState().equals("not-found") || service.command().argv().isEmpty()) {
            return unknownMember(
                    unit + " does not exist or has no ExecStart= (" + service.loadState() + ")",
                    "Set ETCD_AGENT_UNIT in /etc/default/etcd-agent to the unit that runs etcd (see 'systemctl list-units --all'), unless kubeadm runs it. Then run: /usr/libexec/etcd-agent/etcd-agent-adapt");
        }
        Reading reading = read(service, deployment, service.mainPid());
        Optional<String> proxy = reading.command().proxyCommand();
        if (proxy.isPresent()) {
            return unknownMember(
                    unit + " runs etcd's " + proxy.get() + ", not a member, so its endpoint forwards to other hosts",
                    "The agent is needed only on hosts that run a member. To disable it, run 'systemctl disable --now etcd-agent'");
        }
        Optional<EtcdSettings> runningSettings = reading.runningSettings();
        // While the settings of the process are known, a gap affects only the next start.
        boolean known = runningSettings.filter(EtcdSettings::isCertain).isPresent();
        return describe(
                unit.value(),
                reading.command(),
                reading.settings(),
                runningSettings,
                reading.effectiveCommand(),
                Optional.of(service.user().isEmpty() ? "root" : service.user()),
                Stream.concat(
                                reading.gaps().stream()
                                        .map(gap -> known ? gap.problem().asWarning() : gap.problem()),
                                reading.runningProblems().stream())
                        .toList());
    }

    /**
     * Reads the command and settings of the unit's next start.
     *
     * @throws UnitException if systemd does not respond or cannot start the unit
     */
    public NextStart readNextStart(Deployment deployment) throws UnitException {
        UnitName unit = deployment.unit().orElse(null);
        if (unit == null) {
            return pod(deployment).readNextStart();
        }
        ServiceDefinition service = SystemdUnit.readDefinition(definitions, unit);
        if (!service.loadState().equals("loaded") || service.command().argv().isEmpty()) {
            throw new UnitException(
                    UnitException.Kind.LOAD_FAILED, "systemd cannot start " + unit + " (" + service.loadState() + ")");
        }
        Reading reading = read(service, deployment, service.mainPid());
        boolean reloadNeeded = (service.reloadNeeded() && !isReloadNeededGlobally())
                || DropIns.hasUnloaded(
                        Path.of("/"), unit.value(), reading.sources().unitFiles());
        Optional<NextStart> whenStopped = reading.runningSettings()
                .map(running -> toNextStart(service, read(service, deployment, 0), reloadNeeded, Optional.empty()));
        return toNextStart(service, reading, reloadNeeded, whenStopped);
    }

    private NextStart toNextStart(
            ServiceDefinition service, Reading reading, boolean reloadNeeded, Optional<NextStart> whenStopped) {
        return new NextStart(
                service.unit().value(),
                reading.command(),
                reading.settings(),
                reading.configFile(),
                reading.runningSettings(),
                reading.sources(),
                service.runsAsRoot() ? Optional.empty() : Optional.of(service.user()),
                reloadNeeded,
                reading.gaps().stream().filter(Gap::fatal).map(Gap::problem).toList(),
                reading.gaps().stream()
                        .filter(gap -> !gap.fatal())
                        .map(Gap::problem)
                        .toList(),
                reading.runningSettings().map(running -> proc.resolve(Long.toString(service.mainPid()))),
                whenStopped);
    }

    /**
     * What a unit, its files and its process say.
     *
     * @param command the command of the next start; likewise {@code settings}, {@code configFile} and {@code gaps}
     * @param effectiveCommand the command of the process, or else of the next start
     * @param runningProblems why the config file of the process cannot be read
     */
    private record Reading(
            EtcdCommand command,
            EtcdSettings settings,
            Optional<ConfigFile> configFile,
            List<Gap> gaps,
            NextStart.Sources sources,
            Optional<EtcdSettings> runningSettings,
            EtcdCommand effectiveCommand,
            List<ConfigProblem> runningProblems) {}

    /**
     * Reads the settings, completes them from the last run if they are not certain, and remembers a current run.
     *
     * @param mainPid the unit's process, or 0 to read as if it had none
     */
    private Reading read(ServiceDefinition service, Deployment deployment, long mainPid) {
        String unit = service.unit().value();
        Optional<LastRun> saved = LastRun.load(deployment.stateDirectory());
        SettingsFiles files = new SettingsFiles(service, saved);
        Path directory = files.readWorkingDirectory();
        EtcdCommand unitCommand = files.readCommand(processEnvironment);
        EtcdCommand command = unitCommand.withHostCommand(deployment);
        Optional<ConfigFile> file = files.readConfigFile(command, directory);

        // Read after the files: if the process is still there, no stop has removed them.
        Optional<EtcdCommand> process = readRunningCommand(mainPid, unit, command.environment())
                .map(found -> found.program().equals(files.firstArgument())
                        ? found.withProgram(service.command().program())
                        : found)
                .filter(EtcdCommand::isEtcd);
        List<Gap> gaps = files.gaps(process.isPresent());
        EtcdSettings next = withGaps(settings(command, directory, file), gaps);

        List<ConfigProblem> runningProblems = new ArrayList<>();
        Optional<ConfigFile> runningFile =
                process.isPresent() ? readConfigFile(unit, process.get(), directory, runningProblems) : file;
        Optional<EtcdSettings> running = process.map(found -> withGaps(
                        settings(found, directory, runningFile),
                        // The unit's environment stands in for one that the agent may not read.
                        found.environment().equals(command.environment()) ? gaps : List.of())
                .withSources(next));

        EtcdSettings effective = running.orElse(next);
        EtcdCommand effectiveCommand = process.orElse(command);
        LastRun known = saved.orElse(LastRun.NONE).of(unitCommand.program());
        if (mainPid != 0) {
            // The process may still have its settings from a file that is gone, as at the beginning of a stop.
            boolean unexplained =
                    running.filter(found -> !found.findChanges(next).isEmpty()).isPresent();
            known = known.withFiles(files.existing(), /* keepOthers= */ unexplained)
                    .withSettings(effective, effectiveCommand, files.overridden());
            if (!saved.equals(Optional.of(known))) {
                known.save(deployment.stateDirectory());
            }
        }
        LastRun lastRun = known;
        return new Reading(
                command,
                // Beside a running process, the readable settings show what is about to change.
                process.isPresent() ? next : lastRun.complete(next, findLiteralFlags(command, service, deployment)),
                file,
                gaps,
                new NextStart.Sources(
                        service.unitFiles().stream().map(Path::of).toList(),
                        files.environmentFiles(),
                        runningFile,
                        Optional.of(unitCommand).filter(wrapper -> !wrapper.isEtcd()),
                        Optional.empty()),
                running.map(found -> lastRun.complete(found, Map.of())),
                effective.isCertain() ? effectiveCommand : lastRun.complete(effectiveCommand),
                runningProblems);
    }

    /** Returns for each flag whether its value was written out, rather than expanded from a variable. */
    private static Map<String, Boolean> findLiteralFlags(
            EtcdCommand command, ServiceDefinition service, Deployment deployment) {
        List<String> words = Stream.concat(
                        EtcdCommand.words(service.command().argv()), deployment.hostCommand().stream())
                .toList();
        Map<String, Boolean> literal = new HashMap<>();
        command.flags()
                .forEach((flag, value) -> literal.put(
                        flag,
                        words.stream().anyMatch(word -> word.equals(value) || word.endsWith(flag + "=" + value))));
        return literal;
    }

    private static EtcdSettings withGaps(EtcdSettings settings, List<Gap> gaps) {
        return gaps.isEmpty() ? settings : settings.without(gaps.get(0).source());
    }

    /**
     * Returns whether systemd flags all units as needing a reload. Newer versions do so after any unit is enabled or
     * disabled without a daemon-reload. This is detected by checking an unrelated unit, systemd-journald.service.
     */
    private boolean isReloadNeededGlobally() throws UnitException {
        return SystemdUnit.readDefinition(definitions, new UnitName("systemd-journald.service"))
                .reloadNeeded();
    }

    private static DiscoveryResult unknownMember(String message, String remedy) {
        return DiscoveryResult.unknown(List.of(ConfigProblem.blocking(message, remedy)));
    }

    static void putVariables(Map<String, SourcedValue<String>> environment, Path file, Map<String, String> content) {
        content.forEach((name, value) -> environment.put(name, new SourcedValue<>(value, name + " in " + file)));
    }

    static ConfigProblem unreadable(String owner, Path file, IOException e) {
        // etcd-agent-adapt shows the lines of --check-config that have these words.
        String prefix = "Cannot read the settings of " + owner + " from " + file + ": ";
        if (e instanceof AccessDeniedException) {
            ReadAccess.Denial denial = ReadAccess.explainDenial(file);
            return ConfigProblem.blocking(prefix + denial.reason(), denial.remedy())
                    .about(file);
        }
        if (e instanceof CharacterCodingException) {
            return ConfigProblem.blocking(prefix + "it is not UTF-8").about(file);
        }
        return ConfigProblem.blocking(prefix + (e instanceof NoSuchFileException ? "no such file" : e.getMessage()))
                .about(file);
    }

    /** Returns the command and environment of the running process if it is visible. */
    private Optional<EtcdCommand> readRunningCommand(
            long pid, String unit, Map<String, SourcedValue<String>> unitEnvironment) {
        String origin = "of the running process of " + unit;
        // An agent that runs as another user can read the arguments but not the environment (proc(5)).
        Optional<Map<String, SourcedValue<String>>> environment =
                readProcFile(proc, pid, "environ").map(assignments -> EtcdCommand.environment(assignments, origin));
        return readProcFile(proc, pid, "cmdline")
                .map(argv -> new EtcdCommand(argv, origin, environment.orElse(unitEnvironment), false));
    }

    /** Reads a NUL-separated file of a process. Returns empty if it has no entries or is not readable. */
    static Optional<List<String>> readProcFile(Path proc, long pid, String file) {
        try {
            // Unlike readString, this does not lose all entries for one that is not UTF-8.
            byte[] bytes = Files.readAllBytes(proc.resolve(Long.toString(pid)).resolve(file));
            String text = new String(bytes, StandardCharsets.UTF_8);
            return text.isEmpty()
                    ? Optional.empty()
                    : Optional.of(List.of(text.replaceFirst("\0$", "").split("\0", -1)));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    static DiscoveryResult describe(
            String unit,
            EtcdCommand nextCommand,
            EtcdSettings nextSettings,
            Optional<EtcdSettings> runningSettings,
            EtcdCommand effectiveCommand,
            Optional<String> user,
            List<ConfigProblem> fileProblems) {
        LocalMember member = LocalMember.read(runningSettings.orElse(nextSettings), effectiveCommand);
        List<ConfigProblem> problems = new ArrayList<>(fileProblems);
        problems.addAll(ConfigWarnings.checkNextStart(unit, nextCommand, nextSettings, runningSettings));
        problems.addAll(ConfigWarnings.checkMember(unit, member));
        // Remove duplicate problems, because the config file may have been read twice.
        return new DiscoveryResult(
                Optional.of(member),
                user,
                runningSettings.isPresent(),
                problems.stream().distinct().toList());
    }

    static EtcdSettings settings(EtcdCommand command, Path directory, Optional<ConfigFile> file) {
        EtcdSettings commandSettings = EtcdSettings.of(command, directory);
        SourcedValue<String> name = commandSettings.get("config-file").orElse(null);
        if (name == null) {
            return commandSettings;
        }
        EtcdSettings settings =
                commandSettings.replaceWith(file.map(ConfigFile::settings).orElse(Map.of()), "in " + name.value());
        return file.isPresent()
                ? settings
                : settings.without(directory.resolve(name.value()).toString());
    }

    static Optional<ConfigFile> readConfigFile(
            String unit, EtcdCommand command, Path directory, List<ConfigProblem> problems) {
        Optional<Path> file =
                EtcdSettings.of(command, directory).path("config-file").map(SourcedValue::value);
        try {
            return file.isEmpty() ? Optional.empty() : Optional.of(ConfigFile.read(file.get()));
        } catch (IOException e) {
            problems.add(unreadable(unit, file.get(), e));
            return Optional.empty();
        }
    }
}
