package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.decision.advice.Steps;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.JoinGates.HostState;
import io.etcdagent.daemon.etcd.client.ClusterId;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberList;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.Liveness;
import io.etcdagent.daemon.observation.cluster.MemberCache.PersistedMembers;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.JoinPlan;
import io.etcdagent.daemon.operation.JoinPlan.ReplacedMember;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.MemberRemoval;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.ReplacementPlan;
import io.etcdagent.daemon.operation.SafeStop;
import io.etcdagent.daemon.operation.replace.JoinGateCheck.Evaluation;
import io.etcdagent.daemon.operation.replace.MemberReplacement.RetryLaterException;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.ShellWords;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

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
final class JoinOperation extends Operation implements MemberReplacement.Extension {

    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final MemberLifecycle lifecycle;
    private final JoinProcedure procedure;
    private final JoinGateCheck gateCheck;
    private final JoinProcedure.Services services;
    private final SafeStop stop;
    private final MemberReplacement replacement;

    private boolean stoppedEtcd;

    JoinOperation(
            OperationRun run,
            LocalEtcd localEtcd,
            ClusterObserver observer,
            EtcdConnections connections,
            MemberLifecycle lifecycle,
            JoinProcedure procedure,
            JoinGateCheck gateCheck,
            JoinProcedure.Services services) {
        super(run);
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.lifecycle = lifecycle;
        this.procedure = procedure;
        this.gateCheck = gateCheck;
        this.services = services;
        this.stop = lifecycle.newStop(run, gateCheck);
        this.replacement = new MemberReplacement(
                run,
                localEtcd,
                observer,
                connections,
                lifecycle,
                services.etcd(),
                services.memberData(),
                services.stagingEtcd(),
                this);
    }

    @Override
    protected boolean acknowledge() {
        return replacement.acknowledge();
    }

    private JoinPlan plan() {
        return JoinProcedure.plan(run.checkpoint());
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        if (run.checkpoint().isCommittedMembershipChange()) {
            return resume();
        }
        run.events().enterPhase(Phase.CHECK, "checking the gates");
        Evaluation evaluation = gateCheck.evaluate(run.request());
        evaluation.cluster().ifPresent(this::reportCluster);
        if (evaluation.alreadyJoined()) {
            return alreadyJoinedResult(evaluation);
        }
        List<GateView> failedGates = Gate.failed(evaluation.gates());
        if (!failedGates.isEmpty()) {
            return OperationResult.refused(OperationKind.JOIN, failedGates);
        }
        try {
            switchCluster(evaluation);
            stop.acquireLock();
            stop.awaitGates();
            ReplacementPlan replacementPlan = commit();
            return replacement.start(replacementPlan);
        } catch (OperationAbortedException e) {
            return abort(e.toResult(OperationKind.JOIN));
        } finally {
            stop.releaseLock();
        }
    }

    private void reportCluster(ClusterView cluster) {
        MemberList list = cluster.members().orElseThrow();
        run.events().setTargetCluster(list.clusterId());
        run.reportProgress("members of cluster " + list.clusterId().hex() + ":");
        for (Member member : list.members().stream()
                .sorted(Comparator.comparing(Member::name))
                .toList()) {
            run.reportProgress("  " + member.label() + " at "
                    + member.peerUrls().stream().map(URI::toString).collect(Collectors.joining(","))
                    + (member.learner() ? ", learner" : "") + (cluster.isHealthy(member) ? "" : ", unhealthy"));
        }
    }

    private OperationResult alreadyJoinedResult(Evaluation evaluation) {
        ClusterId cluster =
                evaluation.cluster().flatMap(ClusterView::members).orElseThrow().clusterId();
        return OperationResult.skipped(Notice.of(
                run.node().label() + " is already a member of cluster " + cluster.hex() + ". Nothing was changed."));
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
            DataDirectory data = services.memberData().directory();
            boolean blocked = data.startBlockReason().isPresent();
            boolean canStart = !blocked && !host.data().owner().isAbsent();
            // A member of a replaced or discarded cluster could bring that cluster back.
            boolean independent = host.data().isStandalone() && !host.hasDetected(cluster);
            JoinPlan plan = new JoinPlan(
                    PersistedMembers.of(target, Optional.empty(), now),
                    origin.members()
                            .map(list -> PersistedMembers.of(list, origin.localId(), now))
                            .orElse(null),
                    services.rollbacks().state(),
                    evaluation.replaced().orElse(null),
                    /* startOnUndo= */ canStart && independent && !host.isEtcdDown(),
                    /* unblockOnUndo= */ canStart);
            run.updateCheckpoint(checkpoint -> checkpoint.withJoin(plan));
            run.enterPhase(
                    Phase.QUEUE,
                    "stopping etcd and switching the agent to cluster "
                            + target.clusterId().hex());
            if (!blocked) {
                data.blockStart(run.id(), "Join " + run.id() + " is replacing the data.");
            }
            lifecycle.stopEtcd();
            stoppedEtcd = !host.isEtcdDown();
        } catch (IOException | UnitException e) {
            throw OperationAbortedException.failed("Cannot stop etcd", e);
        }
        procedure.switchTo(plan().target(), null, plan());
        run.setMember(target.clusterId(), host.configuredMember().fallbackId());
    }

    /** Writes the disruption record, checks the gates one last time, and passes the point of no return. */
    private ReplacementPlan commit() throws OperationAbortedException {
        try {
            if (run.findRecord().isPresent()) {
                run.enterPhase(Phase.RECORD, "taking over the disruption record of the dead member");
            } else {
                stop.writeRecord();
            }
        } catch (CoordinationException e) {
            throw OperationAbortedException.failed(e);
        }
        stop.recheckAndCommit();
        if (!gateCheck.latest().replaced().equals(Optional.ofNullable(plan().replaced()))) {
            throw OperationAbortedException.failed("The state of the member to replace has changed. Retry the join.");
        }
        run.updateCheckpoint(checkpoint -> checkpoint.withOldDataRedundant(gateCheck.isDataRedundant()));
        JoinPlan plan = plan();
        return new ReplacementPlan(plan.deadMember().map(ReplacedMember::id).orElse(null), null, false);
    }

    /** Undoes a join that has changed neither the members nor the data. */
    private OperationResult abort(OperationResult result) {
        if (run.checkpoint().join() == null) {
            return result;
        }
        try {
            if (run.checkpoint().phase() == Phase.RECORD) {
                procedure.removeRecord(run.checkpoint());
            }
            // Release the lock before switching back, because the lock is stored in the target cluster.
            stop.releaseLock();
            procedure.switchToOrigin(run.checkpoint());
            boolean started = procedure.restoreEtcd(run.checkpoint());
            procedure.complete(run.checkpoint(), result.state());
            return stoppedEtcd && !started ? result.withEtcdDown(OperationKind.JOIN, "etcd stays stopped.") : result;
        } catch (CoordinationException | OperationStoreException | UnitException e) {
            return result.withPendingCleanup("Cleanup failed, and the agent will retry: " + e.getMessage());
        }
    }

    // ---- after the point of no return ----

    private OperationResult resume() throws InterruptedException {
        Phase phase = run.checkpoint().phase();
        run.events().setTargetCluster(run.node().cluster());
        run.events().enterPhase(phase, "resuming the join in phase " + phase.wireName());
        Optional<OperationResult> failure = replacement.restoreRecord(stop);
        if (failure.isPresent()) {
            return failure.get();
        }
        ClusterView cluster = observer.observeCluster();
        Optional<Member> runningMember = replacement
                .plan()
                .removed()
                .flatMap(cluster::find)
                .filter(member -> !member.learner() && cluster.liveness(member) == Liveness.ALIVE);
        if (runningMember.isPresent()) {
            return replacement.handleFailure(
                    runningMember.get().label() + " was considered dead, but is running again.");
        }
        return replacement.resume();
    }

    @Override
    public OperationResult onAddRefused(List<Member> downVoters) throws RetryLaterException {
        throw new RetryLaterException(
                "etcd refuses to add a member while a voter is down: " + Member.labels(downVoters) + ".");
    }

    @Override
    public void beforeBootstrap() throws RetryLaterException, InterruptedException {
        run.reportProgress("waiting for the other members to connect to this host");
        List<Member> peers = observer.observeCluster().servingVoters();
        Optional<String> error = services.peerCheck().checkInbound(peers, run);
        if (error.isPresent()) {
            throw new RetryLaterException(error.get());
        }
    }

    @Override
    public String describeOutcome() {
        return run.node().label() + " has joined cluster "
                + run.node().cluster().hex();
    }

    @Override
    public OperationResult beforeCleanup(OperationResult result, boolean dataMatches) throws InterruptedException {
        OperationResult outcome = plan().deadMember()
                .map(member -> result.withDetail(member.label() + " was removed."))
                .orElse(result);
        if (mayBeDisabled()) {
            outcome = outcome.withNotice(outcome.notice()
                    .withNext(
                            "To start etcd at boot",
                            "systemctl enable "
                                    + ShellWords.quote(
                                            localEtcd.unit().manualCommands().unit())));
        }
        Optional<ReplacedMember> liveMember = plan().liveMember();
        if (liveMember.isPresent()) {
            outcome = removeLiveMember(liveMember.get(), outcome, dataMatches);
        }
        Optional.ofNullable(plan().replaced()).ifPresent(member -> deleteKeys(member.memberId()));
        return outcome.withDetail(observer.observeCluster().failureTolerance().describe())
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
                services.removal().cleanUp(replacedMember);
            }
        } catch (CoordinationException e) {
            run.reportProgress(e.getMessage());
        }
    }

    /**
     * Removes the replaced member while it is still running. A failure ends the join, because retrying would hold the
     * disruption record and block the repair of another member.
     */
    private OperationResult removeLiveMember(ReplacedMember member, OperationResult result, boolean dataMatches)
            throws InterruptedException {
        String error = "the new member's data has not been verified";
        if (dataMatches) {
            // Do not checkpoint this phase, because a checkpointed REMOVE phase means that the new member has not been
            // added yet.
            run.events().enterPhase(Phase.REMOVE, "removing " + member.label());
            try {
                services.removal().remove(run, member.memberId());
                return result.withNotice(result.notice()
                        .withDetail(member.label() + " was removed.")
                        .withNext(Steps.LEAVE
                                .withPurpose("To prevent its etcd from restarting")
                                .on(member.host())));
            } catch (EtcdException e) {
                error = e.getMessage();
            }
        }
        return removalFailed(result, member, error);
    }

    /** Adds a failed removal of the replaced member to the result. An earlier failure remains the summary. */
    static OperationResult removalFailed(OperationResult result, ReplacedMember member, String error) {
        Notice notice = result.state() == OperationState.SUCCEEDED
                ? result.notice().asCauseOf("The new member has joined, but " + member.label() + " was not removed.")
                : result.notice();
        return OperationResult.of(
                OperationState.FAILED,
                notice.withDetail("Cannot remove " + member.label() + ": " + error)
                        .withNext(Steps.LEAVE.withPurpose("To remove it").on(member.host())));
    }

    // ---- undoing ----

    @Override
    public OperationResult undo(String cause, ClusterView cluster, Optional<Member> learner)
            throws InterruptedException {
        try {
            return revertChanges(cause, cluster, learner);
        } catch (RetryLaterException
                | IOException
                | UnitException
                | CoordinationException
                | OperationStoreException e) {
            return replacement.unfinishedResult(cause).withDetail("Cannot undo the join: " + e.getMessage());
        }
    }

    private OperationResult revertChanges(String cause, ClusterView cluster, Optional<Member> learner)
            throws RetryLaterException, IOException, UnitException, CoordinationException, OperationStoreException,
                    InterruptedException {
        run.advance(Phase.REMOVE, "undoing the join");
        Notice notice = Notice.of("Join failed and was undone.").withDetail(cause);
        if (learner.isPresent()) {
            replacement.removeLearner(learner.get());
            notice = notice.withDetail("The learner " + learner.get().id().hex() + " was removed.");
        }
        Optional<ReplacedMember> removedMember = plan().deadMember()
                .filter(member -> cluster.find(member.memberId()).isEmpty());
        if (removedMember.isPresent()) {
            notice = notice.withDetail(
                    removedMember.get().label() + " remains removed, so omit --replace when you retry.");
        }
        localEtcd.unit().rescueTimer().disarm();
        procedure.removeRecord(run.checkpoint());
        stop.releaseLock();
        notice = notice.withDetails(restoreHost());
        procedure.complete(run.checkpoint(), OperationState.FAILED);
        // A resumed join has no requested endpoint.
        String endpoint = run.request().endpoint();
        NextStep retry = endpoint == null ? Steps.join(cluster.servingVoters()) : Steps.join(URI.create(endpoint));
        return OperationResult.of(OperationState.FAILED, notice.withNext(retry.withPurpose("After fixing the cause")));
    }

    /**
     * Restores etcd and the agent to their previous state, as far as that is safe. Returns a description of what was
     * not restored.
     */
    private List<String> restoreHost()
            throws IOException, UnitException, OperationStoreException, InterruptedException {
        DataDirectory data = services.memberData().directory();
        List<Path> oldDataPaths = services.memberData().findMovedAside(run.checkpoint());
        boolean restorable = plan().unblockOnUndo() && oldDataPaths.isEmpty();
        if (!restorable) {
            data.blockStart(run.id(), "Join " + run.id() + " failed, so this host has no member.");
            try {
                lifecycle.stopEtcd();
            } catch (UnitException e) {
                // The join must end anyway, because every retry would take the disruption record again.
                run.reportProgress("cannot stop etcd: " + e.getMessage());
            }
        }
        data.deleteStaging();
        procedure.switchToOrigin(run.checkpoint());
        if (!restorable) {
            return Stream.concat(
                            Stream.of(
                                    "etcd cannot start until a join succeeds, so that it does not bootstrap a new cluster."),
                            oldDataPaths.stream().map(path -> "The old data was preserved: " + path))
                    .toList();
        }
        // Once etcd may accept writes again, a restarted agent must not resume the join.
        procedure.complete(run.checkpoint(), OperationState.FAILED);
        return procedure.restoreEtcd(run.checkpoint()) ? List.of() : List.of("etcd stays stopped.");
    }

    // ---- dry run ----

    /** Lists the cluster's members, checks the gates and reports the planned steps. */
    @Override
    protected OperationResult dryRun() {
        enterDryRun();
        Evaluation evaluation = gateCheck.evaluate(run.request());
        evaluation.cluster().ifPresent(this::reportCluster);
        if (evaluation.alreadyJoined()) {
            return alreadyJoinedResult(evaluation);
        }
        if (Gate.failed(evaluation.gates()).stream().allMatch(gate -> gate.is(GateId.LOSS_ACCEPTED))) {
            reportPlan(evaluation.replaced());
        }
        return dryRunResult(evaluation.gates());
    }

    private void reportPlan(Optional<ReplacedMember> replaced) {
        OperationEvents events = run.events();
        replaced.filter(member -> !member.live())
                .ifPresent(member -> events.enterPhase(
                        Phase.REMOVE, "would remove " + member.label() + " from the cluster (irreversible)"));
        events.enterPhase(
                Phase.ADD, "would stop etcd and add " + run.node().memberName() + " as a learner (etcd 3.3: a voter)");
        events.enterPhase(Phase.BOOTSTRAP, "would copy the cluster's data into a staging directory");
        events.enterPhase(Phase.MOVE_ASIDE, "would move any old data aside without deleting it");
        events.enterPhase(Phase.PROMOTE, "would start etcd, and promote the new member once it has caught up");
        replaced.filter(ReplacedMember::live)
                .ifPresent(member -> events.enterPhase(
                        Phase.REMOVE, "would then remove " + member.label() + " from the cluster (irreversible)"));
    }
}
