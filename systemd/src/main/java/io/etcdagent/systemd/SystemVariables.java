package io.etcdagent.systemd;

import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * The variables that a service gets without assigning them (systemd.exec(5), "Environment Variables in Spawned
 * Processes"). Those of {@code Environment=} and {@code EnvironmentFile=} override them.
 *
 * @param known the values by name
 * @param unknown the names whose values only the start decides, or which only the service manager knows
 */
public record SystemVariables(Map<String, String> known, Set<String> unknown) {

    /** These differ with each start, or with the version of systemd. */
    private static final Set<String> UNPREDICTABLE = Set.of(
            "FDSTORE",
            "HOME",
            "INVOCATION_ID",
            "JOURNAL_STREAM",
            "LISTEN_FDNAMES",
            "LISTEN_FDS",
            "LISTEN_PID",
            "LOGNAME",
            "MEMORY_PRESSURE_WATCH",
            "MEMORY_PRESSURE_WRITE",
            "NOTIFY_SOCKET",
            "PIDFILE",
            "SHELL",
            "SYSTEMD_EXEC_PID",
            "TERM",
            "TMPDIR",
            "USER",
            "WATCHDOG_PID",
            "WATCHDOG_USEC");

    /** The parent of each kind of directory that systemd creates for a service. */
    private static final Map<String, String> DIRECTORIES = Map.of(
            "Runtime",
            "/run/",
            "State",
            "/var/lib/",
            "Cache",
            "/var/cache/",
            "Logs",
            "/var/log/",
            "Configuration",
            "/etc/");

    private static final List<String> CREDENTIALS = List.of(
            "LoadCredential", "LoadCredentialEncrypted", "SetCredential", "SetCredentialEncrypted", "ImportCredential");

    /**
     * Derives the variables of a service.
     *
     * @param managerEnvironment the assignments of {@code DefaultEnvironment=} and {@code systemctl set-environment}
     * @param account that of {@code User=}, if it was looked up
     */
    static SystemVariables of(BusProperties service, List<String> managerEnvironment, Optional<Account> account) {
        Map<String, String> known = new TreeMap<>();
        managerEnvironment.stream()
                .map(assignment -> assignment.split("=", 2))
                .filter(parts -> parts.length == 2 && !UNPREDICTABLE.contains(parts[0]))
                .forEach(parts -> known.put(parts[0], parts[1]));
        DIRECTORIES.forEach((kind, parent) -> {
            List<String> names = service.texts(kind + "Directory");
            if (!names.isEmpty()) {
                known.put(
                        kind.toUpperCase(Locale.ROOT) + "_DIRECTORY",
                        names.stream().map(name -> parent + name).collect(Collectors.joining(":")));
            }
        });
        if (CREDENTIALS.stream().anyMatch(name -> !service.texts(name).isEmpty())) {
            known.put("CREDENTIALS_DIRECTORY", "/run/credentials/" + service.text("Id"));
        }
        if (!service.text("LogNamespace").isEmpty()) {
            known.put("LOG_NAMESPACE", service.text("LogNamespace"));
        }
        if (!service.texts("ExecSearchPath").isEmpty()) {
            known.put("PATH", String.join(":", service.texts("ExecSearchPath")));
        }
        account.ifPresent(user -> known.put("USER", user.name()));
        // systemd 255 also reports false if this is not set, which leaves the two unknown.
        account.filter(user -> !Boolean.FALSE.equals(service.values().get("SetLoginEnvironment")))
                .ifPresent(user -> {
                    known.put("LOGNAME", user.name());
                    if (!List.of("", "/").contains(user.home())) {
                        known.put("HOME", Path.of(user.home()).toString());
                    }
                });
        Set<String> unknown = new TreeSet<>(UNPREDICTABLE);
        unknown.removeAll(known.keySet());
        // These come from the environment of process 1, which only root can read.
        unknown.addAll(service.texts("PassEnvironment"));
        known.keySet().removeAll(unknown);
        return new SystemVariables(known, unknown);
    }
}
