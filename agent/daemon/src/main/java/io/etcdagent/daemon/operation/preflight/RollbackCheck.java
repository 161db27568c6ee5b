package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.assessment.CachedWalReader;
import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HighWaterMarks;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Marks;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.cluster.view.Rollback;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks that a rolled-back member does not complete a quorum. Raft keeps a committed write only because the members
 * that stored it refuse to vote for a candidate that lacks it (Raft, section 5.4.1), and this member has forgotten it.
 * The evidence comes both from the health check, because a full disk keeps the agent from saving it, and from the
 * agent's state file, because the rescue timer has no agent to ask.
 */
final class RollbackCheck {

    /** The timeout for reading the WAL, which ends before the rescue timer's limit of 30 seconds. */
    private static final Duration READ_TIMEOUT = Duration.ofSeconds(20);

    private static final Logger log = LoggerFactory.getLogger(RollbackCheck.class);

    private final StateFile<PersistedState> stateFile;
    private final CachedWalReader walReader;

    RollbackCheck(Path stateDirectory, CachedWalReader walReader) {
        this.stateFile = HighWaterMarks.stateFile(stateDirectory);
        this.walReader = walReader;
    }

    /** Returns why the local member must not be started if it was rolled back, or empty if that would be safe. */
    static Optional<PreflightFinding> findRisk(ClusterView cluster) {
        return !cluster.couldElectLeaderWithoutWrites()
                ? Optional.empty()
                : Optional.of(new PreflightFinding(
                        Kind.MEMBER_ROLLED_BACK,
                        "This member's data was rolled back. Without a quorum, it could help to elect a leader that lacks acknowledged writes.",
                        List.of(Step.FIND_CAUSE)));
    }

    /**
     * Checks a stopped member. One that is reported as rolled back passes only if its WAL shows that it has caught up.
     * Any other passes unless its WAL ends before a mark. Reads the whole WAL, but only if no quorum is known to be
     * serving.
     *
     * @param files empty if the WAL was not found or cannot be opened
     */
    List<PreflightFinding> check(Optional<MemberFiles> files, ClusterView cluster) {
        PreflightFinding risk = findRisk(cluster).orElse(null);
        if (risk == null) {
            return List.of();
        }
        LocalData data = files.map(found -> LocalData.read(found.wal())).orElse(LocalData.NONE);
        MemberId member = data.member().or(cluster::localId).orElse(null);
        // The data that a rebuild has installed belongs to a new cluster.
        if (member == null || data.isForeignTo(cluster)) {
            return List.of();
        }
        Saved saved = load(data.cluster().or(() -> cluster.clusterId()), member);
        boolean reported = cluster.rolledBackMembers().containsKey(member) || saved.reported();
        Marks marks = cluster.marks().merge(saved.marks());
        Optional<Mark> end = Optional.empty();
        List<PreflightFinding> notes = List.of();
        try {
            if (files.isPresent() && walReader.isInUse(files.get().wal())) {
                return List.of();
            }
            if (files.isPresent() && marks.has(member)) {
                end = Mark.endOf(walReader.read(files.get(), READ_TIMEOUT));
            }
        } catch (IOException e) {
            notes = List.of(new PreflightFinding(
                    Kind.NOT_CHECKED,
                    "Cannot compare etcd's WAL with its high-water mark: " + e.getMessage() + ".",
                    List.of(Step.FIND_CAUSE)));
        }
        return switch (Rollback.judge(member, end, marks).verdict()) {
            case NO -> List.of();
            case CLAIMED, PROVEN -> List.of(risk);
            case UNKNOWN -> reported ? List.of(risk) : notes;
        };
    }

    /** What the agent has saved about a member. */
    private record Saved(Marks marks, boolean reported) {
        static final Saved NONE = new Saved(Marks.NONE, false);
    }

    /** Returns the saved state if it is readable and belongs to the cluster. */
    private Saved load(Optional<ClusterId> cluster, MemberId member) {
        try {
            return stateFile
                    .peek(state -> cluster.map(ClusterId::hex).equals(Optional.of(state.clusterId()))
                            ? new Saved(state.marks(), state.reportsRollbackOf(member))
                            : Saved.NONE)
                    .orElse(Saved.NONE);
        } catch (IOException e) {
            log.warn("{}", e.getMessage());
            return Saved.NONE;
        }
    }
}
