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
 * Checks whether a unit's etcd, if it were started now, would join a cluster as a file of variables says. It decides by
 * what etcd would get from the unit if a join were already in that file, and reads nothing itself.
 */
final class JoinCheck {

    /** The content to assume for the file. No member has such a name. */
    static final Map<String, String> PLACEHOLDER_VARIABLES = JoinSettings.variables("of-a-join=http://join.invalid:1");

    private static final String NO_SIDE_EFFECTS =
            " etcd ignores these settings once a member has data, so nothing else changes";

    private JoinCheck() {}

    /**
     * What prevents the join, and what to do about it, for operators; empty if nothing does.
     *
     * @param nextCommand the command and environment of the next start, with {@link #PLACEHOLDER_VARIABLES} in the file
     * @param readErrors the settings of the unit that could not be read
     */
    static Optional<String> findBlocker(
            ServiceDefinition service, Path file, EtcdCommand nextCommand, List<ConfigProblem> readErrors) {
        String unit = service.unit().value();
        // systemd uses what it has read until somebody reloads it, and that may happen while the member joins.
        if (service.reloadNeeded()) {
            return Optional.of("the files of " + unit
                    + " have changed since systemd read them, so it is not known how etcd will start. Run as root:"
                    + " systemctl daemon-reload");
        }
        if (service.environmentFiles().stream().noneMatch(entry -> entry.path().equals(file.toString()))) {
            return Optional.of(unit + " does not read " + file
                    + ", which tells etcd how to join: its drop-in etcd-agent.conf is missing or masked ('systemctl"
                    + " cat " + unit + "' shows all). Run as root: /usr/lib/etcd-agent/etcd-agent-adapt");
        }
        if (!readErrors.isEmpty()) {
            return Optional.of(readErrors.get(0).describe() + ". It could set how etcd joins");
        }
        if (!nextCommand.isEtcd()) {
            return Optional.of("ExecStart of " + unit + " runs " + nextCommand.program()
                    + ", so the agent cannot see whether etcd gets the unit's variables. Let ExecStart run etcd"
                    + " itself, then: systemctl daemon-reload");
        }
        EtcdSettings settings = EtcdSettings.of(nextCommand, Path.of("/"));
        Optional<SourcedValue<String>> configFile = settings.get("config-file");
        if (configFile.isPresent()) {
            return Optional.of(unit + " takes all its settings from "
                    + configFile.get().value() + " (" + configFile.get().source()
                    + "), and etcd ignores environment variables if it has a config file. Move the settings to an"
                    + " environment file (ETCD_NAME=…, in EnvironmentFile=), then: systemctl daemon-reload");
        }
        // etcd does not even start with both the flag and the variable (pkg/flags/flag.go).
        String flags = PLACEHOLDER_VARIABLES.keySet().stream()
                .map(EtcdSettings::flag)
                .filter(nextCommand.flags()::containsKey)
                .map(flag -> "--" + flag)
                .collect(Collectors.joining(" and "));
        if (!flags.isEmpty()) {
            return Optional.of("ExecStart of " + unit + " has " + flags
                    + ", and etcd does not start if a variable sets the same. Remove that from the command line"
                    + " (systemctl edit --full " + unit + "), or use variables instead (ETCD_…)." + NO_SIDE_EFFECTS);
        }
        List<String> conflicts = new ArrayList<>();
        PLACEHOLDER_VARIABLES.forEach((name, value) -> {
            Optional<SourcedValue<String>> setting = nextCommand.variable(name);
            if (!setting.map(SourcedValue::value).orElse("").equals(value)) {
                conflicts.add(setting.map(SourcedValue::source).orElse(name + " removed by UnsetEnvironment="));
            }
        });
        if (!conflicts.isEmpty()) {
            return Optional.of(unit + " has " + String.join(" and ", conflicts) + ", which comes after " + file
                    + " and overrides it. Set that earlier, in the unit or in a drop-in whose name sorts before"
                    + " etcd-agent.conf, then: systemctl daemon-reload." + NO_SIDE_EFFECTS);
        }
        return Stream.of("discovery-endpoints", "discovery-token")
                .flatMap(name -> settings.get(name).stream())
                .findFirst()
                .map(setting -> unit + " finds its cluster by discovery (" + setting.source()
                        + "), which etcd does not accept together with a list of members. Remove that setting, then:"
                        + " systemctl daemon-reload. etcd ignores it once a member has data");
    }
}
