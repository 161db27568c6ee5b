package io.etcdagent.daemon.decision.nextstart;

import io.etcdagent.daemon.decision.assessment.LocalData;
import io.etcdagent.daemon.decision.nextstart.PreflightFinding.Kind;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.Mark;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.observation.cluster.Quorum;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalReader;
import io.etcdagent.datadir.wal.WalSummary;
import io.etcdagent.protocol.NextStep;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Checks that a rolled-back member does not complete a quorum. Raft keeps a committed write only because the members
 * that stored it refuse to vote for a candidate that lacks it (Raft, section 5.4.1), and this member has forgotten it.
 * The evidence comes from the agent's state file, because the rescue timer has no agent to ask.
 */
public final class RollbackCheck {

    /** Ends before the rescue timer's limit of 30 seconds. */
    private static final Duration READ_TIMEOUT = Duration.ofSeconds(20);

    private final Path stateDirectory;
    private final Time time;

    RollbackCheck(Path stateDirectory, Time time) {
        this.stateDirectory = stateDirectory;
        this.time = time;
    }

    /** Returns why the local member must not be started if it was rolled back, or empty if that would be safe. */
    public static Optional<PreflightFinding> findRisk(ClusterView cluster) {
        // With two voters, the other one has every committed write.
        boolean quorumIsUnanimous =
                cluster.members().filter(list -> list.voters().size() <= 2).isPresent();
        return cluster.quorum() == Quorum.SERVING || quorumIsUnanimous
                ? Optional.empty()
                : Optional.of(new PreflightFinding(
                        Kind.MEMBER_ROLLED_BACK,
                        "This member's data was rolled back. Without a quorum, it could help to elect a leader that lacks acknowledged writes.",
                        List.of(NextStep.diagnose())));
    }

    /** Reads the whole WAL, but only while etcd is down and no quorum is known to be serving. */
    List<PreflightFinding> check(NextStart nextStart, Path walDirectory, ClusterView cluster) {
        Optional<PreflightFinding> risk = findRisk(cluster);
        if (risk.isEmpty() || nextStart.runningSettings().isPresent()) {
            return List.of();
        }
        EtcdSettings settings = nextStart.settings();
        try {
            // The settings of a wrapper may not show the data directory.
            MemberFiles files = walDirectory.equals(settings.walDirectory().value())
                    ? MemberFiles.of(settings.dataDirectory().value(), Optional.of(walDirectory))
                    : MemberFiles.of(walDirectory, Optional.empty());
            return isBehindItsMark(files) ? List.of(risk.get()) : List.of();
        } catch (IOException | UncheckedIOException e) {
            return List.of(new PreflightFinding(
                    Kind.NOT_CHECKED,
                    "Cannot check whether etcd's data was rolled back: " + e.getMessage() + ".",
                    List.of(NextStep.diagnose())));
        }
    }

    /** A member that has caught up since its rollback is safe again, although it is still reported. */
    private boolean isBehindItsMark(MemberFiles files) throws IOException {
        PersistedState state = HighWaterMarks.load(stateDirectory);
        LocalData data = LocalData.read(files.wal());
        Mark mark = data.cluster()
                .flatMap(cluster -> data.member().map(member -> state.markOf(cluster, member)))
                .orElse(Mark.NONE);
        if (mark.equals(Mark.NONE) || isInUse(files.wal())) {
            return false;
        }
        Deadline deadline = time.after(READ_TIMEOUT);
        return mark.isBeyond(WalSummary.of(files, LockTable.system(), () -> {
            if (deadline.isExpired()) {
                throw new IOException("reading the WAL timed out after " + READ_TIMEOUT.toSeconds() + " s");
            }
        }));
    }

    /** An etcd in a container may be running although the unit does not show its process. */
    private static boolean isInUse(Path walDirectory) throws IOException {
        try (WalReader reader = WalReader.open(walDirectory, LockTable.system())) {
            return reader.isLive();
        }
    }
}
