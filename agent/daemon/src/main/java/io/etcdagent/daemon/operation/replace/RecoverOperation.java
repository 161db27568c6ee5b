package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.data.SnapshotException;
import io.etcdagent.daemon.data.SnapshotFile.VerifiedSnapshot;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.RecoverGates.FailureCause;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.ReplacementPlan;
import io.etcdagent.daemon.operation.SafeStop;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Replaces the dead member of this node with a new one that copies its data from the others. Until the dead member is
 * removed nothing is changed, neither in the cluster nor on the disk, and any failure ends the recovery. From there on
 * it cannot be undone: {@link MemberReplacement} does the rest, and the agent continues after a restart.
 */
final class RecoverOperation extends Operation {

    /**
     * How soon after the rescue timer was armed the point of no return must be passed. Stopping etcd may take half of
     * that.
     */
    private static final Duration COMMIT_TIMEOUT = Duration.ofMinutes(3);

    /**
     * The gates that must be open before the member is removed, regardless of the lock and of why the member is dead.
     */
    private static final Set<GateId> REMOVAL_GATES =
            Set.of(GateId.CLUSTER_REACHABLE, GateId.QUORUM_WITHOUT_ME, GateId.NO_LEARNER_JOINING, GateId.ONE_LEADER);

    private final ReplacementProcedure procedure;
    private final RecoverGateCheck gateCheck;
    private final SafeStop stop;
    private final MemberReplacement replacement;
    private final MemberData memberData;
    private final OtherClusters otherClusters;
    private final RebuiltCluster rebuiltCluster;

    RecoverOperation(
            OperationRun run,
            ReplacementProcedure procedure,
            RecoverGateCheck gateCheck,
            MemberReplacement replacement,
            MemberData memberData,
            OtherClusters otherClusters,
            RebuiltCluster rebuiltCluster) {
        super(run);
        this.procedure = procedure;
        this.gateCheck = gateCheck;
        this.stop = new SafeStop(run, gateCheck);
        this.replacement = replacement;
        this.memberData = memberData;
        this.otherClusters = otherClusters;
        this.rebuiltCluster = rebuiltCluster;
    }

    @Override
    protected boolean acknowledge() {
        return replacement.acknowledge();
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        if (run.checkpoint().isCommittedReplacement()) {
            return resume();
        }
        Optional<MemberList> previousCluster = Optional.empty();
        try {
            previousCluster = followRebuiltCluster();
            stop.acquireLock();
            stop.awaitGates();
            ClusterView cluster = deps.cluster();
            Optional<String> warning = previousCluster.isPresent() || rebuiltCluster.isLocalNodeExcluded(cluster)
                    ? rebuiltCluster.newerDataWarning(cluster)
                    : Optional.empty();
            warning.ifPresent(run::reportProgress);
            takeSnapshot();
            writeOrReuseRecord();
            if (!run.wasKeptDown()) {
                // Not armed if somebody stopped etcd on purpose, because the timer would start it if this agent died.
                stop.armRescueTimer(COMMIT_TIMEOUT);
            }
            run.recordInvocationId();
            run.enterPhase(Phase.STOP, "making sure that the dead etcd stays down");
            stop.recheck();
            stopEtcd();
            ReplacementPlan plan = plan();
            // If the member was alive after all, it has just been stopped, so the gates are checked again.
            stop.recheckAndCommit();
            OperationResult result = replacement.start(plan);
            return warning.map(result::withDetail).orElse(result);
        } catch (OperationAbortedException e) {
            OperationResult result = procedure.undo(run, e);
            stop.releaseLock();
            if (!result.unfinished()) {
                // Otherwise crash recovery still has to remove the record from the rebuilt cluster.
                previousCluster.ifPresent(otherClusters::moveTo);
            }
            return result;
        } finally {
            stop.releaseLock();
        }
    }

    // ---- before anything is changed ----

    /**
     * If this node's cluster was rebuilt, checks the gates in the new one, and only then moves the agent there.
     *
     * @return the cluster to go back to if the recovery ends without a change; empty if the agent was not moved
     */
    private Optional<MemberList> followRebuiltCluster() throws OperationAbortedException {

        Optional<MemberList> rebuilt = otherClusters.findRebuiltCluster();
        if (rebuilt.isEmpty()) {
            return Optional.empty();
        }
        ClusterView preview = otherClusters.preview(rebuilt.get());
        FailureCause cause = rebuiltCluster.failureCause(preview);
        List<GateView> failedGates = Gate.failed(gateCheck.beforeJoining(run.request(), preview, cause));
        if (!failedGates.isEmpty()) {
            throw OperationAbortedException.refused(
                    run.nothingDone() + ": blocked by " + Gate.summary(failedGates), failedGates);
        }
        Optional<MemberList> previous = deps.cluster().members();
        gateCheck.setFailureCause(cause);
        run.reportProgress("joining cluster " + rebuilt.get().clusterId().hex());
        otherClusters.moveTo(rebuilt.get());
        procedure.localNode().ifPresent(node -> run.setMember(node.cluster(), node.member()));
        return previous;
    }

    /** Takes a snapshot of a healthy follower if there is one, because the leader has enough to do. */
    private void takeSnapshot() throws OperationAbortedException {
        run.enterPhase(Phase.SNAPSHOT, "taking a snapshot of a healthy member");
        ClusterView cluster = deps.cluster();
        MemberObservation source = cluster.observations().stream()
                .filter(observation -> !observation.member().learner() && cluster.isHealthy(observation.member()))
                .min(Comparator.comparing(MemberObservation::isLeader))
                .orElseThrow(() -> OperationAbortedException.failed(
                        "there is no healthy member to take a snapshot from; nothing was changed"));
        String label = source.member().label();
        try {
            VerifiedSnapshot snapshot = memberData.takeSnapshot(
                    deps.connections().get(source.endpoint().orElseThrow()), run.id(), run.events()::recordHeartbeat);
            run.reportProgress("the snapshot of " + label + ", " + FileSize.format(snapshot.bytes()) + ", SHA-256 "
                    + snapshot.sha256() + ", is verified and saved: " + snapshot.path());
        } catch (SnapshotException e) {
            throw OperationAbortedException.failed(
                    "no snapshot of " + label + " could be taken, so nothing was changed: " + e.getMessage());
        }
    }

    /** If an earlier operation left a record of this member, that record stays until the point of no return. */
    private void writeOrReuseRecord() throws OperationAbortedException {
        Optional<Disruption> existing;
        try {
            existing = run.findRecord();
        } catch (CoordinationException e) {
            throw OperationAbortedException.failed(e.getMessage() + "; nothing was changed");
        }
        if (existing.isPresent()) {
            run.enterPhase(
                    Phase.RECORD,
                    "reusing the disruption record of this member: "
                            + existing.get().describe());
        } else {
            stop.writeRecord();
        }
    }

    private void stopEtcd() throws OperationAbortedException {
        try {
            deps.unit().stop(SafeStop.STOP_TIMEOUT);
        } catch (UnitException e) {
            throw OperationAbortedException.failed(
                    "the dead etcd could not be stopped; nothing was changed: " + e.getMessage());
        }
    }

    private ReplacementPlan plan() throws OperationAbortedException {
        ClusterView cluster = deps.cluster();
        Optional<ConfiguredMember> configured = deps.configured().get();
        if (configured.isEmpty() || cluster.members().isEmpty()) {
            throw OperationAbortedException.failed(
                    "it is no longer known which member to replace; nothing was changed");
        }
        return new ReplacementContext(configured.get(), cluster).plan();
    }

    // ---- after a restart of the agent ----

    /** Continues past the point of no return, where an earlier process of this agent, or an earlier attempt, ended. */
    private OperationResult resume() throws InterruptedException {
        Phase phase = run.checkpoint().phase();
        run.events().enterPhase(phase, "resuming the replacement in phase " + phase.wireName());
        Optional.ofNullable(run.checkpoint().replacement())
                .flatMap(ReplacementPlan::added)
                .ifPresent(run::setMember);
        try {
            if (run.findRecord().isPresent()) {
                run.takeOverRecord();
            } else {
                stop.restoreRecord();
            }
        } catch (CoordinationException | OperationAbortedException e) {
            return OperationResult.unfinished(
                    "the replacement waits for its disruption record: " + e.getMessage(), List.of());
        }
        Optional<OperationResult> blocked = phase == Phase.REMOVE ? recheckRemoval() : Optional.empty();
        return blocked.isPresent() ? blocked.get() : replacement.resume();
    }

    /**
     * Checks again whether the dead member can be removed. Much can have changed since that was decided: somebody may
     * have brought the member back by hand, or another one may be unhealthy now. As long as the member is on the list,
     * nothing is lost by keeping it.
     *
     * @return how the recovery ends for now; empty if it can continue
     */
    private Optional<OperationResult> recheckRemoval() {
        ClusterView cluster = deps.cluster();
        if (cluster.members().isEmpty() || cluster.isListStale()) {
            // Without a confirmed member list, the member might seem to be removed already.
            return Optional.of(OperationResult.unfinished(
                    "the removal waits for a member list that a quorum confirms; this agent keeps trying", List.of()));
        }
        Optional<Member> dead = replacement.plan().removed().flatMap(cluster::find);
        if (dead.isEmpty()) {
            return Optional.empty();
        }
        String label = dead.get().label();
        // This counts even if its disk is known to have been rolled back, because the good disk may have been restored
        // since.
        if (cluster.isServing(dead.get())) {
            String message = label + " is healthy again, because somebody started it; it is not replaced";
            try {
                procedure.cleanUp(run.checkpoint());
                return Optional.of(OperationResult.of(OperationState.FAILED, message));
            } catch (CoordinationException | OperationStoreException e) {
                return Optional.of(
                        OperationResult.unfinished(message + "; cleanup failed: " + e.getMessage(), List.of()));
            }
        }
        List<GateView> failedGates = Gate.failed(gateCheck.dryRun(run.request())).stream()
                .filter(gate -> REMOVAL_GATES.stream().anyMatch(gate::is))
                .toList();
        return failedGates.isEmpty()
                ? Optional.empty()
                : Optional.of(OperationResult.unfinished(
                        "the removal of " + label + " is blocked by " + Gate.summary(failedGates)
                                + "; this agent continues when that is fixed",
                        failedGates));
    }

    // ---- dry run ----

    /** Checks the gates, and reports what a recovery would do to this cluster. */
    @Override
    protected OperationResult dryRun() {
        run.events().enterPhase(Phase.CHECK, "checking the gates for a dry run");
        Optional<MemberList> rebuilt = otherClusters.findRebuiltCluster();
        List<GateView> gates;
        ClusterView cluster;
        if (rebuilt.isPresent()) {
            cluster = otherClusters.preview(rebuilt.get());
            run.reportProgress("would join the rebuilt cluster "
                    + rebuilt.get().clusterId().hex());
            gates = gateCheck.beforeJoining(run.request(), cluster, rebuiltCluster.failureCause(cluster));
        } else {
            gates = gateCheck.dryRun(run.request());
            cluster = deps.cluster();
        }
        deps.configured()
                .get()
                .filter(configured -> cluster.members().isPresent())
                .ifPresent(configured -> reportPlan(new ReplacementContext(configured, cluster)));
        return dryRunResult(gates);
    }

    private void reportPlan(ReplacementContext context) {
        OperationEvents events = run.events();
        ReplacementPlan plan = context.plan();
        plan.removed()
                .ifPresent(dead -> events.enterPhase(
                        Phase.REMOVE,
                        "would remove member " + dead.hex() + " from the cluster; from here on there is no way back"));
        events.enterPhase(Phase.MOVE_ASIDE, "would move its data aside; nothing is deleted");
        events.enterPhase(
                Phase.ADD,
                plan.added()
                        .map(memberId ->
                                "would join as member " + memberId.hex() + ", which was added but never joined")
                        .orElseGet(() -> "would add " + context.configured().name() + " as a new "
                                + (context.supportsLearners()
                                        ? "learner"
                                        : "voter, because this version of etcd has no learners")));
        List<Member> downVoters = context.votersBlockingAdd(plan);
        if (!downVoters.isEmpty()) {
            events.reportProgress(
                    "etcd before 3.5.30 and 3.6.11 adds no member while a voter is down; the recovery would then wait for "
                            + downVoters.stream().map(Member::label).collect(Collectors.joining(", ")));
        }
        events.enterPhase(Phase.START, "would start etcd without data, to join: " + context.initialCluster());
        if (context.supportsLearners()) {
            events.enterPhase(
                    Phase.PROMOTE,
                    plan.staysLearner()
                            ? "would leave it a learner, as the dead member was"
                            : "would promote it to a voter");
        }
    }
}
