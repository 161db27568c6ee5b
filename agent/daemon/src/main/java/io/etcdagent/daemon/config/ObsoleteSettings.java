package io.etcdagent.daemon.config;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** The settings and files of earlier releases. They only cause a warning, so that an upgraded agent still starts. */
final class ObsoleteSettings {

    /** What takes the place of each variable, as a sentence without its period. */
    private static final Map<String, String> REPLACEMENTS = Map.of(
            "ETCD_AGENT_HOOK_TIMEOUT",
            "The command of 'rolling-restart -- COMMAND' has no time limit",
            "ETCD_AGENT_DEFRAGMENT_WINDOW",
            "Nothing is defragmented on a schedule until you enable etcd-agent-defragment.timer",
            "ETCD_AGENT_WARN_FSYNC_LATENCY",
            "A slow disk is reported without it",
            "ETCD_AGENT_WARN_COMMIT_LATENCY",
            "A slow disk is reported without it",
            "ETCD_AGENT_WARN_LEADER_CHANGES",
            "Frequent elections are reported without it",
            "ETCD_AGENT_WARN_RAFT_LAG",
            "The gate caught-up and the alert EtcdMemberRaftLag report a lagging member");

    private ObsoleteSettings() {}

    /** Returns a warning for each file in the agent's directory under /etc that has no effect any more. */
    static List<ConfigProblem> checkFiles(Path directory) {
        List<ConfigProblem> warnings = new ArrayList<>();
        Path hooks = directory.resolve("hooks.d");
        if (Files.isDirectory(hooks)) {
            warnings.add(
                    ConfigProblem.warning(
                            hooks + " is ignored, because restart hooks were removed",
                            "Pass the work to 'rolling-restart -- COMMAND' or 'upgrade VERSION -- COMMAND', and delete the directory"));
        }
        Path key = directory.resolve("cluster.key");
        if (Files.exists(key)) {
            warnings.add(ConfigProblem.warning(key + " is ignored, because only restart hooks needed it", "Delete it"));
        }
        return warnings;
    }

    static boolean contains(String variable) {
        return REPLACEMENTS.containsKey(variable);
    }

    static ConfigProblem warning(String variable) {
        return ConfigProblem.warning(
                variable + " is ignored, because that setting was removed. " + REPLACEMENTS.get(variable),
                "Delete it from /etc/default/etcd-agent");
    }
}
