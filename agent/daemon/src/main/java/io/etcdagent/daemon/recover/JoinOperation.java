package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.probe.MemberCache.PersistedMembers;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.member.UnsafeStartException;
import io.etcdagent.daemon.operation.state.JoinPlan;
import io.etcdagent.daemon.operation.state.JoinPlan.ReplacedMember;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.daemon.operation.state.ReplacementPlan;
import io.etcdagent.daemon.recover.JoinGateCheck.Evaluation;
import io.etcdagent.daemon.recover.JoinGates.HostState;
import io.etcdagent.daemon.recover.MemberReplacement.RetryLaterException;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Adds this host to a cluster, using the same {@link MemberReplacement} as a recovery.
 *
 * <ul>
 *   <li>The gates are checked before the agent switches to that cluster, and again under that cluster's restart lock.
 *   <li>etcd is stopped in between, so that the second check sees its final data. A fork with the same cluster ID
 *       would also answer in place of that cluster.
 *   <li>A failure is undone as long as the new member is not a voter. After that, the join is retried until it
 *       succeeds.
 *   <li>An undo is not checkpointed. If it is interrupted, the join is attempted again.
 * </ul>
 */
public final class JoinOperation extends MemberReplacement {

    private final JoinGateCheck gateCheck;

    private boolean stoppedEtcd;

    public JoinOperation(OperationRun run, OperationServices services, ReplacementServices replacement) {
        super(run, services, replacement);
        this.gateCheck = new JoinGateCheck(services, replacement);
    }

    @Override
    protected List<GateView> checkGates(GateStage stage) {
        return gateCheck.evaluate(stage).gates();
    }

    private JoinPlan joinPlan() {
        return Objects.requireNonNull(run.checkpoint().join(), "The checkpoint has no join plan");
    }

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
        if (run.checkpoint().isCommittedMembershipChange()) {
            run.events().setTargetCluster(run.node().cluster());
            return super.run();
        }
        run.events().enterPhase(Phase.CHECK, "running the safety checks");
        Evaluation evaluation = gateCheck.evaluate(GateStage.withoutLock(run));
        evaluation.cluster().ifPresent(this::reportCluster);
        if (evaluation.alreadyJoined()) {
            return alreadyJoinedResult();
        }
        List<GateView> failedGates = Gate.failed(evaluation.gates());
        return failedGates.isEmpty() ? super.run() : OperationResult.refused(OperationKind.JOIN, failedGates);
    }

    private void reportCluster(ClusterView cluster) {
        MemberList list = cluster.members().orElseThrow();
        run.events().setTargetCluster(list.clusterId());
        if (!run.request().dryRun()) {
            return;
        }
        run.reportProgress("members of the cluster:");
        for (Member member : list.members().stream()
                .sorted(Comparator.comparing(Member::name))
                .toList()) {
            run.reportProgress("  " + member.label() + " at "
                    + Member.joinUrls(member.peerUrls())
                    + (member.learner() ? ", learner" : "") + (cluster.isHealthy(member) ? "" : ", unhealthy"));
        }
    }

    private OperationResult alreadyJoinedResult() {
        return OperationResult.skipped(
                Notice.of(run.node().label() + " is already a member of the cluster. Nothing was changed."));
    }

    // ---- before the point of no return ----

    /** Stops etcd and switches to the target cluster. The plan is checkpointed first, so that both can be undone. */
    private void switchCluster(Evaluation evaluation) throws OperationAbortedException, InterruptedException {
        ClusterView cluster = evaluation.cluster().orElseThrow();
        MemberList target = cluster.members().orElseThrow();
        HostState host = evaluation.host();
        ClusterView origin = host.observation().cluster();
        Instant now = run.time().now();
        try {
            DataDirectory data = memberData.directory();
            boolean blocked = data.startBlockReason().isPresent();
            boolean canStart = !blocked && !host.data().owner().isAbsent();
            // A member of a replaced or discarded cluster could bring that cluster back.
            boolean independent = host.data().isStandalone() && !host.hasDetected(cluster);
            JoinPlan plan = new JoinPlan(
                    PersistedMembers.of(target, Optional.empty(), now),
                    origin.members()
                            .map(list -> PersistedMembers.of(list, origin.localId(), now))
                            .orElse(null),
                    replacement.rollbacks().state(),
                    evaluation.replaced().orElse(null),
                    /* startOnUndo= */ canStart && independent && !host.isEtcdDown(),
                    /* unblockOnUndo= */ canStart);
            run.updateCheckpoint(checkpoint -> checkpoint.withJoin(plan));
            run.recordWhatWorks();
            run.enterPhase(Phase.QUEUE, "stopping etcd and switching the agent to the cluster to join");
            if (!blocked) {
                data.blockStart(run.id(), "The join is replacing the data.");
            }
            lifecycle.stopEtcd(run);
            stoppedEtcd = !host.isEtcdDown();
        } catch (IOException | UnitException e) {
            throw OperationAbortedException.failed("Cannot stop etcd", e);
        }
        switchTo(joinPlan().target(), null);
        run.setMember(target.clusterId(), host.configuredMember().fallbackId());
    }

    @Override
    ReplacementPlan prepare() throws OperationAbortedException, InterruptedException {
        switchCluster(gateCheck.latest());
        stop.acquireLock();
        stop.awaitGates();
        writeOrReuseRecord();
        stop.recheckAndCommit();
        if (!gateCheck.latest().replaced().equals(Optional.ofNullable(joinPlan().replaced()))) {
            throw OperationAbortedException.failed("The state of the member to replace has changed. Retry the join.");
        }
        run.updateCheckpoint(checkpoint -> checkpoint.withOldDataRedundant(gateCheck.isDataRedundant()));
        JoinPlan plan = joinPlan();
        return new ReplacementPlan(
                plan.deadMember().map(ReplacedMember::id).orElse(null), null, plan.wasLearnerBeforeRebuild());
    }

    @Override
    protected OperationResult abort(OperationAbortedException cause) {
        OperationResult result = cause.toResult(OperationKind.JOIN);
        if (run.checkpoint().join() == null) {
            return result;
        }
        try {
            if (run.checkpoint().phase() == Phase.RECORD) {
                removeRecord();
            }
            // Release the lock before switching back, because the lock is stored in the target cluster.
            stop.releaseLock();
            switchToOrigin();
            boolean started = restoreEtcd();
            complete(result.state());
            return stoppedEtcd && !started ? result.withEtcdDown(OperationKind.JOIN, "etcd stays stopped.") : result;
        } catch (CoordinationException | OperationStoreException | UnitException e) {
            return result.withPendingCleanup("Cleanup failed, and the agent will retry: " + e.getMessage());
        }
    }

    // ---- after the point of no return ----

    @Override
    Optional<OperationResult> recheckRemoval() throws InterruptedException {
        ClusterView cluster = observer.observeCluster();
        Optional<Member> runningMember = plan().removed()
                .flatMap(cluster::find)
                .filter(member -> !member.learner() && cluster.liveness(member) == Liveness.ALIVE);
        if (runningMember.isPresent()) {
            return Optional.of(
                    handleFailure(runningMember.get().label() + " was considered dead, but is running again."));
        }
        return Optional.empty();
    }

    @Override
    OperationResult onAddRefused(List<Member> downVoters) throws RetryLaterException {
        throw new RetryLaterException(
                "etcd refuses to add a member while a voter is down: " + Member.labels(downVoters) + ".");
    }

    @Override
    void beforeBootstrap() throws RetryLaterException, InterruptedException {
        run.events().reportMinor("waiting for the other members to connect to this host");
        List<Member> peers = observer.observeCluster().servingVoters();
        Optional<String> error = replacement.peerCheck().checkInbound(peers, run);
        if (error.isPresent()) {
            throw new RetryLaterException(error.get());
        }
    }

    @Override
    String describeOutcome() {
        return run.node().label() + " has joined the cluster";
    }

    @Override
    OperationResult beforeCleanup(OperationResult result) {
        OperationResult outcome = joinPlan()
                .deadMember()
                .map(member -> result.withDetail("The former " + member.label() + " was removed."))
                .orElse(result);
        if (mayBeDisabled()) {
            outcome = outcome.withNotice(
                    outcome.notice().withNext(localEtcd.spelling().here("To start etcd at boot", Control.ENABLE)));
        }
        Optional<ReplacedMember> keptMember = joinPlan().keptMember();
        if (keptMember.isPresent() && result.state() == OperationState.SUCCEEDED) {
            Step leave = Steps.leaveAfterJoin(keptMember.get().host());
            outcome = outcome.withNotice(outcome.notice().withNext(spell(leave)));
        }
        Optional.ofNullable(joinPlan().replaced()).ifPresent(member -> deleteKeys(member.memberId()));
        return outcome.withDetail(observer.failureTolerance().describe())
                .withDetail(MemberRemoval.CLIENT_ENDPOINTS_REMINDER);
    }

    private boolean mayBeDisabled() {
        try {
            return localEtcd.unit().isDisabled();
        } catch (UnitException ignored) {
            // Enabling a unit twice is harmless.
            return true;
        }
    }

    private void deleteKeys(MemberId replacedMember) {
        try {
            if (observer.observeCluster().confirmsAbsenceOf(replacedMember)) {
                new MemberRemoval(services).cleanUp(replacedMember);
            }
        } catch (CoordinationException e) {
            run.reportProgress(e.getMessage());
        }
    }

    // ---- undoing ----

    @Override
    OperationResult undo(String cause, ClusterView cluster, Optional<Member> learner) throws InterruptedException {
        try {
            return revertChanges(cause, cluster, learner);
        } catch (RetryLaterException
                | IOException
                | UnitException
                | CoordinationException
                | OperationStoreException e) {
            return unfinished(cause).withDetail("Cannot undo the join: " + e.getMessage());
        }
    }

    private OperationResult revertChanges(String cause, ClusterView cluster, Optional<Member> learner)
            throws RetryLaterException, IOException, UnitException, CoordinationException, OperationStoreException,
                    InterruptedException {
        run.advance(Phase.REMOVE, "undoing the join");
        Notice notice = Notice.of("Join failed and was undone.").withDetail(cause);
        if (learner.isPresent()) {
            removeLearner(learner.get());
            notice = notice.withDetail("The learner " + learner.get().id().hex() + " was removed.");
        }
        Optional<ReplacedMember> removedMember = joinPlan()
                .deadMember()
                .filter(member -> cluster.find(member.memberId()).isEmpty());
        if (removedMember.isPresent()) {
            notice = notice.withDetail(
                    removedMember.get().label() + " remains removed, so omit --replace when you retry.");
        }
        localEtcd.unit().rescueTimer().disarm();
        removeRecord();
        stop.releaseLock();
        notice = notice.withDetails(restoreHost());
        complete(OperationState.FAILED);
        // A resumed join has no requested endpoint.
        String endpoint = run.request().endpoint();
        Step retry = endpoint == null ? Steps.join(cluster.servingVoters()) : Steps.join(URI.create(endpoint));
        return OperationResult.of(
                OperationState.FAILED, notice.withNext(spell(retry.withPurpose("After fixing the cause"))));
    }

    /**
     * Restores etcd and the agent to their previous state, as far as that is safe. Returns a description of what was
     * not restored.
     */
    private List<String> restoreHost()
            throws IOException, UnitException, OperationStoreException, InterruptedException {
        DataDirectory data = memberData.directory();
        List<Path> oldDataPaths = memberData.findMovedAside(run.checkpoint());
        boolean restorable = joinPlan().unblockOnUndo() && oldDataPaths.isEmpty();
        if (!restorable) {
            data.blockStart(run.id(), "The join failed, so this host has no member.");
            try {
                lifecycle.stopEtcd(run);
            } catch (UnitException e) {
                // The join must end anyway, because every retry would take the disruption record again.
                run.reportProgress("cannot stop etcd: " + e.getMessage());
            }
        }
        data.deleteStaging();
        switchToOrigin();
        if (!restorable) {
            return Stream.concat(
                            Stream.of(
                                    "etcd cannot start until a join succeeds, so that it does not bootstrap a new cluster."),
                            oldDataPaths.stream().map(path -> "The old data was preserved: " + path))
                    .toList();
        }
        // Once etcd may accept writes again, a restarted agent must not resume the join.
        complete(OperationState.FAILED);
        return restoreEtcd() ? List.of() : List.of("etcd stays stopped.");
    }

    // ---- switching clusters ----

    @Override
    public Optional<PendingWork> findResumeBlocker() {
        switchToTarget();
        ClusterView cluster = observer.observeCluster();
        // The quorum of a replaced cluster does not return, so the join is resumed in order to fail.
        if (!cluster.isListUnconfirmed() || isSuperseded(cluster)) {
            return Optional.empty();
        }
        return Optional.of(new PendingWork.Unfinished(
                MemberState.CHANGING_MEMBERS,
                Notice.of("The join is waiting for a quorum in cluster "
                        + joinPlan().target().clusterId() + ".")));
    }

    /** Switches to the cluster to join, unless the agent has already switched and may have a newer member list. */
    private void switchToTarget() {
        Optional<String> currentId = observer.observeCluster().clusterId().map(ClusterId::hex);
        if (!currentId.equals(Optional.of(joinPlan().target().clusterId()))) {
            switchTo(joinPlan().target(), null);
        }
    }

    /** Switches to the plan's target or origin. The high-water marks are replaced unless both are the same cluster. */
    private void switchTo(@Nullable PersistedMembers members, @Nullable PersistedState marks) {
        Runnable clusterSwitch = () -> replacement.otherClusters().moveTo(Optional.ofNullable(members));
        PersistedMembers origin = joinPlan().origin();
        if (origin != null && origin.toMemberList().equals(joinPlan().target().toMemberList())) {
            clusterSwitch.run();
        } else {
            replacement.rollbacks().replaceDuring(marks, clusterSwitch);
        }
    }

    @Override
    public void cleanUp() throws CoordinationException, OperationStoreException, UnitException {
        if (run.checkpoint().phase() != Phase.QUEUE && run.checkpoint().phase() != Phase.CHECK) {
            switchToTarget();
            removeRecord();
        }
        switchToOrigin();
        restoreEtcd();
        complete(OperationState.FAILED);
    }

    /** Removes the join's start inhibitor, and starts etcd if the plan says so and that is safe. Returns whether it did. */
    private boolean restoreEtcd() throws UnitException {
        memberData.removeStartInhibitor(run.id());
        try {
            if (joinPlan().startOnUndo()) {
                lifecycle.starter().start();
            }
            return joinPlan().startOnUndo();
        } catch (UnsafeStartException e) {
            return false;
        }
    }

    /** Removes the disruption record if it belongs to the join. The agent must have switched to the target cluster. */
    private void removeRecord() throws CoordinationException {
        services.coordination().record().clearIfOwnedBy(run.id());
    }

    /** Switches back to the cluster that the agent monitored before the join, if any. */
    private void switchToOrigin() {
        switchTo(joinPlan().origin(), joinPlan().originMarks());
    }

    /** Marks an undone join as finished, or restores the unfinished operation that preceded it. */
    private void complete(OperationState state) throws OperationStoreException {
        Optional<OperationCheckpoint> stored = services.coordination().store().read();
        if (stored.isPresent() && stored.get().operationId().equals(run.id())) {
            services.coordination().store().write(stored.get().afterUndo(state));
        }
    }

    // ---- dry run ----

    /** Lists the cluster's members, checks the gates and reports the planned steps. */
    @Override
    protected OperationResult dryRun() {
        enterDryRun();
        Evaluation evaluation = gateCheck.evaluate(GateStage.withoutLock(run));
        evaluation.cluster().ifPresent(this::reportCluster);
        if (evaluation.alreadyJoined()) {
            return alreadyJoinedResult();
        }
        if (Gate.failed(evaluation.gates()).stream().allMatch(gate -> gate.is(GateId.LOSS_ACCEPTED))) {
            reportPlan(evaluation.replaced());
        }
        return dryRunResult(evaluation.gates());
    }

    private void reportPlan(Optional<ReplacedMember> replaced) {
        replaced.ifPresent(member -> run.events()
                .enterPhase(Phase.REMOVE, "would remove " + member.label() + " from the cluster (irreversible)"));
        reportPlan("would stop etcd and add " + run.node().memberName() + ", as a learner at first (except on 3.3)");
    }
}
