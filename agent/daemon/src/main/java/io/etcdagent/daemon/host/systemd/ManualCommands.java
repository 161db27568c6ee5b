package io.etcdagent.daemon.host.systemd;

import io.etcdagent.protocol.ShellWords;
import java.nio.file.Path;

/**
 * The commands for managing etcd without the agent, as suggested to operators in messages.
 *
 * @param unit the unit name, which is not shell-quoted
 * @param status shows the state of the unit
 * @param log shows the last lines of etcd's log
 * @param settings shows the unit's configuration
 * @param start starts etcd
 * @param stop stops etcd, without any safety checks, and leaves the units that require it running
 */
public record ManualCommands(String unit, String status, String log, String settings, String start, String stop) {

    /** Where kubeadm writes the manifest of etcd's static pod. */
    public static final Path MANIFEST = Path.of("/etc/kubernetes/manifests/etcd.yaml");

    /** Where the packages install the runbook. */
    public static final String RUNBOOK = "/usr/share/doc/etcd-agent/runbook.md";

    public static final String KUBEADM_GUIDE = RUNBOOK + "#use-the-agent-with-kubeadm";

    /** Has pgrep(1) select etcd's process. Other pods may run an etcd too, but not in the host's network. */
    private static final String POD_PROCESS = "-x etcd --ns 1 --nslist net";

    private static final String POD_LOG = "\"$(ls -t /var/log/pods/kube-system_etcd-*/etcd/*.log | head -n 1)\"";

    /**
     * The commands for kubeadm's static pod. They need neither crictl nor the API server. Moving the manifest away is no
     * reliable stop, because a kubelet that cannot reach its API server may ignore it.
     */
    public static final ManualCommands STATIC_POD = new ManualCommands(
            "etcd",
            "journalctl -u kubelet -n 50",
            "tail -n 50 " + POD_LOG,
            "cat " + MANIFEST,
            // A new kubelet forgets its back-off. Without etcd, the local API server hangs, and the kubelet with it.
            "systemctl stop kubelet; pkill -KILL -x kube-apiserver --ns 1 --nslist net; systemctl start kubelet",
            "systemctl stop kubelet && { pkill " + POD_PROCESS + " || true; }");

    /** Returns the commands for a systemd service. */
    public static ManualCommands systemd(String unit) {
        String argument = ShellWords.quote(unit);
        return new ManualCommands(
                unit,
                "systemctl status " + argument,
                "journalctl -u " + argument + " -n 50",
                "systemctl cat " + argument,
                "systemctl start " + argument,
                "systemctl stop " + argument + " --job-mode=ignore-requirements");
    }

    /** Returns whether etcd has no unit, so that the agent can neither stop nor start it. */
    public boolean isStaticPod() {
        return equals(STATIC_POD);
    }

    /** Returns the command that restarts etcd, without any safety checks. */
    public String restart() {
        return isStaticPod() ? "pkill " + POD_PROCESS : "systemctl restart " + ShellWords.quote(unit);
    }

    /** Returns the command that resumes an etcd that a signal has suspended. */
    public String resume() {
        return isStaticPod() ? "pkill -CONT " + POD_PROCESS : "systemctl kill -s CONT " + ShellWords.quote(unit);
    }

    /**
     * Returns the command that shows the last lines of etcd's log that match.
     *
     * @param pattern a regular expression that means the same in POSIX extended syntax and in PCRE
     */
    public String searchLog(String pattern) {
        String search = isStaticPod()
                ? "grep -ihE " + ShellWords.quote(pattern) + " $(ls -tr /var/log/pods/kube-system_etcd-*/etcd/*.log)"
                : "journalctl -u " + ShellWords.quote(unit) + " --since -1d -g " + ShellWords.quote(pattern);
        // With -n, older versions of journalctl search only the last lines of the log.
        return search + " | tail -n 20";
    }

    /** Returns the systemctl command that stops or restarts etcd without waiting for the guard. */
    public String bypassingGuard(String verb) {
        return "systemctl " + verb + " --job-mode=ignore-dependencies " + ShellWords.quote(unit);
    }
}
