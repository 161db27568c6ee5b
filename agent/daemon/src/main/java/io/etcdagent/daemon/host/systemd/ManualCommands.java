package io.etcdagent.daemon.host.systemd;

import io.etcdagent.protocol.ShellWords;

/**
 * The commands for managing etcd without the agent, as suggested to operators in messages.
 *
 * @param unit the unit name, which is not shell-quoted
 * @param status shows the state of the unit
 * @param log shows the last lines of etcd's log
 * @param settings shows the unit's configuration
 * @param start starts etcd
 * @param stop stops etcd, without any safety checks
 */
public record ManualCommands(String unit, String status, String log, String settings, String start, String stop) {

    /** Returns the commands for a systemd service. */
    public static ManualCommands systemd(String unit) {
        String argument = ShellWords.quote(unit);
        return new ManualCommands(
                unit,
                "systemctl status " + argument,
                "journalctl -u " + argument + " -n 50",
                "systemctl cat " + argument,
                "systemctl start " + argument,
                "systemctl stop " + argument);
    }

    public String restart() {
        return "systemctl restart " + ShellWords.quote(unit);
    }

    /** Returns the systemctl command that stops or restarts etcd without waiting for the guard. */
    public String bypassingGuard(String verb) {
        return "systemctl " + verb + " --job-mode=ignore-dependencies " + ShellWords.quote(unit);
    }
}
