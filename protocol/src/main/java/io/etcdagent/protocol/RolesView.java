package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;

/** The response to {@code GET /v1/roles}. */
@Json
public record RolesView(List<RoleView> roles) {

    /** An etcd role and its permissions. */
    @Json
    public record RoleView(String name, List<PermissionView> permissions) {}

    /**
     * A permission on a key range.
     *
     * @param access {@code read}, {@code write} or {@code readwrite}
     * @param key the first key, base64-encoded
     * @param rangeEnd the exclusive end of the range, base64-encoded. Empty for a single key, or a zero byte for an
     *     unbounded range
     */
    @Json
    public record PermissionView(String access, String key, String rangeEnd) {}
}
