package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.client.CertificateFile;
import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.host.files.ReadAccess;
import io.etcdagent.daemon.host.systemd.EnvironmentFile;
import io.etcdagent.daemon.host.systemd.SystemdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnmanagedUnit;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.ServiceDefinition.EnvironmentFileEntry;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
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

    /** Discovers the member that runs on this host, or that its unit would run. */
    public DiscoveryResult discover(Deployment deployment) {
        return deployment.unit().map(unit -> discover(unit, deployment)).orElseGet(this::discoverProcess);
    }

    /** Any user can start a process named etcd, and its settings name files that the agent reads as root. */
    private DiscoveryResult discoverProcess() {
        EtcdProcesses processes = new EtcdProcesses(proc);
        List<Long> pids = processes.listOfRoot();
        // The second check covers a process that has exited since the first, and whose PID has been reused.
        Optional<EtcdCommand> command = pids.size() == 1
                ? readRunningCommand(pids.get(0), "etcd", Map.of(), new ArrayList<>())
                        .filter(process -> processes.listOfRoot().equals(pids))
                : Optional.empty();
        return command.map(process ->
                        evaluate("etcd", process, command, Path.of("/"), Optional.of("root"), new ArrayList<>()))
                .orElseGet(() -> DiscoveryResult.unknown(List.of(ConfigProblem.warning(
                        "etcd's settings are unknown, because root runs " + pids.size()
                                + " etcd processes instead of one",
                        "Set ETCD_AGENT_ENDPOINT and the TLS files in /etc/default/etcd-agent"))));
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
                    "Set ETCD_AGENT_ENDPOINT in /etc/default/etcd-agent, or run: systemctl unmask "
                            + ShellWords.quote(unit.value()));
        }
        if (service.loadState().equals("not-found") || service.command().isEmpty()) {
            return unknownMember(
                    unit + " does not exist or has no ExecStart= (" + service.loadState() + ")",
                    "Set ETCD_AGENT_UNIT in /etc/default/etcd-agent to the unit that runs etcd (see systemctl list-units --all), or to none for kubeadm, then run: /usr/lib/etcd-agent/etcd-agent-adapt");
        }
        List<ConfigProblem> problems = new ArrayList<>();
        EtcdCommand nextCommand =
                buildCommand(service, problems, problems).unwrap().withHostCommand(deployment);
        Optional<String> proxy = nextCommand.proxyCommand();
        if (proxy.isPresent()) {
            return unknownMember(
                    unit + " runs etcd's " + proxy.get() + ", not a member, so its endpoint forwards to other hosts",
                    "The agent is needed only on hosts that run a member. To disable it: systemctl disable --now etcd-agent");
        }
        Optional<EtcdCommand> runningCommand =
                readRunningCommand(service.mainPid(), unit.value(), nextCommand.environment(), problems);
        Path directory = workingDirectory(service);
        String user = service.user().isEmpty() ? "root" : service.user();
        return evaluate(unit.value(), nextCommand, runningCommand, directory, Optional.of(user), problems);
    }

    /**
     * Reads the command and settings of the unit's next start.
     *
     * @throws UnitException if systemd does not respond or cannot start the unit
     */
    public NextStart readNextStart(Deployment deployment) throws UnitException {
        UnitName unit = deployment.unit().orElseThrow(UnmanagedUnit::refusal);
        ServiceDefinition service = SystemdUnit.readDefinition(definitions, unit);
        if (!service.loadState().equals("loaded") || service.command().isEmpty()) {
            throw new UnitException(
                    UnitException.Kind.LOAD_FAILED, "systemd cannot start " + unit + " (" + service.loadState() + ")");
        }
        List<ConfigProblem> errors = new ArrayList<>();
        List<ConfigProblem> unreadableFiles = new ArrayList<>();
        EtcdCommand unitCommand = buildCommand(service, errors, unreadableFiles).unwrap();
        EtcdCommand command = unitCommand.withHostCommand(deployment);
        Optional<EtcdCommand> process =
                readRunningCommand(service.mainPid(), unit.value(), command.environment(), new ArrayList<>());
        if (process.isPresent() && joinArguments(process.get()).equals(joinArguments(command))) {
            // systemctl prints arguments without quotes, so use the running process's arguments to preserve empty
            // arguments and spaces.
            command = new EtcdCommand(process.get().argv(), command.origin(), command.environment(), command.script());
        }
        Path directory = workingDirectory(service);
        Optional<ConfigFile> file = readConfigFile(unit.value(), command, directory, errors);
        Optional<ConfigFile> runningFile =
                process.isPresent() ? readConfigFile(unit.value(), process.get(), directory, new ArrayList<>()) : file;
        return new NextStart(
                unit.value(),
                command,
                settings(command, directory, file),
                file,
                process.map(running -> settings(running, directory, runningFile)),
                new NextStart.Sources(
                        service.unitFiles().stream().map(Path::of).toList(),
                        listEnvironmentFiles(service),
                        runningFile,
                        Optional.of(unitCommand).filter(wrapper -> !wrapper.isEtcd())),
                service.runsAsRoot() ? Optional.empty() : Optional.of(service.user()),
                service.reloadNeeded() && !isReloadNeededGlobally(),
                errors,
                unreadableFiles);
    }

    private static String joinArguments(EtcdCommand command) {
        return command.argv().stream().filter(argument -> !argument.isEmpty()).collect(Collectors.joining(" "));
    }

    /**
     * Returns whether systemd flags all units as needing a reload. Newer versions do so after any unit is enabled or
     * disabled without a daemon-reload. This is detected by checking an unrelated unit, systemd-journald.service.
     */
    private boolean isReloadNeededGlobally() throws UnitException {
        return SystemdUnit.readDefinition(definitions, new UnitName("systemd-journald.service"))
                .reloadNeeded();
    }

    private static Path workingDirectory(ServiceDefinition service) {
        return Path.of(service.workingDirectory().startsWith("/") ? service.workingDirectory() : "/");
    }

    private static DiscoveryResult unknownMember(String message, String remedy) {
        return DiscoveryResult.unknown(List.of(ConfigProblem.blocking(message, remedy)));
    }

    /**
     * Builds the command and environment of the unit's next start.
     *
     * @param missingFiles receives a problem for each required file that does not exist
     * @param problems receives a problem for each unreadable file
     */
    private EtcdCommand buildCommand(
            ServiceDefinition service, List<ConfigProblem> missingFiles, List<ConfigProblem> problems) {

        Map<String, SourcedValue<String>> environment =
                EtcdCommand.environment(service.environment(), "in Environment= of " + service.unit());
        for (EnvironmentFileEntry entry : service.environmentFiles()) {
            for (Path file : resolveFiles(entry, problems)) {

                try {
                    putVariables(environment, file, EnvironmentFile.read(file, processEnvironment));
                } catch (NoSuchFileException e) {
                    if (!entry.optional()) {
                        missingFiles.add(ConfigProblem.blocking(
                                "The environment file " + file + " of " + service.unit() + " does not exist"));
                    }
                } catch (IOException e) {
                    problems.add(unreadable(service.unit().value(), file, e));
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
        return new EtcdCommand(
                argv,
                "in ExecStart of " + service.unit(),
                environment,
                !argv.isEmpty() && EtcdCommand.isScript(Path.of(argv.get(0))));
    }

    static void putVariables(Map<String, SourcedValue<String>> environment, Path file, Map<String, String> content) {
        content.forEach((name, value) -> environment.put(name, new SourcedValue<>(value, name + " in " + file)));
    }

    /** Returns the environment files that are required or may exist. A glob that cannot be expanded is returned as is. */
    private static List<Path> listEnvironmentFiles(ServiceDefinition service) {
        List<Path> files = new ArrayList<>();
        for (EnvironmentFileEntry entry : service.environmentFiles()) {
            List<ConfigProblem> problems = new ArrayList<>();
            resolveFiles(entry, problems).stream()
                    .filter(file -> !entry.optional() || !Files.notExists(file))
                    .forEach(files::add);
            if (!problems.isEmpty()) {
                files.add(Path.of(entry.path()));
            }
        }
        return files;
    }

    /** Resolves one EnvironmentFile= entry. A glob expands to all matching files, sorted by name. */
    private static List<Path> resolveFiles(EnvironmentFileEntry entry, List<ConfigProblem> problems) {
        Path path = Path.of(entry.path());
        Path directory = path.getParent();
        if (!entry.path().matches(".*[*?\\[].*") || directory == null) {
            return List.of(path);
        }
        List<Path> files = new ArrayList<>();
        try (DirectoryStream<Path> matches = Files.newDirectoryStream(directory, String.valueOf(path.getFileName()))) {
            matches.forEach(files::add);
        } catch (NoSuchFileException e) {
            return List.of();
        } catch (IOException e) {
            problems.add(unreadable("etcd", directory, e));
        }
        return files.stream().sorted().toList();
    }

    static ConfigProblem unreadable(String owner, Path file, IOException e) {
        String reason = e instanceof AccessDeniedException
                ? ReadAccess.describeDenial(file)
                : e instanceof NoSuchFileException ? "no such file" : String.valueOf(e.getMessage());
        return ConfigProblem.blocking("Cannot read the settings of " + owner + " from " + file + ": " + reason);
    }

    /**
     * Returns the command and environment of the running process if it is visible. Existing problems are then
     * downgraded to warnings, because they affect only the next start.
     */
    private Optional<EtcdCommand> readRunningCommand(
            long pid, String unit, Map<String, SourcedValue<String>> unitEnvironment, List<ConfigProblem> problems) {
        String origin = "of the running process of " + unit;
        // An agent that runs as another user can read the arguments but not the environment (proc(5)).
        Optional<Map<String, SourcedValue<String>>> environment =
                readProcFile(pid, "environ").map(assignments -> EtcdCommand.environment(assignments, origin));
        Optional<EtcdCommand> runningCommand = readProcFile(pid, "cmdline")
                .map(argv -> new EtcdCommand(argv, origin, environment.orElse(unitEnvironment), false))
                .filter(EtcdCommand::isEtcd);
        if (runningCommand.isPresent() && environment.isPresent()) {
            problems.replaceAll(ConfigProblem::asWarning);
        }
        return runningCommand;
    }

    /** Reads a NUL-separated file of a process. Returns empty if it has no entries or is not readable. */
    private Optional<List<String>> readProcFile(long pid, String file) {
        try {
            String text = Files.readString(proc.resolve(Long.toString(pid)).resolve(file), StandardCharsets.UTF_8);
            return text.isEmpty()
                    ? Optional.empty()
                    : Optional.of(List.of(text.replaceFirst("\0$", "").split("\0", -1)));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    static DiscoveryResult evaluate(
            String unit,
            EtcdCommand nextCommand,
            Optional<EtcdCommand> runningCommand,
            Path directory,
            Optional<String> user,
            List<ConfigProblem> problems) {
        EtcdSettings nextSettings = settings(unit, nextCommand, directory, problems);
        Optional<EtcdSettings> runningSettings = runningCommand.map(
                process -> settings(unit, process, directory, problems).withSources(nextSettings));
        EtcdSettings effectiveSettings = runningSettings.orElse(nextSettings);
        Map<Path, CertificateFile> certificates = new HashMap<>();
        Stream.of("cert-file", "client-cert-file")
                .flatMap(name -> effectiveSettings.path(name).stream())
                .map(SourcedValue::value)
                .forEach(file -> certificates.put(file, CertificateFile.read(file)));
        LocalMember member = LocalMember.of(effectiveSettings, runningCommand.orElse(nextCommand), certificates);
        problems.addAll(ConfigWarnings.checkNextStart(unit, nextCommand, nextSettings, runningSettings));
        problems.addAll(ConfigWarnings.checkMember(unit, member));
        // Remove duplicate problems, because the config file may have been read twice.
        return new DiscoveryResult(
                Optional.of(member),
                user,
                runningCommand.isPresent(),
                problems.stream().distinct().toList());
    }

    private static EtcdSettings settings(
            String unit, EtcdCommand command, Path directory, List<ConfigProblem> problems) {
        return settings(command, directory, readConfigFile(unit, command, directory, problems));
    }

    static EtcdSettings settings(EtcdCommand command, Path directory, Optional<ConfigFile> file) {
        EtcdSettings commandSettings = EtcdSettings.of(command, directory);
        return commandSettings
                .get("config-file")
                .map(name -> commandSettings.replaceWith(
                        file.map(ConfigFile::settings).orElse(Map.of()), "in " + name.value()))
                .orElse(commandSettings);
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
