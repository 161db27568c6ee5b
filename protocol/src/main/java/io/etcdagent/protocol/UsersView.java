package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;

/** The response to {@code GET /v1/users}. */
@Json
public record UsersView(List<UserView> users) {

    /** An etcd user and its roles. */
    @Json
    public record UserView(String name, List<String> roles) {}
}
