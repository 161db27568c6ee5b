package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What another host must know about the source of a rebuild to tell whether it could join the new cluster.
 *
 * @param bytes the size of the database
 * @param mayShrink whether the preparation may still reduce that size
 * @param etcdVersion the version that the new cluster will run, or null if it is unknown
 * @param authentication whether authentication is enabled in the data
 * @param users the users in the data; at most 200, and those with the role root first
 */
@Json
public record SourceContents(
        long bytes, boolean mayShrink, @Nullable String etcdVersion, boolean authentication, List<UserDigest> users) {

    /**
     * A user of etcd, in a form that can only be compared.
     *
     * @param name a digest of the name
     * @param password a digest of etcd's salted hash, which is of no use for guessing the password
     * @param root whether the user has the role root
     */
    @Json
    public record UserDigest(String name, String password, boolean root) {}
}
