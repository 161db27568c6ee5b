package io.etcdagent.daemon.unit;

import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The state of a systemd service at one moment: the properties that {@code systemctl show} prints
 * (org.freedesktop.systemd1(5)).
 */
record ServiceProperties(UnitName unit, Map<String, String> values) {

    /** The control groups, which list the processes of each service (cgroups(7)). */
    static final Path CONTROL_GROUPS = Path.of("/sys/fs/cgroup");

    /** The directories for control groups of version 2, of version 1, and of both side by side. */
    private static final List<String> HIERARCHIES = List.of("", "systemd", "unified");

    static ServiceProperties read(Systemctl systemctl, UnitName unit, List<String> names) throws UnitException {
        try {
            return new ServiceProperties(unit, systemctl.show(unit, names));
        } catch (SystemdException e) {
            throw new UnitException("the state of " + unit + " is not known: " + e.getMessage(), e);
        }
    }

    String get(String name) throws UnitException {
        String value = values.get(name);
        if (value == null) {
            throw new UnitException("'systemctl show " + unit + "' does not show " + name
                    + "; this agent needs systemd 239 or newer, and the unit must be a service");
        }
        return value;
    }

    /**
     * Whether a process of the service is left. systemd may call a service inactive or failed although it has
     * processes: after a SIGKILL without effect, and with KillMode=process. Such a service is not down.
     *
     * @param controlGroups {@link #CONTROL_GROUPS}
     */
    boolean hasProcesses(Path controlGroups) throws UnitException {
        // Starts with a slash; empty if the service has no control group.
        String name = get("ControlGroup");
        if (name.isEmpty()) {
            return false;
        }
        for (String hierarchy : HIERARCHIES) {
            Path group = controlGroups.resolve(hierarchy).resolve(name.substring(1));
            try (Stream<Path> paths = Files.walk(group)) {
                for (Path procsFile : (Iterable<Path>) paths.filter(path -> path.endsWith("cgroup.procs"))::iterator) {
                    if (!Files.readString(procsFile).isBlank()) {
                        return true;
                    }
                }
            } catch (IOException | UncheckedIOException e) {
                // systemd removes the group when its last process ends, even while it is being read.
                if (!Files.notExists(group)) {
                    throw new UnitException("the control group " + group + " cannot be read: " + e.getMessage(), e);
                }
            }
        }
        return false;
    }
}
