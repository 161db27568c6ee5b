package io.etcdagent.daemon.discovery;

import io.etcdagent.daemon.discovery.ConfigWarnings.ConfigProblem;
import java.util.List;
import java.util.Optional;

/**
 * How etcd will be started the next time, as its unit and the files that the unit names say now.
 *
 * @param unit the name of the unit, for messages
 * @param command etcd's own command line, or that of a wrapper whose effect the agent cannot see
 * @param configFile empty if etcd has none, or if it cannot be read
 * @param running the settings of the running process; empty if there is none, or if it is not visible
 * @param launcher the command that runs a program as the unit's user; empty if this process can do that by itself
 * @param reloadNeeded whether the unit's files have changed since systemd read them
 * @param errors the problems that will keep etcd from starting, such as a missing environment file
 * @param unreadable the files with settings that systemd can read but the agent cannot
 */
public record NextStart(
        String unit,
        EtcdCommand command,
        EtcdSettings settings,
        Optional<ConfigFile> configFile,
        Optional<EtcdSettings> running,
        List<String> launcher,
        boolean reloadNeeded,
        List<ConfigProblem> errors,
        List<ConfigProblem> unreadable) {

    /** Whether {@link #settings} are certainly all the settings that etcd will get. */
    public boolean isComplete() {
        return command.isEtcd() && errors.isEmpty() && unreadable.isEmpty();
    }
}
