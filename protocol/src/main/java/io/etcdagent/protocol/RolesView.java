package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;

/** The roles in etcd. */
@Json
public record RolesView(List<RoleView> roles) {

    /** A role of etcd, and what it permits. */
    @Json
    public record RoleView(String name, List<PermissionView> permissions) {}

    /**
     * What a role permits.
     *
     * @param access {@code read}, {@code write} or {@code readwrite}
     * @param key the first key, in base64
     * @param rangeEnd the key after the last one, in base64: empty for the first key alone, a zero byte for no end
     */
    @Json
    public record PermissionView(String access, String key, String rangeEnd) {}
}
