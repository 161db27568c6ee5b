package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateInput;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.daemon.operation.state.ReplacementPlan;
import io.etcdagent.daemon.recover.MemberReplacement.RetryLaterException;
import io.etcdagent.daemon.recover.RecoverGates.RecoverContext;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Replaces the dead local member with a new one that copies its data from the other members. Until the dead member is
 * removed, neither the cluster nor the disk is changed, and any failure aborts the recovery. {@link MemberReplacement}
 * performs the remaining steps, which cannot be undone and are resumed after an agent restart.
 */
public final class RecoverOperation extends MemberReplacement {

    /**
     * The maximum time from arming the rescue timer to the point of no return. Stopping etcd may take half of this
     * time.
     */
    private static final Duration COMMIT_TIMEOUT = Duration.ofMinutes(3);

    /** The gates that must pass before a removal is resumed. They depend on neither the lock nor the diagnosis. */
    private static final Set<GateId> REMOVAL_GATES =
            Set.of(GateId.CLUSTER_REACHABLE, GateId.QUORUM_AFTER_STOP, GateId.NO_LEARNER_JOINING, GateId.ONE_LEADER);

    /** The maximum time to wait for a gap between two invocations while etcd is in a restart loop. */
    private static final Duration RESTART_LOOP_TIMEOUT = Duration.ofSeconds(10);

    /** The same, if a container engine may add attempts of its own, which leave fewer gaps. */
    private static final Duration CONTAINER_LOOP_TIMEOUT = Duration.ofSeconds(30);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(200);

    /** The verdict on the old data. Kept once the record is written, because stopping etcd changes the diagnosis. */
    private @Nullable DataVerdict verdict;

    /**
     * The result of the gates.
     *
     * @param wrapped whether the unit runs etcd through another program, such as a container engine
     */
    private record Evaluation(List<GateView> gates, HealthObservation observation, boolean wrapped) {}

    public RecoverOperation(OperationRun run, OperationServices services, ReplacementServices replacement) {
        super(run, services, replacement);
    }

    @Override
    ReplacementPlan prepare() throws OperationAbortedException, InterruptedException {
        stop.acquireLock();
        stop.awaitGates();
        try {
            // Block the start before any other change, because a reboot would start etcd without data.
            blockStartIfEmpty();
        } catch (IOException e) {
            throw OperationAbortedException.failed("Cannot block etcd from starting", e);
        }
        writeOrReuseRecord();
        if (!run.mustStayStopped()) {
            // If etcd was stopped deliberately, the timer must not start it if the agent crashes.
            stop.armRescueTimer(COMMIT_TIMEOUT);
        }
        run.recordInvocationId();
        run.enterPhase(Phase.STOP, "ensuring that etcd is stopped");
        stop.recheck();
        stop.stopEtcdOrAbort();
        compareStoppedData();
        ReplacementPlan plan = findContext(observer.observeCluster())
                .orElseThrow(() -> OperationAbortedException.failed("Cannot determine which member to replace."))
                .plan();
        // Check again, because the stop affects the cluster if the member was actually running.
        stop.recheckAndCommit();
        return plan;
    }

    @Override
    protected OperationResult abort(OperationAbortedException cause) {
        memberData.removeStartInhibitor(run.id());
        return undoAndRestart(cause);
    }

    @Override
    public void cleanUp() throws CoordinationException, OperationStoreException, UnitException {
        memberData.removeStartInhibitor(run.id());
        super.cleanUp();
    }

    // ---- gates ----

    /** Repeats an evaluation until it falls between two invocations of a restart loop. */
    @Override
    protected List<GateView> checkGates(GateStage stage) {
        Deadline deadline = run.time().after(RESTART_LOOP_TIMEOUT);
        Deadline containerDeadline = run.time().after(CONTAINER_LOOP_TIMEOUT);
        while (true) {
            Optional<UnitState> before = localEtcd.unit().findState();
            Evaluation evaluation = evaluate(stage);
            List<GateView> gates = evaluation.gates();
            if ((evaluation.wrapped() ? containerDeadline : deadline).isExpired()
                    || !isInconclusive(evaluation, before)) {
                return gates;
            }
            try {
                run.sleep(POLL_INTERVAL);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return gates;
            }
        }
    }

    /**
     * Returns whether a local gate may have failed only because of a restart loop, in which etcd briefly listens and
     * writes to its data. An evaluation that overlaps such an invocation sees a live member or changed files. With
     * {@code docker run --restart}, the engine goes on restarting etcd while systemd only waits for its own next attempt.
     *
     * @param before the state of the unit before the evaluation
     */
    private boolean isInconclusive(Evaluation evaluation, Optional<UnitState> before) {
        boolean betweenAttempts = !evaluation.wrapped()
                && before.filter(UnitState::isAutoRestarting).isPresent();
        return hasLocalFailure(evaluation.gates())
                && ((evaluation.observation().isInRestartLoop() && !betweenAttempts)
                        || localEtcd
                                .unit()
                                .findState()
                                .filter(after -> !before.equals(Optional.of(after)))
                                .isPresent());
    }

    private static boolean hasLocalFailure(List<GateView> gates) {
        return Gate.failed(gates).stream()
                .anyMatch(gate -> gate.is(GateId.MEMBER_DEAD) || gate.is(GateId.LOSS_ACCEPTED));
    }

    private Evaluation evaluate(GateStage stage) {
        // A recovery takes over an existing record of the local member, so that record does not block it.
        GateInput input =
                services.gates().collect(stage, (cluster, record) -> run.node().isOriginOf(record));
        if (verdict == null || !stage.recordWritten()) {
            Assessment assessment = services.assessor().assess(input.observation());
            verdict = new DataVerdict(assessment.uniqueWrites(), DataVerdict.findDoubt(assessment));
        }
        RecoverContext context = new RecoverContext(
                input.observation(),
                input.lock(),
                input.record(),
                input.configuredMember(),
                replacement.stagingEtcd().check(),
                memberData.check(input.cluster().maxDbSize()),
                input.spelling());
        boolean wrapped = context.joinSupport() instanceof RecoverGates.JoinSupport.Supported supported
                && supported.hostCommand();
        List<GateView> gates = new ArrayList<>(Gate.check(RecoverGates.GATES, context, stage.overrides()));
        gates.addAll(services.gates().checkHost(stage));
        if (input.configuredMember().isPresent()) {
            gates.add(verdict.check(input.configuredMember().get(), gates, run.request()));
        }
        return new Evaluation(gates, input.observation(), wrapped);
    }

    /** Compares the data again, now that etcd can no longer change it. The next evaluation uses the result. */
    private void compareStoppedData() {
        HealthObservation observation = observer.observe();
        DataVerdict stopped = Objects.requireNonNull(verdict)
                .and(replacement.inspector().compare(observation, observation.cluster()));
        verdict = stopped;
        run.updateCheckpoint(checkpoint -> checkpoint.withOldDataRedundant(stopped.isRedundant()));
    }

    // ---- after the point of no return ----

    @Override
    void beforeAdd(ReplacementContext context) throws RetryLaterException {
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
    OperationResult onAddRefused(List<Member> downVoters) throws RetryLaterException {
        run.timerRenewal().disarm();
        try {
            run.removeRecord();
        } catch (CoordinationException e) {
            throw new RetryLaterException("Cannot remove the disruption record", e);
        }
        return OperationResult.unfinished(describeSuspension(downVoters));
    }

    private Notice describeSuspension(List<Member> downVoters) {
        String labels = Member.labels(downVoters);
        return Notice.of("The recovery is suspended while another voter is down: " + labels + ".")
                .withDetail("The dead member was removed, but etcd refuses to add the new one.")
                .withDetail("The agent resumes the recovery once all other voters are healthy or removed.");
    }

    @Override
    boolean addsLearner(ReplacementContext context) {
        return context.addsLearner(plan());
    }

    /** Ends a recovery that has removed the dead member but cannot add a new one. The recovery can be run again. */
    @Override
    OperationResult undo(String cause, ClusterView cluster, Optional<Member> learner) throws InterruptedException {
        boolean deadMemberListed = plan().removed().flatMap(cluster::find).isPresent();
        if (deadMemberListed && run.checkpoint().phase() == Phase.REMOVE) {
            return unfinished(cause);
        }
        try {
            if (learner.isPresent()) {
                removeLearner(learner.get());
            }
            run.timerRenewal().disarm();
            run.removeRecord();
        } catch (RetryLaterException | CoordinationException e) {
            return unfinished(cause).withDetail("Cannot clean up: " + e.getMessage());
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
            stopAndBlockStart(data, "The recovery failed, so this host has no member.");
            data.deleteStaging();
        } catch (RetryLaterException | IOException e) {
            // A failing disk is a likely cause of the failure, so a cleanup error must not prevent the recovery from
            // ending.
            notice = notice.withDetail("Cannot clean up this host: " + e.getMessage());
        }
        return run.fail(notice.withDetail(observer.failureTolerance().describe())
                .withNext(spell(Steps.RECOVER.withPurpose("After fixing the cause"))));
    }

    @Override
    String describeOutcome() {
        return run.node().label() + " has replaced "
                + plan().removed().map(id -> "member " + id.hex()).orElse("a previously removed member");
    }

    // ---- resuming ----

    /**
     * Checks again whether the dead member can be removed. It may have been repaired manually in the meantime, or
     * another member may have become unhealthy. Postponing the removal is safe.
     *
     * @return the result of this attempt, or empty if the recovery can continue
     */
    @Override
    Optional<OperationResult> recheckRemoval() {
        if (run.checkpoint().phase() != Phase.REMOVE) {
            return Optional.empty();
        }
        ClusterView cluster = observer.observeCluster();
        if (cluster.members().isEmpty() || cluster.isListUnconfirmed()) {
            // An unconfirmed list could wrongly suggest that the member was already removed.
            return Optional.of(unfinished("Cannot read the member list without a quorum."));
        }
        Optional<Member> deadMember = plan().removed().flatMap(cluster::find);
        if (deadMember.isEmpty()) {
            return Optional.empty();
        }
        String label = deadMember.get().label();
        // This check also applies to a member that was rolled back, because its original disk may have been reattached.
        if (cluster.isServing(deadMember.get())) {
            OperationResult result = OperationResult.of(
                    OperationState.FAILED,
                    "Recovery abandoned: " + label + " was started externally and is serving again.");
            try {
                cleanUp();
                return Optional.of(result);
            } catch (CoordinationException | OperationStoreException | UnitException e) {
                return Optional.of(result.withPendingCleanup("Cleanup failed: " + e.getMessage()));
            }
        }
        List<GateView> failedGates = Gate.failed(
                        evaluate(GateStage.withoutLock(run)).gates())
                .stream()
                .filter(gate -> REMOVAL_GATES.stream().anyMatch(gate::is))
                .toList();
        return failedGates.isEmpty()
                ? Optional.empty()
                : Optional.of(unfinished("Cannot remove " + label + " until the gates pass.")
                        .withGates(failedGates));
    }

    @Override
    public Optional<PendingWork> findResumeBlocker() {
        ClusterView cluster = observer.observeCluster();
        if (cluster.isListUnconfirmed() && !isSuperseded(cluster)) {
            memberData.completeInstallation(run.checkpoint());
            // The quorum may be permanently lost, so a rebuild or a join must still be accepted.
            return Optional.of(new PendingWork.Unfinished(
                    MemberState.CHANGING_MEMBERS, Notice.of("The recovery is waiting for a quorum.")));
        }
        return checkSuspension(cluster);
    }

    /**
     * Returns what a suspended recovery is waiting for, or empty if it can continue. A suspended recovery must not
     * reacquire the disruption record, because the down voter's own recovery needs the record.
     */
    private Optional<PendingWork> checkSuspension(ClusterView cluster) {
        ReplacementPlan plan = run.checkpoint().replacement();
        if (run.checkpoint().phase() != Phase.ADD || plan == null) {
            return Optional.empty();
        }
        List<Member> downVoters = findContext(cluster)
                .map(context -> context.votersBlockingAdd(plan))
                .orElse(List.of());
        try {
            if (downVoters.isEmpty()
                    || services.coordination().record().readIfOwnedBy(run.id()).isPresent()) {
                return Optional.empty();
            }
            return Optional.of(
                    new PendingWork.Unfinished(MemberState.CHANGING_MEMBERS, describeSuspension(downVoters)));
        } catch (CoordinationException e) {
            return Optional.of(new PendingWork.Unfinished(
                    MemberState.CHANGING_MEMBERS,
                    Notice.of("The recovery cannot be resumed yet.").withDetail(e.getMessage())));
        }
    }

    // ---- dry run ----

    /** Checks the gates and reports the planned steps. If the recovery can proceed, also says how old the backup is. */
    @Override
    protected OperationResult dryRun() throws InterruptedException {
        OperationResult result = super.dryRun();
        findContext(observer.observeCluster()).ifPresent(this::reportPlan);
        if (result.state() != OperationState.SUCCEEDED
                && GateView.missingConsent(result.gates()).isEmpty()) {
            return result;
        }
        String backup = replacement
                .latestBackup()
                .get()
                .map(RecoverOperation::describe)
                .orElse("This host knows of no backup.");
        return result.withNotice(result.notice()
                .withDetail(backup)
                .withNext(NextStep.here("If you want a new backup first", Call.of(Call.Kind.BACK_UP))
                        .optional()));
    }

    private static String describe(LatestBackup backup) {
        return "The latest backup is " + Durations.format(Duration.ofSeconds(backup.ageSeconds())) + " old, on "
                + NextStep.sanitizeName(backup.host()) + ".";
    }

    private void reportPlan(ReplacementContext context) {
        OperationEvents events = run.events();
        ReplacementPlan plan = context.plan();
        plan.removed()
                .ifPresent(deadId -> events.enterPhase(
                        Phase.REMOVE, "would remove member " + deadId.hex() + " from the cluster (irreversible)"));
        List<Member> downVoters = context.votersBlockingAdd(plan);
        if (!downVoters.isEmpty()) {
            events.reportProgress("if etcd is older than 3.5.30 or 3.6.11, it adds no member while a voter is down,"
                    + " and the recovery would wait for "
                    + Member.labels(downVoters));
        }
        reportPlan(plan.added()
                .map(memberId -> "would join as member " + memberId.hex() + ", which was added but never joined")
                .orElseGet(() -> "would add " + context.configuredMember().name() + " as a new "
                        + (context.addsLearner(plan)
                                ? "member, which is a learner at first"
                                : "voter, because etcd would not accept a learner")));
        if (context.addsLearner(plan) && plan.staysLearner()) {
            events.enterPhase(Phase.PROMOTE, "would not promote the new member, because the dead member was a learner");
        }
    }
}
