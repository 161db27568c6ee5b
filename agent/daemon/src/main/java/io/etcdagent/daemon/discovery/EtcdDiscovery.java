package io.etcdagent.daemon.discovery;

import io.etcdagent.daemon.discovery.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.CertificateFile;
import io.etcdagent.daemon.storage.ReadAccess;
import io.etcdagent.daemon.unit.EnvironmentFile;
import io.etcdagent.daemon.unit.SystemdUnit;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.ServiceDefinition.EnvironmentFileEntry;
import io.etcdagent.systemd.Systemctl;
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
import java.util.Set;
import java.util.stream.Stream;

/**
 * Finds out the settings of this host's etcd: from systemd, from the files that the unit names, and from the running
 * process, if there is one. The settings of the process win over those of the unit.
 */
public final class EtcdDiscovery {

    private final Systemctl systemctl;
    private final Path proc;

    /** @param proc where the kernel lists the processes, {@code /proc} */
    public EtcdDiscovery(Systemctl systemctl, Path proc) {
        this.systemctl = systemctl;
        this.proc = proc;
    }

    /**
     * The result.
     *
     * @param member empty if it is not known how etcd is run; then a problem says why
     * @param unitUser the user that the unit runs as; empty if it is not known
     * @param running whether etcd was running, so that its settings come from the process
     * @param problems what an operator should fix on this host
     */
    public record DiscoveryResult(
            Optional<LocalMember> member, Optional<String> unitUser, boolean running, List<ConfigProblem> problems) {

        /** The result for a host about which nothing is known. */
        public static DiscoveryResult unknown(List<ConfigProblem> problems) {
            return new DiscoveryResult(Optional.empty(), Optional.empty(), false, problems);
        }

        /** Whether a later attempt may find out more, when etcd runs. */
        public boolean isProvisional() {
            return !running && !problems.isEmpty();
        }
    }

    /** The member that a unit runs, or would run. */
    public DiscoveryResult discover(UnitName unit) {
        ServiceDefinition service;
        try {
            service = ServiceDefinition.read(systemctl, unit);
        } catch (SystemdException e) {
            return unknownMember(String.valueOf(e.getMessage()), "");
        }
        if (service.loadState().equals("masked")) {
            return unknownMember(
                    unit + " is masked, so it cannot be started and its settings cannot be read",
                    "Unmask it with: systemctl unmask " + unit
                            + "; or set ETCD_AGENT_ENDPOINT in /etc/default/etcd-agent");
        }
        if (service.loadState().equals("not-found") || service.command().isEmpty()) {
            return unknownMember(
                    "systemd has no unit " + unit + " that starts a program (" + service.loadState() + ")",
                    "Set ETCD_AGENT_UNIT in /etc/default/etcd-agent to the unit that runs etcd here ('systemctl"
                            + " list-units --all' shows all), then run: /usr/lib/etcd-agent/etcd-agent-adapt");
        }
        List<ConfigProblem> problems = new ArrayList<>();
        EtcdCommand nextCommand = buildCommand(service, Map.of(), problems, problems);
        Optional<String> proxy = nextCommand.proxyCommand();
        if (proxy.isPresent()) {
            return unknownMember(
                    unit + " runs etcd's " + proxy.get()
                            + ", not a member: this host has none, and what answers here belongs to another host",
                    "Run the agent only on hosts that have a member; here: systemctl disable --now etcd-agent");
        }
        Optional<EtcdCommand> running = readRunningCommand(service, nextCommand, problems);
        Path directory = workingDirectory(service);
        String user = service.user().isEmpty() ? "root" : service.user();
        return evaluate(unit.value(), nextCommand, running, directory, Optional.of(user), problems);
    }

    /**
     * Reads how the unit will start etcd the next time.
     *
     * @throws UnitException if systemd does not answer, or cannot start the unit
     */
    public NextStart readNextStart(UnitName unit) throws UnitException {
        ServiceDefinition service = SystemdUnit.readDefinition(systemctl, unit);
        if (!service.loadState().equals("loaded") || service.command().isEmpty()) {
            throw new UnitException("systemd cannot start " + unit + " (" + service.loadState() + ")");
        }
        List<ConfigProblem> errors = new ArrayList<>();
        List<ConfigProblem> unreadable = new ArrayList<>();
        EtcdCommand command =
                buildCommand(service, Map.of(), errors, unreadable).unwrap();
        Optional<EtcdCommand> process = readRunningCommand(service, command, new ArrayList<>());
        if (process.isPresent() && String.join(" ", process.get().argv()).equals(String.join(" ", command.argv()))) {
            // systemctl prints arguments without quotes, so only the process shows which of them contain spaces.
            command = new EtcdCommand(process.get().argv(), command.origin(), command.environment(), command.script());
        }
        Path directory = workingDirectory(service);
        Optional<ConfigFile> file = readConfigFile(unit.value(), command, directory, errors);
        return new NextStart(
                unit.value(),
                command,
                settings(command, directory, file),
                file,
                process.map(running -> settings(unit.value(), running, directory, new ArrayList<>())),
                launcher(service),
                service.reloadNeeded() && !isReloadNeededGlobally(),
                errors,
                unreadable);
    }

    /** Newer versions of systemd report that for all units once any unit was enabled or disabled without a reload. */
    private boolean isReloadNeededGlobally() throws UnitException {
        return SystemdUnit.readDefinition(systemctl, new UnitName("systemd-journald.service"))
                .reloadNeeded();
    }

    /** Root must not run a program that etcd's user may control, and could read files that etcd cannot. */
    private static List<String> launcher(ServiceDefinition service) {
        if (!"root".equals(System.getProperty("user.name"))
                || Set.of("", "root", "0").contains(service.user())) {
            return List.of();
        }
        List<String> command = new ArrayList<>(List.of("/sbin/runuser", "-u", service.user()));
        if (!service.group().isEmpty()) {
            command.addAll(List.of("-g", service.group()));
        }
        service.supplementaryGroups().forEach(group -> command.addAll(List.of("-G", group)));
        command.add("--");
        return command;
    }

    private static Path workingDirectory(ServiceDefinition service) {
        return Path.of(service.workingDirectory().startsWith("/") ? service.workingDirectory() : "/");
    }

    /**
     * Why etcd, if the unit started it now, would not join a cluster as a file of variables says, for operators; empty
     * if it would.
     *
     * @param file the file that the unit should read last, with the variables of {@code JoinSettings}. Its present
     *     content does not matter
     * @throws UnitException if systemd does not answer
     */
    public Optional<String> findJoinBlocker(UnitName unit, Path file) throws UnitException {
        ServiceDefinition service = SystemdUnit.readDefinition(systemctl, unit);
        if (!service.loadState().equals("loaded")) {
            return Optional.of("systemd cannot start " + unit + " (" + service.loadState() + "); 'systemctl status "
                    + unit + "' says why");
        }
        List<ConfigProblem> readErrors = new ArrayList<>();
        EtcdCommand nextCommand =
                buildCommand(service, Map.of(file, JoinCheck.PLACEHOLDER_VARIABLES), readErrors, readErrors);
        return JoinCheck.findBlocker(service, file, nextCommand, readErrors);
    }

    private static DiscoveryResult unknownMember(String message, String remedy) {
        return DiscoveryResult.unknown(List.of(ConfigProblem.blocking(message, remedy)));
    }

    /**
     * The command and environment with which the unit will start etcd the next time.
     *
     * @param assumedContent content to assume for some of the unit's environment files, instead of reading them
     * @param missing receives the files without which systemd does not start the unit
     * @param problems receives the files that cannot be read
     */
    private static EtcdCommand buildCommand(
            ServiceDefinition service,
            Map<Path, Map<String, String>> assumedContent,
            List<ConfigProblem> missing,
            List<ConfigProblem> problems) {
        Map<String, SourcedValue<String>> environment =
                EtcdCommand.environment(service.environment(), "in Environment= of " + service.unit());
        for (EnvironmentFileEntry entry : service.environmentFiles()) {
            for (Path file : resolveFiles(entry, problems)) {
                Map<String, String> content = assumedContent.get(file);
                try {
                    putVariables(environment, file, content == null ? EnvironmentFile.read(file) : content);
                } catch (NoSuchFileException e) {
                    if (!entry.optional()) {
                        missing.add(ConfigProblem.blocking(
                                file + ", which " + service.unit() + " needs (EnvironmentFile=), does not exist", ""));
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

    /** The files of one EnvironmentFile= setting. A pattern stands for all files that match it, sorted by name. */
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
                : e instanceof NoSuchFileException ? "it does not exist" : String.valueOf(e.getMessage());
        return ConfigProblem.blocking(file + ", with the settings of " + owner + ", cannot be read: " + reason, "");
    }

    /**
     * The command and environment of the running process, if there is one and this user may see it. They include
     * everything except the content of a config file. So whatever else could not be read matters only for the next
     * start, and is no more than a warning.
     */
    private Optional<EtcdCommand> readRunningCommand(
            ServiceDefinition service, EtcdCommand nextCommand, List<ConfigProblem> problems) {
        String origin = "of the running process of " + service.unit();
        // An agent that runs as another user sees the arguments, but not the environment (proc(5)).
        Optional<Map<String, SourcedValue<String>>> environment = readProcFile(service.mainPid(), "environ")
                .map(assignments -> EtcdCommand.environment(assignments, origin));
        Optional<EtcdCommand> running = readProcFile(service.mainPid(), "cmdline")
                .map(argv -> new EtcdCommand(argv, origin, environment.orElse(nextCommand.environment()), false))
                .filter(EtcdCommand::isEtcd);
        if (running.isPresent() && environment.isPresent()) {
            problems.replaceAll(problem -> ConfigProblem.warning(problem.message(), problem.remedy()));
        }
        return running;
    }

    /** The arguments or variables of a process; empty if there are none, or this user may not see them. */
    private Optional<List<String>> readProcFile(long pid, String file) {
        try {
            String text = Files.readString(proc.resolve(Long.toString(pid)).resolve(file), StandardCharsets.UTF_8);
            return Optional.of(Stream.of(text.split("\0", -1))
                            .filter(entry -> !entry.isEmpty())
                            .toList())
                    .filter(argv -> !argv.isEmpty());
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    static DiscoveryResult evaluate(
            String unit,
            EtcdCommand nextCommand,
            Optional<EtcdCommand> running,
            Path directory,
            Optional<String> user,
            List<ConfigProblem> problems) {
        EtcdSettings nextSettings = settings(unit, nextCommand, directory, problems);
        Optional<EtcdSettings> runningSettings = running.map(
                process -> settings(unit, process, directory, problems).withSources(nextSettings));
        EtcdSettings effective = runningSettings.orElse(nextSettings);
        Map<Path, CertificateFile> certificates = new HashMap<>();
        Stream.of("cert-file", "client-cert-file")
                .flatMap(name -> effective.path(name).stream())
                .map(SourcedValue::value)
                .forEach(file -> certificates.put(file, CertificateFile.read(file)));
        LocalMember member = LocalMember.of(effective, running.orElse(nextCommand), certificates);
        problems.addAll(ConfigWarnings.checkNextStart(unit, nextCommand, nextSettings, runningSettings));
        problems.addAll(ConfigWarnings.checkMember(unit, member));
        // The config file may have been read twice.
        return new DiscoveryResult(
                Optional.of(member),
                user,
                running.isPresent(),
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
