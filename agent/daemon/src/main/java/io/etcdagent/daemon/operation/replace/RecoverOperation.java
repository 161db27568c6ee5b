package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.decision.advice.Steps;
import io.etcdagent.daemon.decision.assessment.ConfiguredMember;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.keyspace.SnapshotException;
import io.etcdagent.daemon.etcd.keyspace.SnapshotFile.VerifiedSnapshot;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.ReplacementPlan;
import io.etcdagent.daemon.operation.SafeStop;
import io.etcdagent.daemon.operation.replace.MemberReplacement.RetryLaterException;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Replaces the dead local member with a new one that copies its data from the other members. Until the dead member is
 * removed, neither the cluster nor the disk is changed, and any failure aborts the recovery. {@link MemberReplacement}
 * performs the remaining steps, which cannot be undone and are resumed after an agent restart.
 */
final class RecoverOperation extends Operation implements MemberReplacement.Extension {

    /**
     * The maximum time from arming the rescue timer to the point of no return. Stopping etcd may take half of this
     * time.
     */
    private static final Duration COMMIT_TIMEOUT = Duration.ofMinutes(3);

    /** The gates that must pass before a removal is resumed. They depend on neither the lock nor the diagnosis. */
    private static final Set<GateId> REMOVAL_GATES =
            Set.of(GateId.CLUSTER_REACHABLE, GateId.QUORUM_AFTER_STOP, GateId.NO_LEARNER_JOINING, GateId.ONE_LEADER);

    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final EtcdConnections connections;
    private final MemberLifecycle lifecycle;
    private final ReplacementProcedure procedure;
    private final RecoverGateCheck gateCheck;
    private final SafeStop stop;
    private final MemberReplacement replacement;
    private final MemberData memberData;

    RecoverOperation(
            OperationRun run,
            LocalEtcd localEtcd,
            ClusterObserver observer,
            EtcdConnections connections,
            MemberLifecycle lifecycle,
            ReplacementProcedure procedure,
            RecoverGateCheck gateCheck,
            EtcdFailover etcd,
            MemberData memberData,
            StagingEtcd stagingEtcd) {
        super(run);
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.connections = connections;
        this.lifecycle = lifecycle;
        this.procedure = procedure;
        this.gateCheck = gateCheck;
        this.stop = lifecycle.newStop(run, gateCheck);
        this.replacement = new MemberReplacement(
                run, localEtcd, observer, connections, lifecycle, etcd, memberData, stagingEtcd, this);
        this.memberData = memberData;
    }

    @Override
    protected boolean acknowledge() {
        return replacement.acknowledge();
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        if (run.checkpoint().isCommittedMembershipChange()) {
            return resume();
        }
        try {
            stop.acquireLock();
            stop.awaitGates();
            blockStartIfEmpty();
            takeSnapshot();
            writeOrReuseRecord();
            if (!run.mustStayStopped()) {
                // If etcd was stopped deliberately, the timer must not start it if the agent crashes.
                stop.armRescueTimer(COMMIT_TIMEOUT);
            }
            run.recordInvocationId();
            run.enterPhase(Phase.STOP, "ensuring that etcd is stopped");
            stop.recheck();
            stopEtcd();
            gateCheck.compareStoppedData(run);
            ReplacementPlan plan = plan();
            // Check again, because the stop affects the cluster if the member was actually running.
            stop.recheckAndCommit();
            return replacement.start(plan);
        } catch (OperationAbortedException e) {
            memberData.removeStartInhibitor(run.id());
            return procedure.undo(run, e);
        } finally {
            stop.releaseLock();
        }
    }

    // ---- before the point of no return ----

    /**
     * Creates the start inhibitor early, because the snapshot can take minutes and a reboot would start etcd without
     * data.
     */
    private void blockStartIfEmpty() throws OperationAbortedException {
        try {
            replacement.blockStartIfEmpty();
        } catch (IOException e) {
            throw OperationAbortedException.failed("Cannot block etcd from starting", e);
        }
    }

    /** Takes a snapshot of a healthy voter, preferring a follower to avoid load on the leader. */
    private void takeSnapshot() throws OperationAbortedException {
        run.enterPhase(Phase.SNAPSHOT, "taking a snapshot of a healthy member");
        ClusterView cluster = observer.observeCluster();
        MemberObservation source = cluster.observations().stream()
                .filter(observation -> !observation.member().learner() && cluster.isHealthy(observation.member()))
                .min(Comparator.comparing(MemberObservation::isLeader))
                .orElseThrow(() -> OperationAbortedException.failed("No healthy member is available for a snapshot."));
        String label = source.member().label();
        ProgressReporter reporter = new ProgressReporter(run);
        try {
            VerifiedSnapshot snapshot = memberData.takeSnapshot(
                    connections.get(source.endpoint().orElseThrow()), run.id(), run.time(), progress -> {
                        run.events().recordHeartbeat();
                        reporter.reportIfDue(() -> "received " + progress.describe());
                    });
            run.reportProgress("saved and verified a snapshot of " + label + " (" + FileSize.format(snapshot.bytes())
                    + ", SHA-256 " + snapshot.sha256() + "): " + snapshot.path());
        } catch (SnapshotException e) {
            throw OperationAbortedException.failed("Cannot take a snapshot of " + label, e);
        }
    }

    /**
     * Writes the disruption record. An existing record of this member is left unchanged until the point of no return.
     */
    private void writeOrReuseRecord() throws OperationAbortedException {
        Optional<Disruption> existingRecord;
        try {
            existingRecord = run.findRecord();
        } catch (CoordinationException e) {
            throw OperationAbortedException.failed(e);
        }
        if (existingRecord.isPresent()) {
            run.enterPhase(
                    Phase.RECORD,
                    "reusing the disruption record of this member: "
                            + existingRecord.get().describe());
        } else {
            stop.writeRecord();
        }
    }

    private void stopEtcd() throws OperationAbortedException, InterruptedException {
        try {
            lifecycle.stopEtcd();
        } catch (UnitException e) {
            throw OperationAbortedException.failed("Cannot stop etcd", e);
        }
    }

    private ReplacementPlan plan() throws OperationAbortedException {
        ClusterView cluster = observer.observeCluster();
        Optional<ConfiguredMember> configuredMember = localEtcd.configuredMember();
        if (configuredMember.isEmpty() || cluster.members().isEmpty()) {
            throw OperationAbortedException.failed("Cannot determine which member to replace.");
        }
        return new ReplacementContext(configuredMember.get(), cluster).plan();
    }

    // ---- after the point of no return ----

    @Override
    public void beforeAdd(ReplacementContext context) throws RetryLaterException {
        Optional<String> conflict = context.findConflict();
        if (conflict.isPresent()) {
            throw new RetryLaterException(conflict.get());
        }
    }

    /**
     * Releases the disruption record until the other voters are healthy or removed, because the record would block
     * their recovery. This is safe: this node has no member, and the gates prevent any stop while a voter is down.
     */
    @Override
    public OperationResult onAddRefused(List<Member> downVoters) throws RetryLaterException {
        run.timerRenewal().disarm();
        try {
            run.removeRecord();
        } catch (CoordinationException e) {
            throw new RetryLaterException("Cannot remove the disruption record", e);
        }
        return OperationResult.unfinished(describeSuspension(run.id(), downVoters));
    }

    static Notice describeSuspension(String operationId, List<Member> downVoters) {
        String labels = Member.labels(downVoters);
        return Notice.of("Recovery " + operationId + " is suspended while another voter is down: " + labels + ".")
                .withDetail("The dead member was removed, but etcd refuses to add the new one.")
                .withDetail("The agent resumes the recovery once all other voters are healthy or removed.");
    }

    /** Ends a recovery that has removed the dead member but cannot add a new one. The recovery can be run again. */
    @Override
    public OperationResult undo(String cause, ClusterView cluster, Optional<Member> learner)
            throws InterruptedException {
        boolean deadMemberListed =
                replacement.plan().removed().flatMap(cluster::find).isPresent();
        if (deadMemberListed && run.checkpoint().phase() == Phase.REMOVE) {
            return replacement.unfinishedResult(cause);
        }
        try {
            if (learner.isPresent()) {
                replacement.removeLearner(learner.get());
            }
            run.timerRenewal().disarm();
            run.removeRecord();
        } catch (RetryLaterException | CoordinationException e) {
            return replacement.unfinishedResult(cause).withDetail("Cannot clean up: " + e.getMessage());
        }
        if (deadMemberListed) {
            // etcd is left as it is, because that member may be serving.
            return run.fail(Notice.of("Recovery failed.")
                    .withDetail("The removed member is listed again, so the cluster was rolled back or forked."));
        }
        Notice notice =
                Notice.of("Recovery failed, and this host has no member.").withDetail(cause);
        try {
            DataDirectory data = memberData.directory();
            replacement.stopAndBlockStart(data, "Recovery " + run.id() + " failed, so this host has no member.");
            data.deleteStaging();
        } catch (RetryLaterException | IOException e) {
            // A failing disk is a likely cause of the failure, so a cleanup error must not prevent the recovery from
            // ending.
            notice = notice.withDetail("Cannot clean up this host: " + e.getMessage());
        }
        return run.fail(
                notice.withDetail(observer.observeCluster().failureTolerance().describe())
                        .withNext(Steps.RECOVER.withPurpose("After fixing the cause")));
    }

    @Override
    public String describeOutcome() {
        return run.node().label() + " has replaced "
                + replacement.plan().removed().map(id -> "member " + id.hex()).orElse("a previously removed member");
    }

    @Override
    public OperationResult beforeCleanup(OperationResult result, boolean dataMatches) {
        return result.withDetail("A snapshot was saved before the recovery: " + memberData.snapshotPath(run.id()));
    }

    // ---- resuming ----

    /** Resumes a recovery that a failure or an agent restart interrupted after its point of no return. */
    private OperationResult resume() throws InterruptedException {
        Phase phase = run.checkpoint().phase();
        run.events().enterPhase(phase, "resuming the replacement in phase " + phase.wireName());
        Optional<OperationResult> blockedResult =
                replacement.restoreRecord(stop).or(() -> phase == Phase.REMOVE ? recheckRemoval() : Optional.empty());
        return blockedResult.isPresent() ? blockedResult.get() : replacement.resume();
    }

    /**
     * Checks again whether the dead member can be removed. It may have been repaired manually in the meantime, or
     * another member may have become unhealthy. Postponing the removal is safe.
     *
     * @return the result of this attempt, or empty if the recovery can continue
     */
    private Optional<OperationResult> recheckRemoval() {
        ClusterView cluster = observer.observeCluster();
        if (cluster.members().isEmpty() || cluster.isListStale()) {
            // An unconfirmed list could wrongly suggest that the member was already removed.
            return Optional.of(unfinishedResult("Cannot read the member list without a quorum."));
        }
        Optional<Member> deadMember = replacement.plan().removed().flatMap(cluster::find);
        if (deadMember.isEmpty()) {
            return Optional.empty();
        }
        String label = deadMember.get().label();
        // This check also applies to a member that was rolled back, because its original disk may have been reattached.
        if (cluster.isServing(deadMember.get())) {
            OperationResult result = OperationResult.of(
                    OperationState.FAILED,
                    "Recovery abandoned: " + label + " was started externally and is healthy again.");
            try {
                procedure.cleanUp(run.checkpoint());
                return Optional.of(result);
            } catch (CoordinationException | OperationStoreException e) {
                return Optional.of(result.withPendingCleanup("Cleanup failed: " + e.getMessage()));
            }
        }
        List<GateView> failedGates = Gate.failed(gateCheck.dryRun(run.request())).stream()
                .filter(gate -> REMOVAL_GATES.stream().anyMatch(gate::is))
                .toList();
        return failedGates.isEmpty()
                ? Optional.empty()
                : Optional.of(unfinishedResult("Cannot remove " + label + " until the gates pass.")
                        .withGates(failedGates));
    }

    private static OperationResult unfinishedResult(String cause) {
        return OperationResult.unfinished(
                Notice.of("Recovery is not finished. The agent keeps retrying.").withDetail(cause));
    }

    // ---- dry run ----

    /** Checks the gates and reports the planned steps. */
    @Override
    protected OperationResult dryRun() {
        enterDryRun();
        List<GateView> gates = gateCheck.awaitConclusive(run, () -> gateCheck.dryRun(run.request()));
        ClusterView cluster = observer.observeCluster();
        Optional<ConfiguredMember> configuredMember = localEtcd.configuredMember();
        if (configuredMember.isPresent() && cluster.members().isPresent()) {
            reportPlan(new ReplacementContext(configuredMember.get(), cluster));
        }
        return dryRunResult(gates);
    }

    private void reportPlan(ReplacementContext context) {
        OperationEvents events = run.events();
        ReplacementPlan plan = context.plan();
        plan.removed()
                .ifPresent(deadId -> events.enterPhase(
                        Phase.REMOVE, "would remove member " + deadId.hex() + " from the cluster (irreversible)"));
        events.enterPhase(
                Phase.ADD,
                plan.added()
                        .map(memberId ->
                                "would join as member " + memberId.hex() + ", which was added but never joined")
                        .orElseGet(
                                () -> "would add " + context.configuredMember().name() + " as a new "
                                        + (context.supportsLearners()
                                                ? "learner"
                                                : "voter, because this etcd version does not support learners")));
        List<Member> downVoters = context.votersBlockingAdd(plan);
        if (!downVoters.isEmpty()) {
            events.reportProgress("etcd before 3.5.30 and 3.6.11 does not add a member while a voter is down,"
                    + " so the recovery would wait for "
                    + Member.labels(downVoters));
        }
        events.enterPhase(Phase.BOOTSTRAP, "would copy the cluster's data into a staging directory");
        events.enterPhase(Phase.MOVE_ASIDE, "would install the new data and keep the old data");
        events.enterPhase(Phase.START, "would start etcd with its settings unchanged");
        if (context.supportsLearners()) {
            events.enterPhase(
                    Phase.PROMOTE,
                    plan.staysLearner()
                            ? "would not promote the new member, because the dead member was a learner"
                            : "would promote the new member to a voter");
        }
    }
}
