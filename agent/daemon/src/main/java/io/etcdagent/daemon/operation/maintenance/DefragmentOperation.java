package io.etcdagent.daemon.operation.maintenance;

import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.operation.LocalNode;
import io.etcdagent.daemon.operation.MemberStart;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.SafeStop;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes the local member rewrite its backend file without the free pages. etcd keeps running but does not answer
 * meanwhile, so the others must have a quorum without it. Nothing here stops etcd, and no rescue timer is armed.
 * An etcd that crashes meanwhile is started again.
 */
final class DefragmentOperation extends Operation {

    private static final Logger log = LoggerFactory.getLogger(DefragmentOperation.class);

    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(5);

    private final OperationGates gates;
    private final SafeStop stop;

    DefragmentOperation(OperationRun run, OperationGates gates) {
        super(run);
        this.gates = gates;
        this.stop = new SafeStop(run, gates);
    }

    @Override
    protected OperationResult dryRun() {
        run.events().enterPhase(Phase.CHECK, "checking the gates for a dry run");
        return dryRunResult(gates.dryRun(run.request()));
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        try {
            stop.acquireLock();
            stop.awaitGates();
            stop.transferLeadership();
            stop.writeRecord();
            run.enterPhase(Phase.DEFRAGMENT, "defragmenting the backend file");
            MemberStatus before = readStatus();
            stop.recheckAndCommit();
            return verify(before, defragment(deps.localMember(), run.node().label(), before, run));
        } catch (OperationAbortedException e) {
            return run.undo(e);
        } finally {
            stop.releaseLock();
        }
    }

    private MemberStatus readStatus() throws OperationAbortedException {
        try {
            return deps.localMember().status(STATUS_TIMEOUT);
        } catch (EtcdException e) {
            throw OperationAbortedException.failed(
                    "the size of the backend file could not be read; " + run.nothingDone() + ": " + e.getMessage());
        }
    }

    /**
     * Makes a member rewrite its backend file. If the call fails, etcd may still do it: what counts is the state of the
     * member and the size of its file.
     *
     * @param before the member's status right before
     * @return why the call failed; empty if it succeeded
     */
    static String defragment(EtcdConnection member, String label, MemberStatus before, OperationRun run)
            throws InterruptedException {
        Duration timeout = before.fullScanTimeout();
        run.reportProgress(label + " is rewriting its backend file of " + FileSize.format(before.dbSize())
                + " and does not answer until it is done; the timeout is " + timeout.toSeconds() + " s");
        try {
            run.callWithHeartbeat("defragment", () -> member.defragment(timeout));
            return "";
        } catch (EtcdException e) {
            log.warn("the request to defragment {} failed: {}", label, e.getMessage());
            return e.getMessage();
        }
    }

    /** Verifies the member even if the call failed. The start gates stay closed while it is still defragmenting. */
    private OperationResult verify(MemberStatus before, String error) throws InterruptedException {
        run.advance(Phase.VERIFY, "waiting for the start gates");
        List<GateView> failedGates =
                MemberStart.of(run).awaitHealthy(deps.time().after(deps.verifyTimeout()));
        if (!failedGates.isEmpty()) {
            return OperationResult.unfinished(
                    (error.isEmpty() ? "" : error + "; ") + run.node().label()
                            + " was told to defragment, but is not healthy after "
                            + deps.verifyTimeout().toSeconds() + " s: " + Gate.summary(failedGates)
                            + "; the disruption record stays until it is, so no other member is stopped; if an operator has stopped etcd, start it manually: "
                            + deps.unit().manualCommands().start() + "; see: etcd-agentctl diagnose",
                    failedGates);
        }
        DefragmentOutcome outcome = new DefragmentOutcome(before.dbSize(), readDbSize(), error);
        return run.finish(
                "removing the disruption record",
                run::removeRecord,
                OperationResult.of(outcome.state(), outcome.message(run.node()))
                        .withSpace(outcome.space().orElse(null)));
    }

    private Optional<Long> readDbSize() {
        try {
            return Optional.of(deps.localMember().status(STATUS_TIMEOUT).dbSize());
        } catch (EtcdException e) {
            log.warn("the new size of the backend file could not be read: {}", e.getMessage());
            return Optional.empty();
        }
    }

    /**
     * The outcome once the member is healthy again. Nothing else makes a backend file smaller, so a smaller file proves
     * success if etcd's answer was lost.
     *
     * @param before the size of the backend file right before, in bytes
     * @param after its size afterwards, empty when that could not be read
     * @param error why the call failed; empty if it succeeded
     */
    record DefragmentOutcome(long before, Optional<Long> after, String error) {

        private boolean isSuccessful() {
            return error.isEmpty() || after.filter(bytes -> bytes < before).isPresent();
        }

        OperationState state() {
            return isSuccessful() ? OperationState.SUCCEEDED : OperationState.FAILED;
        }

        Optional<DbSizeChange> space() {
            return isSuccessful() ? after.map(bytes -> new DbSizeChange(before, bytes)) : Optional.empty();
        }

        String message(LocalNode node) {
            String sizeBefore = FileSize.format(before);
            String sizeAfter = after.map(FileSize::format).orElse("an unknown size");
            if (!isSuccessful()) {
                return node.label() + " is healthy, but may not have been defragmented: " + error
                        + "; its backend file was " + sizeBefore + " and is now " + sizeAfter
                        + "; once the cause is fixed, try again: etcd-agentctl defragment";
            }
            return node.label() + " defragmented: its backend file went from " + sizeBefore + " to " + sizeAfter
                    + (error.isEmpty()
                            ? ""
                            : "; the request itself failed, but the smaller file shows that it worked: " + error);
        }
    }
}
