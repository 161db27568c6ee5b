package io.etcdagent.daemon.host.systemd;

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

/** A snapshot of the properties of a service, as printed by {@code systemctl show} (org.freedesktop.systemd1(5)). */
record ServiceProperties(UnitName unit, Map<String, String> values) {

    /** The cgroup file system (cgroups(7)). */
    static final Path CONTROL_GROUPS = Path.of("/sys/fs/cgroup");

    /** The subdirectories for cgroup v2, v1 and hybrid mode. */
    private static final List<String> HIERARCHIES = List.of("", "systemd", "unified");

    static ServiceProperties read(Systemctl systemctl, UnitName unit, List<String> names) throws UnitException {
        try {
            return new ServiceProperties(unit, systemctl.show(unit, names));
        } catch (SystemdException e) {
            throw new UnitException("cannot read the state of " + unit + ": " + e.getMessage(), e);
        }
    }

    String get(String name) throws UnitException {
        String value = values.get(name);
        if (value == null) {
            throw new UnitException(
                    unit + " has no property " + name + " (a service unit and systemd 239 or later are required)");
        }
        return value;
    }

    /** Returns the units in a property such as Requires. systemd may omit the property if there are none. */
    List<String> listUnits(String name) {
        return SystemdUnit.splitNames(values.getOrDefault(name, ""));
    }

    /** Returns whether a job is queued or running. systemd may omit the property if there is none. */
    boolean hasJob() {
        return Systemctl.isJob(values.getOrDefault("Job", ""));
    }

    /**
     * Returns whether the service's cgroup contains any process. An inactive or failed service can still have
     * processes, after an ineffective SIGKILL or with KillMode=process.
     *
     * @param controlGroups the cgroup mount point, normally {@link #CONTROL_GROUPS}
     */
    boolean hasProcesses(Path controlGroups) throws UnitException {
        // An absolute path, or empty if the service has no cgroup.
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
                // systemd removes the cgroup when its last process exits, possibly during the walk.
                if (!Files.notExists(group)) {
                    throw new UnitException("cannot read cgroup " + group + ": " + e.getMessage(), e);
                }
            }
        }
        return false;
    }
}
