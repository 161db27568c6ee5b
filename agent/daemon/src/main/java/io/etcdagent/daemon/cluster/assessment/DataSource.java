package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.protocol.SourceDetails.SourceCondition;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The database file from which a rebuild or a restore creates the new cluster.
 *
 * @param description the file and its revision, for messages
 * @param index the consistent index
 * @param members the members stored in the file
 * @param digest identifies a backup by its content; empty for the member's own data
 * @param condition what opening the file has shown, without a check of all its pages
 * @param error a sentence that explains why this host cannot restore the file now; empty if it can
 */
public record DataSource(
        String description,
        long revision,
        long index,
        List<Member> members,
        Optional<String> digest,
        SourceCondition condition,
        Optional<String> error) {

    public static DataSource unreadable(SourceCondition condition, String reason) {
        return new DataSource("no data", 0, 0, List.of(), Optional.empty(), condition, Optional.of(reason));
    }

    public DataSource withError(String reason) {
        return new DataSource(description, revision, index, members, digest, condition, Optional.of(reason));
    }

    public Set<MemberId> memberIds() {
        return members.stream().map(Member::id).collect(Collectors.toSet());
    }

    public boolean isReadable() {
        // Even an empty store has revision 1.
        return revision > 0;
    }
}
