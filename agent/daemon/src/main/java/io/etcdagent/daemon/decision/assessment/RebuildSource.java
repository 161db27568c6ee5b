package io.etcdagent.daemon.decision.assessment;

import io.etcdagent.daemon.etcd.model.Member;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * Data on this host from which a cluster can be rebuilt.
 *
 * @param backup the backup file, or empty for the member's own database
 * @param storedMembers the members in the member's own database, which a rebuild asks about whatever its source
 */
public record RebuildSource(Optional<Path> backup, long revision, List<Member> storedMembers) {

    public RebuildSource(Optional<Path> backup, long revision) {
        this(backup, revision, List.of());
    }
}
