package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.StartVerdict;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.cluster.view.RemainingQuorum.Answer;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Step;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Decides whether etcd may be started. Only proof of harm forbids a start, because a member that stays down endangers
 * the quorum. The callers differ only in how much evidence they can wait for. Performs no I/O.
 */
public final class StartSafety {

    /**
     * What etcd's log and its whole WAL show. Reading them takes up to a minute, so the agent skips this examination
     * when it restarts a member that it has stopped itself.
     *
     * @param cluster the cluster that this agent knows, in which the member would start
     */
    public record Examination(ClusterView cluster, Data data, boolean dataLocked, UniqueWrites uniqueWrites) {
        public static Examination of(Assessment assessment) {
            return new Examination(
                    assessment.cluster(), assessment.data(), assessment.dataLocked(), assessment.uniqueWrites());
        }
    }

    private StartSafety() {}

    /**
     * Judges the next start.
     *
     * @param examination empty for a start that completes an operation, and present for one that is requested or advised
     */
    public static StartVerdict judge(PreflightReport preflight, Optional<Examination> examination) {
        Procedure start = examination.isPresent() ? Procedure.REQUESTED_START : Procedure.START;
        List<PreflightFinding> hazards = preflight.blockers(start);
        if (hazards.isEmpty() && examination.isPresent()) {
            hazards = findHazards(examination.get());
        }
        return new StartVerdict(
                hazards.isEmpty(),
                preflight.isPartial(),
                preflight.concerning(start).summary(hazards),
                PreflightReport.steps(hazards).stream().distinct().toList());
    }

    /**
     * Returns whether a member that was stopped for a rebuild on another host may start again: only if its old cluster serves,
     * and no other cluster is seen. It is not enough that the rebuilding host still responds as a member of the old cluster,
     * because that host may be about to pass its point of no return.
     */
    public static boolean mayReturnAfterRebuildStop(ClusterView cluster) {
        return cluster.otherClusters().isEmpty() && cluster.quorum() == Quorum.SERVING;
    }

    private static List<PreflightFinding> findHazards(Examination examination) {
        ClusterView cluster = examination.cluster();
        // The preflight may have checked against a cluster that has replaced the member's own, so check its own here.
        List<PreflightFinding> hazards = new ArrayList<>(HostPreflight.checkCluster(cluster));
        if (examination.dataLocked()) {
            // etcd would wait with the file open, and keep writing to it after a defragmentation has replaced it.
            hazards.add(new PreflightFinding(
                    Kind.DATA_LOCKED,
                    "Another process has locked etcd's data, and may be about to replace the database file.",
                    List.of(Step.here("Wait until it has ended. To see how to find it", Show.CAUSE))));
        }
        if (examination.uniqueWrites().level() == UniqueWrites.Level.CERTAIN) {
            // The member could win an election, and erase the cluster's later writes.
            hazards.add(new PreflightFinding(
                    Kind.CLUSTER_ROLLED_BACK, examination.uniqueWrites().evidence(), List.of()));
        }
        if (examination.data() == Data.ROLLED_BACK
                && RemainingQuorum.of(cluster).without(cluster::isLocal).answer() == Answer.YES) {
            // The others have a quorum without this member, whose etcd panics if the leader recalls its longer log.
            boolean serving = cluster.isLocalMemberServing();
            hazards.add(new PreflightFinding(
                    Kind.MEMBER_ROLLED_BACK,
                    "This member's data was rolled back, so etcd cannot be relied on to rejoin with it.",
                    List.of(serving ? Steps.STOP_AND_RECOVER : Steps.RECOVER)));
        }
        // The preflight has judged a reported rollback, but not one whose only sign is a panic in etcd's log.
        boolean reported = cluster.localId()
                .filter(cluster.rolledBackMembers()::containsKey)
                .isPresent();
        if (examination.data() == Data.ROLLED_BACK && !reported) {
            RollbackCheck.findRisk(cluster).ifPresent(hazards::add);
        }
        return hazards;
    }
}
