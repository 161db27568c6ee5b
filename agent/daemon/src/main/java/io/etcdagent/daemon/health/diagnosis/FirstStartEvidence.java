package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.assessment.FirstStart;
import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.health.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.protocol.DiagnosisId;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** Tells a first start from a loss of data. Any sign of earlier use rules out a first start. Performs no I/O. */
final class FirstStartEvidence {

    private FirstStartEvidence() {}

    static FirstStart judge(Evidence evidence) {
        if (findOwnEntry(evidence).isPresent()) {
            return FirstStart.CONFIRMED;
        }
        return (evidence.cluster().bootstrapping() || hasTriedToBootstrap(evidence)) && hasNoHistory(evidence)
                ? FirstStart.PRESUMED
                : FirstStart.NO;
    }

    /**
     * Returns this host's entry if a quorum confirms that it has never joined. Either the name or the peer URL in the
     * settings may be the mistake, so one of them suffices, unless the other points to a second member that is down.
     */
    static Optional<Member> findOwnEntry(Evidence evidence) {
        ClusterView cluster = evidence.cluster();
        if (cluster.allMembers().stream().noneMatch(Member::hasNeverJoined)
                || cluster.quorum() != Quorum.SERVING
                || cluster.isListUnconfirmed()
                || !hasNoHistory(evidence)) {
            return Optional.empty();
        }
        String name = evidence.localConfig().orElseThrow().settings().name().value();
        List<Member> candidates = cluster.allMembers().stream()
                .filter(member -> cluster.isLocal(member)
                        || (!cluster.isServing(member)
                                && (evidence.hasLocalPeerUrl(member)
                                        || member.name().equals(name))))
                .toList();
        return candidates.stream()
                .findFirst()
                .filter(member -> candidates.size() == 1
                        && member.hasNeverJoined()
                        && !cluster.marks().has(member.id()));
    }

    /**
     * Returns whether etcd has been started on a host that knows no cluster, and that is not merely waiting to join
     * one.
     */
    private static boolean hasTriedToBootstrap(Evidence evidence) {
        boolean started = evidence.disk().filter(DiskEvidence::databaseExists).isPresent()
                || evidence.observation().unitMatches(unit -> unit.exitStatus() != 0);
        boolean joining = evidence.cluster().missingInitialPeers().isEmpty() && isSetToJoin(evidence);
        return evidence.cluster().members().isEmpty() && started && !joining;
    }

    private static boolean isSetToJoin(Evidence evidence) {
        return evidence.localConfig()
                .filter(config -> config.settings().isSetToJoin())
                .isPresent();
    }

    /**
     * Returns what a logged failure means for this host. A new cluster reports version 3.0 until all of its members
     * have started, so one of them that tries to join it instead finds it incompatible.
     */
    static DiagnosisId interpret(DiagnosisId logged, String line, Evidence evidence) {
        return line.contains(FailureCatalog.INCOMPATIBLE_CLUSTER)
                        && isSetToJoin(evidence)
                        && judge(evidence) != FirstStart.NO
                ? DiagnosisId.BOOTSTRAP_PEERS_UNREACHABLE
                : logged;
    }

    private static boolean hasNoHistory(Evidence evidence) {
        ClusterView cluster = evidence.cluster();
        Context context = evidence.context();
        return evidence.disk().filter(DiskEvidence::blank).isPresent()
                && evidence.localConfig()
                        .filter(config -> config.settings().isCertain())
                        .isPresent()
                // kubeadm adds its members one at a time, and the agent's operations create no initial member either.
                && context.preflight().pod().isEmpty()
                && context.intent() == Intent.NONE
                && Stream.of(Kind.VOLUME_NOT_MOUNTED, Kind.START_BLOCKED, Kind.STOPPED_FOR_REBUILD)
                        .noneMatch(context.preflight()::has)
                && context.rebuildSource().flatMap(RebuildSource::backup).isEmpty()
                && cluster.otherClusters().isEmpty()
                && cluster.clusterMismatch().isEmpty()
                && cluster.dataLoss().cluster().isEmpty()
                && evidence.findings().localChange().isEmpty()
                // A revision takes a log entry, unless it was restored. A restore also lists members that have never
                // joined.
                && cluster.statuses().allMatch(status -> status.revision() <= status.raftIndex())
                && evidence.log().relevantInvocation().exitReport().stream()
                        .flatMap(line -> FailureCatalog.findLogMatch(line, true).stream())
                        .noneMatch(match -> match.failure().kind() == Failure.Kind.DATA);
    }

    /** Returns the preflight, without the findings that presuppose an earlier start if this is the first one. */
    static PreflightReport relevantPreflight(Evidence evidence) {
        PreflightReport preflight = evidence.context().preflight();
        return judge(evidence) == FirstStart.NO
                ? preflight
                : preflight.excluding(Set.of(Kind.NO_DATA, Kind.WRONG_DATA, Kind.PEER_URL_MISMATCH));
    }

    /** Met if no quorum can tell whether the local cluster ID is the right one. */
    static ConditionResult unconfirmed(Evidence evidence) {
        return ConditionResult.of(
                judge(evidence) == FirstStart.PRESUMED, "The local data ends before the first election.");
    }
}
