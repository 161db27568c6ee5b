package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.host.systemd.EnvironmentFile;
import io.etcdagent.daemon.host.systemd.UnitException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The equivalent of {@link EtcdDiscovery} for an etcd that runs as a child process, configured by an environment file. */
public final class ChildProcessDiscovery {

    private ChildProcessDiscovery() {}

    /** Discovers the member settings for an etcd that is started without flags in {@code workingDirectory}. */
    public static EtcdDiscovery.DiscoveryResult discover(Path binary, Path environmentFile, Path workingDirectory) {
        Map<String, SourcedValue<String>> environment = new HashMap<>();
        try {
            EtcdDiscovery.putVariables(environment, environmentFile, EnvironmentFile.read(environmentFile));
        } catch (IOException e) {
            return EtcdDiscovery.DiscoveryResult.unknown(
                    List.of(EtcdDiscovery.unreadable(environmentFile.toString(), environmentFile, e)));
        }
        EtcdCommand command = new EtcdCommand(List.of("etcd"), "", environment, false);
        String unit = binary.toString();
        List<ConfigProblem> problems = new ArrayList<>();
        EtcdSettings settings = EtcdDiscovery.settings(
                command, workingDirectory, EtcdDiscovery.readConfigFile(unit, command, workingDirectory, problems));
        return EtcdDiscovery.describe(unit, command, settings, Optional.empty(), command, Optional.empty(), problems);
    }

    /** Returns the command and settings of the next start. */
    public static NextStart nextStart(Path binary, Path environmentFile, Path workingDirectory) throws UnitException {
        Map<String, SourcedValue<String>> environment = new HashMap<>();
        try {
            EtcdDiscovery.putVariables(environment, environmentFile, EnvironmentFile.read(environmentFile));
        } catch (IOException e) {
            throw new UnitException(
                    EtcdDiscovery.unreadable("etcd", environmentFile, e).message(), e);
        }
        EtcdCommand command =
                new EtcdCommand(List.of(binary.toString()), "", environment, EtcdCommand.isScript(binary));
        List<ConfigProblem> errors = new ArrayList<>();
        Optional<ConfigFile> configFile = EtcdDiscovery.readConfigFile("etcd", command, workingDirectory, errors);
        return new NextStart(
                "etcd",
                command,
                EtcdDiscovery.settings(command, workingDirectory, configFile),
                configFile,
                Optional.empty(),
                new NextStart.Sources(
                        List.of(),
                        List.of(environmentFile),
                        configFile,
                        Optional.of(command).filter(wrapper -> !wrapper.isEtcd()),
                        Optional.empty()),
                Optional.empty(),
                false,
                errors,
                List.of(),
                /* process= */ Optional.empty());
    }
}
