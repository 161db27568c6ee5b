package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A live agent, as registered in etcd.
 *
 * @param clusterKeyId the fingerprint of the agent's cluster key, or null if it has no usable key
 * @param settings the settings of the agent and its etcd that should be equal on all hosts, by name: {@link #GUARD},
 *     {@link #BACKUP_INTERVAL}, and some of etcd's flags. Null for an agent before 0.3.0
 */
@Json
public record AgentView(
        String memberId,
        String memberName,
        String host,
        String agentVersion,
        String since,
        @Nullable String clusterKeyId,
        @Nullable Map<String, String> settings) {

    /** The setting that says whether the guard is enabled: {@code on} or {@code off}. */
    public static final String GUARD = "guard";

    /** The setting for the time between backups: a duration such as {@code 1h}, or {@code off}. */
    public static final String BACKUP_INTERVAL = "backup-interval";

    public Optional<String> setting(String name) {
        return Optional.ofNullable(settings).map(values -> values.get(name));
    }
}
