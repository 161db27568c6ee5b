package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The response to {@code GET /v1/restore-preview}. It has names of keys, so it is not a part of the operation, which
 * observers can read.
 *
 * @param changes the few prefixes with the most changes, and one row for all others. Null unless a backup was compared
 * @param access how the backup's authentication differs from the present one, or null if it is the same or unknown
 * @param notCompared why the backup could not be compared with the present data
 * @param shortLeases how many leases of the backup a restore ends. Their keys count as absent from the backup
 * @param keepsLocks whether the present short leases and their keys stay, which takes a member that serves
 * @param v2Keys the top-level keys and directories of this member's v2 store, all of which are lost
 */
@Json
public record RestorePreview(
        @Nullable List<PrefixChanges> changes,
        @Nullable AccessChange access,
        @Nullable String notCompared,
        int shortLeases,
        boolean keepsLocks,
        List<String> v2Keys) {

    public static final RestorePreview NONE = new RestorePreview(null, null, null, 0, false, List.of());

    /** What a restore does to etcd's authentication. */
    public enum AccessChange implements WireEnum {
        TURNED_OFF,
        TURNED_ON,
        OTHER_USERS_OR_ROLES
    }

    /**
     * How many keys of a prefix would differ from the present ones.
     *
     * @param prefix the key itself if there is only one, or null for all other prefixes
     */
    @Json
    public record PrefixChanges(@Nullable String prefix, long vanish, long comeBack, long change) {}

    public RestorePreview withNotCompared(String reason) {
        return new RestorePreview(null, null, reason, shortLeases, keepsLocks, v2Keys);
    }

    public RestorePreview withV2Keys(List<String> keys) {
        return new RestorePreview(changes, access, notCompared, shortLeases, keepsLocks, keys);
    }
}
