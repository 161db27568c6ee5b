package io.etcdagent.daemon.space;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateInput;
import io.etcdagent.daemon.operation.gates.StopGates;
import io.etcdagent.daemon.operation.member.MemberStart;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Defragments the local member in the way that its clients feel least; see {@link DefragmentMethod}.
 *
 * <p>Offline, this is a restart with one more step while etcd is down. Online, etcd is unresponsive in the meantime, so the other
 * members must form a quorum without it. No rescue timer is armed then, but etcd is started again if it crashes.
 */
public final class DefragmentOperation extends Operation {

    private static final Logger log = LoggerFactory.getLogger(DefragmentOperation.class);

    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(5);

    /** How long to wait for the gates of a stop, which may fail briefly right after the previous member of a rollout has started. */
    private static final Duration STOP_GATE_TIMEOUT = Duration.ofSeconds(10);

    private static final Duration STOP_GATE_INTERVAL = Duration.ofSeconds(2);

    private final StorageLimits storage;

    private final OfflineDefragmenter offline;

    private DefragmentMethod method = DefragmentMethod.UNKNOWN;

    public DefragmentOperation(
            OperationRun run, OperationServices services, StorageLimits storage, OfflineDefragmenter offline) {
        super(run, services);
        this.storage = storage;
        this.offline = offline;
    }

    @Override
    protected List<GateView> checkGates(GateStage stage) {
        List<GateView> gates = new ArrayList<>();
        if (stage.recordWritten() && method == DefragmentMethod.OFFLINE) {
            gates.addAll(offline.checkStop(stage));
        } else {
            GateInput input = services.gates().collect(stage);
            gates.addAll(Gate.check(StopGates.GATES, input, stage.overrides()));
            gates.add(DefragmentGates.checkLocalDisk(
                    input.cluster(), storage.localFree().get(), stage.overrides()));
            gates.addAll(services.gates().checkHost(stage));
        }
        gates.add(DefragmentGates.checkNoSnapshot(
                storage.sendingSnapshot().apply(localEtcd.endpoint()), stage.overrides()));
        return gates;
    }

    @Override
    protected OperationResult dryRun() throws InterruptedException {
        OperationResult result = super.dryRun();
        return result.state() == OperationState.SUCCEEDED
                ? result.withDetail(offline.choose(GateStage.withoutLock(run))
                        .describe(run.node().memberName()))
                : result;
    }

    /** Returns the result if the member is skipped or refused. One that does not respond is neither, so that the gates say what is wrong. */
    @Override
    protected Optional<OperationResult> findEarlyResult() {
        ClusterView cluster = observer.observeCluster();
        String name = run.node().memberName();
        MemberStatus status = cluster.localStatus().orElse(null);
        if (status != null && run.request().ifRequired() && !status.isWorthDefragmenting()) {
            return Optional.of(OperationResult.skipped(Notice.of(name + " requires no defragmentation.")));
        }
        OperationResult refusal = OperationResult.refused(run.request().kind(), List.of());
        if (cluster.localMember().filter(Member::learner).isPresent()) {
            return Optional.of(refusal.withDetail(name + " is a learner, which etcd does not defragment."));
        }
        if (status == null) {
            return Optional.empty();
        }
        // A member serves until it reads a damaged page, which either method makes it do.
        localEtcd.examiner().scanDatabase();
        List<GateView> failedGates = Gate.failed(services.gates().checkHost(GateStage.withoutLock(run)));
        return failedGates.isEmpty()
                ? Optional.empty()
                : Optional.of(OperationResult.refused(run.request().kind(), failedGates));
    }

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
        stop.acquireLock();
        stop.awaitGates();
        method = run.poller(STOP_GATE_INTERVAL)
                .poll(
                        run.time().after(STOP_GATE_TIMEOUT),
                        () -> offline.choose(stop.lockedStage()),
                        chosen -> chosen != DefragmentMethod.STOP_REFUSED);
        return method == DefragmentMethod.OFFLINE ? runOffline() : runOnline();
    }

    private OperationResult runOffline() throws OperationAbortedException, InterruptedException {
        MemberStatus initialStatus = readStatus();
        run.updateCheckpoint(OperationCheckpoint::withOfflineWork);
        Optional<String> stopFailure = stop.stopForRestart();
        if (stopFailure.isPresent()) {
            // A start that arrives during the stop takes the place of its job.
            return continueOnline(stopFailure.get());
        }
        Duration timeout = initialStatus.fullScanTimeout();
        run.reportProgress("defragmenting " + FileSize.format(initialStatus.dbSize())
                + " while etcd is stopped (timeout " + Durations.format(timeout) + ")");
        try {
            offline.rewrite(run, timeout);
        } catch (IOException e) {
            String failure = "The database file was kept, because " + FileErrors.describe(e) + ".";
            return e instanceof EarlyStartException ? continueOnline(failure) : lifecycle.startAndVerify(run, failure);
        }
        return finishRestart(initialStatus, Optional.empty());
    }

    /**
     * Defragments an etcd that has not stayed down, under the same record, because another stop would end in the same way.
     * The checkpoint still shows a stop, so the record outlasts a crash until the member is healthy.
     *
     * @param failure the result if the gates do not allow that
     */
    private OperationResult continueOnline(String failure) throws InterruptedException {
        method = DefragmentMethod.STARTED_EARLY;
        MemberStart start = lifecycle.newStart(run);
        start.startIfNotRunning();
        run.advance(Phase.VERIFY, "waiting for etcd, which another program has started");
        if (!start.awaitHealthyOrCrashLoop(run.time().after(lifecycle.verifyTimeout()))
                .isEmpty()) {
            return lifecycle.startAndVerify(run, failure);
        }
        MemberStatus initialStatus;
        try {
            stop.moveLeader();
            initialStatus = readStatus();
            stop.recheck();
        } catch (OperationAbortedException e) {
            OperationResult refusal = e.toResult(run.request().kind());
            return lifecycle
                    .startAndVerify(run, failure)
                    .withDetail("It cannot be defragmented online now: "
                            + (refusal.gates().isEmpty() ? e.getMessage() : Gate.summary(refusal.gates())));
        }
        return finishRestart(
                initialStatus, defragment(localEtcd.connection(), run.node().label(), initialStatus, run));
    }

    private OperationResult finishRestart(MemberStatus initialStatus, Optional<String> error)
            throws InterruptedException {
        OperationResult result = lifecycle.startAndVerify(run, null);
        if (result.state() != OperationState.SUCCEEDED) {
            return result;
        }
        DefragmentOutcome outcome = new DefragmentOutcome(initialStatus.dbSize(), readDbSize(), error);
        Notice notice = describe(outcome).withDetails(result.notice().details());
        return (outcome.state() == OperationState.SUCCEEDED ? result.withNotice(notice) : result.asFailure(notice))
                .withSpace(outcome.dbSizeChange().orElse(null));
    }

    private OperationResult runOnline() throws OperationAbortedException, InterruptedException {
        stop.transferLeadership();
        stop.writeRecord();
        run.enterPhase(Phase.DEFRAGMENT, "reading the database size and rechecking the gates");
        MemberStatus initialStatus = readStatus();
        stop.recheckAndCommit();
        return verify(
                initialStatus, defragment(localEtcd.connection(), run.node().label(), initialStatus, run));
    }

    private Notice describe(DefragmentOutcome outcome) {
        return outcome.notice(run.node().label(), localEtcd.spelling()).withDetail(method.describeAfterward());
    }

    private MemberStatus readStatus() throws OperationAbortedException {
        try {
            return localEtcd.connection().status(STATUS_TIMEOUT);
        } catch (EtcdException e) {
            throw OperationAbortedException.failed("Cannot read the size of the database file", e);
        }
    }

    /**
     * Defragments a member. etcd may complete the request even if the call fails, so the caller must check the member's
     * health and file size.
     *
     * @param initialStatus the member's status immediately before the call
     * @return the error of the call, or empty if it succeeded
     */
    static Optional<String> defragment(
            EtcdConnection member, String label, MemberStatus initialStatus, OperationRun run)
            throws InterruptedException {
        Duration timeout = initialStatus.fullScanTimeout();
        run.reportProgress("defragmenting " + label + " (" + FileSize.format(initialStatus.dbSize()) + ", timeout "
                + Durations.format(timeout) + "); the member is unresponsive until it finishes");
        try {
            run.callWithHeartbeat("defragment", () -> member.defragment(timeout));
            return Optional.empty();
        } catch (EtcdException e) {
            log.warn("Defragmentation request to {} failed: {}", label, e.getMessage());
            return Optional.of(e.getMessage());
        }
    }

    /** Adds the error of the defragmentation request, if any, to the notice. */
    static Notice withRequestError(Notice notice, Optional<String> error) {
        return error.map(message -> notice.withDetail("The request failed: " + message))
                .orElse(notice);
    }

    /** Verifies the member even if the call failed. The start gates fail while the member is still defragmenting. */
    private OperationResult verify(MemberStatus initialStatus, Optional<String> error) throws InterruptedException {
        run.advance(Phase.VERIFY, "waiting for the member to become healthy");
        List<GateView> failedGates =
                lifecycle.newStart(run).awaitHealthy(run.time().after(lifecycle.verifyTimeout()));
        if (!failedGates.isEmpty()) {
            Notice notice = Notice.of(run.node().label() + " is not healthy "
                    + Durations.format(lifecycle.verifyTimeout()) + " after its defragmentation.");
            return OperationResult.unfinished(withRequestError(notice, error)
                            .withDetail("Other restarts are blocked until it is healthy.")
                            .withNext(NextStep.findCause())
                            .withNext(localEtcd.spelling().here("If etcd was stopped manually", Control.START)))
                    .withGates(failedGates);
        }
        DefragmentOutcome outcome = new DefragmentOutcome(initialStatus.dbSize(), readDbSize(), error);
        return run.finish(
                "removing the disruption record",
                run::removeRecord,
                OperationResult.of(outcome.state(), describe(outcome))
                        .withSpace(outcome.dbSizeChange().orElse(null)));
    }

    private Optional<Long> readDbSize() {
        try {
            return Optional.of(localEtcd.connection().status(STATUS_TIMEOUT).dbSize());
        } catch (EtcdException e) {
            log.warn("Cannot read the size of the database file after defragmentation: {}", e.getMessage());
            return Optional.empty();
        }
    }

    /**
     * The outcome after the member is healthy again. Only defragmentation shrinks a database file, so a smaller file
     * proves success even if the response was lost.
     *
     * @param sizeBefore the initial file size in bytes
     * @param sizeAfter the final file size in bytes, or empty if it could not be read
     * @param error the error of the call, or empty if it succeeded
     */
    record DefragmentOutcome(long sizeBefore, Optional<Long> sizeAfter, Optional<String> error) {
        private boolean isSuccessful() {
            return error.isEmpty() || (sizeAfter.isPresent() && sizeAfter.get() < sizeBefore);
        }

        OperationState state() {
            return isSuccessful() ? OperationState.SUCCEEDED : OperationState.FAILED;
        }

        Optional<DbSizeChange> dbSizeChange() {
            return isSuccessful() ? sizeAfter.map(bytes -> new DbSizeChange(sizeBefore, bytes)) : Optional.empty();
        }

        Notice notice(String label, Spelling spelling) {
            String sizes = FileSize.format(sizeBefore) + " before, "
                    + sizeAfter.map(FileSize::format).orElse("unknown size") + " after";
            if (!isSuccessful()) {
                return withRequestError(
                                Notice.of(label + " is healthy but may not have been defragmented (" + sizes + ")."),
                                error)
                        .withNext(spelling.here("After fixing the cause", Operate.of(OperationKind.DEFRAGMENT)));
            }
            Notice notice = Notice.of(label + " was defragmented (" + sizes + ").");
            return error.map(message ->
                            notice.withDetail("The database file shrank even though the request failed: " + message))
                    .orElse(notice);
        }
    }
}
