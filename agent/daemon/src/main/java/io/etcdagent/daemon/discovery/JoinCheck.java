package io.etcdagent.daemon.discovery;

import io.etcdagent.daemon.discovery.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.unit.JoinSettings;
import io.etcdagent.systemd.ServiceDefinition;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Checks whether etcd would apply the join settings in an environment file if it were started now. The check evaluates
 * the unit with placeholder values in that file, and performs no I/O.
 */
final class JoinCheck {

    /** The assumed content of the file, with a member name that no real cluster uses. */
    static final Map<String, String> PLACEHOLDER_VARIABLES =
            JoinSettings.variables("join-placeholder=http://join.invalid:1");

    private static final String SAFETY_NOTE = " This is safe, because a member with data ignores these settings.";

    private JoinCheck() {}

    /**
     * Returns the reason why the join would fail and how to fix it, or empty if it would succeed.
     *
     * @param nextCommand the command of the next start, with {@link #PLACEHOLDER_VARIABLES} in the file
     * @param readErrors the errors from reading the unit's environment files
     */
    static Optional<String> findBlocker(
            ServiceDefinition service, Path file, EtcdCommand nextCommand, List<ConfigProblem> readErrors) {
        String unit = service.unit().value();
        // A reload during the join would change the settings that were checked here.
        if (service.reloadNeeded()) {
            return Optional.of("the files of " + unit
                    + " have changed since systemd loaded them. Run as root: systemctl daemon-reload");
        }
        if (service.environmentFiles().stream().noneMatch(entry -> entry.path().equals(file.toString()))) {
            return Optional.of(
                    unit + " does not read " + file
                            + " because its drop-in etcd-agent.conf is missing or masked. Run as root: /usr/lib/etcd-agent/etcd-agent-adapt");
        }
        if (!readErrors.isEmpty()) {
            return Optional.of("an unreadable file could override the join settings. "
                    + readErrors.get(0).describe() + ".");
        }
        if (!nextCommand.isEtcd()) {
            return Optional.of(
                    "ExecStart of " + unit + " runs " + nextCommand.program()
                            + ", so the agent cannot verify that etcd receives the unit's variables. Change ExecStart to run etcd directly, then run: systemctl daemon-reload");
        }
        EtcdSettings settings = EtcdSettings.of(nextCommand, Path.of("/"));
        Optional<SourcedValue<String>> configFile = settings.get("config-file");
        if (configFile.isPresent()) {
            return Optional.of(
                    unit + " reads all its settings from " + configFile.get().value() + " ("
                            + configFile.get().source()
                            + "), so etcd ignores environment variables. Move the settings to an EnvironmentFile=, then run: systemctl daemon-reload");
        }
        // etcd refuses to start if both a flag and its variable are set (pkg/flags/flag.go).
        String flags = PLACEHOLDER_VARIABLES.keySet().stream()
                .map(EtcdSettings::flag)
                .filter(nextCommand.flags()::containsKey)
                .map(flag -> "--" + flag)
                .collect(Collectors.joining(" and "));
        if (!flags.isEmpty()) {
            return Optional.of("ExecStart of " + unit + " has " + flags
                    + ", which would conflict with the join variables. Remove these flags, or replace them with ETCD_* variables."
                    + SAFETY_NOTE + " To edit the unit: systemctl edit --full " + unit);
        }
        List<String> conflicts = new ArrayList<>();
        PLACEHOLDER_VARIABLES.forEach((name, value) -> {
            Optional<SourcedValue<String>> setting = nextCommand.variable(name);
            // Some join variables are empty, which is the same as unset.
            if (!setting.map(SourcedValue::value).orElse("").equals(value)) {
                conflicts.add(setting.map(SourcedValue::source).orElse(name + " removed by UnsetEnvironment="));
            }
        });
        if (!conflicts.isEmpty()) {
            return Optional.of(unit + " has " + String.join(" and ", conflicts) + ", which overrides " + file
                    + ". Move it to the unit or to a drop-in that sorts before etcd-agent.conf." + SAFETY_NOTE
                    + " Then run: systemctl daemon-reload");
        }
        return Stream.of("discovery-endpoints", "discovery-token")
                .flatMap(name -> settings.get(name).stream())
                .findFirst()
                .map(setting -> unit + " uses discovery (" + setting.source()
                        + "), which etcd does not accept together with a member list. Remove the discovery settings."
                        + SAFETY_NOTE + " Then run: systemctl daemon-reload");
    }
}
