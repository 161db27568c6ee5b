package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.etcd.model.Member;
import java.util.List;
import java.util.Optional;

/**
 * Data on this host from which a cluster can be rebuilt.
 *
 * @param backup the name of the backup, or empty for the member's own database
 * @param storedMembers the members in the member's own database, which a rebuild asks about whatever its source
 */
public record RebuildSource(Optional<String> backup, long revision, List<Member> storedMembers) {

    public RebuildSource(Optional<String> backup, long revision) {
        this(backup, revision, List.of());
    }
}
