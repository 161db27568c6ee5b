package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A live agent, as registered in etcd.
 *
 * @param settings the settings of the agent and its etcd that should be equal on all hosts, by name: {@link #GUARD},
 *     {@link #BACKUP_INTERVAL}, and some of etcd's flags
 * @param warnings the IDs of the checks that warn on its host. Null if there are none
 */
@Json
public record AgentView(
        String memberId,
        String memberName,
        String host,
        String agentVersion,
        String since,

        Map<String, String> settings,
        @Nullable List<String> warnings) {

    /** The setting that says whether the guard is enabled: {@code on} or {@code off}. */
    public static final String GUARD = "guard";

    /** The setting for the time between backups: a duration such as {@code 1h}, or {@code off}. */
    public static final String BACKUP_INTERVAL = "backup-interval";

    /** The setting that is present if the backup interval is explicitly {@code off}, and not just unset. */
    public static final String EXTERNAL_BACKUPS = "external-backups";

    public Optional<String> setting(String name) {
        return Optional.ofNullable(settings.get(name));
    }
}
