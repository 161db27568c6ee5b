package io.etcdagent.daemon.unit;

/**
 * How an operator inspects and starts the unit on this node without the agent.
 *
 * @param unit its name in a command of systemctl
 * @param status the command that shows what the unit is doing
 * @param log the command that shows etcd's last log lines
 * @param settings the command that shows how etcd is started
 * @param start how to start etcd, as the end of a sentence
 * @param stop the command that stops etcd, whatever state the cluster is in
 */
public record ManualCommands(String unit, String status, String log, String settings, String start, String stop) {

    /** For a service of systemd. */
    public static ManualCommands systemd(String unit) {
        return new ManualCommands(
                unit,
                "systemctl status " + unit,
                "journalctl -u " + unit + " -n 50",
                "systemctl cat " + unit,
                "start it by hand: systemctl start " + unit,
                "systemctl stop " + unit);
    }
}
