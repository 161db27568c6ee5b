package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.ClientConnection;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * A systemd service during its stop.
 *
 * @param threadsFile lists the threads of its control group, which include those of an etcd that a script has started
 */
record StoppingService(UnitName unit, Systemctl systemctl, Path threadsFile) implements StoppingEtcd {

    /** Finds the control group in version 2 of the hierarchy, the only one by which the kernel identifies a socket. */
    static StoppingService find(UnitName unit, Systemctl systemctl, Path controlGroups) throws UnitException {
        String group =
                ServiceProperties.read(systemctl, unit, List.of("ControlGroup")).get("ControlGroup");
        return Stream.of(controlGroups, controlGroups.resolve("unified"))
                .map(hierarchy -> Path.of(hierarchy.toString(), group, "cgroup.threads"))
                .filter(file -> !group.isEmpty() && Files.exists(file))
                .findFirst()
                .map(file -> new StoppingService(unit, systemctl, file))
                .orElseThrow(() -> new UnitException(unit + " has no control group of version 2"));
    }

    @Override
    public Optional<List<ClientConnection>> listConnections() throws UnitException {
        try {
            return systemctl.listConnections(unit);
        } catch (SystemdException e) {
            throw new UnitException(e);
        }
    }

    /** A thread that cannot be read counts as busy. If it has merely ended, the next call no longer meets it. */
    @Override
    public boolean isIdle() {
        try {
            for (String thread : Files.readAllLines(threadsFile)) {
                String stat =
                        Files.readString(Path.of("/proc", thread, "task", thread, "stat"), StandardCharsets.ISO_8859_1);
                // The state follows the name, which may itself contain a parenthesis (proc(5)).
                if (!stat.startsWith(") S", stat.lastIndexOf(')'))) {
                    return false;
                }
            }
            return true;
        } catch (IOException e) {
            // The control group goes with its last process.
            return Files.notExists(threadsFile);
        }
    }

    @Override
    public void closeConnections() throws UnitException {
        try {
            systemctl.closeConnections(unit);
        } catch (SystemdException e) {
            throw new UnitException(e);
        }
    }
}
