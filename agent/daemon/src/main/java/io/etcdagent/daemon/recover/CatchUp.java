package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.protocol.FileSize;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Tracks a joining member's progress. It has caught up once it has applied the index that the leader had committed when
 * the member first responded. Later writes are ignored, because the wait might otherwise never end.
 */
final class CatchUp {

    /**
     * The result of one update.
     *
     * @param progressed whether the member has made progress since the previous update
     */
    record Progress(boolean done, boolean progressed, String message) {}

    private final MemberId id;
    private @Nullable Long targetIndex;
    private long appliedIndex = -1;
    private long maxBytes = -1;

    CatchUp(MemberId id) {
        this.id = id;
    }

    /**
     * Records an observation.
     *
     * @param dataBytes the size of the member's data, which is the only sign of progress while it receives a snapshot
     */
    Progress update(ClusterView cluster, long dataBytes) {
        boolean progressed = dataBytes > maxBytes;
        maxBytes = Math.max(maxBytes, dataBytes);
        String size = " (" + FileSize.format(dataBytes) + " on disk)";
        Optional<MemberStatus> localStatus =
                cluster.status(id).filter(status -> status.memberId().equals(id));
        if (localStatus.isEmpty()) {
            return new Progress(false, progressed, "not responding yet" + size);
        }
        if (targetIndex == null) {
            targetIndex = cluster.leaderCommitIndex().orElse(null);
        }
        progressed |= localStatus.get().raftAppliedIndex() > appliedIndex;
        appliedIndex = localStatus.get().raftAppliedIndex();
        return targetIndex == null
                ? new Progress(false, progressed, "applied " + appliedIndex + " entries" + size)
                : new Progress(
                        appliedIndex >= targetIndex,
                        progressed,
                        "applied " + appliedIndex + " of " + targetIndex + " entries" + size);
    }
}
