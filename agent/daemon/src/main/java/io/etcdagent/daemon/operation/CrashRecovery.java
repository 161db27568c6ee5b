package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.coordination.PhaseRules;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.StartGates;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Heartbeat;
import io.etcdagent.daemon.unit.Hooks;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finishes what an operation or an earlier process of this agent left behind: an etcd that it may have stopped, a stop
 * that must last, or a disruption record of this member. It trusts the observed state more than the journal, and may
 * run whenever no operation runs.
 *
 * <p>The cases, in the order in which they are checked. A replacement that is past its point of no return is not among
 * them: {@link Operations} continues it as an operation, once there is no {@linkplain #prepareResume obstacle}.
 *
 * <ol>
 *   <li>The journal cannot be read: the member is brought back only if its record says that it should be running.
 *   <li>A recovery had changed nothing yet: what it had set up is removed.
 *   <li>An operator's step still runs: etcd is started when the step has ended.
 *   <li>This agent may have stopped etcd: it is started now. If that would do harm, it is held down until an operator
 *       starts it. All later cases need the record, and so a quorum.
 *   <li>The journal says that the member must stay down: it stays down, or is brought back if it was never stopped. The
 *       same applies to a reboot lock until the host was rebooted.
 *   <li>Only the record says so: the member stays down, unless it is running and may never have been stopped.
 *   <li>Journal and record contain nothing unfinished: there is nothing to do.
 *   <li>Otherwise the record is removed and the journal entry closed: at once if the member was never touched, else
 *       when its start gates are open.
 * </ol>
 */
final class CrashRecovery {

    private static final Logger log = LoggerFactory.getLogger(CrashRecovery.class);

    /** How long one pass waits for the start gates, besides the time that they must stay open. */
    private static final Duration ONE_PASS = Duration.ofSeconds(10);

    /**
     * If the state of a step is unknown for this long, etcd is started: leaving it down is worse than disturbing a
     * step.
     */
    private static final Duration STEP_UNSEEN_FOR = Duration.ofSeconds(30);

    private static final PendingWork NOT_STARTED = new PendingWork.Cleanup(
            "this agent may have stopped etcd, and could not start it; see: journalctl -u etcd-agent");

    private static final String WAY_BACK = "; start it with: etcd-agentctl start";

    /** What the journal and the disruption record say about this node. */
    private record Left(
            LocalNode node,
            Optional<OperationCheckpoint> running,
            Optional<DisruptionRecord.StoredDisruption> record) {}

    private final Dependencies deps;
    private final Procedures procedures;
    private final Heartbeat pulse;

    /** Shared by all passes, because a member may be down for hours and a pass takes seconds. */
    private final RescueTimerRenewal timer;

    /** The deadline of a step that an earlier process left running. The step gets its full time again. */
    private Optional<Deadline> stepDeadline = Optional.empty();

    private Optional<Deadline> stepUnseenUntil = Optional.empty();

    CrashRecovery(Dependencies deps, Procedures procedures, Heartbeat pulse) {
        this.deps = deps;
        this.procedures = procedures;
        this.pulse = pulse;
        this.timer = new RescueTimerRenewal(deps.unit(), deps.time());
    }

    /**
     * Makes one pass.
     *
     * @param node this node; empty until its member has answered once
     */
    PendingWork reconcile(Optional<LocalNode> node) throws InterruptedException {
        PendingWork left = look(node);
        if (left instanceof PendingWork.None || left instanceof PendingWork.Maintenance) {
            timer.reset();
        }
        return left;
    }

    private PendingWork look(Optional<LocalNode> node) throws InterruptedException {
        Optional<OperationCheckpoint> last;
        try {
            last = deps.journal().read().map(this::onceRebooted);
        } catch (OperationStoreException e) {
            return withoutJournal(node, e);
        }
        if (last.filter(OperationCheckpoint::isUncommittedReplacement).isPresent()) {
            return cleanUpRecovery(last.get());
        }
        Optional<OperationCheckpoint> running = last.filter(OperationCheckpoint::isRunning);
        Optional<String> step = running.flatMap(this::runningStep);
        if (step.isPresent()) {
            return new PendingWork.Cleanup("the step " + step.get() + " of operation "
                    + running.get().operationId() + " is still running; etcd is started when it ends");
        }
        if (running.isPresent()
                && running.get().mayHaveStoppedEtcd()
                && !running.get().needsExplicitStart()) {
            Optional<PendingWork> down =
                    startOrHoldDown(running.get(), node.map(LocalNode::label).orElse("This node's member"));
            if (down.isPresent()) {
                return down.get();
            }
            running = running.map(entry -> entry.withHoldDownReason(null));
        }
        if (node.isEmpty()) {
            return running.filter(OperationCheckpoint::needsExplicitStart)
                    .<PendingWork>map(stop -> new PendingWork.Maintenance(words("its member", stop)))
                    .orElseGet(PendingWork.MemberUnknown::new);
        }
        Optional<DisruptionRecord.StoredDisruption> record;
        try {
            record = ownRecord(node.get());
        } catch (CoordinationException e) {
            return withoutRecord(node.get(), running, e);
        }
        try {
            return finish(new Left(node.get(), running, record), last);
        } catch (OperationStoreException e) {
            return new PendingWork.Cleanup(e.getMessage());
        }
    }

    /** Treats a reboot lock as a start once the host was rebooted, because its member is coming back. */
    private OperationCheckpoint onceRebooted(OperationCheckpoint entry) {
        return entry.kind() == OperationKind.REBOOT_LOCK && entry.mayHaveStoppedEtcd() && isOfEarlierBoot(entry)
                ? entry.withPhase(Phase.START)
                : entry;
    }

    private PendingWork finish(Left left, Optional<OperationCheckpoint> last)
            throws OperationStoreException, InterruptedException {
        Optional<Disruption> disruption = left.record().map(DisruptionRecord.StoredDisruption::disruption);
        // If the start could not be written to the journal, the record still has its phase.
        boolean startBegan = disruption
                .filter(record -> PhaseRules.hasReachedStart(record.kind(), record.phase()))
                .isPresent();
        if (left.running().filter(OperationCheckpoint::needsExplicitStart).isPresent() && !startBegan) {
            return keepDown(left, left.running().get());
        }
        // Only the record shows a stop that no start has ended; the journal does not know it.
        boolean stoppedByRecordAlone = disruption
                .filter(Disruption::keepsMemberDown)
                .filter(record -> last.filter(known ->
                                known.isRunning() || known.operationId().equals(record.operation()))
                        .isEmpty())
                .isPresent();
        if (stoppedByRecordAlone) {
            // A stop that is refused at the last moment leaves its record behind if there is no quorum, and the journal
            // may contain another operation by now.
            boolean carriedOut = disruption.get().phase() != Phase.STOP
                    || unitNow().filter(UnitState::isActive).isEmpty();
            return carriedOut ? stayDown(disruption.get(), disruption.get().describe() + WAY_BACK) : bringBack(left);
        }
        if (left.running().isEmpty() && left.record().isEmpty()) {
            return new PendingWork.None();
        }
        boolean touched = left.running()
                        .filter(OperationCheckpoint::mayHaveStoppedEtcd)
                        .isPresent()
                || disruption.filter(record -> mayHaveTouched(record, last)).isPresent();
        return touched ? bringBack(left) : clear(left);
    }

    /**
     * Whether the operation of this record may have stopped or defragmented the member. Each phase is written to the
     * record before it begins. If the member was not touched, the record is removed without waiting for the member to
     * be healthy: it may have been unhealthy before, which may be why it was to be restarted, and nobody can restart it
     * while the record exists.
     */
    private static boolean mayHaveTouched(Disruption record, Optional<OperationCheckpoint> last) {
        // If an operation has ended and its record still exists, the operation was undone, but the record could not be
        // removed.
        boolean undone = last.filter(
                        known -> !known.isRunning() && known.operationId().equals(record.operation()))
                .isPresent();
        return !undone && PhaseRules.mayHaveAffectedEtcd(record.kind(), record.phase());
    }

    private Optional<DisruptionRecord.StoredDisruption> ownRecord(LocalNode node) throws CoordinationException {
        return deps.record().read().filter(standing -> node.owns(standing.disruption()));
    }

    private PendingWork withoutRecord(
            LocalNode node, Optional<OperationCheckpoint> running, CoordinationException unknown) {
        if (running.isEmpty()) {
            // Nothing is known to be pending, and a request to stop something meets the same failure at the gates.
            return new PendingWork.None();
        }
        return running.get().needsExplicitStart()
                ? new PendingWork.Maintenance(words(node.label(), running.get()))
                // If the quorum is lost for good, a rebuild must be accepted.
                : new PendingWork.MemberUnhealthy(unknown.getMessage());
    }

    /**
     * Starts etcd. This needs neither the record nor the member's ID, nor a quorum, which may be missing only because
     * this member is down. It is done even if etcd seems to be running, because a start cancels a stop that systemd has
     * not carried out yet. Nothing is cleared until a start succeeds, because that stop may still come.
     */
    private Optional<PendingWork> startOrHoldDown(OperationCheckpoint entry, String member) {
        String cause = entry.holdDownReason();
        // The operator may be in the middle of the repair, such as copying the data back, so a passing preflight is not
        // enough.
        if (cause != null && unitNow().filter(unit -> !unit.isDown()).isEmpty()) {
            return Optional.of(holdDown(member, cause));
        }
        try {
            deps.starter().start();
            if (cause != null) {
                deps.journal().tryWrite(entry.withHoldDownReason(null));
            }
            return Optional.empty();
        } catch (HarmfulStartException e) {
            deps.journal().tryWrite(entry.withHoldDownReason(e.getMessage()));
            return Optional.of(holdDown(member, e.getMessage()));
        } catch (UnitException e) {
            log.error(
                    "operation {} may have stopped etcd, and it could not be started: {}",
                    entry.operationId(),
                    e.getMessage());
            return Optional.of(NOT_STARTED);
        }
    }

    private PendingWork holdDown(String member, String cause) {
        timer.disarm();
        return new PendingWork.Maintenance(OperationRun.heldDownMessage(member, cause));
    }

    private boolean start(OperationCheckpoint because) {
        return start("operation " + because.operationId() + " may have stopped etcd");
    }

    /** Returns whether etcd is as it should be: started, or down because its start would do harm. */
    private boolean start(String because) {
        try {
            deps.starter().start();
            return true;
        } catch (HarmfulStartException e) {
            log.error("{}, but it is not started. {}", because, e.getMessage());
            return true;
        } catch (UnitException e) {
            log.error("{}, and it could not be started: {}", because, e.getMessage());
            return false;
        }
    }

    /**
     * Cleans up after a recovery that had changed nothing. If it may have stopped a running etcd, or an earlier operation
     * did, etcd is started first, because the quorum may need this member.
     */
    private PendingWork cleanUpRecovery(OperationCheckpoint recovery) {
        Optional<OperationCheckpoint> stopped = recovery.baselineOrNone().unitDown()
                ? Optional.ofNullable(recovery.previous())
                : recovery.findUnfinished();
        // An earlier recovery decides about its own start when it is cleaned up in turn.
        stopped = stopped.filter(
                entry -> !recovery.keepsMemberDown() && !entry.baselineOrNone().unitDown());
        if (stopped.isPresent() && !start(stopped.get())) {
            return NOT_STARTED;
        }
        String words = "recovery " + recovery.operationId() + " had changed nothing, and is ";
        try {
            procedures.getResumable(recovery.kind()).cleanUp(recovery);
            return new PendingWork.Cleanup(words + "cleaned up");
        } catch (CoordinationException | OperationStoreException e) {
            String why = words + "not cleaned up yet: " + e.getMessage();
            // If an earlier stop keeps the member down, the quorum may need it, so a start must be accepted.
            return recovery.keepsMemberDown()
                    ? new PendingWork.Maintenance(why + WAY_BACK)
                    : new PendingWork.MemberUnhealthy(why);
        }
    }

    /**
     * What a replacement past its point of no return has to wait for; empty if it can continue now. If the replacement
     * had already begun to start etcd, etcd is started in any case, because the quorum may need this member.
     */
    Optional<PendingWork> prepareResume(OperationCheckpoint replacement) {
        if (replacement.hasReachedStart() && start(replacement)) {
            timer.ensureStarted();
            timer.renewIfDue();
        }
        return procedures.getResumable(replacement.kind()).resumeBlocker(replacement);
    }

    // ---- an operator's step ----

    /**
     * The step of a restart if it is still running, in which case etcd is not started yet. The step is ended when its
     * time is up. It may be running without a journal entry, because after the stop a phase begins even if the journal
     * cannot be written.
     */
    private Optional<String> runningStep(OperationCheckpoint entry) {
        return Optional.ofNullable(entry.between())
                .filter(name -> entry.mayHaveStoppedEtcd() && !entry.hasReachedStart())
                .filter(name -> stillRuns(name, isOfEarlierBoot(entry)));
    }

    private boolean stillRuns(String name, boolean ofEarlierBoot) {
        try {
            Optional<Hooks.RunningHook> step = deps.steps().findRunning(name);
            if (step.isEmpty()) {
                return false;
            }
            Optional<Hooks.HookResult> ended = ofEarlierBoot
                    ? Optional.of(new Hooks.HookResult(false, "the host was rebooted"))
                    : RestartOperation.ended(step.get());
            if (ended.isEmpty() && stepDeadline.isEmpty()) {
                log.info("the step {}, started before this agent was restarted, is still running", name);
                stepDeadline = Optional.of(deps.time().after(deps.stepTimeout()));
            }
            if (ended.isEmpty() && !stepDeadline.get().isExpired()) {
                stepUnseenUntil = Optional.empty();
                // The process that armed the timer is gone, perhaps for almost five minutes, so the timer may be about
                // to elapse.
                timer.ensureStarted();
                timer.renewIfDue();
                return true;
            }
            log.info(
                    "the step {}, started before this agent was restarted: {}",
                    name,
                    ended.map(Hooks.HookResult::message)
                            .orElse("it is stopped because it took longer than "
                                    + deps.stepTimeout().toSeconds() + " s"));
            step.get().stop(RestartOperation.HOOK_STOP_TIMEOUT);
            return false;
        } catch (UnitException e) {
            // A single failed look proves nothing.
            stepUnseenUntil = stepUnseenUntil.or(() -> Optional.of(deps.time().after(STEP_UNSEEN_FOR)));
            boolean wait = !stepUnseenUntil.get().isExpired();
            log.warn(
                    "{} whether the step {} has ended: {}",
                    wait ? "checking again" : "continuing without knowing",
                    name,
                    e.getMessage());
            return wait;
        }
    }

    // ---- a stop that must last ----

    /** The journal has a stop that no start has ended. The unit shows whether it was carried out. */
    private PendingWork keepDown(Left left, OperationCheckpoint stop)
            throws OperationStoreException, InterruptedException {
        if (stop.phase() == Phase.STOP) {
            Optional<UnitState> unit = unitNow();
            if (unit.isEmpty() || unit.get().activeState() == UnitState.ActiveState.DEACTIVATING) {
                return new PendingWork.Cleanup("it is not known yet whether etcd was stopped");
            }
            if (!unit.get().isDown()
                    && unit.get().invocationId().equals(Optional.ofNullable(stop.previousInvocationId()))) {
                if (!start("the stop of operation " + stop.operationId() + " was not carried out")) {
                    return NOT_STARTED;
                }
                // Otherwise, if etcd were restarted before it is healthy, the stop would look as if it had been carried
                // out.
                deps.journal().tryWrite(stop.withPhase(Phase.START));
                return bringBack(left);
            }
            deps.journal().tryWrite(stop.withPhase(Phase.HOOK));
        }
        String words = words(left.node().label(), stop);
        if (left.record().isEmpty()) {
            return new PendingWork.Maintenance(
                    words + "; its disruption record was removed, so other members can be stopped");
        }
        DisruptionRecord.StoredDisruption record = left.record().get();
        if (record.disruption().operation().equals(stop.operationId())
                && record.disruption().phase() != Phase.HOOK) {
            completeRecord(record);
        }
        return stayDown(record.disruption(), words);
    }

    /**
     * Writes the last phase of a stop or a reboot lock into its record, if the agent died or etcd did not answer before
     * that was done. By this phase etcd-agentctl reboot-lock recognizes a lock that is held, and a member that must not
     * be started.
     */
    private void completeRecord(DisruptionRecord.StoredDisruption record) {
        try {
            deps.record().advance(record, Phase.HOOK);
        } catch (CoordinationException e) {
            log.warn("{}", e.getMessage());
        }
    }

    private PendingWork stayDown(Disruption stop, String words) {
        boolean runs = stop.kind() == OperationKind.STOP
                && unitNow().filter(unit -> !unit.isDown()).isPresent();
        return new PendingWork.Maintenance(
                runs ? words + "; but etcd is running, because somebody else started it" : words);
    }

    private static String words(String member, OperationCheckpoint stop) {
        boolean down = stop.kind() == OperationKind.STOP;
        return member
                + (down ? " has been kept down on purpose since " : " has been ready for a reboot of its host since ")
                + stop.startedAt() + ", requested by "
                + stop.requestedBy() + (stop.reason().isEmpty() ? "" : ": " + stop.reason()) + " (operation "
                + stop.operationId() + ")"
                + (down ? WAY_BACK : "; if you do not reboot it: etcd-agentctl reboot-lock release");
    }

    private Optional<UnitState> unitNow() {
        try {
            return Optional.of(deps.unit().state());
        } catch (UnitException e) {
            log.warn("{}", e.getMessage());
            return Optional.empty();
        }
    }

    // ---- a member that is not back ----

    private PendingWork bringBack(Left left) throws OperationStoreException, InterruptedException {
        MemberStart member = member(left);
        Deadline onePass = deps.time().after(ONE_PASS);
        boolean defragmented = isOnlyDefragmented(left);
        if (!defragmented) {
            timer.ensureStarted();
        }
        List<GateView> failed = defragmented ? member.awaitHealthy(onePass) : member.startAndAwaitHealthy(onePass);
        if (failed.isEmpty()) {
            return clear(left);
        }
        if (StartGates.isMismatch(failed)) {
            log.error("{} is up, but failed its verification: {}", left.node().label(), Gate.summary(failed));
            return clear(left, false);
        }
        return new PendingWork.MemberUnhealthy(
                defragmented
                        ? left.node().label() + " has been unhealthy since its defragmentation began (operation "
                                + left.record().get().disruption().operation() + "): " + Gate.summary(failed)
                                + "; its disruption record stays until it is healthy; if an operator has stopped etcd, start it manually: "
                                + deps.unit().manualCommands().start()
                        : left.node().label() + " is not healthy yet: " + Gate.summary(failed));
    }

    /**
     * Whether only the record of a defragmentation is left. A defragmentation never stops etcd, so etcd is started
     * only if it has crashed. The record stays until the member is
     * healthy, because etcd goes on defragmenting even if the agent dies.
     */
    private static boolean isOnlyDefragmented(Left left) {
        return left.running().filter(OperationCheckpoint::mayHaveStoppedEtcd).isEmpty()
                && left.record()
                        .filter(standing -> standing.disruption().leavesEtcdRunning())
                        .isPresent();
    }

    /** It is not known whether etcd was ever stopped, so the earlier run need not have ended. */
    private MemberStart member(Left left) {
        return new MemberStart(
                deps,
                left.node(),
                Optional.empty(),
                left.running().map(MemberStart::expectation).orElse(new StartGates.StartExpectation(Set.of(), 0, true)),
                Duration.ofMillis(
                        left.running().map(OperationCheckpoint::settleMillis).orElse(0L)),
                GateId.findAll(
                        left.running().map(OperationCheckpoint::overrides).orElse(List.of())),
                timer,
                new MemberStart.ProgressListener() {
                    @Override
                    public void reportProgress(String message) {
                        log.warn("{}", message);
                    }

                    @Override
                    public void reportWaiting(List<GateView> closed) {
                        pulse.recordProgress();
                        log.debug("waiting for {}", Gate.summary(closed));
                    }
                });
    }

    private PendingWork clear(Left left) throws OperationStoreException {
        return clear(left, true);
    }

    /**
     * The record is removed even if the timer cannot be disarmed, because the record blocks all other members.
     *
     * @param verified false if the member came back to other members or with older data
     */
    private PendingWork clear(Left left, boolean verified) throws OperationStoreException {
        timer.disarm();
        if (left.record().isPresent()) {
            try {
                deps.record().clear(left.record().get().token());
            } catch (CoordinationException e) {
                return new PendingWork.Cleanup(e.getMessage());
            }
            log.info(
                    "the disruption record of operation {} is removed; nothing is left to do for {}",
                    left.record().get().disruption().operation(),
                    left.node().label());
        }
        if (left.running().isPresent()) {
            OperationCheckpoint entry = left.running().get();
            OperationCheckpoint ended = wasRebooted(entry) && verified
                    ? entry.withPhase(Phase.CLEANUP).withState(OperationState.SUCCEEDED)
                    : (wasRestarted(entry) ? entry.withPhase(Phase.START) : entry).withState(OperationState.FAILED);
            deps.journal().write(verified ? ended : ended.withMismatch());
        }
        return new PendingWork.None();
    }

    /** Whether a restart that was to reboot this host has succeeded, which is only known after the next boot. */
    private boolean wasRebooted(OperationCheckpoint entry) {
        return entry.isReboot() && entry.mayHaveStoppedEtcd() && isOfEarlierBoot(entry);
    }

    private boolean isOfEarlierBoot(OperationCheckpoint entry) {
        String before = entry.bootId();
        return before != null
                && deps.bootId().filter(now -> !now.equals(before)).isPresent();
    }

    /**
     * Whether a restart succeeded although the journal only says that etcd was about to be stopped, because the agent
     * died too early. Otherwise a rollout would restart the member again. Never true for a restart with a step, because
     * that step did not run.
     */
    private boolean wasRestarted(OperationCheckpoint entry) {
        return entry.kind() == OperationKind.RESTART
                && entry.phase() == Phase.STOP
                && entry.between() == null
                && entry.previousInvocationId() != null
                && unitNow()
                        .flatMap(UnitState::invocationId)
                        .filter(now -> !now.equals(entry.previousInvocationId()))
                        .isPresent();
    }

    // ---- a journal that cannot be understood ----

    /**
     * Without a readable journal nothing is stopped. A member is brought back if its record says that it should be
     * running. In all other cases etcd is left as it is, running or not.
     */
    private PendingWork withoutJournal(Optional<LocalNode> node, OperationStoreException unreadable)
            throws InterruptedException {
        try {
            Optional<DisruptionRecord.StoredDisruption> record =
                    node.isPresent() ? ownRecord(node.get()) : Optional.empty();
            boolean comesBack = record.map(DisruptionRecord.StoredDisruption::disruption)
                    .filter(found -> !found.keepsMemberDown())
                    .filter(found -> found.leavesEtcdRunning()
                            || start("according to the disruption record this agent may have stopped etcd"))
                    .isPresent();
            if (comesBack) {
                bringBack(new Left(node.get(), Optional.empty(), record));
            }
        } catch (CoordinationException | OperationStoreException e) {
            log.warn("{}", e.getMessage());
        }
        return new PendingWork.Cleanup(unreadable.getMessage());
    }
}
