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
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Decides whether etcd may be started. Only proof of harm forbids a start, because a member that stays down endangers
 * the quorum. The callers differ only in how much evidence they can wait for. Performs no I/O.
 */
public final class StartSafety {

    /**
     * What etcd's log and its whole WAL show. Reading them takes up to a minute, so the agent does not wait for that
     * when it starts a member again that it has stopped.
     *
     * @param cluster the cluster that this agent knows, in which the member would start
     */
    public record Examination(ClusterView cluster, Data data, UniqueWrites uniqueWrites) {

        public static Examination of(Assessment assessment) {
            return new Examination(assessment.cluster(), assessment.data(), assessment.uniqueWrites());
        }
    }

    private StartSafety() {}

    /**
     * Judges the next start.
     *
     * @param examination empty if the data was not examined
     */
    public static StartVerdict judge(PreflightReport preflight, Optional<Examination> examination) {
        List<PreflightFinding> hazards = preflight.findings().stream()
                .filter(PreflightFinding::blocksStart)
                .toList();
        if (hazards.isEmpty() && examination.isPresent()) {
            hazards = findHazards(examination.get());
        }
        return new StartVerdict(
                hazards.isEmpty(),
                preflight.isPartial(),
                preflight.summary(hazards),
                hazards.stream()
                        .flatMap(hazard -> hazard.nextSteps().stream())
                        .distinct()
                        .toList());
    }

    /**
     * Returns whether a member that was stopped for a rebuild may come back by itself, because its cluster serves
     * anyway. That the source still responds is no such proof: it may be about to commit.
     */
    public static boolean mayReturnAfterRebuildStop(ClusterView cluster) {
        return cluster.otherClusters().isEmpty() && cluster.quorum() == Quorum.SERVING;
    }

    private static List<PreflightFinding> findHazards(Examination examination) {
        ClusterView cluster = examination.cluster();
        // The preflight of an assessment has judged this host against the successor, if there is one.
        List<PreflightFinding> hazards = new ArrayList<>(HostPreflight.checkCluster(cluster));
        if (examination.uniqueWrites().level() == UniqueWrites.Level.CERTAIN) {
            // The member could win an election, and erase the cluster's later writes.
            hazards.add(new PreflightFinding(
                    Kind.CLUSTER_ROLLED_BACK, examination.uniqueWrites().evidence(), List.of()));
        }
        if (examination.data() == Data.ROLLED_BACK
                && RemainingQuorum.of(cluster).without(cluster::isLocal).answer() == Answer.YES) {
            // The others do not need this member, which panics if the leader remembers how far it had come.
            boolean serving = cluster.localMember().filter(cluster::isServing).isPresent();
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
